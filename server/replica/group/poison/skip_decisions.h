#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "raft/raft.h"
#include "server/replica/state/skipped_commands.h"

namespace redraft::replica {

// The decisions to skip commands that this node has not applied yet. A decision comes later in the log than its
// command, so the node collects decisions when it receives entries, long before it applies them.
class SkipDecisions {
 public:
  // Notes the skip decision in a restored, received or proposed entry, if it has one. The entry need not be committed,
  // or even accepted into the log.
  void entry_seen(const raft::Entry& entry);
  // Adds a decision that is known to be committed, for example from a peer's report.
  void add_committed(const SkipDecision& decision) { committed_.emplace(decision.place, decision); }
  // Checks which proposed decisions have been committed by now, and forgets the decisions about applied entries.
  void update(const raft::Raft& raft, raft::LogIndex applied);

  [[nodiscard]] bool empty() const { return proposed_.empty() && committed_.empty(); }
  // Returns true if the log has an uncommitted decision about a command in entry `index`, which must then wait.
  [[nodiscard]] bool is_pending(const raft::Raft& raft, std::uint64_t index) const;
  [[nodiscard]] bool is_committed(CommandPlace place) const { return committed_.contains(place); }
  // Returns the committed decisions about entries `first` to `last`, in log order.
  [[nodiscard]] std::vector<SkipDecision> committed(std::uint64_t first, std::uint64_t last) const;

 private:
  struct Proposed {
    SkipDecision decision;
    raft::LogIndex index;
    raft::Term term;
  };

  std::vector<Proposed> proposed_;
  std::map<CommandPlace, SkipDecision> committed_;
};

}  // namespace redraft::replica
