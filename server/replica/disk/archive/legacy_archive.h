#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "raft/types.h"
#include "wal/piece.h"

// Reads the log files of archive format 1, which are copies of a node's segments. Nothing writes them any more.
namespace redraft::replica {

// A callback that receives each entry, and returns false to stop the reading. `certain` is false for the entries at the
// end of the log, which no later record shows to be committed.
using LegacyVisitor = std::function<bool(const raft::Entry& entry, bool certain)>;

// Returns the position in `pieces` of the last file that begins at or before entry `index`. Earlier files are not
// needed to read from `index` on.
[[nodiscard]] std::size_t first_piece_for(FileSystem& files, const std::vector<wal::Piece>& pieces,
                                          raft::LogIndex index);

// Visits the entries that follow `after`, in order. Corruption and missing entries are kCorrupt.
[[nodiscard]] Status read_legacy_log(FileSystem& files, const std::vector<wal::Piece>& pieces, raft::LogIndex after,
                                     const LegacyVisitor& visitor);

// Visits every readable entry, across gaps. Returns one sentence for each file that is corrupt or missing.
[[nodiscard]] std::vector<std::string> scan_legacy_log(FileSystem& files, const std::vector<wal::Piece>& pieces,
                                                       const LegacyVisitor& visitor);

}  // namespace redraft::replica
