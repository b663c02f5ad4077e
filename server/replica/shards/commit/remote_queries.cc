#include "server/replica/shards/commit/remote_queries.h"

#include <algorithm>
#include <exception>
#include <utility>
#include <vector>

#include "server/commands/scripts.h"
#include "server/replica/shards/commit/fetched_values.h"
#include "server/replica/shards/commit/key_readiness.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kQueryWaitMax_us = 2'000'000;  // a coordinator that still waits repeats its request
constexpr std::size_t kListedKeysKept = 16;

// Names an attempt in WritePauses.
std::string reader_name(const AttemptId& id) {
  return store::encode(std::string_view("count"), id);
}

// INFO's reply is an array with four numbers for each database that has keys.
void write_database_counts(const store::Store& store, resp::Writer& reply) {
  const resp::Writer::Deferred whole = reply.defer();
  std::size_t count = 0;
  for (std::uint32_t db = 0; db < store.database_count(); ++db) {
    const store::DatabaseCounts counts = store.counts(db);
    if (counts.keys == 0) continue;
    for (const std::uint64_t number :
         {std::uint64_t{db}, counts.keys, counts.expires, store.count_keys_with_expiring_fields(db)}) {
      reply.integer(static_cast<std::int64_t>(number));
      ++count;
    }
  }
  reply.end_array(whole, count);
}

void run_query(commands::Context& context, Group& group) {
  if (context.command->id == commands::CommandId::kInfo) return write_database_counts(context.store, context.reply);
  const commands::Command& command = *context.command;
  const bool is_for_all = command.reach == commands::Reach::kKeyspace || command.reach == commands::Reach::kScripts;
  if (!is_for_all || command.merge == commands::Merge::kFirst) {
    return context.reply.error("ERR This command cannot be asked of another shard");
  }
  try {
    run_guarded_read(context, group);
  } catch (const std::exception& error) {  // a read has changed nothing except this reply
    context.reply.out().clear();
    context.reply.error(std::string("ERR ") + error.what());
  }
}

}  // namespace

void RemoteQueries::receive(ShardStep step) {
  const AttemptId id = step.id;
  const bool is_listed = step.type == ShardStep::Type::kQuery && std::ranges::count(listed_keys_, id) != 0;
  if (waiting_.contains(id) || is_listed) return;
  waiting_[id] = {std::move(step), group_.reads().join(kNoSession), group_.state().applied().value,
                  channel_.now_us() + kQueryWaitMax_us};
}

void RemoteQueries::end_pause(const AttemptId& id) {
  waiting_.erase(id);
  pauses_.end(reader_name(id));
}

bool RemoteQueries::has_recent_lock(std::uint64_t until_index) const {
  return std::ranges::any_of(channel_.shards().locks.all(), [&](const auto& held) {
    const auto& [id, lock] = held;
    return lock.blocks_keys() && lock.index <= until_index && channel_.age_us(id, lock) < LockAges::kStuck_us;
  });
}

LockActivity RemoteQueries::lock_activity(bool with_writes) const {
  const store::ShardState& shards = channel_.shards();
  LockActivity activity{channel_.serving_term(), shards.locks.changes()};
  for (const auto& [id, lock] : shards.locks.all()) {
    if (lock.is_for_request()) activity.locked.push_back(id);
  }
  for (const auto& [id, decision] : shards.decisions) activity.committed.push_back(id);
  if (with_writes) activity.writes = channel_.store().change_count();
  return activity;
}

void RemoteQueries::confirm(const ShardStep& step) {
  const LockActivity seen = store::decode<LockActivity>(step.readiness).value_or(LockActivity());
  const bool has_no_writes = !step.fetch || seen.writes == channel_.store().change_count();
  const bool holds = step.wait || (seen.term == channel_.serving_term() &&
                                   seen.changes == channel_.shards().locks.changes() && has_no_writes);
  channel_.send(step.id.shard, {.type = ShardStep::Type::kConfirmed,
                                .id = step.id,
                                .outcome = holds ? StepOutcome::kOk : StepOutcome::kChanged,
                                .last = step.last});
}

// A lock may belong to a write that has been acknowledged on another shard, so a query must see its result. With
// a LockActivity, its coordinator can tell whether that is true of a stuck lock.
bool RemoteQueries::may_run(const Waiting& waiting) const {
  if (waiting.round > group_.reads().passed() || waiting.batch > group_.resolved_batch()) return false;
  const ShardStep& step = waiting.step;
  if (step.wait) return pauses_.is_settled(reader_name(step.id)) && !has_recent_lock(~std::uint64_t{0});
  if (step.type != ShardStep::Type::kQuery) return true;
  return step.last ? !has_recent_lock(waiting.index) : !channel_.shards().locks.blocks_any(waiting.index);
}

bool RemoteQueries::work_is_left() const {
  return std::ranges::any_of(waiting_, [this](const auto& one) { return may_run(one.second); });
}

void RemoteQueries::turn() {
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    Waiting& waiting = next->second;
    bool ended = channel_.now_us() >= waiting.until_us;
    if (waiting.step.wait && !ended) {
      using enum WritePauses::Scope;
      pauses_.try_begin(reader_name(next->first), waiting.step.fetch ? kAllWrites : kLocks);
    }
    if (may_run(waiting)) {
      if (waiting.step.type == ShardStep::Type::kPoll) answer_poll(waiting.step);
      if (waiting.step.type == ShardStep::Type::kConfirm) confirm(waiting.step);
      ended = waiting.step.type != ShardStep::Type::kQuery || answer_query(waiting);
    }
    next = ended ? waiting_.erase(next) : std::next(next);
  }
}

void RemoteQueries::reset() {
  waiting_.clear();
  listed_keys_.clear();
}

void RemoteQueries::answer_poll(const ShardStep& step) {
  const std::vector<KeyReadiness> keys = probe_keys(group_, step.probes, step.index);
  const bool has_moved = std::ranges::any_of(keys, &KeyReadiness::foreign);
  channel_.send(step.id.shard, {.type = ShardStep::Type::kValues,
                                .id = step.id,
                                .outcome = has_moved ? StepOutcome::kForeign : StepOutcome::kOk,
                                .readiness = encode_readiness(keys)});
}

bool RemoteQueries::answer_query(Waiting& waiting) {
  store::Store& store = channel_.store();
  const ShardStep& step = waiting.step;
  CommandReader reader(step.probes);
  CommandHeader header;
  std::vector<std::string_view> arguments;
  if (!reader.next(header, arguments) || step.db >= store.database_count()) return true;

  ShardStep answer{.type = ShardStep::Type::kValues,
                   .id = step.id,
                   .index = store.counts(step.db).keys,
                   .slots = store.shards().slots.served()};
  resp::Writer writer(answer.data, resp::Writer::Protocol::kResp2);
  Random random(group_.next_seed());
  commands::Context context = group_.state().context(writer, random);
  context.command = commands::find_command(header.id);
  context.arguments = arguments;
  context.db = step.db;
  context.may_block = false;
  // After one entry, the applied clock is later than the query's arrival.
  context.clock_ms = waiting.batch == 0 ? group_.clock_ms() : store.clock_ms();
  if (context.command->merge == commands::Merge::kAllOf) {
    for (const std::string& body : step.keys) commands::cache_script(context, body);
    if (step.keys.empty()) answer.keys = commands::known_scripts(context);
  }
  store.begin_read(context.clock_ms);
  run_query(context, group_);
  if (store.end_read() && waiting.batch == 0) {
    waiting.batch = group_.want_entry(kNoSession);
    waiting.until_us = ~std::uint64_t{0};
    return false;
  }
  if (step.last) answer.readiness = store::encode(lock_activity(step.fetch));
  if (const std::string name = reader_name(step.id); step.fetch) {
    answer.last = pauses_.is_settled(name);
    pauses_.end(name);
  } else {
    pauses_.extend(name);  // KEYS may have taken a large part of the pause
  }
  if (context.command->id == commands::CommandId::kInfo) write_info_(context);
  if (context.command->id == commands::CommandId::kKeys) listed_keys_.push_back(step.id);
  if (listed_keys_.size() > kListedKeysKept) listed_keys_.pop_front();
  channel_.send(step.id.shard, answer);
  return true;
}

}  // namespace redraft::replica
