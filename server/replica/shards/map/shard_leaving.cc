#include "server/replica/shards/map/shard_leaving.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/replica/peers/membership.h"
#include "server/replica/state/shards/map_changes.h"

namespace redraft::replica {
namespace {

using LeavingPhase = store::ShardState::Phase;

constexpr std::uint64_t kAskToLeaveAgain_us = 50'000;
// A lost home may have given out numbers that no other shard has heard of. Its successor skips this many.
constexpr ShardId kShardNumbersSkipped = 100;

}  // namespace

ShardLeaving::ShardLeaving(Host& host, Membership& membership, ShardMap& map, ShardRouter& router, ShardCalls& calls)
    : host_(host), membership_(membership), map_(map), router_(router), calls_(calls) {
  calls_.handle(this, &ShardLeaving::leave);
  calls_.handle(this, &ShardLeaving::remove);
  calls_.handle(this, &ShardLeaving::take_home);
  calls_.handle(this, &ShardLeaving::change_members);
}

// ---- The shard that leaves

void ShardLeaving::leave(const control::Leave& request, const Answer& answer) {
  const store::ShardState& state = map_.state();
  if (!map_.attached()) return answer(CallReply::malformed());
  if (map_.left()) return answer(CallReply::done());
  if (request.last_member && state.phase == LeavingPhase::kMember && map_.describe(true).members.size() > 1) {
    return answer(CallReply::failed("TRYAGAIN The members of this shard have changed"));
  }
  if (!state.slots.served().empty()) return answer(CallReply::failed("ERR The shard has slots"));
  if (!state.several) return answer(CallReply::failed("ERR The last shard of a cluster cannot leave it"));
  if (state.phase == LeavingPhase::kLeaving) {
    return answer(CallReply::retry(waits_for_.empty() ? "the shard is leaving" : waits_for_));
  }
  if (!state.locks.empty() || !state.decisions.empty()) {
    return answer(CallReply::retry("the shard still takes part in a cross-shard command or a slot migration"));
  }
  waits_for_.clear();
  calls_.commit(map_change::BeginLeave{}, [answer](bool) { answer(CallReply::retry("the shard is leaving")); });
}

void ShardLeaving::ask_to_leave() {
  if (std::exchange(asking_, true)) return;
  const Answer answered = std::bind_front(&ShardLeaving::leave_answered, this);
  if (!map_.is_home()) return calls_.send(ShardCalls::kHome, control::Remove{map_.self()}, answered);
  if (map_.others().empty()) {
    // All other shards have left first.
    return calls_.commit(map_change::Resume{}, [answered](bool) { answered(CallReply::retry()); });
  }
  // Every leader of this shard chooses the same successor, because a home that is leaving admits and removes no shards.
  MapUpdate update = map_.whole();
  update.cluster.home = map_.others().begin()->first;
  ++update.cluster.home_epoch;
  update.cluster.left.insert(map_.self());
  calls_.send(update.cluster.home, control::TakeHome{update, router_.save_catalog()}, answered);
}

void ShardLeaving::leave_answered(const CallReply& reply) {
  const auto ask_again = [this] { calls_.after(kAskToLeaveAgain_us, [this] { asking_ = false; }); };
  if (!reply.is_done()) waits_for_ = reply.text;
  const std::optional<ClusterRecord> cluster = reply.result<ClusterRecord>();
  if (!cluster) return ask_again();
  calls_.commit(map_change::Learn{{*cluster}}, [this, ask_again](bool) {
    if (map_.left()) host_.log(LogLevel::kNotice, fmt::format("This shard, {}, has left the cluster", map_.self()));
    ask_again();
  });
}

// ---- The shards that stay

void ShardLeaving::remove(const control::Remove& request, const Answer& answer) {
  const auto [shard, lost] = request;
  if (!map_.attached()) return answer(CallReply::malformed());
  ClusterRecord cluster = map_.cluster();
  if (map_.has_left(shard)) return commit({cluster}, answer);
  if (shard == map_.self()) return answer(CallReply::retry("the home shard is changing"));
  if (lost && shard == cluster.home) {
    cluster.home = map_.self();
    ++cluster.home_epoch;
    cluster.last_shard = std::min(cluster.last_shard + kShardNumbersSkipped, kShardIdMax);
  } else if (!map_.is_home() || (!lost && map_.state().phase == LeavingPhase::kLeaving)) {
    return answer(CallReply::retry("the home shard is changing"));
  }
  if (lost) {
    host_.log(LogLevel::kWarning,
              fmt::format("Removing shard {} by force: its keys are lost, and its slots become unassigned", shard));
  }
  cluster.left.insert(shard);
  commit({cluster}, answer);
}

void ShardLeaving::replace_missing_home() {
  const bool is_lowest = map_.others().empty() || map_.self() < map_.others().begin()->first;
  if (!map_.leads() || !map_.attached() || !is_lowest || !first_awaited_shard(map_.state()).empty()) return;
  if (std::exchange(asking_, true)) return;
  ClusterRecord cluster = map_.cluster();
  cluster.home = map_.self();
  ++cluster.home_epoch;
  commit({cluster}, [this](const CallReply&) { calls_.after(kAskToLeaveAgain_us, [this] { asking_ = false; }); });
}

void ShardLeaving::take_home(const control::TakeHome& request, const Answer& answer) {
  const MapUpdate& update = request.map;
  if (update.cluster.id != map_.cluster().id || update.cluster.home != map_.self()) {
    return answer(CallReply::malformed());
  }
  if (update.cluster.home_epoch > map_.cluster().home_epoch) {
    if (!router_.load_catalog(request.catalog)) return answer(CallReply::malformed());
    host_.log(LogLevel::kNotice, "This shard becomes the cluster's home shard");
  }
  commit(update, answer);
}

void ShardLeaving::commit(const MapUpdate& update, const Answer& answer) {
  calls_.commit(map_change::Learn{update}, [this, answer](bool applied) {
    answer(applied ? CallReply::done(store::encode(map_.cluster()))
                   : CallReply::retry("the change is not committed yet"));
  });
}

// ---- Members

void ShardLeaving::change_members(const control::ChangeMembers& request, const Answer& answer) {
  ChangeRequest change{request.kind, request.force, {}};
  for (const std::string& name : request.names) {
    if (const raft::Member* const member = map_.own_member(name)) {
      change.nodes.push_back(member->id.value);
    } else if (change.kind != raft::MemberChangeKind::kRemove) {
      return answer(CallReply::failed("ERR Unknown node " + name));
    }
  }
  if (change.nodes.empty()) return answer(CallReply::done());
  membership_.change(std::move(change), [answer](const std::string& error) {
    answer(error.empty() ? CallReply::done() : CallReply::failed(error));
  });
}

}  // namespace redraft::replica
