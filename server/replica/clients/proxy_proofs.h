#pragma once

#include <span>
#include <string>
#include <string_view>

#include "resp/writer.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/shards/link/shard_network.h"

namespace redraft::replica {

// The node's side of the exchange in which a proxy port and a node prove to each other which cluster and shard they
// belong to (docs/internals/proxy-protocol.md). Only this class makes a session a proxied one.
class ProxyProofs {
 public:
  using Arguments = std::span<const std::string_view>;

  ProxyProofs(const ClientServices& services, const ShardNetwork& shard_network);

  // Examines a CLIENT PROXIED before it is dispatched, and returns true if that has answered it.
  [[nodiscard]] bool screen(Session& session, Arguments arguments);
  [[nodiscard]] static Arguments without_proof(Arguments arguments);

  // These serve the proxy port of this process: CLIENT PROXIED IDENTITIES and MISMATCH.
  void list_identities(resp::Writer& reply) const;
  void note_mismatch(std::string_view identity, std::string_view address, std::string_view reason);
  [[nodiscard]] bool expects_old_proxies() const;

 private:
  [[nodiscard]] std::string_view check_proof(Session& session, Arguments proof) const;
  [[nodiscard]] std::string_view check_identities(std::string_view identities) const;
  void accept_link(Session& session, LinkRequest request);

  const Settings& settings_;
  Host& host_;
  Group& group_;
  Peers& peers_;
  ClientOutput& output_;
  const ShardNetwork& shard_network_;
};

}  // namespace redraft::replica
