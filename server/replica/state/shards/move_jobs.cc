#include "server/replica/state/shards/move_jobs.h"

#include <fmt/core.h>

#include <optional>

namespace redraft::replica {
namespace {

// The record that holds the id of the rebalance that made the latest survey, and the last job that it has started.
constexpr std::string_view kRebalanceRecord = "rebalance";

struct RebalanceRecord {
  std::uint64_t id = 0;
  std::uint64_t last_job = 0;

  void fields(auto& codec) { codec(id, last_job); }
  static std::optional<RebalanceRecord> read(const store::ShardState& shard) {
    const auto record = shard.records.find(kRebalanceRecord);
    if (record == shard.records.end()) return std::nullopt;
    return store::decode<RebalanceRecord>(record->second);
  }
  void write(store::ShardState& shard) const { shard.records[std::string(kRebalanceRecord)] = store::encode(*this); }
};

CallReply last_job_reply(std::uint64_t job) {
  return CallReply::done(store::encode(job));
}

CallReply start_move_jobs(store::ShardState& shard, const std::vector<SlotMove>& moves, std::uint64_t wall_ms) {
  store::SlotSet moving = shard.moving_slots();
  for (const SlotMove& move : moves) {
    for (const std::uint32_t slot : move.slots.slots()) {
      if (!shard.slots.serves(slot)) {
        return CallReply::failed(fmt::format("ERR Slot {} is not served by this shard", slot));
      }
      if (moving.contains(slot)) return CallReply::failed(fmt::format("ERR Slot {} is being moved already", slot));
    }
    if (move.target == shard.self) return CallReply::failed(kTargetIsSourceError);
    moving.add(move.slots);
  }
  for (const SlotMove& move : moves) shard.add_job(move.target, move.slots, wall_ms);
  return last_job_reply(shard.last_job);
}

CallReply cancel_move_jobs(store::ShardState& shard, std::uint64_t wall_ms) {
  for (store::MoveJob& job : shard.jobs) {
    if (job.state != store::MoveJob::State::kRunning) continue;
    job.state = store::MoveJob::State::kCancelled;
    job.updated_ms = wall_ms;
  }
  return CallReply::done();
}

CallReply survey_slots(store::ShardState& shard, std::uint64_t rebalance) {
  const std::optional<RebalanceRecord> record = RebalanceRecord::read(shard);
  if (!record || record->id != rebalance) RebalanceRecord{.id = rebalance}.write(shard);
  SlotSurvey survey{.moving = !shard.moving_slots().empty(),
                    .leaving = shard.phase == store::ShardState::Phase::kLeaving,
                    .served = shard.slots.served()};
  for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
    if (shard.slots.serves(slot) || shard.slots.at(slot).owner != store::kNoShard) survey.assigned.add(slot);
  }
  return CallReply::done(store::encode(survey));
}

CallReply start_rebalance_jobs(store::ShardState& shard, const JobChange& change, std::uint64_t wall_ms) {
  const std::optional<RebalanceRecord> record = RebalanceRecord::read(shard);
  if (!record || record->id != change.rebalance) return CallReply::failed(kSlotsMovingError);
  if (record->last_job != 0) return last_job_reply(record->last_job);
  if (!start_move_jobs(shard, change.moves, wall_ms).is_done()) return CallReply::failed(kSlotsMovingError);
  RebalanceRecord{change.rebalance, shard.last_job}.write(shard);
  return last_job_reply(shard.last_job);
}

}  // namespace

CallReply apply_job_change(store::ShardState& shard, std::span<const std::string_view> arguments,
                           std::uint64_t wall_ms) {
  const std::optional<JobChange> change = arguments.size() == 2 ? store::decode<JobChange>(arguments[1]) : std::nullopt;
  if (!change) return CallReply::malformed();
  if (!shard.active() || shard.self == store::kNoShard || shard.phase == store::ShardState::Phase::kJoining) {
    return CallReply::retry();
  }
  switch (change->kind) {
    case JobChange::Kind::kStart:
      return start_move_jobs(shard, change->moves, wall_ms);
    case JobChange::Kind::kCancel:
      return cancel_move_jobs(shard, wall_ms);
    case JobChange::Kind::kSurvey:
      return survey_slots(shard, change->rebalance);
    case JobChange::Kind::kStartRebalance:
      break;
  }
  return start_rebalance_jobs(shard, *change, wall_ms);
}

}  // namespace redraft::replica
