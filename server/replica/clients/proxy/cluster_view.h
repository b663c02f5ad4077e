#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "resp/writer.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proxy/proxy_proofs.h"
#include "server/replica/shards/link/shard_network.h"

namespace redraft::replica {

// Tells a proxy what this node knows of the leaders, the slots and the members
// (docs/internals/proxy-protocol.md#finding-the-leaders). The addresses have TLS ports if the session uses TLS.
class ClusterView : private ClientComponent {
 public:
  ClusterView(const ClientServices& services, const ShardNetwork& shard_network, const ProxyProofs& proofs)
      : ClientComponent(services), shard_network_(shard_network), proofs_(proofs) {}

  // Answers CLIENT PROXIED VIEW, which any node does at once.
  void describe(const Session& session, resp::Writer& reply) const;
  // Returns an empty string if no leader is known.
  [[nodiscard]] std::string leader_address(const Session& session) const;
  // Returns true if this node is willing to relay to that address, which only a leader's can be.
  [[nodiscard]] bool relays_to(const Session& session, std::string_view address) const;

 private:
  [[nodiscard]] std::optional<protocol::View::Leader> name_leader(const Session& session) const;
  [[nodiscard]] std::optional<protocol::Routes> describe_shards(const Session& session) const;
  [[nodiscard]] bool is_home() const;
  [[nodiscard]] std::string list_home_nodes(const Session& session) const;
  [[nodiscard]] std::string list_live_members(const Session& session) const;
  [[nodiscard]] bool confirms_marks() const;
  [[nodiscard]] bool relays() const;
  [[nodiscard]] std::string replaced_groups() const;
  [[nodiscard]] std::uint64_t leader_round_trip_us() const;
  [[nodiscard]] std::string address_of(const Session& session, const raft::Member& member) const;

  const ShardNetwork& shard_network_;
  const ProxyProofs& proofs_;
};

}  // namespace redraft::replica
