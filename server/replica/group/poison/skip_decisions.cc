#include "server/replica/group/poison/skip_decisions.h"

#include <algorithm>

namespace redraft::replica {

void SkipDecisions::entry_seen(const raft::Entry& entry) {
  const std::optional<SkipDecision> decision = SkipDecision::in_entry(entry);
  if (!decision) return;
  const auto same = [&entry](const Proposed& one) { return one.index == entry.index && one.term == entry.term; };
  if (std::ranges::none_of(proposed_, same)) proposed_.push_back({*decision, entry.index, entry.term});
}

void SkipDecisions::update(const raft::Raft& raft, raft::LogIndex applied) {
  std::erase_if(proposed_, [&](const Proposed& one) {
    if (one.index > raft.commit_index()) return false;
    if (raft.term_of(one.index) == one.term) add_committed(one.decision);
    return true;
  });
  committed_.erase(committed_.begin(), committed_.lower_bound({applied.value + 1, 0}));
}

bool SkipDecisions::is_pending(const raft::Raft& raft, std::uint64_t index) const {
  return std::ranges::any_of(proposed_, [&](const Proposed& one) {
    return one.decision.place.index == index && !is_committed(one.decision.place) &&
           raft.term_of(one.index) == one.term;
  });
}

std::vector<SkipDecision> SkipDecisions::committed(std::uint64_t first, std::uint64_t last) const {
  std::vector<SkipDecision> decisions;
  for (auto one = committed_.lower_bound({first, 0}); one != committed_.end() && one->first.index <= last; ++one) {
    decisions.push_back(one->second);
  }
  return decisions;
}

}  // namespace redraft::replica
