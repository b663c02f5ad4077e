#include "tests/sim/true_time.h"

#include <algorithm>
#include <string>

#include "server/replica/state/entry_payload.h"

namespace redraft::sim {
namespace {

// The tolerated drift is 1/kDriftPart. It covers real drift, slewing, and the drift assumed for a received clock value.
constexpr std::int64_t kDriftPart = 500;
// The longest time that a message with the leader's clock takes over the slowest link.
constexpr std::int64_t kBound_us = 1'000'000;
// The longest delay of a message with the leader's clock that was held up by a suspended machine or a cut link. Such a
// message matters if it is the first that a node gets after starting.
constexpr std::int64_t kLateBound_us = 31'000'000;

}  // namespace

void TrueTime::proposed(const std::vector<raft::Entry>& entries, std::uint64_t now_us) {
  for (const raft::Entry& entry : entries) proposed_us_.try_emplace({entry.index.value, entry.term.value}, now_us);
}

Verdict TrueTime::entry(raft::LogIndex index, raft::Term term, std::string_view payload) {
  const auto found = proposed_us_.find({index.value, term.value});
  const Result<replica::Payload> read = replica::read_payload(payload);
  if (found == proposed_us_.end() || !read) return std::nullopt;
  const std::uint64_t now_us = found->second;
  const std::int64_t ahead_us = static_cast<std::int64_t>(read->header.clock_ms * 1000 - now_us);
  const auto since_us = static_cast<std::int64_t>(now_us - std::min(last_us_, now_us));
  const auto say = [&](std::string_view what, std::int64_t by_us) {
    return "the clock of entry " + std::to_string(index.value) + " of term " + std::to_string(term.value) + " " +
           std::string(what) + " " + std::to_string(by_us / 1000) + " ms on true time";
  };
  const bool after_outage = term != last_term_ && !knows_[term.value];
  if (after_outage && last_us_ != 0) {
    // The clock may regain what it lost in an earlier outage.
    if (ahead_us - highest_us_ > outage_gain_us_) return say("gained in an outage", ahead_us - highest_us_);
    const std::int64_t lost_us = ahead_us_ - ahead_us;
    if (lost_us > since_us + kBound_us) return say("lost more than an outage:", lost_us);
  }
  highest_us_ += since_us / kDriftPart;
  most_us_ -= since_us / kDriftPart;
  if (after_outage) {
    highest_us_ = std::max(highest_us_, ahead_us);  // another node may have a better estimate of the outage's length
    most_us_ = ahead_us;
  }
  most_us_ = std::max(most_us_, ahead_us);
  ahead_us_ = ahead_us;
  last_us_ = now_us;
  last_term_ = term;
  // The log's clock may regain time that it lost because a message with the leader's clock was delayed.
  if (ahead_us - highest_us_ > kBound_us) return say("has gained", ahead_us - highest_us_);
  highest_us_ = std::max(highest_us_, ahead_us);
  if (most_us_ - ahead_us > kLateBound_us) return say("has lost", most_us_ - ahead_us);
  return std::nullopt;
}

}  // namespace redraft::sim
