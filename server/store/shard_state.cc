#include "server/store/shard_state.h"

#include <algorithm>

namespace redraft::store {

namespace {

void encode_job(const MoveJob& job, Encoder& to) {
  to.number(job.id).number(job.target);
  job.slots.encode(to);
  job.remaining.encode(to);
  to.number(static_cast<std::uint64_t>(job.state)).number(job.created_ms).number(job.updated_ms).bytes(job.message);
}

MoveJob decode_job(Decoder& from) {
  return {.id = from.number(),
          .target = from.number32(),
          .slots = SlotSet::decode(from),
          .remaining = SlotSet::decode(from),
          .state = from.enumerator(MoveJob::State::kCancelled),
          .created_ms = from.number(),
          .updated_ms = from.number(),
          .message = std::string(from.bytes())};
}

void encode_decision(const Decision& decision, Encoder& to, bool with_work) {
  to.number(decision.token).bytes(with_work ? decision.unjoined_reply : "").number(decision.parts.size());
  for (const auto& [shard, part] : decision.parts) {
    to.number(shard).number(part.lock_index).bytes(with_work ? std::string_view(part.work) : std::string_view());
  }
}

Decision decode_decision(Decoder& from) {
  Decision decision{.token = from.number(), .unjoined_reply = std::string(from.bytes())};
  for (std::size_t left = from.count(); left > 0; --left) {
    const ShardId shard = from.number32();
    decision.parts[shard] = {from.number(), std::string(from.bytes())};
  }
  return decision;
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
  slots.encode(to);
  to.number(static_cast<std::uint64_t>(phase)).number(self).flag(several).number(records.size());
  for (const auto& [name, value] : records) to.bytes(name).bytes(value);
  locks.encode(to);
  to.number(decisions.size());
  for (const auto& [id, decision] : decisions) {
    id.encode(to);
    encode_decision(decision, to, with_work);
  }
  to.number(postponed_keys.size());
  for (const auto& [db, key] : postponed_keys) to.number(db).bytes(key);
  to.number(token_base).number(last_job).number(jobs.size());
  for (const MoveJob& job : jobs) encode_job(job, to);
}

void ShardState::decode(Decoder& from) {
  slots.decode(from);
  phase = from.enumerator(Phase::kLeaving);
  self = from.number32();
  several = from.flag();
  for (std::size_t left = from.count(); left > 0; --left) {
    const std::string_view name = from.bytes();
    records.emplace(name, from.bytes());
  }
  locks.decode(from);
  for (std::size_t left = from.count(); left > 0; --left) {
    const AttemptId id = AttemptId::decode(from);
    decisions.emplace(id, decode_decision(from));
  }
  for (std::size_t left = from.count(); left > 0; --left) {
    const std::uint32_t db = from.number32();
    postponed_keys.emplace(db, from.bytes());
  }
  token_base = from.number();
  last_job = from.number();
  for (std::size_t left = from.count(); left > 0; --left) jobs.push_back(decode_job(from));
}

}  // namespace redraft::store
