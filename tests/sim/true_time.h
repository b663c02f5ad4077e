#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/types.h"
#include "tests/sim/history.h"

namespace redraft::sim {

// Checks the log's clock against true time, and thereby every possible TTL (docs/internals/testing.md, "Deadlines").
// The clock decides expiry: if it gains on true time after a relative TTL was set, the key expires early by that
// amount, and if it loses time, the key expires late.
class TrueTime {
 public:
  // `outage_gain_us` is how much the clock may gain when it is set from wall clocks, after an outage of all nodes.
  explicit TrueTime(std::int64_t outage_gain_us) : outage_gain_us_(outage_gain_us) {}

  // Records entries when they are first submitted to a disk, which is when their leader proposes them.
  void proposed(const std::vector<raft::Entry>& entries, std::uint64_t now_us);
  // Records an election. `knows` is true if the new leader has received the log's clock from a leader since it started,
  // or has been the leader before.
  void elected(raft::Term term, bool knows) { knows_[term.value] = knows; }
  // Checks a committed entry. Call it for every entry that has a clock, in log order.
  [[nodiscard]] Verdict entry(raft::LogIndex index, raft::Term term, std::string_view payload);

 private:
  const std::int64_t outage_gain_us_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint64_t> proposed_us_;  // by index and term
  std::map<std::uint64_t, bool> knows_;                                           // by term
  raft::Term last_term_;
  std::uint64_t last_us_ = 0;
  // These three fields track the log's clock minus true time. ahead_us_ is the value at the last entry. highest_us_ is
  // the maximum so far plus the drift possible since then, and most_us_ is the maximum minus that drift.
  std::int64_t ahead_us_ = 0;
  std::int64_t highest_us_ = 0;
  std::int64_t most_us_ = 0;
};

}  // namespace redraft::sim
