#include "server/client/client.h"

#include "resp/request.h"

namespace redraft::client {

Result<Client> Client::open(const Endpoint& endpoint) {
  Client client(endpoint);
  client.set_timeout(endpoint.query_timeout);
  if (const Status connected = endpoint.login.log_in(client.connection_, endpoint.address); !connected) {
    return connected.error();
  }
  return client;
}

Result<std::vector<resp::Reply>> Client::call_all(const std::vector<Request>& requests) {
  if (!connection_.connected()) return Error{ErrorCode::kUnreachable, "the connection was lost"};
  std::string bytes;
  for (const Request& request : requests) {
    bytes += resp::encode_request(std::vector<std::string_view>(request.begin(), request.end()));
  }
  if (const Status sent = connection_.send(bytes); !sent) return sent.error();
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
