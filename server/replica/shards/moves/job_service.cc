#include "server/replica/shards/moves/job_service.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

namespace redraft::replica {
namespace {

const store::MoveJob* job_that_moves(const store::ShardState& shard, std::uint32_t slot) {
  const auto job = std::ranges::find_if(shard.jobs, [slot](const store::MoveJob& one) {
    return one.state == store::MoveJob::State::kRunning && one.remaining.contains(slot);
  });
  return job == shard.jobs.end() ? nullptr : &*job;
}

// Returns true if the slot is on its way to the target, or has left. An equal request may have been logged first.
bool has_begun(const store::ShardState& shard, const SlotPlacement& placement) {
  const store::MoveJob* const job = job_that_moves(shard, placement.slot);
  return job != nullptr ? job->target == placement.target : !shard.slots.serves(placement.slot);
}

}  // namespace

JobService::JobService(ShardCalls& calls) : calls_(calls) {
  calls_.handle(this, &JobService::change);
  calls_.handle(this, &JobService::list);
  calls_.handle(this, &JobService::place);
  calls_.handle(&rebalancer_, &Rebalancer::begin);
}

void JobService::change(const ChangeJobs& request, const Finish& finish) {
  for (const SlotMove& move : request.change.moves) {
    if (calls_.network().has_left(move.target)) {
      return finish(CallReply::failed("ERR The target has left the cluster"));
    }
  }
  calls_.log(commands::CommandId::kMoveJobs, std::array{store::encode(request.change)},
             [finish](std::optional<std::string_view> reply) {
               finish(reply ? CallReply::decode(*reply) : CallReply::unknown());
             });
}

void JobService::list(const ListJobs& /*request*/, const Finish& finish) {
  const std::deque<store::MoveJob>& jobs = calls_.shard().jobs;
  JobList listed;
  for (auto job = jobs.rbegin(); job != jobs.rend() && listed.jobs.size() < store::ShardState::kFinishedJobsMax;
       ++job) {
    listed.jobs.push_back({*job});
  }
  finish(CallReply::done(store::encode(listed)));
}

// ---- CLUSTER SETSLOT

void JobService::place(const SlotPlacement& request, const Finish& finish) {
  SlotPlacement placement = request;
  const store::ShardState& shard = calls_.shard();
  if (placement.job == 0 && placement.target != shard.self) {
    const store::MoveJob* const job = job_that_moves(shard, placement.slot);
    if (job != nullptr && job->target == placement.target) placement.job = job->id;
  }
  if (placement.job == 0 && placement.target != shard.self && shard.slots.serves(placement.slot)) {
    JobChange start{.moves = {{.target = placement.target}}};
    start.moves.front().slots.add(placement.slot);
    return change({start}, [this, placement, finish](const CallReply& reply) mutable {
      if (reply.is_failed() && has_begun(calls_.shard(), placement)) return place(placement, finish);
      if (!reply.is_done()) return finish(reply);
      placement.job = store::Decoder(reply.text).number();
      place(placement, finish);
    });
  }
  const auto has_outcome = [this, placement] { return placement_outcome(placement) || !calls_.leads(); };
  calls_.wait(has_outcome, kPlacementWait_us, [this, placement, finish](bool) {
    const SlotLocation here{false, calls_.shard().self, placement.epoch, placement.job};
    finish(placement_outcome(placement).value_or(CallReply::done(store::encode(here))));
  });
}

std::optional<CallReply> JobService::placement_outcome(const SlotPlacement& placement) const {
  const store::ShardState& shard = calls_.shard();
  if (!shard.active()) return CallReply::retry();
  const store::SlotTable::Slot& slot = shard.slots.at(placement.slot);
  if (!slot.served) {
    // The source of a move stops serving the slot before the target starts.
    if (slot.epoch < placement.epoch || slot.owner == shard.self) return std::nullopt;
    if (slot.owner == store::kNoShard) {
      return CallReply::failed(fmt::format("ERR Slot {} is not assigned to any shard", placement.slot));
    }
    return CallReply::done(store::encode(SlotLocation{false, slot.owner, slot.epoch}));
  }
  if (placement.target == shard.self) {
    if (job_that_moves(shard, placement.slot) == nullptr) return CallReply::done(store::encode(SlotLocation{true}));
    return CallReply::failed(fmt::format("ERR Slot {} is being moved already", placement.slot));
  }
  const store::MoveJob* const job = shard.find_job(placement.job);
  // The slot has only just arrived, or has returned. The caller asks again, which starts a job.
  if (job == nullptr || !job->remaining.contains(placement.slot)) {
    return CallReply::done(store::encode(SlotLocation{false, shard.self, slot.epoch}));
  }
  if (job->state == store::MoveJob::State::kRunning) return std::nullopt;
  const bool cancelled = job->state == store::MoveJob::State::kCancelled;
  return CallReply::failed(fmt::format("ERR The move of slot {} {}", placement.slot,
                                       cancelled ? std::string("was cancelled") : "has failed: " + job->message));
}

}  // namespace redraft::replica
