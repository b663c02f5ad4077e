#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "resp/writer.h"
#include "server/commands/command.h"
#include "server/commands/feature_level.h"

namespace redraft::store {
class Store;
class Breather;
}  // namespace redraft::store

namespace redraft::search {
class Indexes;
}

namespace redraft::commands {

class Effects;
class MemoryBudget;
class ReadMeter;
class ScriptHost;

// Who sent a command: enough to find the receiver of a blocking pop on whatever node it is connected to. `connection`
// is unique over all starts of its node; `number` counts the connection's commands.
struct Origin {
  std::uint64_t node = 0;
  std::uint64_t connection = 0;
  std::uint64_t number = 0;
  friend auto operator<=>(const Origin&, const Origin&) = default;
};

// The classes of keyspace events (redis.io/docs/manual/keyspace-notifications).
enum class Event : std::uint8_t {
  kGeneric,
  kString,
  kList,
  kSet,
  kHash,
  kSortedSet,
  kStream,
  kArray,
  kModule,  // JSON documents and Bloom filters
  kExpired,
  kEvicted,
  kNew,
  kMissed,
  kOverwritten,
  kTypeChanged
};

// The hash fields that a keyspace event is about, as views into the command's arguments.
using EventFields = std::vector<std::string_view>;

class Context;

inline constexpr std::uint64_t kNoTransientMax = ~std::uint64_t{0};
struct MemoryShortage {
  std::uint64_t missing_bytes = 0;
};

// What a command may reach beyond the store. One per replica.
class Surroundings {
 public:
  virtual ~Surroundings() = default;
  // Where the reply for a waiting connection goes, in its protocol; nullptr when it is not connected to this node. The
  // writer is valid until the next call. Writing one complete reply ends that connection's wait.
  virtual resp::Writer* waiting_client(const Origin& origin) = 0;
  // A keyspace event, raised at apply on each node for that node's own setting.
  virtual void notify(Event event, std::string_view name, std::string_view key, std::uint32_t db) = 0;
  // Returns false if `notify` does nothing on this node.
  [[nodiscard]] virtual bool wants_events() const { return true; }
  // Whether this node publishes the fields of hash events. If not, commands do not collect them.
  [[nodiscard]] virtual bool wants_event_fields() const { return false; }
  // Publishes the fields of the hash event that was just raised with `notify`.
  virtual void notify_fields(std::string_view /*name*/, std::string_view /*key*/, std::uint32_t /*db*/,
                             const EventFields& /*fields*/) {}
  // Counts a key in INFO's expired_keys that a command did not store because its expiry time had already passed.
  virtual void count_expired_key() {}
  // PUBLISH as part of an entry: reaches the subscribers of this node, as it does on every node that applies the entry.
  // Returns how many got it here, which must not decide anything.
  virtual std::uint64_t publish_applied(std::string_view /*channel*/, std::string_view /*message*/, bool /*sharded*/) {
    return 0;
  }
  // Why the user may not run that command now, as a whole error line; empty when he may. For commands that a script
  // calls: what a client sends is checked before it runs.
  [[nodiscard]] virtual std::string refusal(std::uint32_t /*user*/, std::uint32_t /*db*/, const Command& /*command*/,
                                            std::span<const std::string_view> /*arguments*/) const {
    return {};
  }
  // Whether he may run that command and read every key there is: for what names keys by a pattern.
  [[nodiscard]] virtual bool reads_every_key(std::uint32_t /*user*/, std::uint32_t /*db*/, const Command& /*command*/,
                                             std::span<const std::string_view> /*arguments*/) const {
    return true;
  }
  // `refusal` had an answer for what a script called: a line for ACL LOG.
  virtual void refused(std::uint32_t /*db*/, const Command& /*command*/,
                       std::span<const std::string_view> /*arguments*/) {}
  // Runs a command that describes this node, for a script that runs as a read. Returns false if it cannot.
  [[nodiscard]] virtual bool describe_node(const Command& /*command*/, std::span<const std::string_view> /*arguments*/,
                                           resp::Writer& /*reply*/) {
    return false;
  }
  // What this node has for running scripts; nullptr where nobody runs any.
  virtual ScriptHost* script_host() { return nullptr; }
  // Who has to know what applied commands do; nullptr: nobody.
  virtual Effects* effects() { return nullptr; }
  // Returns this node's search indexes, or nullptr if it keeps none.
  virtual search::Indexes* indexes() { return nullptr; }

  // These two surround each command of a script in a shard, and of a transaction that can be undone. If `enter_command`
  // returns false, the whole request is going to be refused, and the command must not run.
  [[nodiscard]] virtual bool enter_command(Context& /*context*/) { return true; }
  virtual void leave_command(Context& /*context*/) {}
  // A script has called a command that this shard cannot run, for example on a key of another shard.
  virtual void script_out_of_reach(std::string_view /*why*/) {}
  // Has the request undone when it ends. `error` is the client's reply then, with its '-' and without a line ending.
  virtual void abort_request(std::string_view /*error*/) {}
  // Estimates the memory of the events and messages that wait for the end of the request, alike on every node.
  [[nodiscard]] virtual std::uint64_t withheld_bytes() const { return 0; }
  // A script has got this reply from its store::ScriptInputs. If the request was rehearsed, the function replaces the
  // reply with the one of the rehearsal.
  virtual void repeat_input(std::string& /*reply*/) {}
};

// Context::work for one element, by what a command does with it.
inline constexpr std::uint64_t kScanWork = 2;
inline constexpr std::uint64_t kLookupWork = 15;
inline constexpr std::uint64_t kStoreWork = 40;
inline constexpr std::uint64_t kSortWork = 60;
inline constexpr std::uint64_t kBytesPerWork = 32;

struct ReadWait;
struct Migration;

// All a data command gets to see: the store, its arguments, the time and randomness of its entry. The same handler runs
// at apply on every node (kWrite), at a read barrier on one (kReadonly), inside EXEC and scripts. It reads no other
// clock, no other randomness, no configuration but the store's cluster settings (architecture, "What keeps replicas
// identical").
class Context {
 public:
  store::Store& store;
  Surroundings& surroundings;
  store::Breather& breather;  // long loops call it every few hundred elements
  resp::Writer& reply;        // exactly one reply, or none when the command began to wait (see `blocked`)
  Random& random;

  const Command* command = nullptr;
  std::span<const std::string_view> arguments = {};  // [0] is the name as sent; views into the entry or the request
  std::uint32_t db = 0;
  // Milliseconds of the logical clock: the entry's at apply; at a read the leader's, which may be ahead of the last
  // applied.
  std::uint64_t clock_ms = 0;
  std::uint64_t index = 0;  // of the entry being applied; at a read the last applied one
  Origin origin = {};
  std::uint32_t user = 0;             // whose rights count, by the number the log knows; 0 is "default"
  std::uint8_t level = kNewestLevel;  // of the entry being applied (feature_level.h)
  bool applying = false;              // false at a read: nothing replicated may change
  bool may_block = true;              // false in EXEC and scripts: blocking commands act as if timed out
  bool from_script = false;
  // The client has come through a proxy port and sees all shards as one keyspace. Its SCAN stops at the next slot of
  // another shard, where the proxy continues it, and its scripts cannot call commands for all keys.
  bool sees_all_shards = false;
  // A Redis has already accepted the command: it comes from the source of REPLICAOF or from an append-only file. Limits
  // and syntax rules for clients are waived (docs/operate/migrate.md, "Commands of the source").
  bool from_source = false;
  MemoryBudget* budget = nullptr;  // nullptr: no limit applies (memory_claims.h)
  ReadMeter* meter = nullptr;      // set if every node runs this read, which must therefore be short
  // Where a read that waits on its own node leaves what it waits for (XREAD BLOCK, waiters.h), with `blocked` set;
  // nullptr where a read may not wait.
  ReadWait* read_wait = nullptr;
  // Where MIGRATE leaves what is to be sent (migrate.h), with `blocked` set; nullptr where nothing can be.
  Migration* migration = nullptr;
  // Where `refuse` reports to the script or transaction of the command (refusal.h); nullptr if nothing is to be undone.
  std::string* refusal = nullptr;

  // Set by a blocking command that found nothing and has added its waiter to the store: no reply was written. The
  // node's own timer uses `block_timeout_ms` (0: for ever).
  bool blocked = false;
  std::uint64_t block_timeout_ms = 0;
  // The work of the command that neither its arguments nor its reply show, in steps of about 10 ns. It decides when a
  // script ends and whether a logged read is short, so it must be the same on every node, and a change needs a new
  // feature level.
  std::uint64_t work = 0;
  // The bytes that the command may still take for its reply and as working memory (memory/transient_memory.h).
  std::uint64_t memory_left = kNoTransientMax;

  // Takes `bytes` from `memory_left`, or throws MemoryShortage. Call it before the command changes anything.
  void need(std::uint64_t bytes) {
    if (memory_left == kNoTransientMax) return;
    if (bytes > memory_left) throw MemoryShortage{bytes - memory_left};
    memory_left -= bytes;
  }
  // Like `need`, for a string in a write's reply.
  void need_reply(std::size_t size) { need(size + resp::Writer::kElementBytes); }
  // Like `need`, for an element that is copied into a temporary collection, and perhaps from there into a new value.
  void need_copy(std::size_t size) { need(2 * size + 128); }

  [[nodiscard]] bool has(Feature feature) const { return redraft::has(feature, level); }
  [[nodiscard]] std::size_t argument_count() const { return arguments.size(); }
  [[nodiscard]] std::string_view argument(std::size_t i) const { return arguments[i]; }

  void notify(Event event, std::string_view name, std::string_view key) { surroundings.notify(event, name, key, db); }
  // Adds `field` to `fields` if this node publishes the fields of hash events.
  void note_field(EventFields& fields, std::string_view field) const {
    if (surroundings.wants_event_fields()) fields.push_back(field);
  }
  // As `note_field`, for the fields among alternating fields and values.
  [[nodiscard]] EventFields fields_of_pairs(std::span<const std::string_view> pairs) const {
    EventFields fields;
    if (!surroundings.wants_event_fields()) return fields;
    for (std::size_t i = 0; i < pairs.size(); i += 2) fields.push_back(pairs[i]);
    return fields;
  }
  // Raises an event about the fields that `note_field` or `fields_of_pairs` has collected, if any.
  void notify(Event event, std::string_view name, std::string_view key, const EventFields& fields) {
    notify(event, name, key);
    if (!fields.empty()) surroundings.notify_fields(name, key, db, fields);
  }
};

// Runs `context.command`. Afterwards, unless inside EXEC (`may_block` false), serves the waiters of the keys that it
// filled (redis-semantics, "Blocking"); whoever runs a transaction calls `serve_waiters` once at its end.
void execute(Context& context);
// The command alone; `execute` also serves those who waited for what it brings.
void run_alone(Context& context);
void serve_waiters(Context& context);

}  // namespace redraft::commands
