#include "tests/generator/workload.h"

#include <algorithm>
#include <array>
#include <utility>

#include "server/commands/keyspace.h"
#include "server/commands/watch.h"
#include "server/replica/state/once.h"
#include "tests/generator/checked_node.h"

namespace redraft::generator {
namespace {

using commands::CommandId;

// The clock starts in the year 2100, so that a real Redis that receives the replication stream never expires a key by
// its own clock.
constexpr std::uint64_t kStartMs = 4'102'444'800'000;

constexpr const char* kMaxMemory = "100000000";

constexpr auto kEncodingSettings = std::to_array<std::string_view>(
    {"hash-max-listpack-entries", "hash-max-listpack-value", "hll-sparse-max-bytes", "list-max-listpack-size",
     "set-max-intset-entries", "set-max-listpack-entries", "set-max-listpack-value", "stream-node-max-bytes",
     "stream-node-max-entries", "zset-max-listpack-entries", "zset-max-listpack-value"});

// Runs its commands in rounds, with a pause after each, until it is out of steps or has had ARGV[1] rounds. It then
// runs out of memory.
constexpr const char* kDoomedScript =
    "for round = 1, ARGV[1] do local at = 3 while at <= #ARGV do local last = at + ARGV[at] "
    "redis.pcall(unpack(ARGV, at + 1, last)) at = last + 1 for i = 1, ARGV[2] do end end end "
    "pcall(string.rep, 'x', 2e9)";

std::vector<std::string_view> views_of(const Words& words) {
  return {words.begin(), words.end()};
}

}  // namespace

Workload::Workload(Choices& choices, Values& values, Generator& generator, Listener listener)
    : choices_(choices),
      values_(values),
      generator_(generator),
      listener_(std::move(listener)),
      clock_ms_(kStartMs),
      level_(choices.one_in(8) ? static_cast<std::uint8_t>(choices.between(1, commands::kNewestLevel))
                               : commands::kNewestLevel) {
  generator_.set_level(level_);
  values_.set_clock(clock_ms_);
}

void Workload::advance_clock() {
  const std::uint64_t how = choices_.below(256);
  if (how < 128) return;
  clock_ms_ += how < 240 ? 1 + how % 3 : how < 255 ? choices_.below(100) : choices_.below(5000);
  values_.set_clock(clock_ms_);
}

std::uint32_t Workload::pick_database() {
  const std::uint64_t which = choices_.below(16);
  return which < 13 ? 0 : which < 15 ? 1 : 2;
}

void Workload::report(const Words& words, bool internal) {
  if (listener_) listener_(views_of(words), internal);
}

void Workload::announce(std::uint32_t db, const Words& words) {
  if (!listener_) return;
  if (std::exchange(announced_db_, db) != db) report({"select", std::to_string(db)});
  report(words);
}

void Workload::log(CommandId id, std::uint32_t db, const Words& words, Idempotent idempotent) {
  replica::CommandHeader header{.id = id, .connection = choices_.below(4), .number = ++requests_, .db = db};
  std::vector<std::string_view> arguments = views_of(words);
  if (idempotent == Idempotent::kMaybe && level_ >= commands::kSecondLevel && choices_.one_in(64)) {
    if (last_idempotency_key_.empty() || !choices_.one_in(4)) {
      last_idempotency_key_ = std::to_string(clock_ms_) + "-" + std::to_string(requests_);
    }
    report({"the last command has the idempotency key", last_idempotency_key_}, true);
    replica::add_id({last_idempotency_key_, speaks_resp3(header.connection)}, header, arguments);
  }
  batch_.add(header, arguments);
}

void Workload::log_internal(CommandId id, std::uint32_t db, const Words& words) {
  report(words, true);
  log(id, db, words, Idempotent::kNo);
}

void Workload::add_command(const Request& request, std::uint32_t db) {
  if (imports_ && !choices_.one_in(32)) return add_import_batch(request, db);
  announce(db, request.words);
  log(request.command->id, db, request.words, Idempotent::kMaybe);
}

// Adds the request as if it came from the source of REPLICAOF. Some batches also carry a step of a full resync.
void Workload::add_import_batch(const Request& request, std::uint32_t db) {
  std::string queued;
  const auto queue = [&](CommandId id, const Words& words) {
    report(words, true);
    replica::append_command(queued, {.id = id}, views_of(words));
  };
  const std::string from = std::exchange(import_position_, std::to_string(requests_));
  queue(CommandId::kClusterReplicated, {"cluster", "replicated", from, import_position_, std::to_string(db)});
  if (choices_.one_in(8)) {
    const std::string key = generator_.any_key();
    const std::string expiry = choices_.one_in(2) ? values_.make(ValueKind::kUnixMilliseconds) : "0";
    queue(CommandId::kClusterReplicated,
          {"cluster", "replicated", "key", key, expiry, values_.make(ValueKind::kPayload)});
  } else if (choices_.one_in(200)) {
    queue(CommandId::kClusterReplicated, {"cluster", "replicated", choices_.pick({"end", "end", "begin"})});
  }
  queue(request.command->id, request.words);
  log(CommandId::kTransaction, 0, {"exec", "", queued}, Idempotent::kNo);
  if (!choices_.one_in(1000)) return;
  log_internal(CommandId::kSetSetting, 0, {"1", std::string(store::Store::kSource), ""});
  imports_ = false;
}

std::string Workload::watch_keys(const store::Store& store, std::uint32_t db) {
  std::string watched;
  while (choices_.one_in(4)) {
    const std::string key = generator_.any_key();
    const std::uint64_t index = index_ - std::min(index_, choices_.below(4));
    const commands::WatchedKey seen = commands::watch_key(store, db, key, clock_ms_, index);
    announce(db, {"watch", key});
    const std::array<std::string_view, 1> arguments{key};
    replica::append_command(watched, {.number = index, .db = db, .details = {seen.absent ? 1u : 0u, seen.deadline_ms}},
                            arguments);
  }
  return watched;
}

void Workload::add_transaction(const store::Store& store) {
  const std::uint32_t db = pick_database();
  Words words{"exec", watch_keys(store, db), ""};
  announce(db, {"multi"});
  for (std::uint64_t left = choices_.below(12); left > 0; --left) {
    const bool selects = choices_.one_in(16);
    const Request request =
        selects ? Request{commands::find_command(CommandId::kSelect), {"select", values_.make(ValueKind::kDatabase)}}
                : generator_.next();
    if (selects) announced_db_ = kDatabases;
    report(request.words);
    replica::append_command(words[2], {.id = request.command->id}, views_of(request.words));
  }
  report({"exec"});
  log(CommandId::kTransaction, db, words, Idempotent::kMaybe);
}

bool Workload::prepare_doomed_request() {
  if (imports_ || !has(Feature::kAtomicScripts, level_)) return false;
  add_setting("script-steps-max", choices_.one_in(2) ? "-1" : "200000");
  log_internal(CommandId::kScriptLoad, 0, {"script", "load", kDoomedScript});
  return true;
}

void Workload::add_doomed_request() {
  const auto next_undoable = [this] {
    const std::uint64_t which = choices_.below(48);
    if (which < 4) {
      const Words words = std::array<Words, 4>{
          {{"flushdb"}, {"flushall"}, {"swapdb", "0", "1"}, {"move", generator_.any_key(), "1"}}}[which];
      return Request{commands::find_command(views_of(words)), words};
    }
    Request request = generator_.next();
    if ((request.command->categories & commands::kScripting) == 0 && request.words.size() < 1000) return request;
    return Request{commands::find_command(CommandId::kSelect), {"select", choices_.pick({"0", "1"})}};
  };
  Words call{"eval", kDoomedScript, "0", choices_.pick({"1", "1", "3"}), std::to_string(choices_.below(20'000))};
  for (std::uint64_t left = 1 + choices_.below(16); left > 0; --left) {
    const Words words = next_undoable().words;
    call.push_back(std::to_string(words.size()));
    call.insert(call.end(), words.begin(), words.end());
  }
  if (!choices_.one_in(3)) {
    announce(0, call);
    return log(CommandId::kEval, 0, call, Idempotent::kNo);
  }
  std::string queued;
  announce(0, {"multi"});
  const Request script{commands::find_command(CommandId::kEval), call};
  for (const Request& request : {next_undoable(), next_undoable(), script, next_undoable()}) {
    report(request.words);
    replica::append_command(queued, {.id = request.command->id}, views_of(request.words));
  }
  report({"exec"});
  log(CommandId::kTransaction, 0, {"exec", "", queued}, Idempotent::kNo);
}

void Workload::add_setting(const std::string& name, const std::string& value) {
  report({"config", "set", name, value});
  log(CommandId::kSetSetting, 0, {"1", name, value}, Idempotent::kNo);
}

// The smallest proto-max-bulk-len keeps SETBIT, SETRANGE and SRANDMEMBER with extreme numbers fast.
void Workload::add_settings() {
  add_setting("proto-max-bulk-len", "1048576");
  if (choices_.one_in(4)) add_setting("maxmemory", kMaxMemory);
  imports_ = unrestricted_ && level_ >= commands::kSecondLevel && choices_.one_in(16);
  if (imports_) {
    log_internal(
        CommandId::kSetSetting, 0,
        {"1", std::string(commands::kSourceStringMax), "1048576", std::string(store::Store::kSource), "source 6379"});
  }
  if (choices_.one_in(2)) return;
  for (const std::string_view name : kEncodingSettings) {
    if (choices_.one_in(2)) add_setting(std::string(name), choices_.pick({"4", "0", "1", "16", "100", "2000"}));
  }
}

// Logs a new ceiling for the memory budget. The ceiling is often below the sum already charged, so that later writes
// are refused. Without maxmemory the nodes ignore it.
void Workload::add_memory_grant() {
  const std::uint64_t ceiling = requests_ * choices_.pick(std::array<std::uint64_t, 4>{1000, 100, 20, 2});
  Words words{"grant", kMaxMemory, std::to_string(ceiling)};
  // With an amount for each write, the nodes evict keys instead. The last number makes ordinary writes refund.
  if (level_ >= commands::kFourthLevel) words.insert(words.end(), {choices_.pick({"0", "10000"}), "-100000"});
  log_internal(CommandId::kGrantMemory, 0, words);
}

void Workload::add_unblock(const store::Store& store) {
  std::vector<store::WaiterId> blocked;
  store.waiters().for_each([&](const store::Waiter& waiter) { blocked.push_back(waiter.id); });
  // Unblock several clients at once, so that blocked clients do not pile up and take every element that is pushed.
  for (const store::WaiterId& id : blocked) {
    if (choices_.one_in(3)) continue;
    log_internal(CommandId::kUnblockWaiter, 0,
                 {"unblock", std::to_string(id.node), std::to_string(id.connection), std::to_string(id.number),
                  std::to_string(choices_.below(4))});
  }
}

void Workload::add_leader_command(const store::Store& store) {
  const std::uint64_t which = choices_.below(64);
  if (which < 6 && level_ >= commands::kThirdLevel) return add_memory_grant();
  if (which < 48) return add_unblock(store);
  if (which < 56) {
    const std::string db = std::to_string(pick_database());
    const std::string index = std::to_string(index_ - std::min(index_, choices_.below(8)));
    return log_internal(CommandId::kEvict, 0, {"evict", "1", db, index, generator_.any_key()});
  }
  if (which < 61) {
    const std::string name(choices_.pick(kEncodingSettings));
    return add_setting(name, choices_.pick({"0", "1", "3", "8", "128", "512", "100000"}));
  }
  if (which == 61 && unrestricted_) {
    return log_internal(CommandId::kSetSetting, 0,
                        {"1", std::string(store::Store::kWallOffset), choices_.pick({"0", "7", "-7", "2500"})});
  }
  if (which < 63) return add_setting("maxmemory-policy", choices_.pick({"allkeys-lfu", "volatile-lru", "noeviction"}));
  // Enough keys in one slot to split a leaf of its table.
  if (choices_.one_in(4)) log_internal(CommandId::kPopulate, pick_database(), {"populate", "{t}", "0", "40", "0"});
}

// Logs the result of a MIGRATE, pretending that the target server accepted or refused each key.
void Workload::add_migration_result(const commands::Migration& migration, std::uint32_t db) {
  std::vector<std::string> errors(migration.replies_ahead + migration.keys.size());
  for (std::string& error : errors) error = choices_.one_in(8) ? "BUSYKEY Target key name already exists." : "";
  const commands::MigrationReplies replies = commands::judge_replies(migration, errors);
  if (migration.copy || replies.taken.empty()) return;
  log_internal(CommandId::kDropMigrated, db, commands::words_to_drop(replies));
}

raft::Entry Workload::finish_entry() {
  raft::Entry entry;
  entry.index = raft::LogIndex{++index_};
  entry.term = raft::Term{1};
  entry.type = choices_.one_in(256) ? raft::EntryType::kTermStart : raft::EntryType::kCommand;
  if (listener_) {
    const bool starts_term = entry.type == raft::EntryType::kTermStart;
    report({"applying entry", std::to_string(index_), "time", std::to_string(clock_ms_), "level",
            std::to_string(level_), starts_term ? "new-term" : "same-term"},
           true);
  }
  entry.payload = batch_.finish({level_, clock_ms_, mix(index_ << 8 | choices_.below(256)), 1});
  if (level_ < commands::kNewestLevel && choices_.one_in(256)) generator_.set_level(++level_);
  return entry;
}

}  // namespace redraft::generator
