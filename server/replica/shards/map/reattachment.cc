#include "server/replica/shards/map/reattachment.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "base/little_endian.h"
#include "server/commands/feature_level.h"
#include "server/replica/shards/map/slot_claims.h"
#include "server/replica/state/shards/catalog.h"
#include "server/replica/state/shards/map_changes.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kLossCheck_us = 4'000'000;  // a shard without a leader for this long counts as lost

constexpr std::string_view kSlotsMovedError =
    "ERR Slots have moved to or from this shard since its data was saved. Such a copy needs feature level 4 on all "
    "shards, and a witness that is not a copy";
constexpr std::string_view kRemovedShardError = "ERR This shard was removed from the cluster";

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

store::SlotSet slots_of(const std::vector<SlotRun>& runs, ShardId owner) {
  store::SlotSet slots;
  for (const SlotRun& run : runs) {
    if (run.owner == owner) slots.add(run.range);
  }
  return slots;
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

Reattachment::Reattachment(Host& host, ShardMap& map, ShardRouter& router, ShardCalls& calls, const Time& now)
    : host_(host), map_(map), router_(router), calls_(calls), now_(now) {
  calls_.handle(this, &Reattachment::reclaim);
  calls_.handle(this, &Reattachment::list_holdings);
}

// ---- The copy

void Reattachment::begin(const MemberAddress& witness, const Answer& answer) {
  if (!map_.leads() || !map_.copied()) return answer(CallReply::retry("the cluster is changing"));
  const auto confirmed = [this, answer](const CallReply& reply) {
    if (!map_.leads() || !map_.copied()) return answer(CallReply::retry("the cluster is changing"));
    if (!reply.is_done()) return answer(reply);
    const std::optional<control::Reclaimed> result = reply.result<control::Reclaimed>();
    if (!result) return answer(CallReply::malformed());
    take_place(result->confirmation, result->placement, answer);
  };
  calls_.send(router_.routes().group_at(witness), control::Reclaim{map_.describe(true), describe_copy(map_)}, confirmed,
              kLossCheck_us + 2 * ShardCalls::kStep_us);
}

void Reattachment::take_place(const control::Confirmation& confirmation, const Placement& placement,
                              const Answer& answer) {
  const auto& [lost_term, update, catalog] = confirmation;
  if (!router_.load_catalog(catalog, true)) return answer(CallReply::malformed());
  const std::uint64_t base = next_epoch_base(std::max(lost_term, map_.term()), map_.group_id());
  host_.log(LogLevel::kWarning, fmt::format("This group takes the place of the lost shard {}, in epoch {}", map_.self(),
                                            base / kTermsPerEpoch));
  const auto committed = [this, answer, witness_is_copy = update.shards.empty()](bool applied) {
    answer(applied && witness_is_copy ? CallReply::done(std::string(map_.group_id()))
                                      : CallReply::retry("the map is still spreading"));
  };
  log_changes(placement);
  calls_.commit(map_change::Reconcile{map_.group_id(), base, placement, update, now_.wall_ms}, committed);
}

void Reattachment::log_changes(const Placement& placement) const {
  if (placement.runs.empty()) return;
  const auto warn = [this](const std::string& line) { host_.log(LogLevel::kWarning, line); };
  if (placement.shard != map_.self()) {
    warn(fmt::format("Shard {} was removed, so this group becomes shard {}", map_.self(), placement.shard));
  }
  store::SlotSet arrived = slots_of(placement.runs, placement.shard);
  store::SlotSet gone = map_.state().slots.served();
  gone.remove(arrived);
  arrived.remove(map_.state().slots.served());
  for (const auto& [id, imported] : describe_copy(map_).attempts) arrived.remove(imported);
  if (!gone.empty()) warn(fmt::format("Dropping this copy's keys of the slots {}, which have moved away", gone.text()));
  if (!arrived.empty()) {
    warn(fmt::format("The slots {} have moved here since this copy was made. Their keys are lost", arrived.text()));
  }
}

void Reattachment::found_cluster_if_alone() {
  if (map_.state().several || map_.left() || std::exchange(founding_, true)) return;
  // The first byte of a group's id is never 0, so neither is the cluster's id.
  const auto cluster = load_little<std::uint64_t>(map_.group_id().data());
  calls_.commit(map_change::Restore{cluster, map_.group_id(), {{map_.self(), map_.state().slots.served()}}},
                [this](bool) { founding_ = false; });
}

// ---- The witness

// The shards are asked after the loss is certain, when no slot can move to or from the original any more.
void Reattachment::reclaim(const control::Reclaim& request, const Answer& answer) {
  const ShardId lost = request.copy.shard;
  if (request.copy.map.cluster.id != map_.cluster().id) return answer(CallReply::malformed());
  if (!map_.attached()) {
    return confirm_loss(request.copy, [this, lost, answer](const CallReply& reply) {
      const ShardDescription* const last = map_.find(lost);
      if (!reply.is_done() || last == nullptr) return answer(reply);
      const Placement unchanged{.shard = lost, .last_job = last->last_job, .moving = last->moving};
      answer(CallReply::done(reply.text + store::encode(unchanged)));
    });
  }
  const auto kept = std::make_shared<const control::Reclaim>(request);
  if (map_.has_left(lost)) {
    const ShardDescription* const admitted = map_.find_group(request.group.group);
    return survey(kept, admitted == nullptr ? store::kNoShard : admitted->shard, answer);
  }
  calls_.repeat({lost, control::Inquire{}, kLossCheck_us}, [this, kept, lost, answer](const CallReply& reply) {
    reply.is_final() ? answer(CallReply::failed(kOriginalRunsError)) : survey(kept, lost, answer);
  });
}

// `shard` is the number that the copy is to have, or kNoShard if it needs a new one.
void Reattachment::survey(const std::shared_ptr<const control::Reclaim>& request, ShardId shard, const Answer& answer) {
  const auto answers = std::make_shared<std::map<ShardId, control::Holdings>>();
  const auto checks = std::make_shared<Checks>(
      [this, request, shard, answers, answer](const std::string&) { place(*request, shard, *answers, answer); });
  for (const ShardId asked : router_.shards()) {
    if (asked == shard) continue;
    checks->begin();
    calls_.repeat({asked, control::ListHoldings{map_.cluster()}, ShardCalls::kStep_us},
                  [asked, answers, checks](const CallReply& reply) {
                    if (auto holdings = reply.result<control::Holdings>()) (*answers)[asked] = std::move(*holdings);
                    checks->end({});
                  });
  }
  checks->all_started();
}

// The entry proves that this node still leads, and follows every step that the lost shard has sent.
void Reattachment::list_holdings(const control::ListHoldings& request, const Answer& answer) {
  if (request.cluster.id != map_.cluster().id) return answer(CallReply::malformed());
  calls_.commit(map_change::Learn{{request.cluster}}, [this, answer](bool applied) {
    if (!applied) return answer(CallReply::retry("the leader has changed"));
    control::Holdings holdings{.runs = slot_runs(map_.state(), every_slot()), .token = calls_.group().state().token()};
    for (const auto& [id, lock] : map_.state().locks.all()) {
      if (lock.kind == store::Lock::Kind::kImported) holdings.imports[id] = lock.slots;
    }
    answer(CallReply::done(store::encode(holdings)));
  });
}

void Reattachment::place(const control::Reclaim& request, ShardId shard,
                         const std::map<ShardId, control::Holdings>& answers, const Answer& answer) {
  if (!map_.leads() || !answers.contains(map_.self())) return answer(CallReply::retry("the leader has changed"));
  Placement placement{.shard = shard};
  store::SlotSet described;
  for (const auto& [other, description] : map_.others()) {
    if (answers.contains(other)) continue;
    described.add(description.served_slots());
    if (other != shard) placement.silent.insert(other);
  }
  const SlotClaims claims(request.copy, answers, placement.silent);
  if (const store::SlotSet doubtful = claims.doubtful(described); !doubtful.empty()) {
    return answer(CallReply::failed(
        fmt::format("ERR Shard {0} does not answer, and the slots {1} were moving. Start it, or give it up with "
                    "redraft-admin shard remove {0} --force and restore it afterwards",
                    *placement.silent.begin(), doubtful.text())));
  }
  if (shard == store::kNoShard) {
    // Numbers are never reused, so home admits the copy as a new shard. The copy's next request finds it in the map.
    const store::SlotSet slots = claims.unassigned(map_.cluster().left);
    if (!slots.intersects(slots_of(request.copy.runs, request.copy.shard))) {
      return answer(CallReply::failed(std::string(kRemovedShardError) + ", and other shards own all of its slots"));
    }
    ShardDescription group = request.group;
    group.served = slot_runs(map_.state(), slots);
    group.moving = {};
    return calls_.send(ShardCalls::kHome, control::Join{true, group}, [answer](const CallReply& reply) {
      answer(reply.is_done() ? CallReply::retry("the map is still spreading") : reply);
    });
  }
  const ShardDescription* const lost = map_.find(shard);
  if (lost == nullptr) return answer(CallReply::retry("the cluster is changing"));
  placement.runs = claims.table_for(shard);
  placement.last_job = lost->last_job;
  placement.moving = lost->moving;
  for (const auto& [other, holdings] : answers) placement.token = std::max(placement.token, holdings.token);
  const CallReply confirmed = confirmation(request.copy, *lost);
  answer(confirmed.is_done() ? CallReply::done(confirmed.text + store::encode(placement)) : confirmed);
}

// A witness that is a copy itself may have an old map, so it confirms a loss only if no original is left at all.
void Reattachment::confirm_loss(const control::ConfirmLoss& request, const Answer& answer) {
  const auto candidate = std::make_shared<const Candidate>(request);
  if (map_.fenced())
    return answer(CallReply::failed("ERR That node has stopped serving: meet a node of another shard"));
  if (candidate->shard == map_.self()) {
    return answer(CallReply::failed("ERR Both groups are copies of the same shard"));
  }
  const auto checks = std::make_shared<Checks>([this, candidate, answer](const std::string& error) {
    answer(error.empty() ? confirm_unchanged(*candidate) : CallReply::failed(error));
  });
  for (const ShardDescription& original : candidate->map.shards) probe_original(original, candidate->shard, checks);
  for (const auto& [shard, original] : map_.others()) probe_original(original, candidate->shard, checks);
  checks->all_started();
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
CallReply Reattachment::confirm_unchanged(const Candidate& candidate) {
  if (!map_.leads()) return CallReply::retry("the leader has changed");
  const ShardDescription* const lost = map_.find(candidate.shard);
  if (lost == nullptr) return CallReply::failed(kRemovedShardError);
  store::SlotSet arriving;
  for (const auto& [id, slots] : candidate.attempts) {
    if (map_.state().decisions.contains(id)) arriving.add(slots);
  }
  if (!copy_fits(candidate, slot_runs(map_.state(), every_slot()), arriving))
    return CallReply::failed(kSlotsMovedError);
  return confirmation(candidate, *lost);
}

CallReply Reattachment::confirmation(const Candidate& candidate, const ShardDescription& lost) {
  std::optional<Catalog> catalog = store::decode<Catalog>(router_.save_catalog());
  if (!catalog) return CallReply::retry("the leader has changed");
  const store::ShardState& state = map_.state();
  for (const auto& [id, slots] : candidate.attempts) {
    // A copy that shares an unfinished attempt has missed no change of functions or indexes, and may be ahead.
    const bool is_shared = state.decisions.contains(id) || state.locks.find(id) != nullptr;
    if (is_shared && lost.shard == candidate.shard) catalog->scripts = catalog->indexes = {};
  }
  // The next attempt of a second copy finds that the first one is running.
  if (!just_confirmed_.insert(candidate.shard).second) return CallReply::retry("another copy is being reattached");
  calls_.after(ShardCalls::kStep_us, [this, shard = candidate.shard] { just_confirmed_.erase(shard); });
  const MapUpdate map = map_.attached() ? map_.whole() : MapUpdate{map_.cluster()};
  return CallReply::done(store::encode(control::Confirmation{lost.version.term, map, store::encode(*catalog)}));
}

}  // namespace redraft::replica
