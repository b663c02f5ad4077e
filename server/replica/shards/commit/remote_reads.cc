#include "server/replica/shards/commit/remote_reads.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "server/replica/shards/commit/fetched_values.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kLockedOutMax_us = 300'000;  // a coordinator that still waits repeats its request by then

}  // namespace

// Each shard has reached the state in its request before this instant, and begins its barrier after it. If no key
// changes between the two, all values are current at this instant.
void RemoteReads::ask_for_early_confirmation(Attempts::Requests& reads, std::span<const std::string> own_keys,
                                             std::uint32_t db) const {
  if (!std::ranges::all_of(reads, [this](const auto& read) { return channel_.progress_of(read.first) != nullptr; })) {
    return;
  }
  for (auto& [shard, read] : reads) {
    const StepChannel::Progress& known = *channel_.progress_of(shard);
    for (const std::string_view key : read.keys) {
      append_command(read.watched, {.number = known.applied, .db = db, .details = {0, known.next_expiry_ms}},
                     std::span(&key, 1));
    }
  }
  const store::Store& store = channel_.store();
  reads[channel_.shards().self] = {
      .type = ShardStep::Type::kConfirm,
      .watched = describe_for_watch(store, own_keys, db, store.clock_ms(), group_.state().applied().value)};
}

void RemoteReads::receive(ShardStep step) {
  if (step.db >= channel_.store().database_count()) return;
  // WATCH fetches nothing. Without a barrier, a deposed leader would take writes from before the WATCH for changes.
  if (step.type == ShardStep::Type::kConfirm || !step.fetch || values_predate(step)) {
    confirming_.push_back({std::move(step), group_.reads().join(kNoSession)});
  } else {
    read_or_wait(std::move(step), false);
  }
}

// Returns true if the keys are as they were in the state that the request names. Expiry leaves no trace in the WATCH
// table, so a missing key or a hash counts as unchanged only if nothing at all has expired since.
bool RemoteReads::values_predate(const ShardStep& read) const {
  const store::Store& store = channel_.store();
  CommandReader reader(read.watched);
  std::vector<std::string_view> name;
  for (CommandHeader known; reader.next(known, name);) {
    if (store.changed_since(read.db, name[0], known.number)) return false;
    const store::Key* const key = store.find(read.db, name[0]);
    if ((key == nullptr || key->type() == store::Type::kHash) && store.has_passed(known.details[1])) return false;
  }
  return !read.watched.empty();
}

void RemoteReads::read_or_wait(ShardStep step, bool may_confirm) {
  if (try_read(step, may_confirm)) return;
  participant_.lock_was_met();
  locked_out_.push_back({std::move(step), channel_.now_us() + kLockedOutMax_us});
}

void RemoteReads::turn() {
  std::erase_if(locked_out_,
                [this](const Waiting& read) { return channel_.now_us() >= read.until || try_read(read.step); });
  for (; work_is_left(); confirming_.pop_front()) {
    ShardStep& step = confirming_.front().step;
    if (step.type == ShardStep::Type::kRead) {
      read_or_wait(std::move(step), true);
      continue;
    }
    const StepOutcome outcome = confirm(step.watched);
    channel_.send(step.id.shard,
                  {.type = ShardStep::Type::kConfirmed, .id = step.id, .outcome = outcome, .last = step.last});
  }
}

void RemoteReads::reset() {
  locked_out_.clear();
  confirming_.clear();
}

bool RemoteReads::try_read(const ShardStep& step, bool may_confirm) {
  if (channel_.is_in_transit(step.id.shard, step.id, ShardStep::Type::kValues)) return true;
  ShardStep answer{.type = ShardStep::Type::kValues, .id = step.id};
  for (const std::string& key : step.keys) {
    const std::uint32_t slot = store::slot_of(key);
    const bool ignores_locks = planted::is(planted::Bug::kConfirmationIgnoresLocks);
    if (channel_.shards().locks.blocks_key(key, slot) && !ignores_locks) return false;
    if (!channel_.shards().slots.serves(slot)) answer.outcome = StepOutcome::kForeign;
  }
  if (answer.outcome == StepOutcome::kOk) {
    // Values are those at the applied clock. WATCH sends none, and counts a key that has just expired as absent.
    const std::uint64_t clock_ms = step.fetch ? channel_.store().clock_ms() : group_.clock_ms();
    answer.watched = describe_for_watch(channel_.store(), step.keys, step.db, clock_ms, group_.state().applied().value);
    answer.last = may_confirm && values_predate(step) && confirm(answer.watched) == StepOutcome::kOk;
  }
  if (answer.outcome == StepOutcome::kOk && step.fetch) fetch_values(group_, step, answer);
  channel_.send(step.id.shard, answer);
  return true;
}

// A locked key may be part of a write that has committed on another shard already.
StepOutcome RemoteReads::confirm(std::string_view watched) {
  if (group_.state().watched_changed(watched)) return StepOutcome::kChanged;
  const std::uint64_t clock_ms = group_.clock_ms();
  CommandReader reader(watched);
  std::vector<std::string_view> key;
  for (CommandHeader header; reader.next(header, key);) {
    const std::uint64_t expiry_ms = header.details[1];
    if (expiry_ms != 0 && expiry_ms <= clock_ms) return StepOutcome::kChanged;
    const bool locked = channel_.shards().locks.blocks_key(key[0], store::slot_of(key[0]));
    if (locked && !planted::is(planted::Bug::kConfirmationIgnoresLocks)) return StepOutcome::kBusy;
  }
  return StepOutcome::kOk;
}

}  // namespace redraft::replica
