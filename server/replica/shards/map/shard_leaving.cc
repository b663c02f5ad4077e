#include "server/replica/shards/map/shard_leaving.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/replica/peers/membership.h"
#include "server/replica/state/map_changes.h"

namespace redraft::replica {
namespace {

using LeavingPhase = store::ShardState::Phase;

constexpr std::uint64_t kAskToLeaveAgain_us = 50'000;
// A lost home may have given out numbers that no other shard has heard of. Its successor skips this many.
constexpr ShardId kShardNumbersSkipped = 100;

}  // namespace

std::string ShardLeaving::change_request(raft::MemberChangeKind kind, const std::vector<std::string>& names,
                                         bool force) {
  store::Encoder to;
  to.number(static_cast<std::uint64_t>(kind)).flag(force);
  for (const std::string& name : names) to.bytes(name);
  return to.take();
}

ShardLeaving::ShardLeaving(Host& host, Membership& membership, ShardMap& map, ShardRouter& router, ControlCalls& calls)
    : host_(host), membership_(membership), map_(map), router_(router), calls_(calls) {
  calls_.handle(ControlRequest::kLeave, std::bind_front(&ShardLeaving::leave, this));
  calls_.handle(ControlRequest::kRemove, std::bind_front(&ShardLeaving::remove, this));
  calls_.handle(ControlRequest::kTakeHome, std::bind_front(&ShardLeaving::take_home, this));
  calls_.handle(ControlRequest::kChangeMembers, std::bind_front(&ShardLeaving::change_members, this));
}

// ---- The shard that leaves

void ShardLeaving::leave(store::Decoder& request, const Answer& answer) {
  const store::ShardState& state = map_.state();
  const bool last_member = request.more() && request.flag();  // the only member is moving to another shard
  if (!request.done() || !map_.attached()) return answer(ControlReply::malformed());
  if (map_.left()) return answer(ControlReply::done());
  if (last_member && state.phase == LeavingPhase::kMember && map_.describe(true).members.size() > 1) {
    return answer(ControlReply::failed("TRYAGAIN The members of this shard have changed"));
  }
  if (!state.slots.served().empty()) return answer(ControlReply::failed("ERR The shard has slots"));
  if (!state.several) return answer(ControlReply::failed("ERR The last shard of a cluster cannot leave it"));
  if (state.phase == LeavingPhase::kLeaving) {
    return answer(ControlReply::retry(waits_for_.empty() ? "the shard is leaving" : waits_for_));
  }
  if (!state.locks.empty() || !state.decisions.empty()) {
    return answer(ControlReply::retry("the shard still takes part in a cross-shard command or a slot migration"));
  }
  waits_for_.clear();
  calls_.commit(map_change::begin_leave(), [answer](bool) { answer(ControlReply::retry("the shard is leaving")); });
}

void ShardLeaving::ask_to_leave() {
  if (std::exchange(asking_, true)) return;
  const Answer answered = std::bind_front(&ShardLeaving::leave_answered, this);
  if (!map_.is_home()) {
    return calls_.call(map_.cluster().home, ControlRequest::kRemove, store::Encoder().number(map_.self()).take(),
                       answered);
  }
  if (map_.others().empty()) {
    // All other shards have left first.
    return calls_.commit(map_change::resume(), [answered](bool) { answered(ControlReply::retry({})); });
  }
  // Every leader of this shard chooses the same successor, because a home that is leaving admits and removes no shards.
  MapUpdate update = map_.whole();
  update.cluster.home = map_.others().begin()->first;
  ++update.cluster.home_epoch;
  update.cluster.left.insert(map_.self());
  store::Encoder to;
  update.encode(to);
  calls_.call(update.cluster.home, ControlRequest::kTakeHome, to.bytes(router_.save_catalog()).take(), answered);
}

void ShardLeaving::leave_answered(const ControlReply& reply) {
  const auto ask_again = [this] { calls_.after(kAskToLeaveAgain_us, [this] { asking_ = false; }); };
  store::Decoder from(reply.text);
  const ClusterRecord cluster = ClusterRecord::decode(from);
  if (!reply.is_done() || !from.done()) {
    if (!reply.is_done()) waits_for_ = reply.text;
    return ask_again();
  }
  calls_.commit(map_change::learn({cluster}), [this, ask_again](bool) {
    if (map_.left()) host_.log(LogLevel::kNotice, fmt::format("This shard, {}, has left the cluster", map_.self()));
    ask_again();
  });
}

// ---- The shards that stay

// Runs at home, or at the shard that is to succeed a lost home.
void ShardLeaving::remove(store::Decoder& request, const Answer& answer) {
  const ShardId shard = request.number32(kShardIdMax);
  const bool lost = request.more() && request.flag();
  if (!request.done() || !map_.attached() || shard == store::kNoShard) return answer(ControlReply::malformed());
  ClusterRecord cluster = map_.cluster();
  if (map_.has_left(shard)) return commit({cluster}, answer);
  if (shard == map_.self()) return answer(ControlReply::retry("the home shard is changing"));
  if (lost && shard == cluster.home) {
    cluster.home = map_.self();
    ++cluster.home_epoch;
    cluster.last_shard = std::min(cluster.last_shard + kShardNumbersSkipped, kShardIdMax);
  } else if (!map_.is_home() || (!lost && map_.state().phase == LeavingPhase::kLeaving)) {
    return answer(ControlReply::retry("the home shard is changing"));
  }
  if (lost) {
    host_.log(LogLevel::kWarning,
              fmt::format("Removing shard {} by force: its keys are lost, and its slots become unassigned", shard));
  }
  cluster.left.insert(shard);
  commit({cluster}, answer);
}

void ShardLeaving::take_home(store::Decoder& request, const Answer& answer) {
  const MapUpdate update = MapUpdate::decode(request);
  const std::string_view catalog = request.bytes();
  if (!request.done() || update.cluster.id != map_.cluster().id || update.cluster.home != map_.self()) {
    return answer(ControlReply::malformed());
  }
  if (update.cluster.home_epoch > map_.cluster().home_epoch) {
    if (!router_.load_catalog(catalog)) return answer(ControlReply::malformed());
    host_.log(LogLevel::kNotice, "This shard becomes the cluster's home shard");
  }
  commit(update, answer);
}

void ShardLeaving::commit(const MapUpdate& update, const Answer& answer) {
  calls_.commit(map_change::learn(update), [this, answer](bool applied) {
    store::Encoder to;
    map_.cluster().encode(to);
    answer(applied ? ControlReply::done(to.take()) : ControlReply::retry("the change is not committed yet"));
  });
}

// ---- Members

void ShardLeaving::change_members(store::Decoder& request, const Answer& answer) {
  ChangeRequest change{request.enumerator(raft::MemberChangeKind::kRemove), request.flag(), {}};
  while (request.more()) {
    const std::string_view name = request.bytes();
    if (!is_node_name(name)) request.fail();
    if (const raft::Member* const member = map_.own_member(name)) {
      change.nodes.push_back(member->id.value);
    } else if (request.ok() && change.kind != raft::MemberChangeKind::kRemove) {
      return answer(ControlReply::failed("ERR Unknown node " + std::string(name)));
    }
  }
  if (!request.done() || change.kind == raft::MemberChangeKind::kAdd) return answer(ControlReply::malformed());
  if (change.nodes.empty()) return answer(ControlReply::done());
  membership_.change(std::move(change), [answer](const std::string& error) {
    answer(error.empty() ? ControlReply::done() : ControlReply::failed(error));
  });
}

}  // namespace redraft::replica
