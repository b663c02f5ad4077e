#pragma once

#include <deque>
#include <optional>

#include "raft/types.h"
#include "wal/record.h"

namespace redraft::replica {

// Extracts the committed entries from the records of a running node's log, in which records may be missing because of
// corruption. Entries are returned in the order of their records, so a lost index may be skipped at first and appear
// later, once a peer has resent it.
class CommitFilter {
 public:
  // Adds the log's next record. Drain all entries with `next` before each call of `add`, `expect` or `commit`.
  void add(const wal::RecordView& record);
  // Announces the sequence number of the log's next record, so that lost records are detected.
  void expect(wal::Sequence sequence);
  // Reports that the entry with this index and term is committed.
  void commit(raft::LogIndex index, raft::Term term);

  [[nodiscard]] std::optional<raft::Entry> next();

  // Returns the log position of the oldest entry that is not yet known to be committed.
  [[nodiscard]] std::optional<wal::Position> first_waiting() const;
  // Returns the index of the log's last entry, or of the snapshot after which the log has restarted. Returns 0 if no
  // record has given an index yet.
  [[nodiscard]] raft::LogIndex last_index() const { return last_index_; }
  // Returns true if records were lost, and neither a repair record nor a committed entry has been seen since.
  [[nodiscard]] bool lost_tail() const { return lost_tail_; }

 private:
  struct Waiting {
    raft::Entry entry;
    wal::Position position;
  };

  void add_entry(const wal::RecordView& record);
  void add_restart(const wal::RecordView& record);
  void add_repair(const wal::RecordView& record);

  std::deque<Waiting> waiting_;  // consecutive entries that `next` has not returned yet
  // The entries that were waiting when records were lost. The lost records may have overwritten them, so they are used
  // only if a repair record confirms them.
  std::deque<Waiting> before_loss_;
  wal::Sequence expected_;
  raft::LogIndex commit_index_;  // the entries now in `waiting_` are committed up to this index
  raft::LogIndex last_index_;
  bool lost_tail_ = false;
};

}  // namespace redraft::replica
