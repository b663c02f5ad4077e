#include "server/replica/clients/proxy/cluster_view.h"

#include <fmt/core.h>

#include <optional>
#include <utility>
#include <vector>

namespace redraft::replica {
namespace {

std::string address_for(const Session& session, const ShardNetwork::Endpoint& node) {
  return fmt::format("{}:{}", node.host, session.address().tls && node.tls_port != 0 ? node.tls_port : node.port);
}

}  // namespace

void ClusterView::describe(const Session& session, resp::Writer& reply) const {
  reply.array(6);
  reply.bulk(name_leader(session));
  reply.bulk(describe_shards(session));
  reply.bulk(proofs_.list_identities());
  reply.integer(settings_.values().election_timeout_ms);
  reply.integer(is_home() ? 1 : 0);
  reply.bulk(list_home_nodes(session));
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
std::string ClusterView::name_leader(const Session& session) const {
  if (!group_.leading() && !group_.leader_known()) return {};
  if (session.proxy.watches && !group_.leading() && group_.state().replaying()) return {};
  return fmt::format("{} {} {}", group_.raft()->term().value, group_.leading() ? 1 : 0, leader_address(session));
}

std::string ClusterView::describe_shards(const Session& session) const {
  const store::Store* const store = group_.state().store();
  if (store == nullptr || !store->shards().several) return {};
  const store::ShardState& state = store->shards();
  const std::vector<ShardId> shards = shard_network_.shards();
  const bool lacks_sessions = !group_.state().has(Feature::kProxySessions) || proofs_.expects_old_proxies();
  const bool gives_ids = lacks_sessions && !session.proxy.watches && *settings_.find("proxy-retry-writes") == "yes";
  std::string text =
      fmt::format("{} {} {} {} {} {}", state.self, shard_network_.home(), *settings_.find("proxy-pipeline-order"),
                  gives_ids ? "yes" : "no", settings_.values().timeout_s, shards.size());
  for (const ShardId shard : shards) {
    const ShardNetwork::Endpoint leader = shard_network_.leader_of(shard).value_or(ShardNetwork::Endpoint{});
    text += fmt::format(" {} {} {}", shard, leader.term, address_for(session, leader));
  }
  const auto owner_of = [&](std::uint32_t slot) {
    return state.slots.serves(slot) ? state.self : state.slots.at(slot).owner;
  };
  ShardId owner = owner_of(0);
  for (std::uint32_t slot = 1; slot < store::kSlotCount; ++slot) {
    if (const ShardId next = owner_of(slot); next != owner)
      text += fmt::format(" {} {}", slot - 1, std::exchange(owner, next));
  }
  return text + fmt::format(" {} {}", store::kSlotCount - 1, owner);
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

}  // namespace redraft::replica
