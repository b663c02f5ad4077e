// Members whose disk is a copy (docs/internals/decisions, "Repair from peers").
//
// A copy may have forgotten any vote and any acknowledgement, so it completes no quorum. The other members normally
// elect a leader without it. If they are too few, as after all directories were moved, the copies count once every
// voter takes part: no log can then be more advanced than the one that all of them accept.

#include <algorithm>

#include "raft/quorum.h"
#include "raft/raft.h"
#include "raft/random_ticks.h"

namespace redraft::raft {
namespace {

constexpr std::uint32_t kTermsSkippedByCopy = 1000;

template <class Holds>
bool holds_for_all_voters(const Configuration& configuration, Holds holds) {
  return !configuration.empty() && std::ranges::all_of(configuration.members(), [&](const Member& member) {
    return !(member.voter || member.outgoing_voter) || holds(member.id);
  });
}

}  // namespace

// The original of a copy may have led the next terms, and a learner or an archive may still have their entries. Other
// entries with the same index and term could not be told from those. The number is random because one copy can be put
// back several times.
Term Raft::next_term() {
  const std::uint64_t skipped = is_copy_ ? kTermsSkippedByCopy + random_ticks(random_, kTermsSkippedByCopy) : 0;
  return Term{hard_state_.term.value + 1 + skipped};
}

bool Raft::has_granted(NodeId node, bool counts_copies) const {
  return std::ranges::any_of(
      votes_, [&](const Vote& vote) { return vote.from == node && vote.granted && (counts_copies || !vote.is_copy); });
}

bool Raft::has_won() const {
  return is_quorum(configuration(), [this](NodeId id) { return has_granted(id, false); }) ||
         holds_for_all_voters(configuration(), [this](NodeId id) { return has_granted(id, true); });
}

// A copy that has won an election is repaired, because no voter has a committed entry that its log lacks.
void Raft::accept_own_log() {
  is_copy_ = false;
  may_vote_ = true;
  repair_index_ = LogIndex{};
  out_->repaired = true;
}

void Raft::note_copy(Progress& progress) const {
  progress.copy_round = round_ + 1;
}

// A copy may have voted for a later leader, and helped it to commit. A deposed leader must neither commit with such a
// copy nor repair it, so a leader first confirms that it still leads, by the same rule as in an election.
bool Raft::is_trusted_copy(const Progress& copy) const {
  if (!copy.is_copy()) return false;
  const auto confirms = [&](NodeId id, bool counts_copies) {
    if (id == config_.id) return true;
    const auto other = std::ranges::find(progress_, id, &Progress::node);
    if (other == progress_.end()) return false;
    return other->is_copy() ? counts_copies : other->acked_round >= copy.copy_round;
  };
  return is_quorum(configuration(), [&](NodeId id) { return confirms(id, false); }) ||
         holds_for_all_voters(configuration(), [&](NodeId id) { return confirms(id, true); });
}

// Returns true if this node is left with a history that the voters abandoned when they went back to copies. That can
// only happen to a node whose log the election did not consider: a learner, or a copy that was put back later.
bool Raft::contradicts_committed(const AppendEntries& request) const {
  const auto contradicts = [this](LogIndex index, Term term) {
    if (index > commit_index_) return false;
    // Terms never decrease along a log, so this comparison also works for an entry that has been compacted.
    if (term > log_.term_of(commit_index_).value_or(term)) return true;
    return index.value != 0 && term != log_.term_of(index).value_or(term);
  };
  if (!is_copy_ && (request.prev_log_index > commit_index_ || is_self_voter())) return false;
  return contradicts(request.prev_log_index, request.prev_log_term) ||
         std::ranges::any_of(request.entries, [&](const Entry& entry) { return contradicts(entry.index, entry.term); });
}

}  // namespace redraft::raft
