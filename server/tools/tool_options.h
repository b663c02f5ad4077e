#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>

#include "base/result.h"
#include "server/client/blocking_client.h"
#include "server/net/tls/context.h"
#include "server/tools/cluster_identity.h"

namespace redraft::tools {

// The options with which a tool connects to a server, as in redis-cli: --user NAME, --pass PASSWORD, --tls, --cacert
// FILE, --cacertdir DIR, --cert FILE, --key FILE. The password may also come from the environment variable
// REDISCLI_AUTH.
struct ToolOptions {
  std::string user;
  std::string password;
  std::shared_ptr<const net::tls::Context> tls;  // null without TLS
  // If set, `log_in` accepts only a node that this cluster has in this shard.
  std::shared_ptr<const ClusterIdentity> cluster;
  std::uint64_t shard = ClusterIdentity::kAnyShard;
  // Keeps the connection at the node even with `redirect-mode proxy`, where it would wait for a leader.
  bool stays_at_node = false;

  // `values` and `flags` map the tool's own options, with and without a value, to their destinations. `parse` returns
  // kInvalid for any other option.
  using ValueOptions = std::map<std::string_view, std::string*>;
  using Flags = std::map<std::string_view, bool*>;
  [[nodiscard]] static Result<ToolOptions> parse(std::span<const std::string> arguments, ValueOptions values = {},
                                                 Flags flags = {});
  // Connects and logs in. Returns kInvalid if the server refuses.
  [[nodiscard]] Status log_in(client::BlockingClient& client, const client::ServerAddress& address) const;
  // Makes `log_in` accept only the nodes of the cluster to which `client` is connected, unless that node does not tell.
  [[nodiscard]] Status expect_cluster_of(client::BlockingClient& client);
};

// Returns the number of shards in the server's cluster. A server that does not tell counts as one.
[[nodiscard]] std::uint64_t count_shards(client::BlockingClient& client);

}  // namespace redraft::tools
