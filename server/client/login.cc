#include "server/client/login.h"

#include <fmt/core.h>

#include <utility>

#include "server/client/errors.h"

namespace redraft::client {

Status Login::log_in(BlockingClient& client, const ServerAddress& address) const {
  if (Status connected = client.connect(address); !connected) return connected;
  if (stays_at_node) {
    // It is enough that this is the first command. The node may refuse it.
    if (const Result<resp::Reply> reply = client.call({"CLUSTER", "BOOTSTRAP", "STATUS"}); !reply) return reply.error();
  }
  if (!password.empty()) {
    const Result<resp::Reply> reply =
        user.empty() ? client.call({"AUTH", password}) : client.call({"AUTH", user, password});
    if (!reply) return reply.error();
    if (reply->type == resp::Reply::Type::kError) {
      const Error error = error_of_reply(reply->text);
      return Error{may_retry(error) ? error.code : ErrorCode::kDenied,
                   fmt::format("the server refused AUTH (check --user and --pass): {}", reply->text)};
    }
  }
  if (cluster == nullptr) return Done{};
  const Result<ClusterIdentity> node = ClusterIdentity::ask(client);
  if (node && cluster->contains(*node, shard)) return Done{};
  client.close();
  if (!node) return node.error();
  return Error{
      ErrorCode::kUnavailable,
      fmt::format("CLUSTERDOWN Identity mismatch: the node at {} does not belong to the expected cluster or shard",
                  address.text())};
}

Status Login::expect_cluster_of(BlockingClient& client) {
  Result<ClusterIdentity> identity = ClusterIdentity::ask(client);
  if (!identity) return identity.error();
  if (identity->known()) cluster = std::make_shared<const ClusterIdentity>(std::move(*identity));
  return Done{};
}

}  // namespace redraft::client
