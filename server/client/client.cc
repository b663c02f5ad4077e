#include "server/client/client.h"

#include <fmt/core.h>

#include "resp/request.h"

namespace redraft::client {

void Login::expect_cluster_of(const http::Info& info) {
  if (ClusterIdentity found(info); found.known()) cluster = std::make_shared<const ClusterIdentity>(std::move(found));
}

Result<Client> Client::open(const Endpoint& endpoint) {
  Client client(endpoint);
  client.set_timeout(endpoint.query_timeout);
  if (const Status ready = client.log_in(endpoint); !ready) return ready.error();
  return client;
}

Status Client::log_in(const Endpoint& endpoint) {
  const Login& login = endpoint.login;
  if (Status opened = connection_.connect(endpoint.address); !opened) return opened;
  if (login.stays_at_node) {
    // It is enough that this is the first command. The node may refuse it.
    if (const auto reply = call({"CLUSTER", "BOOTSTRAP", "STATUS"}); !connected()) return reply.error();
  }
  if (!login.password.empty()) {
    const auto reply = login.user.empty() ? call({"AUTH", login.password}) : call({"AUTH", login.user, login.password});
    if (!reply && may_retry(reply.error())) return reply.error();
    if (!reply) return Error{ErrorCode::kDenied, refusal_of("AUTH (check --user and --pass)", reply.error()).message};
  }
  if (login.cluster == nullptr) return Done{};
  const Result<http::Info> info = describe();
  if (!info) return info.error();
  if (login.cluster->contains(ClusterIdentity(*info), login.shard)) return Done{};
  return not_yet(
      fmt::format("CLUSTERDOWN Identity mismatch: the node at {} does not belong to the expected cluster or shard",
                  endpoint.address.text()));
}

Result<http::Info> Client::describe() {
  const Result<resp::Reply> reply = call({"INFO", "persistence", "replication", "cluster", "raft", "shards"});
  if (!reply && may_retry(reply.error())) return reply.error();
  http::Info info(reply ? reply->text : "");
  if (info.text("loading") == "1") return Error{ErrorCode::kLoading, "the node is loading its data"};
  return info;
}

Status Client::send(std::string_view bytes) {
  return connected() ? connection_.send(bytes) : Error{ErrorCode::kUnreachable, "the connection was lost"};
}

Result<std::vector<resp::Reply>> Client::call_all(const std::vector<Request>& requests) {
  std::string bytes;
  for (const Request& request : requests) {
    bytes += resp::encode_request(std::vector<std::string_view>(request.begin(), request.end()));
  }
  if (const Status sent = send(bytes); !sent) return sent.error();
  std::vector<resp::Reply> replies;
  while (replies.size() < requests.size()) {
    Result<resp::Reply> reply = connection_.receive();
    if (!reply) return reply.error();
    replies.push_back(std::move(*reply));
  }
  return replies;
}

Result<resp::Reply> Client::call(const Request& request) {
  Result<std::vector<resp::Reply>> replies = call_all({request});
  if (!replies) return replies.error();
  return checked(std::move(replies->front()));
}

Result<http::Info> Client::info(std::string_view section) {
  const Result<resp::Reply> reply = call(section.empty() ? Request{"INFO"} : Request{"INFO", std::string(section)});
  if (!reply) return reply.error();
  return http::Info(reply->text);
}

Result<std::string> Client::setting(std::string_view name) {
  const Result<resp::Reply> reply = call({"CONFIG", "GET", std::string(name)});
  if (!reply) return reply.error();
  return reply->elements.size() < 2 ? std::string() : reply->elements[1].text;
}

Status Client::set(std::string_view name, std::string_view value) {
  const Result<resp::Reply> reply = call({"CONFIG", "SET", std::string(name), std::string(value)});
  if (!reply) return reply.error();
  return Done{};
}

}  // namespace redraft::client
