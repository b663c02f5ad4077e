#pragma once

#include <deque>
#include <optional>
#include <string>

#include "base/result.h"
#include "raft/types.h"
#include "wal/log.h"

namespace redraft::replica {

// Filters the records of a node's log down to the committed entries, in order and once each. Entries that a later
// record overwrote are dropped. Only entries that are not yet known to be committed are buffered.
class CommittedEntryReader {
 public:
  // Only entries after index `after` are returned.
  explicit CommittedEntryReader(raft::LogIndex after) : taken_(after) {}

  void add(const wal::RecordView& record);
  // Returns the next entry if it is known to be committed. Returns nothing after an error.
  [[nodiscard]] std::optional<raft::Entry> next();
  // Like `next`, but for the end of the log, where no later record confirms that the entry was committed.
  [[nodiscard]] std::optional<raft::Entry> next_uncertain();
  // Returns the reason why no more entries come, such as missing entries, or an empty string.
  [[nodiscard]] const std::string& error() const { return error_; }

 private:
  void add_entry(const wal::RecordView& record);
  void drop_after(raft::LogIndex index);

  std::deque<raft::Entry> waiting_;
  raft::LogIndex taken_;
  raft::LogIndex commit_index_;
  std::string error_;
};

}  // namespace redraft::replica
