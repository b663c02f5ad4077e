#include "server/replica/disk/committed_entry_reader.h"

#include <fmt/core.h>

#include <utility>

#include "base/little_endian.h"
#include "server/replica/disk/log_contents.h"

namespace redraft::replica {

void CommittedEntryReader::add(const wal::RecordView& record) {
  switch (record.kind) {
    case kEntryRecord:
      return add_entry(record);
    case kRestartRecord:
      // The last byte says whether the entries after the snapshot are kept.
      if (record.payload.size() != 0 && record.payload.view().back() == 0) waiting_.clear();
      return;
    case kRepairRecord:
      if (record.header.size() == 16) drop_after({load_little<std::uint64_t>(record.header.data())});
      return;
    default:
      return;
  }
}

void CommittedEntryReader::add_entry(const wal::RecordView& record) {
  raft::LogIndex commit_index;
  std::optional<raft::Entry> entry = decode_entry(record, commit_index);
  if (!entry) {
    error_ = fmt::format("log record {} has a format that this version cannot read", record.sequence.value);
    return;
  }
  commit_index_ = std::max(commit_index_, commit_index);
  drop_after(entry->index - 1);
  if (entry->index <= taken_ || !error_.empty()) return;
  const raft::LogIndex last = waiting_.empty() ? taken_ : waiting_.back().index;
  if (entry->index > last + 1) {
    error_ = fmt::format(
        "entries {} to {} are missing: the node installed a snapshot instead of them, or deleted them before they were "
        "archived",
        last.value + 1, entry->index.value - 1);
    return;
  }
  waiting_.push_back(std::move(*entry));
}

void CommittedEntryReader::drop_after(raft::LogIndex index) {
  while (!waiting_.empty() && waiting_.back().index > index) waiting_.pop_back();
}

std::optional<raft::Entry> CommittedEntryReader::next() {
  if (waiting_.empty() || waiting_.front().index > commit_index_) return std::nullopt;
  return next_uncertain();
}

std::optional<raft::Entry> CommittedEntryReader::next_uncertain() {
  if (waiting_.empty()) return std::nullopt;
  raft::Entry entry = std::move(waiting_.front());
  waiting_.pop_front();
  taken_ = entry.index;
  return entry;
}

}  // namespace redraft::replica
