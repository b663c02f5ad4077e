#include "server/replica/shards/map/reattachment.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "base/little_endian.h"
#include "server/replica/state/catalog.h"
#include "server/replica/state/map_changes.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kLossCheck_us = 4'000'000;  // a shard without a leader for this long counts as lost
// Another shard may know a later term of a lost group than the shard that was asked.
constexpr std::uint64_t kTermsSkipped = 1000;

constexpr std::string_view kOriginalRunsError = "ERR The original of this shard is still running";
constexpr std::string_view kSlotsMovedError = "ERR Slots have moved to or from this shard since its data was saved";

// Returns a request for kInquire that names no asker. The answer begins with the id of the group.
std::string anonymous_inquiry() {
  return store::Encoder().bytes({}).take();
}

store::SlotSet every_slot() {
  store::SlotSet slots;
  slots.add({0, store::kSlotCount - 1});
  return slots;
}

std::vector<SlotRun> run_of_each_slot(const std::vector<SlotRun>& runs) {
  std::vector<SlotRun> by_slot(store::kSlotCount);
  for (const SlotRun& run : runs) {
    std::fill(by_slot.begin() + run.range.first, by_slot.begin() + run.range.last + 1, run);
  }
  return by_slot;
}

}  // namespace

// The payload of kConfirmLoss. A copy of a lost shard sends its shard map, slots and unfinished transactions, and
// another shard checks them before the copy may replace the lost one.
struct Reattachment::Candidate {
  ShardId shard = store::kNoShard;
  MapUpdate map;
  std::vector<SlotRun> runs;
  // The attempts for which it has a lock or a decision, with the slots that it has imported completely.
  std::map<store::AttemptId, store::SlotSet> attempts;

  static Candidate of(const ShardMap& own) {
    Candidate candidate{own.self(), {own.cluster()}, slot_runs(own.state(), every_slot()), {}};
    for (const auto& [shard, description] : own.others()) candidate.map.shards.push_back(description);
    for (const auto& [id, decision] : own.state().decisions) candidate.attempts[id] = {};
    for (const auto& [id, lock] : own.state().locks.all()) {
      candidate.attempts[id] = lock.kind == store::Lock::Kind::kImported ? lock.slots : store::SlotSet();
    }
    return candidate;
  }

  [[nodiscard]] std::string encode() const {
    store::Encoder to;
    map.encode(to.number(shard));
    encode_runs(runs, to);
    for (const auto& [id, slots] : attempts) {
      id.encode(to);
      slots.encode(to);
    }
    return to.take();
  }

  static Candidate decode(store::Decoder& from) {
    Candidate candidate{from.number32(kShardIdMax), MapUpdate::decode(from), decode_runs(from), {}};
    while (from.more()) {
      const store::AttemptId id = store::AttemptId::decode(from);
      candidate.attempts[id] = store::SlotSet::decode(from);
    }
    return candidate;
  }

  // Returns false if another shard knows of a move to or from the original that the copy lacks. The copy is about to
  // serve the `arriving` slots.
  [[nodiscard]] bool fits(const std::vector<SlotRun>& known_runs, const store::SlotSet& arriving) const {
    const std::vector<SlotRun> own = run_of_each_slot(runs);
    const std::vector<SlotRun> known = run_of_each_slot(known_runs);
    for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
      const bool is_own = own[slot].owner == shard;
      const bool is_assigned = known[slot].owner == shard;
      if ((!is_own && !is_assigned) || own[slot].epoch > known[slot].epoch) continue;
      if (is_own ? !is_assigned || own[slot].epoch != known[slot].epoch : !arriving.contains(slot)) return false;
    }
    return true;
  }
};

// Collects the results of checks that run at the same time. It reports the first error, or an empty string, once it has
// been told that all were started and each has ended.
class Reattachment::Checks {
 public:
  explicit Checks(std::function<void(const std::string& error)> then) : then_(std::move(then)) {}

  void begin() { ++running_; }
  void end(std::string_view error) {
    if (error_.empty()) error_ = error;
    if (--running_ == 0) then_(error_);
  }
  void all_started() { end({}); }

 private:
  std::function<void(const std::string&)> then_;
  std::size_t running_ = 1;
  std::string error_;
};

Reattachment::Reattachment(Host& host, ShardMap& map, ShardRouter& router, ControlCalls& calls)
    : host_(host), map_(map), router_(router), calls_(calls) {
  calls_.handle(ControlRequest::kConfirmLoss, std::bind_front(&Reattachment::confirm_loss, this));
}

// ---- The copy

void Reattachment::begin(const MemberAddress& witness, const Answer& answer) {
  const auto confirmed = [this, answer](const ControlReply& reply) {
    store::Decoder from(reply.text);
    reply.is_done() ? take_place(from, answer) : answer(reply);
  };
  calls_.call(router_.routes().group_at(witness), ControlRequest::kConfirmLoss, Candidate::of(map_).encode(), confirmed,
              kLossCheck_us + ControlCalls::kStep_us);
}

void Reattachment::take_place(store::Decoder& confirmation, const Answer& answer) {
  const std::uint64_t lost_term = confirmation.number();
  const MapUpdate update = MapUpdate::decode(confirmation);
  const std::string_view catalog = confirmation.bytes();
  if (!map_.leads() || !map_.copied()) return answer(ControlReply::retry("the cluster is changing"));
  if (!confirmation.done() || !router_.load_catalog(catalog, true)) return answer(ControlReply::malformed());
  host_.log(LogLevel::kWarning, fmt::format("This group takes the place of the lost shard {}", map_.self()));
  // The log applies entries in order, so only the result of the second one needs checking.
  calls_.commit(map_change::learn(update), [](bool) {});
  calls_.commit(map_change::reattach(map_.group_id(), lost_term + kTermsSkipped),
                [this, answer, witness_is_copy = update.shards.empty()](bool applied) {
                  answer(applied && witness_is_copy ? ControlReply::done(std::string(map_.group_id()))
                                                    : ControlReply::retry("the map is still spreading"));
                });
}

void Reattachment::found_cluster_if_alone() {
  if (map_.state().several || map_.left() || std::exchange(founding_, true)) return;
  // The first byte of a group's id is never 0, so neither is the cluster's id.
  const auto cluster = load_little<std::uint64_t>(map_.group_id().data());
  calls_.commit(map_change::restore(cluster, map_.group_id(), {{map_.self(), map_.state().slots.served()}}),
                [this](bool) { founding_ = false; });
}

// ---- The witness

// A witness that is a copy itself may have an old map, so it confirms a loss only if no original is left at all.
void Reattachment::confirm_loss(store::Decoder& request, const Answer& answer) {
  const auto candidate = std::make_shared<const Candidate>(Candidate::decode(request));
  if (!request.done() || candidate->map.cluster.id != map_.cluster().id) return answer(ControlReply::malformed());
  if (!map_.attached() && candidate->shard == map_.self()) {
    return answer(ControlReply::failed("ERR Both groups are copies of the same shard"));
  }
  const auto checks = std::make_shared<Checks>([this, candidate, answer](const std::string& error) {
    answer(error.empty() ? confirmation(*candidate) : ControlReply::failed(error));
  });
  if (map_.attached()) {
    ask_other_shards(candidate, checks);
  } else {
    for (const ShardDescription& original : candidate->map.shards) probe_original(original, candidate->shard, checks);
    for (const auto& [shard, original] : map_.others()) probe_original(original, candidate->shard, checks);
  }
  checks->all_started();
}

// Only the source of a move knows of it until the target has announced the slots, so every shard that answers is asked.
void Reattachment::ask_other_shards(const std::shared_ptr<const Candidate>& candidate,
                                    const std::shared_ptr<Checks>& checks) {
  checks->begin();
  calls_.repeat(candidate->shard, ControlRequest::kInquire, anonymous_inquiry(), kLossCheck_us,
                [checks](const ControlReply& reply) {
                  checks->end(reply.kind == ControlReply::Kind::kRetry ? std::string_view() : kOriginalRunsError);
                });
  store::Encoder request;
  map_.cluster().encode(request);
  every_slot().encode(request);
  const std::string inspection = request.take();
  for (const auto& [shard, description] : map_.others()) {
    if (shard == candidate->shard) continue;
    checks->begin();
    calls_.call(shard, ControlRequest::kInspect, inspection, [candidate, checks](const ControlReply& reply) {
      if (!reply.is_done()) return checks->end({});
      store::SlotSet imported;
      for (const auto& [id, slots] : candidate->attempts) imported.add(slots);
      store::Decoder from(reply.text);
      checks->end(candidate->fits(decode_runs(from), imported) ? std::string_view() : kSlotsMovedError);
    });
  }
}

void Reattachment::probe_original(const ShardDescription& original, ShardId copied,
                                  const std::shared_ptr<Checks>& checks) {
  const std::string error = original.shard == copied
                                ? std::string(kOriginalRunsError)
                                : fmt::format("ERR Shard {} is still running: meet one of its nodes", original.shard);
  for (const ShardDescription::Member& member : original.members) {
    const std::optional<MemberAddress> address = parse_member_address(member.address);
    if (!address) continue;
    checks->begin();
    calls_.repeat(router_.routes().group_at(*address), ControlRequest::kInquire, anonymous_inquiry(), kLossCheck_us,
                  [checks, error, group = original.group](const ControlReply& reply) {
                    checks->end(reply.is_done() && store::Decoder(reply.text).bytes() == group ? error : "");
                  });
  }
}

// Compares the slots. The result is the lost shard's last known term, this shard's map and its catalog. The map of a
// copy has no shards.
ControlReply Reattachment::confirmation(const Candidate& candidate) {
  std::optional<Catalog> catalog = Catalog::decode(router_.save_catalog());
  if (!map_.leads() || !catalog) return ControlReply::retry("the leader has changed");
  const ShardDescription* const lost = map_.find(candidate.shard);
  if (lost == nullptr) return ControlReply::failed("ERR This shard was removed from the cluster");
  const store::ShardState& state = map_.state();
  store::SlotSet arriving;
  for (const auto& [id, slots] : candidate.attempts) {
    const bool is_decided = state.decisions.contains(id);
    if (is_decided) arriving.add(slots);
    // A copy that shares an unfinished attempt has missed no change of functions or indexes, and may be ahead.
    if (is_decided || state.locks.find(id) != nullptr) catalog->scripts = catalog->indexes = {};
  }
  if (!candidate.fits(slot_runs(state, every_slot()), arriving)) {
    return ControlReply::failed(std::string(kSlotsMovedError));
  }
  store::Encoder to;
  to.number(lost->version.term);
  (map_.attached() ? map_.whole() : MapUpdate{map_.cluster()}).encode(to);
  return ControlReply::done(to.bytes(catalog->encode()).take());
}

}  // namespace redraft::replica
