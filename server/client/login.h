#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/result.h"
#include "server/client/blocking_client.h"
#include "server/client/cluster_identity.h"
#include "server/net/tls/context.h"

namespace redraft::client {

// How a tool logs in at a server, and which servers it accepts.
struct Login {
  std::string user;
  std::string password;
  std::shared_ptr<const net::tls::Context> tls;  // null without TLS
  // If set, `log_in` accepts only a node that this cluster has in this shard.
  std::shared_ptr<const ClusterIdentity> cluster;
  std::uint64_t shard = ClusterIdentity::kAnyShard;
  // Keeps the connection at the node even with `redirect-mode proxy`, where it would wait for a leader.
  bool stays_at_node = false;

  // Connects and logs in.
  [[nodiscard]] Status log_in(BlockingClient& client, const ServerAddress& address) const;
  // Makes `log_in` accept only the nodes of the cluster to which `client` is connected, unless that node does not tell.
  [[nodiscard]] Status expect_cluster_of(BlockingClient& client);
};

}  // namespace redraft::client
