#include "server/replica/shards/map/identity_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "server/replica/group/group.h"
#include "server/replica/peers/founding.h"
#include "server/replica/state/shards/replaced_groups.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kIdentityReport_us = 1'000'000;
constexpr std::uint64_t kJustBootstrapped_s = 3600;
constexpr std::uint64_t kReplaceableAfter_us = 3'000'000;  // a little less than Reattachment waits for a leader
constexpr std::uint64_t kDoubtMax_us = 500'000;
constexpr std::uint64_t kSocketsDrained_us = 50'000;
constexpr std::uint64_t kFormerLeaderDials_us =
    1'500'000;  // a leader dials a missing member at least twice in this time

// The message in which the members of a group exchange their fence, mismatches and claims.
struct IdentityReport {
  Fence::Record fence;
  std::vector<Mismatches::Mismatch> mismatches = {};  // from the leader
  std::vector<Mismatches::Claim> claims = {};         // to the leader

  void fields(auto& codec) {
    codec(store::at_most(fence.cause, Fence::Cause::kOverruled), fence.cluster, fence.shard, mismatches, claims);
  }
};

}  // namespace

IdentityCheck::IdentityCheck(Peers& peers, const ShardMap& map, const MapGossip& gossip, Group& group,
                             const ClusterId& group_id, const Time& now)
    : peers_(peers), map_(map), gossip_(gossip), group_(group), group_id_(group_id), now_(now) {
  peers_.on_identity_report([this](std::string_view bytes) { receive(bytes); });
  peers_.set_relations([this](std::string_view other) { return relation_to(other); });
}

void IdentityCheck::turn() {
  Fence& fence = peers_.fence();
  Mismatches& mismatches = peers_.mismatches();
  follow_doubt();
  if ((!fence.raised() && mismatches.all().empty() && !mismatches.claim()) || group_.raft() == nullptr) return;
  // Only a leader is sure to have the group's current state.
  if (mismatches.claim() && (map_.leads() || group_.leader_known())) {
    const Mismatches::Claim claim = *mismatches.claim();
    mismatches.clear_claim();
    if (map_.leads()) {
      judge(claim);
    } else {
      peers_.send_identity_report(group_.raft()->leader().value, store::encode(IdentityReport{{}, {}, {claim}}));
    }
  }
  if (fence.record().cause == Fence::Cause::kDisplaced && has_joined(fence.record().cluster)) fence.lift();
  mismatches.expire([this](const Mismatches::Mismatch& one) {
    const ShardDescription* const description = map_.find(one.shard);
    return map_.has_left(one.shard) || (description != nullptr && description->version.term > one.term);
  });
  const bool newly_fenced = std::exchange(reported_fence_, fence.raised()) != fence.raised();
  if (mismatches.consume_news() || newly_fenced || now_.monotonic_us >= report_us_) report();
}

// A group that has been without a leader may have been replaced by a copy, so its leader first waits for those who
// would know. The wait is short, because they may be down.
void IdentityCheck::follow_doubt() {
  Fence& fence = peers_.fence();
  const std::uint64_t now_us = now_.monotonic_us;
  if (had_leader_us_ && now_us >= *had_leader_us_ + kReplaceableAfter_us) {
    fence.set_in_doubt(true);
    asked_us_ = now_us;
    fresh_from_us_ = now_us + kSocketsDrained_us;
  }
  if (group_.leading() || group_.leader_known()) had_leader_us_ = now_us;
  if (awaits_disk_ && group_.takes_writes()) fence.set_in_doubt(true);
  if (!fence.in_doubt()) return;
  awaits_disk_ = false;
  if (!map_.leads()) {
    asked_us_ = now_us;
    return fence.set_in_doubt(!group_.leader_known());
  }
  const bool is_confirmed = has_answers() || now_us >= asked_us_ + kDoubtMax_us;
  fence.set_in_doubt(!is_confirmed || !replace_former_groups());
}

// Any other shard knows of a copy. Without one, the copy itself would answer at the address of a member.
bool IdentityCheck::has_answers() const {
  if (map_.attached() && !map_.left() && !map_.others().empty()) return gossip_.answered_us() >= asked_us_;
  return std::ranges::all_of(group_.raft()->configuration().members(), [this](const raft::Member& member) {
    return member.id == group_.raft()->id() || peers_.has_heard_from(member.id.value, fresh_from_us_);
  });
}

// Gives the leader of a former group the time to dial this node and overrule it, and then records that those groups are
// replaced. Returns true when this group may serve. Between shards, the map decides instead.
bool IdentityCheck::replace_former_groups() {
  const std::string former = stored(kGroupsToReplace);
  if (former.empty() || peers_.fence().raised()) return true;
  const bool is_alone = !map_.state().several;
  if (is_alone && now_.monotonic_us < asked_us_ + kFormerLeaderDials_us) return false;
  // With a full disk, reads continue. The record then precedes the first write.
  awaits_disk_ = !group_.takes_writes();
  if (awaits_disk_) return true;
  if (std::exchange(replaced_in_term_, group_.raft()->term()) == group_.raft()->term()) return !is_alone;
  std::vector<std::string> words{"0", std::string(kGroupsToReplace), ""};
  if (is_alone) words.insert(words.end(), {std::string(kReplacedGroups), stored(kReplacedGroups) + former});
  group_.log(commands::CommandId::kSetSetting, words);
  return !is_alone;
}

Peers::Relation IdentityCheck::relation_to(std::string_view group) const {
  using enum Peers::Relation;
  if (group.size() != 2 * group_id_.size()) return kUnrelated;
  if (stored(kReplacedGroups).contains(group)) return kHasReplaced;
  if (stored(kGroupsToReplace).find(group) == std::string::npos || map_.state().several) return kUnrelated;
  if (replaced_in_term_.value != 0) return kHasReplaced;
  // Only a leader is sure to have the group's current state. A node that replays its log passes through earlier ones.
  return map_.leads() ? kAboutToReplace : kMayHaveReplaced;
}

std::string IdentityCheck::stored(std::string_view setting) const {
  const store::Store* const store = group_.state().store();
  return store == nullptr ? "" : store->setting(setting).value_or("");
}

// A claim may also come from the remains of a cluster that was given up. It therefore stops only a group that empty
// data directories could have produced by themselves: a new one, in whose cluster nobody has divided the slots.
void IdentityCheck::judge(const Mismatches::Claim& claim) {
  // A cluster expects a joining group before that group has heard of its admission.
  const bool joins = map_.state().phase == store::ShardState::Phase::kJoining;
  if (peers_.fence().raised() || joins || has_joined(claim.cluster)) return;
  const auto owners = std::ranges::count_if(map_.slots_by_owner(), [](const auto& one) { return !one.second.empty(); });
  // The emptied member of another group bootstraps alone. A larger group gets such a claim after a mixed-up directory.
  const bool fits = claim.shard != 0 || group_.raft()->configuration().members().size() == 1;
  if (owners <= 1 && fits && was_just_bootstrapped() && !planted::is(planted::Bug::kFounderKeepsServing)) {
    return peers_.fence().raise({Fence::Cause::kDisplaced, claim.cluster, claim.shard});
  }
  const MemberAddress& own = peers_.own_address();
  const std::string expected = claim.shard == 0 ? "one of its members" : fmt::format("its shard {}", claim.shard);
  peers_.mismatches().note(
      {0, 0, host_and_port(own.host, own.port), "is in a group at whose address another cluster expects " + expected});
}

bool IdentityCheck::was_just_bootstrapped() const {
  return std::ranges::any_of(group_.raft()->configuration().members(), [this](const raft::Member& member) {
    const MemberAddress address = member.id == group_.raft()->id()
                                      ? peers_.own_address()
                                      : parse_member_address(member.address).value_or(MemberAddress{});
    const std::optional<std::uint64_t> time_s = bootstrap_time_s(group_id_, address.peer_port);
    return time_s && now_.wall_ms / 1000 < *time_s + kJustBootstrapped_s;
  });
}

bool IdentityCheck::has_joined(std::uint64_t cluster) const {
  return cluster != 0 && cluster == map_.cluster().id;
}

void IdentityCheck::report() {
  report_us_ = now_.monotonic_us + kIdentityReport_us;
  IdentityReport own{peers_.fence().record()};
  for (const Mismatches::Mismatch& one : peers_.mismatches().all()) {
    if (one.shard != 0 && map_.leads()) own.mismatches.push_back(one);
  }
  if (!peers_.fence().raised() && own.mismatches.empty()) return;
  const std::string bytes = store::encode(own);
  for (const raft::Member& member : group_.raft()->configuration().members()) {
    peers_.send_identity_report(member.id.value, bytes);
  }
}

void IdentityCheck::receive(std::string_view bytes) {
  IdentityReport heard;
  if (!store::Decoder(bytes)(heard).ok()) return;
  const bool is_lifted = heard.fence.cause == Fence::Cause::kDisplaced && has_joined(heard.fence.cluster);
  if (!is_lifted) peers_.fence().raise(heard.fence);
  for (Mismatches::Mismatch& one : heard.mismatches) peers_.mismatches().note(std::move(one));
  for (const Mismatches::Claim& claim : heard.claims) peers_.mismatches().note_claim(claim);
}

}  // namespace redraft::replica
