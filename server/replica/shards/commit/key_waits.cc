#include "server/replica/shards/commit/key_waits.h"

#include <utility>

#include "server/replica/shards/commit/key_readiness.h"

namespace redraft::replica {

namespace {

constexpr std::size_t kWaitChecksPerTurn = 128;
// Waits also end without a log entry: by their time limit, or because pending stream entries become idle.
constexpr std::uint64_t kWaitSweepInterval_us = 100'000;

}  // namespace

void KeyWaits::receive(ShardStep step) {
  if (waits_.contains(step.id)) return;
  Wait wait{std::move(step.probes), channel_.now_us() + kHold_us};
  if (!check(step.id, wait)) waits_.emplace(step.id, std::move(wait));
}

void KeyWaits::turn() {
  if (!next_) {
    if (waits_.empty() || (!work_is_left() && channel_.now_us() < swept_us_ + kWaitSweepInterval_us)) return;
    swept_index_ = group_.state().applied().value;
    swept_us_ = channel_.now_us();
  }
  auto wait = waits_.lower_bound(next_.value_or(AttemptId{}));
  for (std::size_t checked = 0; wait != waits_.end() && checked < kWaitChecksPerTurn; ++checked) {
    wait = check(wait->first, wait->second) ? waits_.erase(wait) : std::next(wait);
  }
  next_ = wait == waits_.end() ? std::nullopt : std::optional(wait->first);
}

void KeyWaits::reset() {
  waits_.clear();
  next_.reset();
}

bool KeyWaits::check(const AttemptId& id, const Wait& wait) {
  StepOutcome outcome = StepOutcome::kOk;
  for (const KeyReadiness& key : probe_keys(group_, wait.probes)) {
    if (key.foreign) {
      outcome = StepOutcome::kForeign;
    } else if (key.unblocks() && outcome == StepOutcome::kOk) {
      outcome = StepOutcome::kChanged;
    }
  }
  if (outcome == StepOutcome::kOk && channel_.now_us() < wait.until_us) return false;
  channel_.send(id.shard, {.type = ShardStep::Type::kValues, .id = id, .outcome = outcome});
  return true;
}

}  // namespace redraft::replica
