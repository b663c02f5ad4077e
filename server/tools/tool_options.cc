#include "server/tools/tool_options.h"

#include <fmt/core.h>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "resp/number.h"
#include "server/redis_link/info_field.h"

namespace redraft::tools {

Result<ToolOptions> ToolOptions::parse(std::span<const std::string> arguments, ValueOptions values, Flags flags) {
  ToolOptions options;
  if (const char* password = std::getenv("REDISCLI_AUTH")) options.password = password;
  net::tls::Options files;
  values.insert({{"--user", &options.user},
                 {"--pass", &options.password},
                 {"--cacert", &files.ca_cert_file},
                 {"--cacertdir", &files.ca_cert_dir},
                 {"--cert", &files.cert_file},
                 {"--key", &files.key_file}});
  bool use_tls = false;
  flags.emplace("--tls", &use_tls);
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const auto value = values.find(arguments[i]);
    if (const auto flag = flags.find(arguments[i]); flag != flags.end()) {
      *flag->second = true;
    } else if (value == values.end()) {
      return Error{ErrorCode::kInvalid, fmt::format("unknown option '{}'", arguments[i])};
    } else if (i + 1 == arguments.size()) {
      return Error{ErrorCode::kInvalid, fmt::format("{} needs a value", arguments[i])};
    } else {
      *value->second = arguments[++i];
    }
  }
  if (!use_tls && files != net::tls::Options()) {
    return Error{ErrorCode::kInvalid, "--cacert, --cacertdir, --cert and --key need --tls"};
  }
  if (!use_tls) return options;
  auto context = net::tls::Context::read_for_client(files);
  if (!context) return context.error();
  options.tls = std::move(*context);
  return options;
}

Status ToolOptions::log_in(client::BlockingClient& client, const client::ServerAddress& address) const {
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
      return Error{ErrorCode::kInvalid,
                   fmt::format("the server refused AUTH (check --user and --pass): {}", reply->text)};
    }
  }
  if (cluster == nullptr) return Done{};
  const Result<ClusterIdentity> node = ClusterIdentity::ask(client);
  if (node && cluster->contains(*node, shard)) return Done{};
  client.close();
  if (!node) return node.error();
  return Error{
      ErrorCode::kIo,
      fmt::format("CLUSTERDOWN Identity mismatch: the node at {} does not belong to the expected cluster or shard",
                  address.text())};
}

Status ToolOptions::expect_cluster_of(client::BlockingClient& client) {
  Result<ClusterIdentity> identity = ClusterIdentity::ask(client);
  if (!identity) return identity.error();
  if (identity->known()) cluster = std::make_shared<const ClusterIdentity>(std::move(*identity));
  return Done{};
}

std::uint64_t count_shards(client::BlockingClient& client) {
  const Result<resp::Reply> reply = client.call({"INFO", "cluster"});
  return reply ? resp::parse_uint64(redis_link::info_field(reply->text, "cluster_shards")).value_or(1) : 1;
}

}  // namespace redraft::tools
