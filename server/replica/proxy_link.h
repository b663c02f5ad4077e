#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/proxy_protocol/ids.h"
#include "server/proxy_protocol/positions.h"

namespace redraft::replica {

// The protocol between a proxy port and a node is in docs/internals/proxy-protocol.md.

// The address of a connection from this process's proxy port, until the proxy has named its client's address.
inline constexpr std::string_view kProxySocketAddress = "proxy:0";

// `identities` are "from to", as in a proof.
[[nodiscard]] inline bool is_from_standalone_proxy(std::string_view identities) {
  return identities.starts_with(protocol::kNoIdentity);
}

// Where the host is to pass the bytes of a standalone proxy (docs/internals/decisions/0041-degraded-nodes.md).
struct RelayRequest {
  std::string address;           // host:port of a leader
  std::string preface;           // to be sent before the proxy's bytes
  std::uint64_t own_leader = 0;  // that leader's node id, or 0 if it leads another shard
};

// A proxy's proven request in CLIENT PROXIED LOCAL LINK or RELAY.
struct LinkRequest {
  std::string name;
  std::string identities;  // "from to"; empty for the proxy of this process
  std::optional<RelayRequest> relay = {};
  std::function<bool()> is_proven = {};  // returns false once the secret of the proof is removed
};

using protocol::MessagePosition;

// Decides which logged messages a proxied subscriber gets, so that it gets each of them once, in the order of the log.
struct MessageCursor {
  enum class State : std::uint8_t {
    kLive,       // it gets messages as their entries are applied
    kBehind,     // it gets none, and will get them from the MessageBacklog
    kReplaying,  // the backlog is being read for it
  };
  State state = State::kLive;
  protocol::MessageProgress sent = {};
  std::uint64_t offered = 0;           // the copies of the message at `sent.position` that have been sent or skipped
  std::uint64_t subscribed_at_ms = 0;  // by the logical clock, for a subscriber that has come without a position
  std::optional<MessagePosition> pause_at = {};  // the replay pauses here, for changes of the subscriptions

  // Moves the cursor forward to just before a position. Returns false if it has reached that position already.
  bool advance_to(const MessagePosition& position) {
    if (position <= sent.position) return false;
    sent = {position, 0};
    offered = 0;
    return true;
  }
  // Returns true, and counts the copy as sent, unless the subscriber has this copy of the message already.
  [[nodiscard]] bool takes(const MessagePosition& position) {
    advance_to(position);
    if (position < sent.position || ++offered <= sent.copies) return false;
    ++sent.copies;
    return true;
  }
};

// The inputs of the newest login ticket of a proxied client (clients/proxy/login_tickets.h).
struct IssuedTicket {
  std::uint64_t basis = 0;        // counts the changes of the ticket key and the secrets; 0 if there is no ticket
  std::uint64_t kill_number = 0;  // of the last CLIENT KILL before it
  bool needs_no_password = false;
};

// The state of a proxied client, from the time when the leader has accepted its handshake.
struct ProxyLink {
  std::uint64_t client_id = 0;  // the reply to CLIENT ID, the same at every leader
  std::uint64_t handshake_us = 0;
  std::uint64_t inherited_index = 0;  // the client's writes at earlier leaders are at or below this log index
  bool receives_invalidations = false;
  bool client_uses_tls = false;     // the client connected to the proxy port with TLS
  std::uint64_t repeated_auth = 0;  // the number of the AUTH that follows a restored login; 0: none
  IssuedTicket login_ticket = {};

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
  std::uint64_t last_write = 0;  // the number of the newest request that was known to write; 0: none

  std::optional<MessageCursor> cursor = {};  // set when the first session begins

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
  bool may_defer = true;                // the proxy can still send requests
  bool logs_publish = false;            // the proxy takes PUBLISH for a write of this session
  std::uint64_t confirmed = 0;          // the proxy has the replies up to this request
  std::uint64_t writes_until = 0;       // a request that may write follows the requests before this one
  std::uint64_t sure_writes_until = 0;  // the same for a request that cannot be a mere read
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

}  // namespace redraft::replica
