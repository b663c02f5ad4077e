#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "server/commands/search/prepared_search.h"
#include "server/replica/group/group.h"

namespace redraft::replica {

// The scan of one search, after its read barrier. Entries are applied between its slices. It waits while its index is
// incomplete, and starts again if the index was rebuilt or if it has met an expiry that is not committed yet.
class IndexScan {
 public:
  // The code of the error with which a scan ends if its index was dropped or altered. The command must be parsed again.
  static constexpr ErrorCode kOutdated = ErrorCode::kInUse;

  // All references must outlive the scan. `sole` is true if no other shard contributes to the reply.
  IndexScan(Group& group, search::Indexes& indexes, const Time& now, commands::PreparedSearch search, bool sole);

  // Returns false while the scan has to wait. Requires that the indexes have caught up, as does `advance`.
  [[nodiscard]] bool can_advance() const;
  [[nodiscard]] Result<search::Progress> advance(std::size_t steps);
  // Requires that `advance` has returned kDone.
  [[nodiscard]] std::string take_result();
  // Returns the slots that this shard served at the instant which the result describes. Requires `!sole`.
  [[nodiscard]] const store::SlotSet& served_slots() const { return served_slots_; }
  // Discards the progress, and its memory.
  void restart();
  // A scan that is kept open does not end. Once it has caught up, it follows the entries that are applied.
  void keep_open(bool open) { is_open_ = open; }
  [[nodiscard]] bool has_caught_up() const { return caught_up_at_.has_value(); }
  // Returns true once later entries no longer change the result.
  [[nodiscard]] bool is_final() const { return is_encoding_; }

 private:
  [[nodiscard]] bool awaits_clock() const;
  void await_clock();

  Group& group_;
  search::Indexes& indexes_;
  const Time& now_;
  commands::PreparedSearch search_;
  bool sole_;
  std::unique_ptr<search::Scan> scan_;
  std::uint64_t index_id_ = 0;
  bool is_encoding_ = false;  // the hits are final, so later changes do not matter
  bool is_open_ = false;
  std::optional<raft::LogIndex> caught_up_at_;  // the applied index at which the open scan last had all hits
  store::SlotSet served_slots_;

  // Keys that have expired by this time do not match. The time is fixed, so that one entry is enough to commit it.
  std::uint64_t clock_ms_;
  std::uint64_t awaited_batch_ = 0;   // the batch that this node has requested as the leader
  std::uint64_t applied_ms_ = 0;      // the applied clock that was too early
  std::uint64_t waits_until_us_ = 0;  // 0 before the first wait
};

}  // namespace redraft::replica
