#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/replica/shards/link/shard_calls.h"
#include "server/replica/shards/services/scan_messages.h"
#include "server/search/request.h"

namespace redraft::replica {

// The first phase of one search in a cluster with several shards, on the node of the client, which need not be a leader
// (docs/internals/shards.md, "Searches"). It has the leaders scan their indexes and fetches their partial results. It
// starts again until those cover each slot exactly once. A search with scores first gathers the shards' statistics in
// the same way.
class ShardScans {
 public:
  static constexpr std::uint64_t kResultBytesMax = std::uint64_t{1} << 30;  // of all shards together

  // `calls` must outlive this object. `id` must be unique in the cluster, and `definition` is the digest of the
  // definition with which `arguments` were parsed. `bytes_max` is the limit that maxmemory sets for the results.
  ShardScans(ShardCalls& calls, std::string id, std::span<const std::string_view> arguments, std::uint64_t definition,
             std::uint64_t bytes_max, bool uses_statistics);
  ShardScans(const ShardScans&) = delete;
  ShardScans& operator=(const ShardScans&) = delete;

  // Handles the responses that have arrived, and sends the requests that are due. `table` is this node's slot table.
  // The message of an error is a complete error line for the client.
  [[nodiscard]] Result<search::Progress> advance(const store::SlotTable& table);
  // Returns the time at which `advance` has work, or UINT64_MAX.
  [[nodiscard]] std::uint64_t next_step_us() const;
  // Returns the partial results in the order of the shards. Requires that `advance` has returned kDone.
  [[nodiscard]] std::vector<std::string> take_results();
  // Tells the leaders to drop their scans and to resume slot moves. Call it last, however the search has ended.
  void end();

 private:
  // What one shard has contributed to the current attempt.
  struct Part {
    enum class State : std::uint8_t { kAsked, kComplete, kWithoutResult };

    State state = State::kAsked;
    std::uint64_t scan = 0;
    std::uint64_t heard_us = 0;  // when the shard's leader last made progress
    std::uint64_t term = 0;
    std::uint64_t serial = 0;
    std::uint64_t size = 0;  // of the whole result
    store::SlotSet slots = {};
    std::string result = {};
    // Receives the reply to the call in flight. The call may outlive this object, and is not repeated without it.
    std::shared_ptr<std::optional<CallReply>> reply = {};

    [[nodiscard]] bool has_reply() const { return reply != nullptr && reply->has_value(); }
    [[nodiscard]] bool ended() const { return state == State::kComplete || state == State::kWithoutResult; }
  };

  void begin_attempt(std::uint64_t delay_us);
  [[nodiscard]] Status repeat_attempt(std::string_view error);
  [[nodiscard]] Status receive(ShardId shard, Part& part);
  [[nodiscard]] Status add_piece(Part& part, const ScanResponse& piece);
  [[nodiscard]] Result<search::Progress> check_coverage(const store::SlotTable& table);
  [[nodiscard]] Result<search::Progress> finish_attempt();
  void fetch(ShardId shard, Part& part, std::uint64_t delay_us);
  void notify(ShardId shard, ScanRequest::Kind kind);

  ShardCalls& calls_;
  std::uint64_t bytes_max_;
  ScanRequest request_;  // for the beginning of a result
  std::map<ShardId, Part> parts_;
  std::uint64_t last_scan_ = 0;
  std::uint32_t failed_attempts_ = 0;
  std::uint64_t first_failure_us_ = 0;
  std::uint64_t renew_at_us_ = ~std::uint64_t{0};  // when to extend the pause of slot moves
};

}  // namespace redraft::replica
