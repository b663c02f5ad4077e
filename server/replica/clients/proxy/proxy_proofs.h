#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/feature_level.h"
#include "server/proxy_protocol/replies.h"
#include "server/proxy_protocol/requests.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/proxy/proxy_reports.h"
#include "server/replica/settings/secrets.h"
#include "server/replica/shards/link/shard_network.h"
#include "server/store/session_table.h"

namespace redraft::replica {

class ClusterView;

// The node's side of the exchange in which a proxy and a node prove to each other which cluster and shard they
// belong to (docs/internals/proxy-protocol.md). Only this class makes a session a proxied one.
class ProxyProofs : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  ProxyProofs(const ClientServices& services, const ShardNetwork& shard_network, ProxyReports& reports,
              ClusterView& view);

  // Examines a CLIENT PROXIED before it is dispatched, and returns true if that has answered it.
  [[nodiscard]] bool screen(Session& session, Arguments arguments);

  // A standalone proxy gets a ticket with each client id, session and watched key, and must show it to use them again.
  // Any node can check a ticket, and no proxy can make one. The ticket is 0 for the proxy port of a node.
  [[nodiscard]] std::uint64_t ticket_for(const Session& session, std::string_view subject) const;
  [[nodiscard]] bool is_valid_ticket(const Session& session, std::string_view subject, std::uint64_t ticket) const;
  [[nodiscard]] std::string subject_of(const store::SessionTable::Key& key) const;

  // These serve CLIENT PROXIED VIEW and MISMATCH.
  [[nodiscard]] std::vector<protocol::Identity> list_identities() const;
  void note_mismatch(std::string_view identity, std::string_view address, std::string_view reason);
  [[nodiscard]] bool any_shard_lacks(NewFeature feature) const;

 private:
  [[nodiscard]] std::string_view check_purpose(const Session& session, const protocol::Handshake& handshake) const;
  [[nodiscard]] std::string_view check_proof(Session& session, const protocol::Proof& proof);
  [[nodiscard]] std::string_view check_identities(std::string_view identities) const;
  void confirm_opened(Session& session, std::string_view purpose);
  void accept_link(Session& session, std::string_view purpose, LinkRequest request);
  [[nodiscard]] RelayRequest plan_relay(const Session& session, std::string_view address) const;
  void accept_relayed(Session& session, const protocol::Relayed& relayed, bool is_local);
  [[nodiscard]] Secrets cluster_secrets() const { return Secrets::of(settings_, "cluster-secret"); }

  const ShardNetwork& shard_network_;
  ProxyReports& reports_;
  const ClusterView& view_;
};

}  // namespace redraft::replica
