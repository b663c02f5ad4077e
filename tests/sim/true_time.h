#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/types.h"
#include "tests/sim/history.h"

namespace redraft::sim {

// Judges the log's clock against true time, and with it every deadline that any key may have had: the clock decides
// expiry, so a key with a relative time to live goes early by what the clock gained on true time since the key was set,
// and late by what it lost (docs/internals/testing.md, "Deadlines").
class TrueTime {
 public:
  // What wall clocks may add too much when they are asked, which is after an outage of all nodes.
  explicit TrueTime(std::int64_t outage_gain_us) : outage_gain_us_(outage_gain_us) {}

  // Entries as they are first submitted to a disk, which is when their leader proposes them.
  void proposed(const std::vector<raft::Entry>& entries, std::uint64_t now_us);
  // `knows`: this term's leader had heard of the clock since it started, or has led.
  void elected(raft::Term term, bool knows) { knows_[term.value] = knows; }
  // The committed entries that have a clock, in their order.
  [[nodiscard]] Verdict entry(raft::LogIndex index, raft::Term term, std::string_view payload);

 private:
  const std::int64_t outage_gain_us_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint64_t> proposed_us_;  // by index and term
  std::map<std::uint64_t, bool> knows_;                                           // by term
  raft::Term last_term_;
  std::uint64_t last_us_ = 0;
  // The clock less true time: at the last entry, and the most that it ever was, with what drift may have added to that,
  // and without what it may have taken.
  std::int64_t ahead_us_ = 0;
  std::int64_t highest_us_ = 0;
  std::int64_t most_us_ = 0;
};

}  // namespace redraft::sim
