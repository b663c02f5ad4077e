#include "server/replica/clients/redirects.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "resp/number.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/shard_access.h"
#include "server/store/scan_cursor.h"
#include "server/store/slot.h"

namespace redraft::replica {

using commands::Command;

Redirects::Redirects(const ClientServices& services, const ShardNetwork& shard_network, ConfigSync& config_sync,
                     LeaderWait& leader_wait, std::function<std::string()> no_leader_reason)
    : ClientComponent(services),
      shard_network_(shard_network),
      config_sync_(config_sync),
      leader_wait_(leader_wait),
      no_leader_reason_(std::move(no_leader_reason)) {}

// A group's first users are logged after its first slots. Until then the directive tells what the slots will be.
bool Redirects::starts_without_slots() const {
  const store::Store* const store = group_.state().store();
  return (store == nullptr || store->users().empty()) && *settings_.find("initial-slots") == "none";
}

bool Redirects::cluster_enabled() const {
  const std::string& setting = settings_.values().cluster_enabled;
  if (setting != "auto") return setting == "yes";
  const store::Store* const store = group_.state().store();
  if ((store != nullptr && store->shards().active()) || starts_without_slots()) return true;
  const std::size_t members = group_.raft() != nullptr ? group_.raft()->configuration().members().size()
                                                       : settings_.values().initial_cluster.size();
  return members > 1;
}

bool Redirects::redirect_or_hold(Session& session, const Command& command, Arguments arguments) {
  const bool no_leader = (!group_.leader_known() && !group_.leading()) || config_sync_.withholds_data();
  if (!group_.removed() && no_leader && !session.proxy.redirected && leader_wait_.hold(session)) return false;
  if (session.transaction.open) session.transaction.aborted = true;
  const Pending request{.kind = Pending::Kind::kReply,
                        .has_id = !session.idempotency_key.empty() && !session.idempotency_key.refused() &&
                                  !command.is(commands::kReadonly),
                        .command = &command};
  output_.answer(session, [&](resp::Writer& reply) { redirect(session, request, arguments, reply); });
  return true;
}

bool Redirects::awaits_slot_map(Session& session, const Command& command) {
  if (!command.has(commands::kDescribesSlots) && command.name != "cluster|nodes") return false;
  const bool has_caught_up = (group_.leading() || group_.leader_known()) && group_.has_replayed_log();
  const std::uint64_t wait_us = has_caught_up ? 0 : std::uint64_t{settings_.values().leaderless_wait_ms} * 1000;
  slot_map_due_us_ = std::min(slot_map_due_us_.value_or(UINT64_MAX), now_.monotonic_us + wait_us);
  if (now_.monotonic_us >= *slot_map_due_us_ || session.address().own_process) return false;
  leader_wait_.hold_until(session, *slot_map_due_us_);
  return true;
}

void Redirects::redirect(Session& session, const Command& command, Arguments arguments, resp::Writer& reply) {
  std::vector<std::uint32_t> positions;
  if (!arguments.empty()) commands::find_key_positions(command, arguments, positions);
  if (!positions.empty()) {
    const std::uint32_t slot = store::slot_of(arguments[positions.front()]);
    // A proxy's connection follows the leader of one shard.
    return session.proxy.active ? redirect_to_leader(session, slot, reply) : redirect_to_slot(session, slot, reply);
  }
  // A command without keys is for this shard, so the redirect names one of its slots.
  const store::Store* const store = group_.state().store();
  const bool has_own_slots = store != nullptr && !store->shards().slots.served().empty();
  redirect_to_leader(session, has_own_slots ? store->shards().slots.served().ranges().front().first : 0, reply);
}

void Redirects::redirect_to_slot(Session& session, std::uint32_t slot, resp::Writer& reply) {
  const store::Store* const store = group_.state().store();
  if (session.proxy.active && store != nullptr && !group_.removed()) return write_misrouted(session, slot, reply);
  if (store == nullptr || store->shards().slots.serves(slot) || group_.removed()) {
    return redirect_to_leader(session, slot, reply);
  }
  const ShardId owner = store->shards().slots.at(slot).owner;
  const std::optional<ShardNetwork::Endpoint> leader =
      owner == store::kNoShard ? std::nullopt : shard_network_.leader_of(owner);
  if (leader && peers_.mismatches().contains(owner, leader->host, leader->port)) {
    return reply.error(
        "CLUSTERDOWN The shard of the key is down, and a node of another cluster or shard answers at its address");
  }
  leader ? write_moved(session, slot, *leader, reply) : reply.error("CLUSTERDOWN Hash slot not served");
}

bool Redirects::redirect_scan(Session& session, const Command& command, Arguments arguments) {
  if (command.id != commands::CommandId::kScan) return false;
  const std::uint32_t slot = store::kKeyCursor.slot_of(resp::parse_uint64(arguments[1]).value_or(0));
  if (slot >= store::kSlotCount || group_.state().store()->shards().slots.serves(slot)) return false;
  write_misrouted(session, slot, session.writer());
  return true;
}

void Redirects::write_misrouted(Session& session, std::uint32_t slot, resp::Writer& reply) {
  const store::ShardState& shards = group_.state().store()->shards();
  // The proxy ports of a removed shard know no other shard, and would send the request here again.
  if (commands::is_removed_shard(shards) && session.on_own_group_link()) {
    return reply.error(commands::kRemovedShardError);
  }
  const ShardId owner = shards.slots.serves(slot) ? shards.self : shards.slots.at(slot).owner;
  if (owner == store::kNoShard) return reply.error("CLUSTERDOWN Hash slot not served");
  session.proxy.misrouted = true;
  reply.raw(protocol::kNodeSpeaks);
  reply.error(protocol::Misrouted{slot, owner}.error());
}

void Redirects::write_after_misrouted(resp::Writer& reply) {
  reply.raw(protocol::kNodeSpeaks);
  reply.error(protocol::text_of(protocol::Refusal::kMisrouted));
}

void Redirects::redirect_to_leader(Session& session, std::uint32_t slot, resp::Writer& reply) {
  if (group_.removed()) {
    return session.write_not_leader(reply,
                                    "CLUSTERDOWN This node was removed from the cluster and no longer serves requests");
  }
  session.proxy.redirected = session.proxy.active;
  if (group_.halted() && !group_.leader_known()) return session.write_not_leader(reply, cluster_down());
  if (config_sync_.withholds_data() && (group_.leader_known() || group_.leading())) {
    return session.write_not_leader(
        reply,
        "CLUSTERDOWN This node serves no data until the cluster has applied the ACL users from its configuration");
  }
  const bool standalone = !cluster_enabled() && !session.proxy.active;
  if (standalone && !(session.options.follows_redirects && group_.leader_address())) {
    if (group_.leader_known() || group_.leading()) {
      reply.error("READONLY You can't write against a read only replica.");
    } else {
      reply.error("MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.");
    }
    return;
  }
  const std::optional<MemberAddress> leader = group_.leader_address();
  if (!leader) {
    session.write_not_leader(reply, cluster_down());
    return;
  }
  const std::uint16_t tls_port = peers_.tls_port_of(group_.raft()->leader().value);
  if (standalone) {
    const std::uint16_t port = session.address().tls && tls_port != 0 ? tls_port : leader->port;
    return reply.error("REDIRECT " + leader->host + ":" + std::to_string(port));
  }
  const raft::Member* const member = group_.raft()->configuration().find(group_.raft()->leader());
  write_moved(session, slot, {leader->host, member->hostname, leader->port, tls_port, {}}, reply);
}

void Redirects::write_moved(const Session& session, std::uint32_t slot, const ShardNetwork::Endpoint& to,
                            resp::Writer& reply) {
  const std::string& type = *settings_.find("cluster-preferred-endpoint-type");
  std::string host;  // an empty host tells the client to use the host it is connected to
  if (type == "ip" || session.proxy.active) {
    host = to.host;
  } else if (type == "hostname") {
    host = to.hostname.empty() ? "?" : to.hostname;
  }
  const std::uint16_t port = session.address().tls && to.tls_port != 0 ? to.tls_port : to.port;
  session.write_own_error(reply, protocol::Moved{slot, host + ":" + std::to_string(port)}.error());
}

// A command with a CLIENT ONCE id gets -INDOUBT instead of a redirect. Client libraries resend only the redirected
// command, so the next node would run it without its id.
void Redirects::redirect(Session& session, const Pending& pending, Arguments arguments, resp::Writer& reply) {
  if (!pending.has_id || session.proxy.active) return redirect(session, *pending.command, arguments, reply);
  reply.error(kRetryWithId);
}

std::string Redirects::cluster_down() const {
  const std::string why = no_leader_reason_();
  return "CLUSTERDOWN " + (why.empty() ? std::string(protocol::kNoLeaderKnown) : "The cluster " + why);
}

}  // namespace redraft::replica
