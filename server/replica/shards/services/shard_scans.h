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
//
// The results show each write across shards whole or not at all. They count only if every shard still has a *stamp*
// that this node knew before it asked for any of them. If the stamps of earlier searches are out of date, the shards
// first prepare their scans, and then pause their locks for as long as it takes to report a stamp and to end the scan.
class ShardScans {
 public:
  using Stamps = std::map<ShardId, std::string>;

  static constexpr std::uint64_t kResultBytesMax = std::uint64_t{1} << 30;  // of all shards together

  // `calls` and `stamps`, which all searches of this node share, must outlive this object. `id` must be unique in the
  // cluster, and `definition` is the digest of the definition with which `arguments` were parsed. `bytes_max` is the
  // limit that maxmemory sets for the results.
  ShardScans(ShardCalls& calls, Stamps& stamps, std::string id, std::span<const std::string_view> arguments,
             std::uint64_t definition, std::uint64_t bytes_max, bool uses_statistics);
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
  // An attempt has one of the first two rounds, or the last three in their order.
  enum class Round : std::uint8_t {
    kUnchecked,    // for statistics, and while a shard lacks kPausesForReads
    kKnownStamps,  // with the stamps of earlier searches
    kPreparing,
    kPausing,  // one shard after the other
    kEnding,
  };

  // What one shard has contributed to the current attempt.
  struct Part {
    enum class State : std::uint8_t { kAsked, kReady, kPaused, kComplete, kWithoutResult };

    State state = State::kAsked;
    std::uint64_t scan = 0;
    std::uint64_t heard_us = 0;  // when the shard's leader last made progress
    std::string stamp = {};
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
  [[nodiscard]] Status handle_change(ShardId shard, const Part& part);
  void begin_pausing();
  void pause_next_shard();
  [[nodiscard]] Result<search::Progress> check_coverage(const store::SlotTable& table);
  [[nodiscard]] Result<search::Progress> finish_attempt();
  void ask_again(ShardId shard, Part& part);
  [[nodiscard]] ScanRequest request_for(const Part& part) const;
  void fetch(ShardId shard, Part& part, std::uint64_t delay_us);
  void notify(ShardId shard, ScanRequest::Kind kind);

  ShardCalls& calls_;
  Stamps& stamps_;
  std::uint64_t bytes_max_;
  ScanRequest request_;  // for the beginning of a result
  std::map<ShardId, Part> parts_;
  Round round_ = Round::kUnchecked;
  bool has_met_change_ = false;  // the known stamps have failed, so all further attempts pause the locks
  std::uint64_t last_scan_ = 0;
  std::uint32_t failed_attempts_ = 0;
  std::uint64_t first_failure_us_ = 0;
  std::uint64_t renew_at_us_ = ~std::uint64_t{0};  // when to extend prepared scans and the pause of slot moves
};

}  // namespace redraft::replica
