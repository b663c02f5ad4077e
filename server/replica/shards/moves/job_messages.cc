#include "server/replica/shards/moves/job_messages.h"

#include <utility>

namespace redraft::replica {
namespace {

template <class Message>
std::optional<Message> if_well_formed(const store::Decoder& from, Message message) {
  if (!from.done()) return std::nullopt;
  return message;
}

}  // namespace

std::string JobList::encode() const {
  store::Encoder to;
  for (const store::MoveJob& job : jobs) {
    job.slots.encode(to.number(job.id).number(job.target));
    to.number(static_cast<std::uint64_t>(job.state)).number(job.created_ms).number(job.updated_ms).bytes(job.message);
  }
  return to.take();
}

std::optional<JobList> JobList::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  JobList list;
  while (from.more()) {
    list.jobs.push_back({.id = from.number(),
                         .target = from.number32(),
                         .slots = store::SlotSet::decode(from),
                         .state = from.enumerator(store::MoveJob::State::kCancelled),
                         .created_ms = from.number(),
                         .updated_ms = from.number(),
                         .message = std::string(from.bytes())});
  }
  return if_well_formed(from, std::move(list));
}

std::string ShardWeights::encode() const {
  store::Encoder to;
  for (const auto& [shard, weight] : weights) to.number(shard).number(weight);
  return to.take();
}

std::optional<ShardWeights> ShardWeights::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  ShardWeights all;
  while (from.more()) all.weights.insert({from.number32(), from.number32()});
  return if_well_formed(from, std::move(all));
}

std::string StartedJobs::encode() const {
  store::Encoder to;
  to.number(slots);
  for (const auto& [shard, job] : last_jobs) to.number(shard).number(job);
  return to.take();
}

std::optional<StartedJobs> StartedJobs::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  StartedJobs started{.slots = from.number32(store::kSlotCount)};
  while (from.more()) started.last_jobs.insert({from.number32(), from.number()});
  return if_well_formed(from, std::move(started));
}

std::string SlotPlacement::encode() const {
  return store::Encoder().number(slot).number(target).number(epoch).number(job).take();
}

std::optional<SlotPlacement> SlotPlacement::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  const SlotPlacement placement{from.number32(store::kSlotCount - 1), from.number32(), from.number32(), from.number()};
  return if_well_formed(from, placement);
}

std::string SlotLocation::encode() const {
  return store::Encoder().flag(placed).number(owner).number(epoch).number(job).take();
}

std::optional<SlotLocation> SlotLocation::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  const SlotLocation location{from.flag(), from.number32(), from.number32(), from.number()};
  return if_well_formed(from, location);
}

}  // namespace redraft::replica
