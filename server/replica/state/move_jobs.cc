#include "server/replica/state/move_jobs.h"

#include <fmt/core.h>

namespace redraft::replica {
namespace {

// The record that holds the id of the rebalance that made the latest survey, and the last job that it has started.
constexpr std::string_view kRebalanceRecord = "rebalance";

struct RebalanceRecord {
  std::uint64_t id = 0;
  std::uint64_t last_job = 0;

  static std::optional<RebalanceRecord> read(const store::ShardState& shard) {
    const auto record = shard.records.find(kRebalanceRecord);
    if (record == shard.records.end()) return std::nullopt;
    store::Decoder from(record->second);
    return RebalanceRecord{from.number(), from.number()};
  }
  void write(store::ShardState& shard) const {
    shard.records[std::string(kRebalanceRecord)] = store::Encoder().number(id).number(last_job).take();
  }
};

AdminReply last_job_reply(std::uint64_t job) {
  return AdminReply::done(store::Encoder().number(job).take());
}

AdminReply start_move_jobs(store::ShardState& shard, const std::vector<SlotMove>& moves, std::uint64_t wall_ms) {
  store::SlotSet moving = shard.moving_slots();
  for (const SlotMove& move : moves) {
    for (const std::uint32_t slot : move.slots.slots()) {
      if (!shard.slots.serves(slot)) {
        return AdminReply::error(fmt::format("ERR Slot {} is not served by this shard", slot));
      }
      if (moving.contains(slot)) return AdminReply::error(fmt::format("ERR Slot {} is being moved already", slot));
    }
    if (move.target == shard.self) return AdminReply::error(std::string(kTargetIsSourceError));
    moving.add(move.slots);
  }
  for (const SlotMove& move : moves) shard.add_job(move.target, move.slots, wall_ms);
  return last_job_reply(shard.last_job);
}

AdminReply cancel_move_jobs(store::ShardState& shard, std::uint64_t wall_ms) {
  for (store::MoveJob& job : shard.jobs) {
    if (job.state != store::MoveJob::State::kRunning) continue;
    job.state = store::MoveJob::State::kCancelled;
    job.updated_ms = wall_ms;
  }
  return AdminReply::done();
}

AdminReply survey_slots(store::ShardState& shard, std::uint64_t rebalance) {
  const std::optional<RebalanceRecord> record = RebalanceRecord::read(shard);
  if (!record || record->id != rebalance) RebalanceRecord{.id = rebalance}.write(shard);
  SlotSurvey survey{.moving = !shard.moving_slots().empty(),
                    .leaving = shard.phase == store::ShardState::Phase::kLeaving,
                    .served = shard.slots.served()};
  for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
    if (shard.slots.serves(slot) || shard.slots.at(slot).owner != store::kNoShard) survey.assigned.add(slot);
  }
  return AdminReply::done(survey.encode());
}

AdminReply start_rebalance_jobs(store::ShardState& shard, const JobChange& change, std::uint64_t wall_ms) {
  const std::optional<RebalanceRecord> record = RebalanceRecord::read(shard);
  if (!record || record->id != change.rebalance) return AdminReply::error(std::string(kSlotsMovingError));
  if (record->last_job != 0) return last_job_reply(record->last_job);
  if (!start_move_jobs(shard, change.moves, wall_ms).ok()) return AdminReply::error(std::string(kSlotsMovingError));
  RebalanceRecord{change.rebalance, shard.last_job}.write(shard);
  return last_job_reply(shard.last_job);
}

}  // namespace

std::string JobChange::encode() const {
  store::Encoder to;
  to.number(static_cast<std::uint64_t>(kind)).number(rebalance).number(moves.size());
  for (const SlotMove& move : moves) move.slots.encode(to.number(move.target));
  return to.take();
}

std::optional<JobChange> JobChange::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  JobChange change{.kind = from.enumerator(Kind::kStartRebalance), .rebalance = from.number()};
  for (std::size_t left = from.count(); left > 0; --left) {
    const SlotMove& move = change.moves.emplace_back(SlotMove{from.number32(), store::SlotSet::decode(from)});
    if (move.target == store::kNoShard || move.slots.empty()) return std::nullopt;
  }
  const bool starts = change.kind == Kind::kStart || change.kind == Kind::kStartRebalance;
  if (!from.done() || starts == change.moves.empty()) return std::nullopt;
  return change;
}

std::string SlotSurvey::encode() const {
  store::Encoder to;
  served.encode(to.flag(moving).flag(leaving));
  assigned.encode(to);
  return to.take();
}

std::optional<SlotSurvey> SlotSurvey::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  SlotSurvey survey{from.flag(), from.flag(), store::SlotSet::decode(from), store::SlotSet::decode(from)};
  if (!from.done()) return std::nullopt;
  return survey;
}

AdminReply apply_job_change(store::ShardState& shard, std::span<const std::string_view> arguments,
                            std::uint64_t wall_ms) {
  const std::optional<JobChange> change = arguments.size() == 2 ? JobChange::decode(arguments[1]) : std::nullopt;
  if (!change) return AdminReply::malformed();
  if (!shard.active() || shard.self == store::kNoShard || shard.phase == store::ShardState::Phase::kJoining) {
    return {AdminReply::Kind::kNotRun};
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
