#include "server/replica/disk/long_log.h"

#include <fmt/core.h>

#include <optional>
#include <utility>

#include "server/replica/state/entry_payload.h"
#include "server/replica/state/user_changes.h"

namespace redraft::replica {
namespace {

// Startup looks for decisions to skip a command, for the offset of the expiry clock, and for changes to users.
bool is_inspected_at_startup(const raft::Entry& entry) {
  const std::string_view payload = entry.payload.view();
  return entry.type != raft::EntryType::kCommand || begins_with_command(payload, commands::CommandId::kSkip) ||
         begins_with_command(payload, commands::CommandId::kSetSetting) || !user_changes(entry).empty();
}

// A command entry always has a header in its payload.
bool is_dropped(const raft::Entry& entry) {
  return entry.type == raft::EntryType::kCommand && entry.payload.empty();
}

}  // namespace

void PayloadDropper::operator()(raft::Entry& entry) {
  if (entry.payload.size() <= memory_left_) {
    memory_left_ -= entry.payload.size();
  } else if (!is_inspected_at_startup(entry)) {
    entry.payload = {};
  }
}

Result<raft::Entry> read_entry(wal::Log& log, const EntryPlaces& places, raft::LogIndex index) {
  const std::optional<wal::Sequence> sequence = places.find(index);
  if (!sequence) return Error{ErrorCode::kNotFound, fmt::format("entry {} is not in the Raft log", index.value)};
  Result<wal::RecordView> record = log.read(*sequence);
  if (!record) return Error{ErrorCode::kCorrupt, record.error().message};
  raft::LogIndex commit_index;
  std::optional<raft::Entry> entry = decode_entry(*record, commit_index);
  if (entry && entry->index == index) return std::move(*entry);
  return Error{ErrorCode::kCorrupt, fmt::format("the log record for entry {} holds another entry", index.value)};
}

// The newest dropped entry is read again even if it is committed, because startup takes the log's clock from it.
Status reload_uncommitted(raft::Restored& restored, wal::Log& log, const EntryPlaces& places) {
  bool is_newest = true;
  for (auto entry = restored.entries.rbegin(); entry != restored.entries.rend(); ++entry) {
    if (!is_dropped(*entry)) continue;
    if (!std::exchange(is_newest, false) && entry->index <= restored.commit_index) {
      restored.on_disk_index = restored.applied_index = entry->index;
      break;
    }
    Result<raft::Entry> whole = read_entry(log, places, entry->index);
    if (!whole) return Error{ErrorCode::kIo, whole.error().message};
    *entry = std::move(*whole);
  }
  return Done{};
}

}  // namespace redraft::replica
