#include "server/replica/clients/proxy/cluster_view.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "server/replica/state/shards/replaced_groups.h"

namespace redraft::replica {
namespace {

std::string address_for(const Session& session, const ShardNetwork::Endpoint& node) {
  return fmt::format("{}:{}", node.host, session.address().tls && node.tls_port != 0 ? node.tls_port : node.port);
}

}  // namespace

void ClusterView::describe(const Session& session, resp::Writer& reply) const {
  protocol::View{.leader = name_leader(session),
                 .routes = describe_shards(session),
                 .identities = proofs_.list_identities(),
                 .election_timeout_ms = settings_.values().election_timeout_ms,
                 .is_home = is_home(),
                 .home_nodes = list_home_nodes(session),
                 .live_members = list_live_members(session),
                 .confirms_marks = confirms_marks(),
                 .leader_round_trip_us = leader_round_trip_us(),
                 .relays = relays(),
                 .replaced_groups = replaced_groups()}
      .write(reply);
}

std::string ClusterView::address_of(const Session& session, const raft::Member& member) const {
  const std::optional<MemberAddress> address = parse_member_address(member.address);
  if (!address) return {};
  return address_for(session, {address->host, {}, address->port, peers_.tls_port_of(member.id.value), {}});
}

std::string ClusterView::leader_address(const Session& session) const {
  if (!group_.leader_address()) return {};
  return address_of(session, *group_.raft()->configuration().find(group_.raft()->leader()));
}

// A standalone proxy takes the slots from a node that names the leader, and a node that replays its log has old ones.
std::optional<protocol::View::Leader> ClusterView::name_leader(const Session& session) const {
  if (!group_.leading() && !group_.leader_known()) return {};
  if (session.proxy.watches && !group_.leading() && group_.state().replaying()) return {};
  return protocol::View::Leader{group_.raft()->term().value, group_.leading(), leader_address(session)};
}

std::optional<protocol::Routes> ClusterView::describe_shards(const Session& session) const {
  const store::Store* const store = group_.state().store();
  if (store == nullptr || !store->shards().several) return {};
  const store::ShardState& state = store->shards();
  protocol::Routes routes{.self = state.self,
                          .home = shard_network_.home(),
                          .orders_across_shards = *settings_.find("proxy-pipeline-order") == "all",
                          .idle_timeout_s = settings_.values().timeout_s};
  for (const ShardId shard : shard_network_.shards()) {
    const ShardNetwork::Endpoint leader = shard_network_.leader_of(shard).value_or(ShardNetwork::Endpoint{});
    routes.shards.push_back({shard, leader.term, address_for(session, leader)});
  }
  std::vector<ShardId> owners(store::kSlotCount, store::kNoShard);
  for (const auto& [shard, slots] : shard_network_.slots_by_owner()) {
    for (const auto [first, last] : slots.ranges()) std::fill(&owners[first], &owners[last] + 1, shard);
  }
  for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
    if (slot + 1 == store::kSlotCount || owners[slot + 1] != owners[slot]) routes.slots.push_back({slot, owners[slot]});
  }
  return routes;
}

// A group without other shards counts as the home shard, unless it has yet to join a cluster or has left one.
bool ClusterView::is_home() const {
  const store::Store* const store = group_.state().store();
  if (store == nullptr || group_.raft() == nullptr || group_.removed() || peers_.fence().raised()) return false;
  const store::ShardState& state = store->shards();
  if (state.several) return state.self == shard_network_.home();
  if (!state.active()) return *settings_.find("initial-slots") != "none" || !store->users().empty();
  return state.phase != store::ShardState::Phase::kJoining && !state.slots.served().empty();
}

// A removed node still knows the members that have replaced it.
std::string ClusterView::list_home_nodes(const Session& session) const {
  if (group_.raft() == nullptr) return {};
  if (!is_home() && !group_.removed()) {
    const std::optional<ShardNetwork::Endpoint> leader = shard_network_.leader_of(shard_network_.home());
    return leader ? address_for(session, *leader) : std::string();
  }
  std::string text;
  for (const auto& member : group_.raft()->configuration().members()) text += address_of(session, member) + ' ';
  return text;
}

std::string ClusterView::list_live_members(const Session& session) const {
  if (group_.raft() == nullptr || group_.removed() || !session.proxy.watches) return {};
  std::string text;
  for (const auto& member : group_.raft()->configuration().members()) {
    if (member.id.value == self_.node || peers_.view(member.id.value).up) text += address_of(session, member) + ' ';
  }
  return text;
}

// The answer only saves useless marks, because the leader decides. A proxy keeps it for seconds, so it is the same in
// every role, and a node that has no configuration yet says yes.
bool ClusterView::confirms_marks() const {
  constexpr std::size_t kVotersMax = 3;
  if (settings_.values().read_mode != ReadMode::kReadIndex || group_.voters() > kVotersMax) return false;
  const raft::Raft* const raft = group_.raft();
  return raft == nullptr || group_.voters() == 0 || raft->configuration().is_voter(raft->id());
}

bool ClusterView::relays() const {
  return group_.raft() != nullptr && !group_.removed() && !group_.drained() &&
         *settings_.find("leader-health-checks") == "yes";
}

bool ClusterView::relays_to(const Session& session, std::string_view address) const {
  if (!relays() || address.empty()) return false;
  if (address == leader_address(session)) return !group_.raft_leads();
  return std::ranges::any_of(shard_network_.shards(), [&](ShardId shard) {
    const std::optional<ShardNetwork::Endpoint> leader = shard_network_.leader_of(shard);
    return leader && address == address_for(session, *leader);
  });
}

std::string ClusterView::replaced_groups() const {
  const store::Store* const store = group_.state().store();
  return store == nullptr ? "" : store->setting(kReplacedGroups).value_or("");
}

std::uint64_t ClusterView::leader_round_trip_us() const {
  return group_.leader_known() ? peers_.view(group_.raft()->leader().value).shortest_round_trip_us : 0;
}

}  // namespace redraft::replica
