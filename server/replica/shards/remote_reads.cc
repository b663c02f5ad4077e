#include "server/replica/shards/remote_reads.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "server/replica/shards/fetched_values.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kLockedOutMax_us = 300'000;  // a coordinator that still waits repeats its request by then

}  // namespace

void RemoteReads::receive(ShardStep step) {
  if (step.type == ShardStep::Type::kConfirm) {
    confirming_.push_back({std::move(step), group_.reads().join(kNoSession)});
  } else if (step.db < channel_.store().database_count() && !try_read(step)) {
    locked_out_.push_back({std::move(step), channel_.now_us() + kLockedOutMax_us});
  }
}

void RemoteReads::turn() {
  std::erase_if(locked_out_,
                [this](const Waiting& read) { return channel_.now_us() >= read.until || try_read(read.step); });
  for (; work_is_left(); confirming_.pop_front()) {
    const ShardStep& step = confirming_.front().step;
    channel_.send(step.id.shard,
                  {.type = ShardStep::Type::kConfirmed, .id = step.id, .outcome = confirm(step.watched)});
  }
}

void RemoteReads::reset() {
  locked_out_.clear();
  confirming_.clear();
}

bool RemoteReads::try_read(const ShardStep& step) {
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
  }
  if (answer.outcome == StepOutcome::kOk && step.fetch) {
    std::optional<std::string> values =
        fetch_values(channel_.store(), step.keys, step.db, step.max_bytes, group_.state().breather());
    if (values) answer.data = std::move(*values);
    if (!values) answer.outcome = StepOutcome::kTooLarge;
  }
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
