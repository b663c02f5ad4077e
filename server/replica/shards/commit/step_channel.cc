#include "server/replica/shards/commit/step_channel.h"

#include <algorithm>
#include <array>
#include <limits>
#include <vector>

#include "base/check.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kOffsetWindow_us = 500'000;
constexpr std::uint64_t kLockSample_us = 50'000;
constexpr std::size_t kSmallStepBytes = std::size_t{64} << 10;
constexpr std::uint64_t kTransitBytesPerUs = 10;      // a slow link
constexpr std::uint64_t kTransitMax_us = 10'000'000;  // a step that was lost is repeated even if its link is never idle
constexpr std::int64_t kClockMax_ms = std::numeric_limits<std::int64_t>::max() / 2;

struct StepMessage {
  std::uint64_t term = 0;
  std::uint64_t clock_ms = 0;
  std::int64_t wall_offset_ms = 0;
  StepChannel::Progress progress;
  std::string_view step;

  void fields(auto& codec) {
    codec(term, store::at_most(clock_ms, kClockMax_ms), wall_offset_ms, progress.applied, progress.next_expiry_ms,
          step);
  }
};

bool lacks_memory_for_values(const ShardStep& step, MachineMemory& machine) {
  constexpr std::uint64_t kCopiesOfValues = 4;  // on their way to the link
  const bool has_values = step.type == ShardStep::Type::kGrant || step.type == ShardStep::Type::kValues;
  if (!has_values || !machine.known()) return false;
  const std::uint64_t bytes = kCopiesOfValues * step.data.size();
  machine.note_growth(step.data.size());
  return bytes > machine.free_budget();
}

}  // namespace

std::uint64_t StepChannel::serving_term() const {
  const StateMachine& state = group_.state();
  if (state.store() == nullptr || shards().self == store::kNoShard || !group_.leading()) return 0;
  return state.applied_term() == group_.raft()->term() ? state.applied_term().value : 0;
}

void StepChannel::follow_locks() {
  if (now_us() < sample_locks_us_ || group_.state().store() == nullptr) return;
  sample_locks_us_ = now_us() + kLockSample_us;
  follow_transits();
  lock_ages_.sample(shards().locks, now_us());
  const store::LockTable& known = stuck_locks();
  for (const auto& [id, lock] : shards().locks.all()) {
    if (age_us(id, lock) >= LockAges::kStuck_us && known.find(id) == nullptr) stuck_locks_.add(id, lock);
  }
}

const store::LockTable& StepChannel::stuck_locks() {
  std::vector<AttemptId> ended;
  for (const auto& [id, lock] : stuck_locks_.all()) {
    const store::Lock* const held = shards().locks.find(id);
    if (held == nullptr || held->index != lock.index) ended.push_back(id);
  }
  for (const AttemptId& id : ended) stuck_locks_.remove(id);
  return stuck_locks_;
}

void StepChannel::follow_transits() {
  for (auto& [step, transit] : in_transit_) {
    const bool may_be_queued = now_us() < transit.sent_us + kTransitMax_us;
    if (may_be_queued && network_.is_congested(std::get<0>(step))) transit.queued_us = now_us();
  }
  std::erase_if(in_transit_, [this](const auto& one) {
    return now_us() > one.second.queued_us + one.second.bytes / kTransitBytesPerUs;
  });
}

void StepChannel::send(ShardId to, const ShardStep& step) {
  if (step.type == ShardStep::Type::kImport) return send_on(ShardChannel::kImport, to, step);
  const std::uint64_t bytes = step.data.size() + step.readiness.size() + step.once_ids.size();
  if (bytes > kSmallStepBytes) {
    if (is_in_transit(to, step.id, step.type)) return;
    if (lacks_memory_for_values(step, group_.machine_memory())) return;  // the coordinator repeats its request
    in_transit_[{to, step.id, step.type}] = {now_us(), now_us(), bytes};
  }
  send_on(ShardChannel::kCommit, to, step);
}

void StepChannel::send_on(ShardChannel channel, ShardId to, const ShardStep& step) {
  ensure(step.type < ShardStep::Type::kHandOver || step.type > ShardStep::Type::kDone,
         "a coordinator's own entries are no messages");
  if (!group_.leading() && step.type != ShardStep::Type::kAbort) return;
  // The receiver must not mix the clock of a former leader with that of the present one.
  const std::uint64_t term = group_.leading() ? group_.raft()->term().value : 0;
  // The rest of an entry that is being applied may still set an earlier expiry time, so that entry does not count.
  const Progress progress{group_.state().applied().value - (group_.applying() ? 1 : 0), store().next_deadline()};
  network_.send(
      to, channel,
      store::encode(StepMessage{term, group_.clock_ms(), store().wall_offset_ms(), progress, store::encode(step)}));
}

std::optional<ShardStep> StepChannel::open(ShardId from, std::string_view message) {
  const std::optional<StepMessage> sent = store::decode<StepMessage>(message);
  std::optional<ShardStep> step = sent ? store::decode<ShardStep>(sent->step) : std::nullopt;
  if (!step || sent->term == 0) return step;
  progress_[from] = sent->progress;
  // The message may have been sent after this iteration began.
  const std::uint64_t arrival_ms = group_.clock_ms() + group_.turn_age_ms();
  const auto offset_ms = static_cast<std::int64_t>(arrival_ms) - static_cast<std::int64_t>(sent->clock_ms);
  step->clock_lead_ms = note_offset(from, sent->term, offset_ms);
  if (step->type == ShardStep::Type::kImport && step->wait) return step;
  // The first shift keeps the remaining TTL, and the second keeps the expiry time as a wall-clock time.
  step->shift_ms = std::max(step->clock_lead_ms,
                            std::clamp(sent->wall_offset_ms, -kClockMax_ms, kClockMax_ms) - store().wall_offset_ms());
  return step;
}

const StepChannel::Progress* StepChannel::progress_of(ShardId shard) const {
  const auto found = progress_.find(shard);
  return found == progress_.end() ? nullptr : &found->second;
}

Consent StepChannel::consent_for(ShardId coordinator) const {
  const auto offset = offsets_.find(coordinator);
  if (offset == offsets_.end()) return {};
  return {.given = true,
          .clock_lead_ms = std::min(offset->second.current_ms, offset->second.previous_ms),
          .wall_offset_ms = store().wall_offset_ms()};
}

void StepChannel::reset() {
  offsets_.clear();
  progress_.clear();
  in_transit_.clear();
}

std::int64_t StepChannel::note_offset(ShardId from, std::uint64_t term, std::int64_t offset_ms) {
  Offset& offset = offsets_[from];
  if (offset.term != term || now_us() >= offset.window_us + 2 * kOffsetWindow_us) {
    offset = {term, now_us(), offset_ms, offset_ms};
  } else if (now_us() >= offset.window_us + kOffsetWindow_us) {
    offset = {term, now_us(), offset_ms, offset.current_ms};
  }
  offset.current_ms = std::min(offset.current_ms, offset_ms);
  return std::min(offset.current_ms, offset.previous_ms);
}

bool StepChannel::log(const ShardStep& step, std::uint64_t delay_us) {
  ensure(step.type <= ShardStep::Type::kDone, "only a step that every node can apply is logged");
  if (!group_.leading() || !group_.takes_writes()) return false;
  if (step.type == ShardStep::Type::kLock && !step.slots.empty()) group_.log_script_inputs();  // for a rehearsal
  const std::string encoded = store::encode(step);
  const std::array<std::string_view, 2> arguments{step.name(), encoded};
  group_.log_deferred({.id = commands::CommandId::kShardStep}, arguments, delay_us);
  return true;
}

}  // namespace redraft::replica
