#include "server/replica/shards/map/group_change.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/little_endian.h"
#include "base/random.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/group/group.h"
#include "server/replica/peers/membership.h"
#include "server/replica/state/shards/map_changes.h"

namespace redraft::replica {
namespace {

// How long the client waits for the new learner to catch up. A large shard takes longer, and is not waited for.
constexpr std::uint64_t kCatchUpWait_us = 2'000'000;

}  // namespace

GroupChange::GroupChange(const Settings& settings, Host& host, Peers& peers, Membership& membership, ShardMap& map,
                         ShardCalls& calls, Group& group, Node& node)
    : settings_(settings),
      host_(host),
      peers_(peers),
      membership_(membership),
      map_(map),
      calls_(calls),
      group_(group),
      node_(node) {
  calls_.handle(this, &GroupChange::add_learner);
}

// ---- The node that moves

std::string GroupChange::refusal(std::string_view master) const {
  if (moving_ || map_.carried() != nullptr) return "ERR This node is already moving to another shard";
  if (!map_.state().slots.served().empty() || group_.raft() == nullptr) return std::string(kMembersAreRafts);
  const raft::Member* const own = map_.own_member(master);
  if (own != nullptr && own->id == group_.raft()->id()) return "ERR Can't replicate myself";
  if (own != nullptr) return std::string(kMembersAreRafts);
  if (!map_.attached() || map_.find_node(master) == nullptr) return "ERR Unknown node " + std::string(master);
  if (host_.archive() != nullptr) return "ERR A node with archive-dir cannot move: its archive is of this shard";
  return group_.halted() ? "ERR This node is halted before a command that crashes it" : "";
}

void GroupChange::replicate(std::string_view master, const Finish& finish) {
  if (const std::string error = refusal(master); !error.empty()) {
    return calls_.after(0, [finish, error] { finish(error); });
  }
  const ShardDescription& target = *map_.find_node(master);
  // The new incarnation is derived from the old one, so that a repeated command does not add a second learner.
  const std::uint64_t incarnation =
      mix(group_.raft()->config().incarnation.value + load_little<std::uint64_t>(target.group.data())) | 1U;
  const Move move{target.shard, map_.kept_names().at(group_.raft()->id().value), raft::Incarnation{incarnation},
                  [this, finish](const std::string& error) {
                    moving_ = false;
                    finish(error);
                  }};
  moving_ = true;
  // Leaving cannot be undone, so first make sure that the target would add this node.
  calls_.repeat({move.target, learner_request(move, true)}, [this, move](const CallReply& reply) {
    if (reply.is_done()) return leave_group(move);
    move.finish(reply.is_failed() ? reply.text : "TRYAGAIN " + reply.text);
  });
}

control::AddLearner GroupChange::learner_request(const Move& move, bool only_check) const {
  const std::string& hostname = settings_.values().announce_hostname;
  return {only_check, move.name, move.incarnation.value, to_text(peers_.own_address()), hostname, map_.cluster()};
}

void GroupChange::leave_group(const Move& move) {
  if (group_.removed() || map_.left()) return become_learner(move);
  if (!map_.state().slots.served().empty()) return move.finish(std::string(kMembersAreRafts));
  if (group_.raft()->configuration().members().size() > 1) {
    return membership_.change(
        {raft::MemberChangeKind::kRemove, false, {group_.raft()->id().value}},
        [this, move](const std::string& error) { error.empty() ? become_learner(move) : move.finish(error); });
  }
  calls_.repeat({map_.self(), control::Leave{.last_member = true}}, [this, move](const CallReply& reply) {
    reply.is_done() ? become_learner(move) : move.finish(reply.error());
  });
}

void GroupChange::become_learner(const Move& move) {
  const auto added = [this, move](const CallReply& reply) {
    if (!reply.is_done()) return move.finish(reply.error());
    const std::optional<control::Learner> learner = reply.result<control::Learner>();
    const ShardDescription::Member* const member = learner ? learner->shard.find(learner->node) : nullptr;
    if (member == nullptr || learner->shard.shard != move.target || !parse_member_address(member->address)) {
      return move.finish(CallReply::malformed().text);
    }
    node_.retire();
    calls_.wait([this] { return node_.is_retired(); }, ShardCalls::kOperation_us,
                [this, move, learner](bool retired) {
                  if (retired) return enter_group(move, learner->node, learner->shard);
                  move.finish(CallReply::retry("this node is still busy with its old shard").error());
                });
  };
  calls_.repeat({move.target, learner_request(move, false)}, added);
}

void GroupChange::enter_group(const Move& move, std::uint64_t node, const ShardDescription& target) {
  host_.log(LogLevel::kNotice, fmt::format("This node leaves shard {} and becomes node {} of shard {}. It discards its "
                                           "Raft log, and is a learner until it has caught up",
                                           map_.self(), node, target.shard));
  Destination destination{.node = node, .incarnation = move.incarnation};
  std::ranges::copy(target.group, destination.group.begin());
  for (const ShardDescription::Member& member : target.members) {
    const std::optional<MemberAddress> address = parse_member_address(member.address);
    if (address) destination.members.push_back({member.node, address->host, address->peer_port});
  }
  map_.carry_to(target);
  node_.enter_group(destination);
  const auto caught_up = [this, name = numbered_record(map_record::kName, move.incarnation.value)] {
    return group_.raft() != nullptr && group_.raft()->configuration().contains(group_.raft()->id()) &&
           !find_record(group_.state().store()->shards(), name).empty();
  };
  calls_.wait(caught_up, ShardCalls::kForever_us, [this](bool) {
    map_.end_carrying();
    node_.group_entered();
  });
  calls_.wait(caught_up, kCatchUpWait_us, [this, move](bool) {
    calls_.wait([this] { return group_.raft() != nullptr; }, ShardCalls::kOperation_us,
                [move](bool durable) {
                  move.finish(durable ? "" : CallReply::retry("this node's new identity is not on disk yet").error());
                });
  });
}

// ---- The leader of the target

void GroupChange::add_learner(const control::AddLearner& request, const ShardCalls::Answer& answer) {
  if (!parse_member_address(request.address) || request.cluster.id != map_.cluster().id)
    return answer(CallReply::malformed());
  raft::Member member;
  member.incarnation = raft::Incarnation{request.incarnation};
  member.address = request.address;
  member.hostname = request.hostname;
  if (map_.state().phase != store::ShardState::Phase::kMember) {
    return answer(CallReply::failed("ERR That shard is leaving the cluster"));
  }
  const std::vector<raft::Member>& members = group_.raft()->committed_configuration().members();
  const auto added = std::ranges::find(members, member.incarnation, &raft::Member::incarnation);
  if (added != members.end()) {
    return answer(CallReply::done(store::encode(control::Learner{added->id.value, map_.describe(true)})));
  }
  if (const std::string why = membership_.reason_to_refuse_learner(member); !why.empty()) {
    return answer(CallReply::failed("ERR That shard cannot add this node: " + why));
  }
  if (request.only_check) return answer(CallReply::done());
  const auto again = [answer](bool) { answer(CallReply::retry("the node is being added to that shard")); };
  if (map_.name_of(member) != request.name) {
    // The cluster record tells that the node's old shard has left, so that the name is never listed twice.
    calls_.commit(map_change::Learn{{request.cluster}}, [](bool) {});
    return calls_.commit(map_change::NameMember{member.incarnation.value, request.name}, again);
  }
  membership_.add_learner(std::move(member));
  again(true);
}

}  // namespace redraft::replica
