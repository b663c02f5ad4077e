#include "server/store/shard_state.h"

#include <algorithm>

namespace redraft::store {

namespace {

void shard_state_fields(auto& codec, auto& state, auto& decisions) {
  codec(state.slots, at_most(state.phase, ShardState::Phase::kLeaving), state.self, state.several, state.records,
        state.locks, decisions, state.postponed_keys, state.token_base, state.last_job, state.jobs);
}

}  // namespace

SlotSet ShardState::moving_slots() const {
  SlotSet moving;
  for (const MoveJob& job : jobs) {
    if (job.state == MoveJob::State::kRunning) moving.add(job.remaining);
  }
  return moving;
}

const MoveJob* ShardState::find_job(std::uint64_t id) const {
  const auto job = std::ranges::find(jobs, id, &MoveJob::id);
  return job == jobs.end() ? nullptr : &*job;
}

void ShardState::add_job(ShardId target, const SlotSet& job_slots, std::uint64_t wall_ms) {
  jobs.push_back({++last_job, target, job_slots, job_slots, MoveJob::State::kRunning, wall_ms, wall_ms});
  for (auto job = jobs.begin(); job != jobs.end() && jobs.size() > kFinishedJobsMax;) {
    job = job->state == MoveJob::State::kRunning ? job + 1 : jobs.erase(job);
  }
}

void ShardState::encode(Encoder& to, bool with_work) const {
  if (with_work) return shard_state_fields(to, *this, decisions);
  std::map<AttemptId, Decision> without_work;
  for (const auto& [id, decision] : decisions) {
    Decision& bare = without_work[id] = {.token = decision.token};
    for (const auto& [shard, part] : decision.parts) bare.parts[shard].lock_index = part.lock_index;
  }
  shard_state_fields(to, *this, without_work);
}

void ShardState::decode(Decoder& from) {
  shard_state_fields(from, *this, decisions);
}

}  // namespace redraft::store
