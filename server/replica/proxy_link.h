#pragma once

#include <cstdint>
#include <string_view>

namespace redraft::replica {

// The protocol between a proxy port and a node is in docs/internals/decisions/0018-proxy-connections.md.

// The error that tells the proxy that this node closes the client on purpose, so that it does not reconnect.
inline constexpr std::string_view kDismissed = "CLOSED by the server";
// An empty attribute before the redirect of a script. It tells the redirect from an error that the script returned.
inline constexpr std::string_view kNodeSpeaks = "|0\r\n";
// The first element of a note: a push message that is meant for the proxy and never reaches its client.
inline constexpr std::string_view kProxyNote = "proxy-note";

// State of a proxied connection whose proxy understands notes. Proxies of earlier releases and shared read
// connections have none.
struct ProxyLink {
  std::uint64_t client_id = 0;  // the reply to CLIENT ID, the same at every leader
  std::uint64_t handshake_us = 0;
  std::uint64_t inherited_index = 0;  // its writes at earlier leaders are at or below this log index
  bool receives_invalidations = false;
  bool client_uses_tls = false;  // at the proxy port

  // A blocking command that was interrupted by a change of leader. The first one on the connection continues it.
  std::uint64_t wait_began_us = 0;  // 0: there is none
  std::uint64_t wait_request = 0;   // the number of the request that continues it, once that has arrived
  std::uint64_t wait_rank = 0;      // its position among the previous leader's blocked clients; 0: unknown

  std::uint64_t blocked_rank = 0;  // the position of its newest blocking pop on this node
};

}  // namespace redraft::replica
