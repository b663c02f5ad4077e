// Writes and reads a sample snapshot that contains a value of every type and all the state other than keys.
#include <tuple>

#include "base/check.h"
#include "server/replica/disk/snapshot_files.h"
#include "server/store/breather.h"
#include "snapshot/snapshot_directory.h"
#include "tests/base/fault_file_system.h"
#include "tests/commands/script_runner.h"
#include "tests/released/formats.h"

namespace redraft::replica {
namespace {

constexpr std::string_view kCommands = R"commands(SET text "hello \x00\xff"
SET number -12345
SET soon gone PXAT 1700000060000
SETRANGE long 3000 end
RPUSH list a 1 70000 -5
HSET hash field value other 17
SADD set one two 3
SADD numbers 1 2 300
ZADD sorted 1.5 a -inf b 3 c
XADD stream 1-1 field value
XADD stream 1-2 field other more things
XADD stream 2-0 field last
XDEL stream 1-2
XGROUP CREATE stream group 0
XREADGROUP GROUP group consumer COUNT 1 STREAMS stream >
PFADD visitors ann bob
JSON.SET document $ '{"a":[1,2.5,null],"b":"text"}'
EVAL "return redis.call('JSON.SET', KEYS[1], '$', cjson.encode({string.rep('x', 5000), 7}))" 1 pages
BF.INSERT filter CAPACITY 2 ITEMS ann bob cy
FT.CREATE index ON JSON PREFIX 1 doc SCHEMA $.b AS b TEXT
FT.ALIASADD alias index
SCRIPT LOAD "return redis.call('GET', KEYS[1])"
FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function() return 1 end)"
SELECT 3
SET text "in another database"
SELECT 0
)commands";

constexpr std::string_view kQuestions = R"questions(SELECT 0
GET text
GET number
PEXPIRETIME soon
STRLEN long
LRANGE list 0 -1
~ HGETALL hash
~ SMEMBERS set
SMEMBERS numbers
ZRANGE sorted 0 -1 WITHSCORES
XINFO STREAM stream FULL
PFCOUNT visitors
EVALSHA d3c21d0c2b9ca22f82737626a27bcaf5d288f99f 1 number
FCALL f 0
DBSIZE
SELECT 3
GET text
LPUSH queue element
EXISTS queue
)questions";

// The samples of earlier levels do not have these keys.
constexpr std::string_view kThirdLevelQuestions = R"questions(SELECT 0
JSON.GET document
JSON.STRLEN pages $[0]
JSON.GET pages $[1]
BF.MEXISTS filter ann cy dee
BF.INFO filter
FT._LIST
FT.ALIASDEL alias
)questions";

raft::SnapshotMetadata metadata() {
  raft::Member member;
  member.id = {1};
  member.incarnation = {101};
  member.address = "127.0.0.1:7001@17001";
  member.voter = true;
  return {{30}, {4}, raft::Configuration("cluster", {member})};
}

// Adds a client of node 2 that is blocked on the list `queue`.
void wait(store::Store& store) {
  store::Waiter waiter;
  waiter.id = {2, 12, 5};
  waiter.db = 3;
  waiter.command = 126;
  waiter.arguments = {"BLPOP", "queue", "0"};
  waiter.keys = {"queue"};
  waiter.user = 1;
  store.waiters().add(std::move(waiter));
}

}  // namespace

std::string write_snapshot() {
  store::Store store(store::Options{.databases = 4, .hash_seed = 1});
  store.set_setting("maxmemory", "0");
  store.set_user("reader", "on nopass ~* +@read");
  commands::ScriptRunner runner(store);
  ensure(!runner.run(kCommands).empty(), "the commands were answered");
  wait(store);
  std::string state;
  store.begin_walk();
  while (store.walk(state)) {
  }
  store.end_walk();
  testing::FaultFileSystem files;
  ensure(files.make_directories("/s").ok(), "a directory can be made");
  // Compression is off, because LZ4's output depends on its version.
  auto writer = snapshot::SnapshotWriter::create(files, "/s", file_metadata(metadata(), runner.clock_ms(), 1),
                                                 {.compress = false});
  const bool written = writer.ok() && (*writer)->add_chunk(kStoreChunk, state).ok() &&
                       (*writer)->add_chunk(kFragmentChunk, encode_fragment({2, 12, 6}, "half a command")).ok() &&
                       (*writer)->finish().ok();
  ensure(written, "a snapshot is written");
  return files.content(snapshot::list_snapshots(files, "/s")->front().path);
}

std::string read_snapshot(const std::string& bytes) {
  testing::FaultFileSystem files;
  ensure(files.make_directories("/s").ok(), "a directory can be made");
  files.set_content("/s/file", bytes);
  auto reader = snapshot::SnapshotReader::open(files, "/s/file");
  if (!reader) return reader.error().message;
  Result<LoadedSnapshot> loaded = load_snapshot(**reader, [](std::uint64_t, std::uint64_t) {});
  if (!loaded) return loaded.error().message;
  const raft::SnapshotMetadata& metadata = loaded->metadata;
  std::string text = "index " + std::to_string(metadata.index.value) + " term " + std::to_string(metadata.term.value) +
                     " of " + metadata.configuration.cluster_id() + " with " +
                     metadata.configuration.members().front().address + "\n";
  for (const auto& [origin, piece] : loaded->fragments.all()) {
    text += "fragment of " + std::to_string(origin.node) + " " + std::to_string(origin.connection) + " " +
            std::to_string(origin.number) + ": " + piece + "\n";
  }
  store::Store& store = *loaded->store;
  text += "maxmemory " + store.setting("maxmemory").value_or("is not set") + "\n";
  for (const auto& [name, user] : store.users()) text += "user " + name + " " + user.rules + "\n";
  text += "waiting " + std::to_string(store.waiters().size()) + "\n";
  store::NoBreather breather;
  text += "digest " + store.digest(breather) + "\n";
  // Advance the runner first, because its next entry must come after the snapshot's index.
  store::Store before(store::Options{.databases = 1});
  commands::ScriptRunner runner(before);
  for (int entry = 0; entry < 100; ++entry) std::ignore = runner.run("SET k v\n");
  runner.use(store);
  if (store.exists(0, "document")) text += runner.run(kThirdLevelQuestions);
  // The descriptions of released samples are frozen, and XINFO has more fields from level 3 on.
  std::ignore = runner.run("@level 2\n");
  return text + runner.run(kQuestions);
}

}  // namespace redraft::replica
