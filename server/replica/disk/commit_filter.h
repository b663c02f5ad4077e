#pragma once

#include <deque>
#include <optional>

#include "raft/types.h"
#include "wal/record.h"

namespace redraft::replica {

// Picks the committed entries out of the records of a live log, which may have lost some of them. Entries come out in
// the order of their records, so an index can be skipped after corruption and appear later, when a peer has resent it.
class CommitFilter {
 public:
  // Take all entries with `next` before the next call of any of these three.
  void add(const wal::RecordView& record);
  // The log's next record will have this number.
  void expect(wal::Sequence sequence);
  // The entry with this index and term is committed.
  void commit(raft::LogIndex index, raft::Term term);

  [[nodiscard]] std::optional<raft::Entry> next();

  // The place of the oldest entry that is not known to be committed yet.
  [[nodiscard]] std::optional<wal::Position> first_waiting() const;
  // The log's last entry, or the snapshot after which the log has restarted. 0 if no record has said so.
  [[nodiscard]] raft::LogIndex last_index() const { return last_index_; }
  // Records were lost, and neither a repair nor a committed entry has followed them.
  [[nodiscard]] bool lost_tail() const { return lost_tail_; }

 private:
  struct Waiting {
    raft::Entry entry;
    wal::Position position;
  };

  void add_entry(const wal::RecordView& record);
  void add_restart(const wal::RecordView& record);
  void add_repair(const wal::RecordView& record);

  std::deque<Waiting> waiting_;      // consecutive entries
  std::deque<Waiting> before_loss_;  // lost records may have replaced them; a repair record says whether they count
  wal::Sequence expected_;
  raft::LogIndex commit_index_;  // applies to `waiting_` as it is now
  raft::LogIndex last_index_;
  bool lost_tail_ = false;
};

}  // namespace redraft::replica
