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

}  // namespace

JobService::JobService(AdminRequests& requests) : requests_(requests) {
  requests_.serve(ShardChannel::kJobs,
                  [this](std::string_view request, const Finish& finish) { serve(request, finish); });
}

void JobService::serve(std::string_view request, const Finish& finish) {
  const std::string_view body = request.substr(1);
  switch (static_cast<JobRequest>(request.front())) {
    case JobRequest::kChange:
      if (const auto decoded = store::decode<JobChange>(body)) return change(*decoded, finish);
      break;
    case JobRequest::kList:
      return finish(CallReply::done(store::encode(list())));
    case JobRequest::kRebalance:
      if (const auto decoded = store::decode<ShardWeights>(body)) return rebalancer_.begin(*decoded, finish);
      break;
    case JobRequest::kPlaceSlot:
      if (const auto decoded = store::decode<SlotPlacement>(body)) return place(*decoded, finish);
      break;
  }
  finish(CallReply::malformed());
}

void JobService::change(const JobChange& change, const Finish& finish) {
  for (const SlotMove& move : change.moves) {
    if (requests_.network().has_left(move.target)) {
      return finish(CallReply::failed("ERR The target has left the cluster"));
    }
  }
  requests_.log(commands::CommandId::kMoveJobs, std::array{store::encode(change)},
                [finish](std::optional<std::string_view> reply) {
                  finish(reply ? CallReply::decode(*reply) : CallReply::unknown());
                });
}

JobList JobService::list() const {
  const std::deque<store::MoveJob>& jobs = requests_.shard().jobs;
  JobList list;
  for (auto job = jobs.rbegin(); job != jobs.rend() && list.jobs.size() < store::ShardState::kFinishedJobsMax; ++job) {
    list.jobs.push_back({*job});
  }
  return list;
}

// ---- CLUSTER SETSLOT

void JobService::place(SlotPlacement placement, const Finish& finish) {
  const store::ShardState& shard = requests_.shard();
  if (placement.job == 0 && placement.target != shard.self) {
    const store::MoveJob* const job = job_that_moves(shard, placement.slot);
    if (job != nullptr && job->target == placement.target) placement.job = job->id;
  }
  if (placement.job == 0 && placement.target != shard.self && shard.slots.serves(placement.slot)) {
    JobChange start{.moves = {{.target = placement.target}}};
    start.moves.front().slots.add(placement.slot);
    return change(start, [this, placement, finish](const CallReply& reply) mutable {
      if (!reply.is_done()) return finish(reply);
      placement.job = store::Decoder(reply.text).number();
      place(placement, finish);
    });
  }
  requests_.poll([this, placement, finish, until_us = requests_.now_us() + kPlacementWait_us] {
    const std::optional<CallReply> outcome = placement_outcome(placement);
    if (!outcome && requests_.leads() && requests_.now_us() < until_us) return false;
    const SlotLocation here{false, requests_.shard().self, placement.epoch, placement.job};
    finish(outcome.value_or(CallReply::done(store::encode(here))));
    return true;
  });
}

std::optional<CallReply> JobService::placement_outcome(const SlotPlacement& placement) const {
  const store::ShardState& shard = requests_.shard();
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
