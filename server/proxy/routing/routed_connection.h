#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "server/proxy/client/proxied_connection.h"
#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {

// A ProxiedConnection as one of a client's several. The class keeps the connection's replies for the router, and acts
// in place of a shard that cannot be reached, so that such a shard delays only the requests that need it.
class RoutedConnection {
 public:
  // The connection must get no more replies once this object is destroyed.
  explicit RoutedConnection(ProxiedConnection& proxied) : proxied_(proxied) { proxied_.replier().route_to(replies_); }
  RoutedConnection(const RoutedConnection&) = delete;
  RoutedConnection& operator=(const RoutedConnection&) = delete;

  // Returns true if a router can take the client of this connection over, because no request is at the leader.
  [[nodiscard]] static bool can_take_over(const ProxiedConnection& proxied);
  // Returns the unanswered requests of that connection, which forgets them.
  [[nodiscard]] static std::string take_over(ProxiedConnection& proxied);

  [[nodiscard]] RoutedReplies& replies() { return replies_; }
  // Sets the login that the next leader is given. Requires that the connection is not open.
  void assume_login(const ConnectionState& state);
  // Gives up waiting for a shard that does not answer. The unanswered requests must all copy the state of another
  // connection. Returns true if they now count as done without a reply, so that the next leader is given that state.
  [[nodiscard]] bool assume_state_if_silent();
  // Treats the requests so far as done since that time, because the shard has joined after the client had subscribed.
  void assume_state_since(std::uint64_t subscribed_ms);
  // Answers all waiting requests as the shard's leader would, after their first slot has moved to another shard.
  void misroute_waiting(const protocol::Misrouted& hint);
  // Returns how many bytes of requests the connection has not passed to its stream yet.
  [[nodiscard]] std::size_t backlog() const;

 private:
  ProxiedConnection& proxied_;
  RoutedReplies replies_;
};

}  // namespace redraft::proxy
