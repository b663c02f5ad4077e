#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace redraft::proxy {

// Why a client's connection to the proxy ends.
enum class CloseReason : std::uint8_t {
  kClientLeft,
  kAbandoned,
  kClosedByNode,
  kRejected,
  kShutdown,
  kProxyStopping,
  kIdleTimeout,
  kProtocolError,
  kReplyCut,
  kStreamCut,
  kMissedMessage,
  kStateLost,
  kHiddenError,
  kShardReplaced,
  kShardRemoved,
  kSlowShard,
  kMaxClients,
  kOutOfMemory,
  kStalled,
  kTlsHandshake,
  kInternalError,
};

struct CloseReasonText {
  CloseReason reason;
  std::string_view label;        // for metrics
  std::string_view explanation;  // for the server log; "it" is the client
};

inline constexpr auto kCloseReasons = std::to_array<CloseReasonText>({
    {CloseReason::kClientLeft, "client_left", "it has disconnected or sent QUIT"},
    {CloseReason::kAbandoned, "abandoned", "it disconnected before its requests could run, so they were dropped"},
    {CloseReason::kClosedByNode, "closed_by_node", "the leader has closed it, as for CLIENT KILL, timeout or a limit"},
    {CloseReason::kRejected, "rejected", "the leader has refused it"},
    {CloseReason::kShutdown, "shutdown", "it has sent SHUTDOWN"},
    {CloseReason::kProxyStopping, "proxy_stopping", "the proxy is stopping or drained"},
    {CloseReason::kIdleTimeout, "timeout", "it was idle for longer than the timeout directive allows"},
    {CloseReason::kProtocolError, "protocol_error", "it has sent a request that cannot be forwarded"},
    {CloseReason::kReplyCut, "reply_cut", "the leader failed in the middle of a reply"},
    {CloseReason::kStreamCut, "replication_cut", "its replication stream has ended"},
    {CloseReason::kMissedMessage, "missed_message",
     "it has fallen behind the pub/sub backlog, or may have missed a relayed message"},
    {CloseReason::kStateLost, "state_lost", "its login, transaction or other state could not be restored at a leader"},
    {CloseReason::kHiddenError, "hidden_error", "a request has failed, and CLIENT REPLY suppresses the error"},
    {CloseReason::kShardReplaced, "shard_replaced", "a shard that it used has a new identity, as after a restore"},
    {CloseReason::kShardRemoved, "shard_removed", "the shard with its subscriptions, WATCH or MULTI was removed"},
    {CloseReason::kSlowShard, "slow_shard", "too many of its messages wait for the reply of a slow shard"},
    {CloseReason::kMaxClients, "maxclients", "the proxy has reached maxclients, or its limit on open files"},
    {CloseReason::kOutOfMemory, "out_of_memory", "the proxy lacks memory for its buffers"},
    {CloseReason::kStalled, "stalled",
     "it does not read its replies or finish its request, and the proxy lacks memory"},
    {CloseReason::kTlsHandshake, "tls_handshake", "its TLS handshake has failed"},
    {CloseReason::kInternalError, "internal_error", "an exception was thrown"},
});

[[nodiscard]] constexpr const CloseReasonText& text_of(CloseReason reason) {
  return kCloseReasons.at(static_cast<std::size_t>(reason));
}

static_assert([] {
  for (const CloseReasonText& text : kCloseReasons) {
    if (&text_of(text.reason) != &text) return false;
  }
  return kCloseReasons.back().reason == CloseReason::kInternalError;
}());

}  // namespace redraft::proxy
