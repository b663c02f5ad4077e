#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "resp/request.h"
#include "server/proxy_protocol/fields.h"
#include "server/proxy_protocol/positions.h"

// The requests of a proxy to a node. Each begins with CLIENT PROXIED and its name (docs/internals/proxy-protocol.md).

namespace redraft::protocol {

// ---- The handshake, which is the first request of a connection or a stream

struct AskChallenge : NoFields {
  static constexpr std::string_view kName = "CHALLENGE";
};

struct OpenLink {
  static constexpr std::string_view kName = "LINK";
  std::string_view link_name;  // the same for each link that replaces this one
  static auto fields(auto& self) { return std::tie(self.link_name); }
};

// A standalone proxy will ask for the view on this connection.
struct WatchCluster : NoFields {
  static constexpr std::string_view kName = "WATCH";
};

// A standalone proxy asks the node to pass all later bytes of this connection to a leader, and the leader's bytes back.
struct OpenRelay {
  static constexpr std::string_view kName = "RELAY";
  std::string_view leader;  // host:port
  static auto fields(auto& self) { return std::tie(self.leader); }
};

// The relaying node sends this before the proxy's bytes. It has no reply.
struct Relayed {
  static constexpr std::string_view kName = "RELAYED";
  std::string_view proxy;      // the address from which the proxy has connected
  std::string_view signature;  // with the cluster-secret
  static auto fields(auto& self) { return std::tie(self.proxy, self.signature); }
};

struct AttachClient {
  std::uint64_t client_id = 0;  // 0 asks for a new one
  // For a blocking command that a change of leader has interrupted: how long it has waited, and its position among the
  // blocked clients of the previous leader. Both are 0 otherwise.
  std::uint64_t waited_ms = 0;
  std::uint64_t rank = 0;
  std::optional<bool> uses_tls = {};
  std::optional<std::uint64_t> ticket = {};  // for `client_id`; it requires `uses_tls` to be set
  static auto fields(auto& self) {
    return std::tie(self.client_id, self.waited_ms, self.rank, self.uses_tls, self.ticket);
  }
};

struct Proof {
  static constexpr std::string_view kName = "PROOF";
  std::string_view claim;  // "nonce from to"
  std::string_view signature;
  static auto fields(auto& self) { return std::tie(self.claim, self.signature); }
};

struct Handshake {
  struct Malformed : NoFields {};
  using Purpose = std::variant<Malformed, AskChallenge, OpenLink, WatchCluster, OpenRelay, Relayed, AttachClient>;

  bool local = true;  // the client is on the proxy's machine
  Purpose purpose;
  std::optional<Proof> proof = {};

  [[nodiscard]] static std::optional<Handshake> parse(Words request);
  template <class Kind>
  [[nodiscard]] const Kind* as() const {
    return std::get_if<Kind>(&purpose);
  }
};
[[nodiscard]] std::string encode(const Handshake& handshake);

// ---- Restoring a client's state

struct AskOutcome {
  static constexpr std::string_view kName = "OUTCOME";
  std::uint64_t term = 0;  // this and `connection` name the session
  std::uint64_t connection = 0;
  std::uint64_t answered = 0;
  std::optional<std::uint64_t> ticket = {};
  static auto fields(auto& self) { return std::tie(self.term, self.connection, self.answered, self.ticket); }
};

struct SetAddress {
  static constexpr std::string_view kName = "ADDRESS";
  std::string_view peer;
  std::string_view local;
  static auto fields(auto& self) { return std::tie(self.peer, self.local); }
};

// Precedes the AUTH that a proxy repeats, which then needs no valid password. The values are from the note `login`.
struct RestoreLogin {
  static constexpr std::string_view kName = "LOGIN";
  std::string_view user;
  std::string_view ticket;
  bool repeats_auth = false;  // false for a client that needed no password
  static auto fields(auto& self) { return std::tie(self.user, self.ticket, self.repeats_auth); }
};

struct RestoreWatches {
  static constexpr std::string_view kName = "WATCHES";
  std::string_view descriptions;
  std::uint64_t verified_index = 0;
  static auto fields(auto& self) { return std::tie(self.descriptions, self.verified_index); }
};

// Precedes the subscriptions that a proxy repeats. The subscriber gets no logged message until ReplayMessages.
struct SetPosition {
  static constexpr std::string_view kName = "POSITION";
  MessageProgress progress;
  // For a subscriber that has no position at this shard yet, so that the index is 0: for how long it has subscribed.
  std::uint64_t subscribed_ms = 0;
  static auto fields(auto& self) { return std::tie(self.progress, self.subscribed_ms); }
};

// Follows the subscriptions. Later requests wait until the subscriber has been sent the messages after its position.
struct ReplayMessages {
  static constexpr std::string_view kName = "REPLAY";
  // If changes of the subscriptions follow: for how long they have waited. They precede the messages of that time.
  std::optional<std::uint64_t> changes_waited_ms = {};
  static auto fields(auto& self) { return std::tie(self.changes_waited_ms); }
};

struct BeginSession {
  static constexpr std::string_view kName = "SESSION";
  // The value of `wanted`, unless it is 0 to ask for no session.
  static constexpr std::uint64_t kWithDeferral = 2;
  std::uint64_t wanted = 0;
  std::uint64_t previous_term = 0;
  std::uint64_t previous_connection = 0;
  bool misrouted = false;
  std::optional<std::uint64_t> ticket = {};  // for the previous session
  // If this is true, the leader sends note::Forwarded when the home shard has the messages of the earlier leaders. The
  // leader refuses a proxy that lacks the field. It requires `ticket` to be set.
  std::optional<bool> awaits_forwarding = {};
  static auto fields(auto& self) {
    return std::tie(self.wanted, self.previous_term, self.previous_connection, self.misrouted, self.ticket,
                    self.awaits_forwarding);
  }
};

// ---- While a client is served

// A client that disconnects within this time of its last request is assumed not to have waited for a reply.
inline constexpr std::uint64_t kImmediateClose_ms = 20;
// The requests of such a client wait this long for a leader, which is enough for a node's start or a planned transfer.
inline constexpr std::uint64_t kHalfClosedWait_ms = 250;
// Without a leader, a pipeline of short requests is read this far, so that a disconnect after it can cancel it. All
// that is read may be refused at once, and redis-cli --pipe needs quadratic time for so many replies.
inline constexpr std::size_t kLeaderlessReadAheadMax = std::size_t{8} << 20;

struct Seen {
  static constexpr std::string_view kName = "SEEN";
  std::uint64_t confirmed = 0;
  std::uint64_t writes_until = 0;       // a request that may write follows the requests before this one
  std::uint64_t sure_writes_until = 0;  // the same without scripts, which may only read
  static auto fields(auto& self) { return std::tie(self.confirmed, self.writes_until, self.sure_writes_until); }
};

struct Retry : NoFields {
  static constexpr std::string_view kName = "RETRY";
};

struct Resume : NoFields {
  static constexpr std::string_view kName = "RESUME";
};

struct EndSession : NoFields {
  static constexpr std::string_view kName = "END";
};

// Takes the place of a client's own CLIENT PROXIED, and always fails.
struct Forged : NoFields {
  static constexpr std::string_view kName = "REFUSED";
};

// ---- Finding the leaders

struct AskView {
  static constexpr std::string_view kName = "VIEW";
  // Begins the last field of a report to a leader that is slow on every route.
  static constexpr std::string_view kComplaint = ",port_delay_usec=";
  // The status report of a standalone proxy, as "name=value,...". The node shows it in INFO proxies.
  std::optional<std::string_view> report = {};
  static auto fields(auto& self) { return std::tie(self.report); }
};

// Measures the round trip of a route. The reply is +OK, or -BUSY during a long script.
struct Ping : NoFields {
  static constexpr std::string_view kName = "PING";
};

struct ReportMismatch {
  static constexpr std::string_view kName = "MISMATCH";
  std::string_view expected_identity;
  std::string_view address;
  std::string_view reason;
  static auto fields(auto& self) { return std::tie(self.expected_identity, self.address, self.reason); }
};

// Asks a follower to pass the mark to its leader (docs/internals/decisions/0040-read-marks.md). It has no reply.
struct ConfirmMark {
  static constexpr std::string_view kName = "CONFIRM";
  std::uint64_t mark = 0;
  static auto fields(auto& self) { return std::tie(self.mark); }
};

// ---- Checks after a change of leader

// Asks whether a subscriber may have missed a message that has no position.
struct CheckMissed {
  static constexpr std::string_view kName = "MISSED";
  std::uint64_t gap_ms = 0;
  std::optional<std::uint64_t> bytes_received = {};  // on the stream that was lost
  static auto fields(auto& self) { return std::tie(self.gap_ms, self.bytes_received); }
};

// Index 0 reports that the proxy has lost the watched keys. A proxy of release 0.6.0 sends another index after it has
// repeated a WATCH.
struct CheckWatched {
  static constexpr std::string_view kName = "WATCHED";
  std::uint64_t index = 0;
  std::uint64_t expiry_ms = 0;
  static auto fields(auto& self) { return std::tie(self.index, self.expiry_ms); }
};

// Only a proxy of release 0.6.0 sends this request. The node ignores its arguments.
struct AnnounceResends {
  static constexpr std::string_view kName = "RESENDS";
};

// ---- Encoding and parsing

// Returns true if the request begins with CLIENT PROXIED as a proxy spells it.
[[nodiscard]] inline bool is_request(Words request) {
  return request.size() >= 3 && request[1] == "PROXIED" && request[0] == "CLIENT";
}

// Returns true if a CLIENT PROXIED has the name of one of these requests.
template <class... Requests>
[[nodiscard]] bool is_named(Words request) {
  return request.size() >= 3 && ((request[2] == Requests::kName) || ...);
}

template <class Request>
[[nodiscard]] std::string encode(const Request& request) {
  return to_aggregate('*', "CLIENT", "PROXIED", request);
}

// Parses a CLIENT PROXIED. Returns nothing if it has another name, or is malformed.
template <class Request>
[[nodiscard]] std::optional<Request> parse(Words request) {
  if (!is_named<Request>(request)) return std::nullopt;
  WordReader reader(request.subspan(3));
  const auto parsed = reader.next<Request>();
  return reader.exact() ? std::optional(parsed) : std::nullopt;
}

}  // namespace redraft::protocol
