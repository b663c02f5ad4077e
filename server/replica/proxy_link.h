#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/store/idempotency_table.h"

namespace redraft::replica {

// The protocol between a proxy port and a node is in docs/internals/proxy-protocol.md.

// The address of a connection from this process's proxy port, until the proxy has named its client's address.
inline constexpr std::string_view kProxySocketAddress = "proxy:0";
// Stands in a proof for the identity of a standalone proxy, which belongs to no group.
inline constexpr std::string_view kStandaloneIdentity = "- ";
// The error by which a node tells the proxy that it closes a client on purpose, so that the proxy does not reconnect.
inline constexpr std::string_view kDismissed = "CLOSED by the server";
// An empty RESP3 attribute, with which no command can begin its reply. It marks the next error as the node's own.
inline constexpr std::string_view kNodeSpeaks = "|0\r\n";
// The error, always after kNodeSpeaks, for a request that another shard must run. The slot and that shard follow.
inline constexpr std::string_view kMisrouted = "MISROUTED";
// The error, always after kNodeSpeaks, for a request of a session that has not run. No later request runs or is
// answered until the proxy sends CLIENT PROXIED RETRY.
inline constexpr std::string_view kDeferred = "DEFERRED";
// The first element of a note: a push message that is meant for the proxy and never reaches its client.
inline constexpr std::string_view kProxyNote = "proxy-note";
// The text after the time in a CLIENT ONCE id that a proxy has given to a write of its client.
// It contains a control character, so that no id of a client has it by accident.
inline constexpr std::string_view kProxyIdTag = "-\001proxy:";
// The end of such an id if the leader must store it even for a script that only reads.
inline constexpr std::string_view kPipelinedIdEnd = ":pipelined";

[[nodiscard]] inline bool may_steer_proxy(std::string_view error) {
  return error.starts_with("MOVED ") || error.starts_with("CLUSTERDOWN ") || error.starts_with("INDOUBT ") ||
         error == kDismissed;
}

// What a proxy has said and proven in CLIENT PROXIED LOCAL LINK.
struct LinkRequest {
  std::string name;
  std::string identities;  // "from to"; empty for the proxy of this process
};

// A proxied client's id is this base, plus the term of its first leader times 2^32, plus a counter. So it is unique in
// the cluster, above the ids of other connections, and exact as a JavaScript number.
inline constexpr std::uint64_t kProxiedIdBase = std::uint64_t{1} << 48;
// With several shards a client uses its id on all of them. The base is doubled, and each shard gives out the ids that
// equal its number modulo this stride.
inline constexpr std::uint64_t kShardedIdStride = 1024;

// The state of a proxied connection whose proxy understands proxy-note push messages. Connections from proxies of
// earlier releases, and connections that multiplex the reads of several clients, have no ProxyLink.
struct ProxyLink {
  std::uint64_t client_id = 0;  // the reply to CLIENT ID, the same at every leader
  std::uint64_t handshake_us = 0;
  std::uint64_t inherited_index = 0;  // the client's writes at earlier leaders are at or below this log index
  bool receives_invalidations = false;
  bool client_uses_tls = false;  // the client connected to the proxy port with TLS

  // The `wait_` fields describe a blocking command that a change of leader has interrupted. The first blocking command
  // on this connection resumes it.
  std::uint64_t wait_began_us = 0;  // when the client first blocked; 0 if no command was interrupted
  std::uint64_t wait_request = 0;   // the number of the request that resumes the blocked command, once it arrives
  std::uint64_t wait_rank = 0;      // the client's position among the previous leader's blocked clients; 0: unknown

  std::uint64_t blocked_rank = 0;  // the position of the client's newest blocking pop among this node's blocked clients

  bool wants_session = false;  // the proxy asks for a session in each term
  bool ends_session = false;   // the proxy will not ask what has run on this connection
  bool awaits_retry = false;   // a request was deferred
  // The newest term in which a request of this connection was logged in a session.
  std::uint64_t recorded_term = 0;

  // The CLIENT ONCE ids of the requests that the proxy resends on this connection, in pipeline order.
  std::vector<store::IdempotencyTable::Id> resent_ids = {};

  // For the channels on which queued commands publish: the receivers at the home shard, where proxied clients
  // subscribe. The flag is true for a shard channel.
  std::map<std::pair<bool, std::string>, std::uint64_t> home_receivers = {};
  // The keys of other shards that a script will delete although it has not declared them.
  std::vector<std::string> undeclared_keys = {};
  std::uint64_t prepared_request = 0;  // the number of the last request for which either was determined
  std::uint64_t counted_input = 0;     // the bytes that had arrived when the home shard's subscribers were last copied
};

// The leader's part of a proxy's session (docs/internals/decisions/0031-proxy-sessions.md). Requests are named by their
// number on the connection.
struct ProxySession {
  std::uint64_t term = 0;
  bool may_defer = false;          // the proxy understands kDeferred, and can still send requests
  std::uint64_t confirmed = 0;     // the proxy has the replies up to this request
  std::uint64_t writes_until = 0;  // a write follows the requests up to this one
  // The newest request whose reply the proxy could recover after a failover, because the reply is stored or
  // predictable. `unrecoverable` is the newest one before it for which that is not so.
  std::uint64_t recoverable = 0;
  std::uint64_t unrecoverable = 0;

  void note_recoverable(std::uint64_t number) {
    if (number > recoverable + 1) unrecoverable = number - 1;
    recoverable = std::max(recoverable, number);
  }
  // Returns true if the request must not be logged yet: it could take effect while the reply of an earlier request is
  // lost with this leader, and that request cannot be repeated after it.
  [[nodiscard]] bool needs_confirmation_before(std::uint64_t number) const {
    return may_defer && number - 1 > confirmed && (number > recoverable + 1 || unrecoverable > confirmed);
  }
};

// Says which client each request comes from, on a connection on which a proxy of release 0.4.0 multiplexes reads.
struct SharedReaders {
  static constexpr std::size_t kIdSize = sizeof(std::uint64_t);
  struct Run {
    std::uint64_t first_request = 0;  // the request's number on the connection
    std::string client_ids;           // one little-endian id for each request from `first_request` on
  };
  std::deque<Run> runs;
};

}  // namespace redraft::replica
