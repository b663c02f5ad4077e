#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/config_sync.h"
#include "server/replica/clients/leader_wait.h"
#include "server/replica/shards/link/shard_network.h"

namespace redraft::replica {

// Decides whether this node serves a client, and otherwise replies with -MOVED, -READONLY, -MASTERDOWN or -CLUSTERDOWN
// (redis-semantics, "Where commands run").
class Redirects : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  static constexpr std::string_view kRetryWithId =
      "INDOUBT outcome unknown: retry the command with the same CLIENT ONCE id";

  Redirects(const ClientServices& services, const ShardNetwork& shard_network, ConfigSync& config_sync,
            LeaderWait& leader_wait, std::function<std::string()> no_leader_reason);

  [[nodiscard]] bool cluster_enabled() const;
  // Returns true while the store would serve all slots, although the group is about to log that it has none.
  [[nodiscard]] bool starts_without_slots() const;
  // Returns true if this node serves the client's reads even as a follower, at the leader's read index. It does so
  // after the client has sent READONLY. It also does so when cluster mode is off, because clients then get no redirect
  // that names the leader.
  [[nodiscard]] bool reads_here(const Session& session) const {
    return (session.options.readonly || (!session.proxy.active && !cluster_enabled())) && !group_.halted();
  }

  // Handles a request that this node cannot serve. Returns true if the request was answered with a redirect, and false
  // if it stays in the input buffer until there is a leader or leaderless-wait has passed.
  bool redirect_or_hold(Session& session, const commands::Command& command, Arguments arguments);
  // Holds the session and returns true if the command shows the slots, and this node has just started and has yet to
  // learn their owners. Some cluster clients never recover from an incomplete map.
  [[nodiscard]] bool awaits_slot_map(Session& session, const commands::Command& command);
  // Writes the redirect. Use it only for a command that definitely did not run and never will, because clients resend a
  // redirected command.
  void redirect(Session& session, const commands::Command& command, Arguments arguments, resp::Writer& reply);
  // Writes the redirect for a pending request, or -INDOUBT if the request has an idempotency key.
  void redirect(Session& session, const Pending& pending, Arguments arguments, resp::Writer& reply);
  // Writes the redirect to the leader of the shard that serves the slot.
  void redirect_to_slot(Session& session, std::uint32_t slot, resp::Writer& reply);
  // If this is a proxied client's SCAN whose cursor is in another shard's slot, redirects it and returns true.
  [[nodiscard]] bool redirect_scan(Session& session, const commands::Command& command, Arguments arguments);
  // Returns the -CLUSTERDOWN error, with the reason if one is known.
  [[nodiscard]] std::string cluster_down() const;
  // Refuses a proxied request only because another one of its connection was for another shard.
  static void write_after_misrouted(resp::Writer& reply);

 private:
  void redirect_to_leader(Session& session, std::uint32_t slot, resp::Writer& reply);
  void write_misrouted(Session& session, std::uint32_t slot, resp::Writer& reply);
  void write_moved(const Session& session, std::uint32_t slot, const ShardNetwork::Endpoint& to, resp::Writer& reply);

  const ShardNetwork& shard_network_;
  ConfigSync& config_sync_;
  LeaderWait& leader_wait_;

  const std::function<std::string()> no_leader_reason_;
  std::optional<std::uint64_t> slot_map_due_us_;  // leaderless-wait after the first request for the map
};

}  // namespace redraft::replica
