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

// `certain` is false for the last entries, which no later record shows to be committed. Returns false to stop reading.
using LegacyVisitor = std::function<bool(const raft::Entry& entry, bool certain)>;

// The position of the last piece that begins at or before entry `index`. Earlier pieces have nothing after it.
[[nodiscard]] std::size_t first_piece_for(FileSystem& files, const std::vector<wal::Piece>& pieces,
                                          raft::LogIndex index);

// Visits the entries that follow `after`, in order. Corruption and missing entries are kCorrupt.
[[nodiscard]] Status read_legacy_log(FileSystem& files, const std::vector<wal::Piece>& pieces, raft::LogIndex after,
                                     const LegacyVisitor& visitor);

// Visits every readable entry, across gaps. Returns one sentence for each file that is corrupt or missing.
[[nodiscard]] std::vector<std::string> scan_legacy_log(FileSystem& files, const std::vector<wal::Piece>& pieces,
                                                       const LegacyVisitor& visitor);

}  // namespace redraft::replica
