#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/group/search_scans.h"
#include "server/replica/shards/commit/write_pauses.h"
#include "server/replica/shards/link/shard_calls.h"
#include "server/replica/shards/services/scan_messages.h"
#include "server/search/syntax.h"

namespace redraft::replica {

// Returns a digest of the definition of the index with this name, which is equal on all shards, or 0 if there is none.
[[nodiscard]] std::uint64_t definition_digest(const store::Store& store, std::string_view name);

// A leader's side of ShardScans. It runs the scans that any node asks for, and keeps each result until the node has
// fetched all of its pieces.
class RemoteScans {
 public:
  // All arguments must outlive this object.
  RemoteScans(ShardCalls& calls, SearchScans& scans, WritePauses& write_pauses);

  // Call it in each event loop iteration, after committed entries were applied.
  void turn();
  // Returns true while a search has asked this shard to hand over no slots.
  [[nodiscard]] bool pauses_moves() const { return !pauses_.empty(); }

 private:
  // A prepared scan passes through all stages in this order. Any other scan is only in the last one.
  enum class Stage : std::uint8_t { kPreparing, kReady, kAwaitsPause, kAwaitsLocks, kPaused, kEnding };
  struct Scan {
    Stage stage = Stage::kEnding;
    std::uint64_t number = 0;  // ScanRequest::scan
    std::uint64_t definition = 0;
    std::vector<std::string> command = {};
    std::string statistics = {};
    std::uint64_t arrival_index = 0;  // the scan waits for the locks that were taken up to this log index
    std::uint64_t arrival_us = 0;
    std::uint64_t asked_us = 0;  // when the last request arrived
    std::uint64_t renewed_us = 0;
    std::optional<std::string> stamp = {};  // that the shard must still have when the result becomes final
    std::optional<SearchScans::Id> running = {};
    std::optional<ScanResponse> outcome = {};  // set when the scan has ended; its `data` is in `result`
    std::string result = {};
    ShardNetwork::Respond respond = {};  // of the request that waits for the outcome
  };
  using Scans = std::map<std::string, Scan>;  // by ScanRequest::search

  void follow_term();
  void serve(std::string_view bytes, ShardNetwork::Respond respond);
  void fetch(ScanRequest request, ShardNetwork::Respond respond);
  [[nodiscard]] std::string present_stamp() const;
  void advance(const std::string& search, Scan& scan);
  void start_if_unlocked(const std::string& search, Scan& scan);
  void advance_pause(const std::string& search, Scan& scan);
  void reached(const std::string& search, SearchScans::Milestone milestone);
  void give_up(const std::string& search, Scan& scan);
  void scanned(const std::string& search, Result<std::string> result, const store::SlotSet& slots);
  [[nodiscard]] bool check_definition(Scan& scan) const;
  // Responds to the waiting request if the scan has news for it. Both functions return true after the last response.
  [[nodiscard]] bool respond_if_due(Scan& scan, std::uint64_t offset) const;
  [[nodiscard]] static bool send_piece(Scan& scan, std::uint64_t offset);
  Scans::iterator drop(Scans::iterator scan);

  ShardCalls& calls_;
  SearchScans& local_;
  WritePauses& write_pauses_;
  std::uint64_t term_ = 0;  // in which this node leads, or 0
  std::uint64_t last_serial_ = 0;
  Scans scans_;
  std::map<std::string, std::uint64_t> pauses_;  // when each search's pause ends unless it is renewed
};

}  // namespace redraft::replica
