#include "server/replica/disk/archive/commit_filter.h"

#include <utility>

#include "base/little_endian.h"
#include "raft/stored.h"
#include "server/replica/disk/log_contents.h"

namespace redraft::replica {

void CommitFilter::add(const wal::RecordView& record) {
  expect(record.sequence);
  ++expected_.value;
  commit_index_ = {};
  if (record.kind == kEntryRecord) add_entry(record);
  if (record.kind == kRestartRecord) add_restart(record);
  if (record.kind == kRepairRecord) add_repair(record);
}

void CommitFilter::expect(wal::Sequence sequence) {
  const wal::Sequence expected = std::exchange(expected_, sequence);
  if (expected == sequence || expected == wal::Sequence{}) return;
  if (before_loss_.empty()) before_loss_.swap(waiting_);
  waiting_.clear();
  lost_tail_ = true;
}

void CommitFilter::add_entry(const wal::RecordView& record) {
  std::optional<raft::Entry> entry = decode_entry(record, commit_index_);
  if (!entry) return;
  while (!waiting_.empty() && waiting_.back().entry.index + 1 != entry->index) waiting_.pop_back();
  last_index_ = entry->index;
  waiting_.push_back({std::move(*entry), record.position});
}

void CommitFilter::add_restart(const wal::RecordView& record) {
  const std::string_view bytes = record.payload.view();
  // A nonzero last byte means that the log agrees with the snapshot and keeps its entries.
  if (bytes.empty() || bytes.back() != 0) return;
  waiting_.clear();
  if (const auto snapshot = raft::decode_snapshot_metadata(bytes.substr(0, bytes.size() - 1))) {
    last_index_ = snapshot->index;
  }
}

void CommitFilter::add_repair(const wal::RecordView& record) {
  if (record.header.size() != 16) return;
  last_index_ = raft::LogIndex{load_little<std::uint64_t>(record.header.data())};
  const raft::Term term{load_little<std::uint64_t>(record.header.data() + 8)};
  for (std::deque<Waiting>* entries : {&waiting_, &before_loss_}) {
    while (!entries->empty() && (entries->back().entry.index != last_index_ || entries->back().entry.term != term)) {
      entries->pop_back();
    }
  }
  if (waiting_.empty()) waiting_.swap(before_loss_);
  before_loss_.clear();
  lost_tail_ = false;
}

// Entries of one term come from one leader, so an earlier entry of a committed entry's term is committed too.
void CommitFilter::commit(raft::LogIndex index, raft::Term term) {
  for (const Waiting& one : waiting_) {
    if (one.entry.term == term && one.entry.index <= index) commit_index_ = one.entry.index;
  }
}

std::optional<raft::Entry> CommitFilter::next() {
  if (waiting_.empty() || waiting_.front().entry.index > commit_index_) return std::nullopt;
  raft::Entry entry = std::move(waiting_.front().entry);
  waiting_.pop_front();
  lost_tail_ = false;
  return entry;
}

std::optional<wal::Position> CommitFilter::first_waiting() const {
  return waiting_.empty() ? std::nullopt : std::optional(waiting_.front().position);
}

}  // namespace redraft::replica
