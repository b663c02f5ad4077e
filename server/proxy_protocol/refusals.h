#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

// The errors of a node on which a proxy acts (docs/internals/proxy-protocol.md#while-a-client-is-served).

namespace redraft::protocol {

// An empty RESP3 attribute, with which no command can begin its reply. It marks the next error as the node's own.
inline constexpr std::string_view kNodeSpeaks = "|0\r\n";

// The explanation of a -CLUSTERDOWN from a node that knows no leader, and no reason for that.
inline constexpr std::string_view kNoLeaderKnown = "The cluster is down";

enum class Refusal : std::uint8_t {
  kNone,  // any other reply
  // These have the mark.
  kMoved,
  kClusterDown,  // the node does not lead, and knows no leader
  kInDoubt,
  kDeferred,   // no request from this one on runs or is answered, until the proxy sends Retry
  kMisrouted,  // this request or an earlier one is for another shard
  kClosed,     // the node closes the client on purpose, so the proxy must not reconnect
  // These answer a handshake.
  kWrongGroup,
  kWrongSecret,
  kWrongLevel,
  kIdTaken,
  kLoading,
  kBusy,
  kDenied,
  kMaxClients,
};

// Returns the whole text of an error that never varies, and otherwise its beginning.
[[nodiscard]] std::string_view text_of(Refusal refusal);
// Classifies the text of an error, which has no leading "-".
[[nodiscard]] Refusal refusal_named(std::string_view error);

[[nodiscard]] inline bool has_mark(std::string_view reply) {
  return reply.starts_with('|') && reply.starts_with(kNodeSpeaks);  // the first test is inlined
}

[[nodiscard]] inline std::string_view without_mark(std::string_view reply) {
  return has_mark(reply) ? reply.substr(kNodeSpeaks.size()) : reply;
}

// Classifies a reply, with or without the mark.
[[nodiscard]] inline Refusal refusal_in(std::string_view reply) {
  reply = without_mark(reply);
  return reply.starts_with('-') ? refusal_named(reply.substr(1)) : Refusal::kNone;
}

// Returns true if a node on a link must mark this error of its own, because a command can return the same text.
// For -CLUSTERDOWN that depends on the cause.
[[nodiscard]] bool needs_mark(std::string_view error);

[[nodiscard]] inline bool is_in_doubt(std::string_view reply) {
  return refusal_in(reply) == Refusal::kInDoubt;
}

[[nodiscard]] inline bool is_deferred(std::string_view reply) {
  return has_mark(reply) && refusal_in(reply) == Refusal::kDeferred;
}

[[nodiscard]] inline bool is_misrouted(std::string_view reply) {
  return has_mark(reply) && refusal_in(reply) == Refusal::kMisrouted;
}

// Returns the text of an error after its code.
[[nodiscard]] std::string_view explanation_in(std::string_view reply);

struct Moved {
  std::uint32_t slot = 0;
  std::string address;  // host:port

  [[nodiscard]] std::string error() const;
  [[nodiscard]] static std::optional<Moved> parse(std::string_view reply);
};

// Only the first misrouted request is told the slot and its owner.
struct Misrouted {
  std::uint32_t slot = 0;
  std::uint32_t shard = 0;

  [[nodiscard]] std::string error() const;
  [[nodiscard]] static std::optional<Misrouted> parse(std::string_view reply);
};

}  // namespace redraft::protocol
