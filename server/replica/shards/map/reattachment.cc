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

control::ConfirmLoss describe_copy(const ShardMap& own) {
  control::ConfirmLoss candidate{own.self(), {own.cluster()}, slot_runs(own.state(), every_slot()), {}};
  for (const auto& [shard, description] : own.others()) candidate.map.shards.push_back(description);
  for (const auto& [id, decision] : own.state().decisions) candidate.attempts[id] = {};
  for (const auto& [id, lock] : own.state().locks.all()) {
    candidate.attempts[id] = lock.kind == store::Lock::Kind::kImported ? lock.slots : store::SlotSet();
  }
  return candidate;
}

// Returns false if another shard knows of a move to or from the original that the copy lacks. The copy is about to
// serve the `arriving` slots.
bool copy_fits(const control::ConfirmLoss& copy, const std::vector<SlotRun>& known_runs,
               const store::SlotSet& arriving) {
  const std::vector<SlotRun> own = run_of_each_slot(copy.runs);
  const std::vector<SlotRun> known = run_of_each_slot(known_runs);
  for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
    const bool is_own = own[slot].owner == copy.shard;
    const bool is_assigned = known[slot].owner == copy.shard;
    if ((!is_own && !is_assigned) || own[slot].epoch > known[slot].epoch) continue;
    if (is_own ? !is_assigned || own[slot].epoch != known[slot].epoch : !arriving.contains(slot)) return false;
  }
  return true;
}

}  // namespace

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

Reattachment::Reattachment(Host& host, ShardMap& map, ShardRouter& router, ShardCalls& calls)
    : host_(host), map_(map), router_(router), calls_(calls) {
  calls_.handle(this, &Reattachment::confirm_loss);
}

// ---- The copy

void Reattachment::begin(const MemberAddress& witness, const Answer& answer) {
  const auto confirmed = [this, answer](const CallReply& reply) {
    if (!reply.is_done()) return answer(reply);
    const std::optional<control::Confirmation> result = reply.result<control::Confirmation>();
    result ? take_place(*result, answer) : answer(CallReply::malformed());
  };
  calls_.send(router_.routes().group_at(witness), describe_copy(map_), confirmed, kLossCheck_us + ShardCalls::kStep_us);
}

void Reattachment::take_place(const control::Confirmation& confirmation, const Answer& answer) {
  const auto& [lost_term, update, catalog] = confirmation;
  if (!map_.leads() || !map_.copied()) return answer(CallReply::retry("the cluster is changing"));
  if (!router_.load_catalog(catalog, true)) return answer(CallReply::malformed());
  host_.log(LogLevel::kWarning, fmt::format("This group takes the place of the lost shard {}", map_.self()));
  // The log applies entries in order, so only the result of the second one needs checking.
  calls_.commit(map_change::Learn{update}, [](bool) {});
  calls_.commit(map_change::Reattach{map_.group_id(), lost_term + kTermsSkipped},
                [this, answer, witness_is_copy = update.shards.empty()](bool applied) {
                  answer(applied && witness_is_copy ? CallReply::done(std::string(map_.group_id()))
                                                    : CallReply::retry("the map is still spreading"));
                });
}

void Reattachment::found_cluster_if_alone() {
  if (map_.state().several || map_.left() || std::exchange(founding_, true)) return;
  // The first byte of a group's id is never 0, so neither is the cluster's id.
  const auto cluster = load_little<std::uint64_t>(map_.group_id().data());
  calls_.commit(map_change::Restore{cluster, map_.group_id(), {{map_.self(), map_.state().slots.served()}}},
                [this](bool) { founding_ = false; });
}

// ---- The witness

// A witness that is a copy itself may have an old map, so it confirms a loss only if no original is left at all.
void Reattachment::confirm_loss(const control::ConfirmLoss& request, const Answer& answer) {
  const auto candidate = std::make_shared<const Candidate>(request);
  if (candidate->map.cluster.id != map_.cluster().id) return answer(CallReply::malformed());
  if (!map_.attached() && candidate->shard == map_.self()) {
    return answer(CallReply::failed("ERR Both groups are copies of the same shard"));
  }
  const auto checks = std::make_shared<Checks>([this, candidate, answer](const std::string& error) {
    answer(error.empty() ? confirmation(*candidate) : CallReply::failed(error));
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
  calls_.repeat({candidate->shard, control::Inquire{}, kLossCheck_us}, [checks](const CallReply& reply) {
    checks->end(reply.is_final() ? kOriginalRunsError : std::string_view());
  });
  const ShardRequest inspection = control::Inspect{map_.cluster(), every_slot()};
  for (const auto& [shard, description] : map_.others()) {
    if (shard == candidate->shard) continue;
    checks->begin();
    calls_.send(shard, inspection, [candidate, checks](const CallReply& reply) {
      const std::optional<control::Inspection> known = reply.result<control::Inspection>();
      if (!known) return checks->end({});
      store::SlotSet imported;
      for (const auto& [id, slots] : candidate->attempts) imported.add(slots);
      checks->end(copy_fits(*candidate, known->runs, imported) ? std::string_view() : kSlotsMovedError);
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
    calls_.repeat({router_.routes().group_at(*address), control::Inquire{}, kLossCheck_us},
                  [checks, error, group = original.group](const CallReply& reply) {
                    const std::optional<control::Standing> standing = reply.result<control::Standing>();
                    checks->end(standing && standing->group == group ? error : "");
                  });
  }
}

// Compares the slots, and returns the reply to the copy.
CallReply Reattachment::confirmation(const Candidate& candidate) {
  std::optional<Catalog> catalog = store::decode<Catalog>(router_.save_catalog());
  if (!map_.leads() || !catalog) return CallReply::retry("the leader has changed");
  const ShardDescription* const lost = map_.find(candidate.shard);
  if (lost == nullptr) return CallReply::failed("ERR This shard was removed from the cluster");
  const store::ShardState& state = map_.state();
  store::SlotSet arriving;
  for (const auto& [id, slots] : candidate.attempts) {
    const bool is_decided = state.decisions.contains(id);
    if (is_decided) arriving.add(slots);
    // A copy that shares an unfinished attempt has missed no change of functions or indexes, and may be ahead.
    if (is_decided || state.locks.find(id) != nullptr) catalog->scripts = catalog->indexes = {};
  }
  if (!copy_fits(candidate, slot_runs(state, every_slot()), arriving)) {
    return CallReply::failed(kSlotsMovedError);
  }
  const MapUpdate map = map_.attached() ? map_.whole() : MapUpdate{map_.cluster()};
  return CallReply::done(store::encode(control::Confirmation{lost->version.term, map, store::encode(*catalog)}));
}

}  // namespace redraft::replica
