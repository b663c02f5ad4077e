#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/proxy/client/connection_state.h"
#include "server/proxy_protocol/replies.h"

namespace redraft::proxy {

// The facts about a client's own connection that the proxy sends to each leader.
struct ClientOrigin {
  bool local = false;              // the client is on this machine, which matters for protected-mode
  bool by_tls = false;             // the client's own connection uses TLS
  bool at_main_port = false;       // `redirect-mode proxy` has passed the client on
  std::string peer = {};           // the client's address, as CLIENT LIST shows it; empty if it is not known
  std::string local_address = {};  // the address to which the client has connected
};

// Performs the CLIENT PROXIED handshake with each successive leader of one client, and remembers the results: the
// client's id and the leader's term (docs/internals/proxy-protocol.md#the-handshake-of-a-stream).
class Handshake {
 public:
  // A blocking command that was interrupted by a change of leader, and that the next leader continues.
  struct InterruptedWait {
    std::uint64_t waited_ms = 0;
    std::uint64_t rank = 0;  // the client's position among the previous leader's blocked clients; 0 if unknown
  };
  enum class Outcome : std::uint8_t {
    kAccepted,
    kTryAnother,  // the node is not the leader, or not ready for this client yet
    kRejected,    // the client gets the node's error and is closed
    kDismissed,   // the leader has closed the client's previous stream on purpose
    kStateLost,   // the client's connection cannot continue at this leader
  };

  explicit Handshake(ClientOrigin origin) : origin_(std::move(origin)) {}

  // Returns the first request of a new connection.
  [[nodiscard]] std::string begin(std::optional<InterruptedWait> wait);
  // Returns the request that follows an accepted handshake. Requires `sends_address`.
  [[nodiscard]] std::string address_request() const;
  // Handles the node's reply to the handshake. `still_waits` is true if the client's interrupted blocking command is
  // still unanswered.
  [[nodiscard]] Outcome on_reply(std::string_view reply, const ConnectionState& state, bool still_waits);
  // Makes the first handshake ask for the id that the same client has on another shard.
  void share_id(const Handshake& other) {
    client_id_ = other.client_id_;
    ticket_ = other.ticket_;
  }
  void abandon() { pending_ = false; }
  // Records that the leader closed the connection. If the next handshake finds the same term, the leader meant to
  // disconnect the client.
  void closed_by_leader() { closed_by_leader_ = true; }

  [[nodiscard]] bool pending() const { return pending_; }
  // Returns the last node's reason for having no leader, if it has given one.
  [[nodiscard]] const std::string& down_reason() const { return down_reason_; }
  [[nodiscard]] bool sends_address() const { return !origin_.peer.empty(); }
  // These describe the node that last accepted a handshake. The term is 0 until one has.
  [[nodiscard]] std::uint64_t term() const { return term_; }
  [[nodiscard]] bool needs_no_password() const { return needs_no_password_; }

 private:
  [[nodiscard]] Outcome accept(const protocol::Attached& attached, const ConnectionState& state);

  ClientOrigin origin_;
  bool pending_ = false;
  std::optional<InterruptedWait> wait_;
  std::string down_reason_;
  bool closed_by_leader_ = false;
  bool needs_no_password_ = false;
  std::uint32_t id_conflicts_ = 0;
  std::uint64_t term_ = 0;
  std::uint64_t client_id_ = 0;
  std::uint64_t ticket_ = 0;  // for that id; only a standalone proxy gets one
};

}  // namespace redraft::proxy
