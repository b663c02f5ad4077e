#include "server/replica/disk/archive/legacy_archive.h"

#include <optional>

#include "server/replica/disk/committed_entry_reader.h"
#include "server/replica/disk/log_contents.h"

namespace redraft::replica {
namespace {

std::optional<raft::LogIndex> index_in(const wal::RecordView& record) {
  raft::LogIndex commit_index;
  const std::optional<raft::Entry> entry = decode_entry(record, commit_index);
  return entry ? std::optional(entry->index) : std::nullopt;
}

// Returns false when the visitor has stopped.
bool drain_entries(CommittedEntryReader& committed, bool certain, const LegacyVisitor& visitor) {
  while (const std::optional<raft::Entry> entry = certain ? committed.next() : committed.next_uncertain()) {
    if (!visitor(*entry, certain)) return false;
  }
  return true;
}

}  // namespace

std::size_t first_piece_for(FileSystem& files, const std::vector<wal::Piece>& pieces, raft::LogIndex index) {
  for (std::size_t i = pieces.size(); i-- > 0;) {
    std::optional<raft::LogIndex> begins;
    // A corrupt piece is reported later, if it turns out to be needed.
    static_cast<void>(wal::PieceReader(files).read(pieces[i], [&begins](const wal::RecordView& record) {
      begins = index_in(record);
      return !begins;
    }));
    if (begins && *begins <= index) return i;
  }
  return 0;
}

Status read_legacy_log(FileSystem& files, const std::vector<wal::Piece>& pieces, raft::LogIndex after,
                       const LegacyVisitor& visitor) {
  CommittedEntryReader committed(after);
  wal::PieceReader reader(files);
  bool wanted = true;
  for (std::size_t i = first_piece_for(files, pieces, after + 1); i < pieces.size(); ++i) {
    Status read = reader.read(pieces[i], [&](const wal::RecordView& record) {
      committed.add(record);
      wanted = drain_entries(committed, true, visitor);
      return wanted && committed.error().empty();
    });
    if (!read || !wanted) return read;
    if (!committed.error().empty()) return Error{ErrorCode::kCorrupt, pieces[i].path + ": " + committed.error()};
  }
  drain_entries(committed, false, visitor);
  return Done{};
}

std::vector<std::string> scan_legacy_log(FileSystem& files, const std::vector<wal::Piece>& pieces,
                                         const LegacyVisitor& visitor) {
  std::vector<std::string> damage;
  CommittedEntryReader committed(raft::LogIndex{});
  wal::PieceReader reader(files);
  bool wanted = true;
  const auto add = [&](const wal::RecordView& record) {
    committed.add(record);
    if (const auto index = committed.error().empty() ? std::nullopt : index_in(record)) {
      committed = CommittedEntryReader(*index - 1);
      committed.add(record);
    }
    wanted = drain_entries(committed, true, visitor);
    return wanted;
  };
  for (auto piece = pieces.begin(); piece != pieces.end() && wanted; ++piece) {
    // Try each file twice: the first read also fails for an intact file that does not continue the previous file, and
    // the second read starts afresh.
    for (int attempt = 0; attempt < 2; ++attempt) {
      const Status read = reader.read(*piece, add);
      if (read) break;
      if (damage.empty() || damage.back() != read.error().message) damage.push_back(read.error().message);
      reader.begin_anew();
      // Drop the unconfirmed entries, which the lost records may have overwritten.
      while (committed.next_uncertain()) continue;
    }
  }
  if (wanted) drain_entries(committed, false, visitor);
  return damage;
}

}  // namespace redraft::replica
