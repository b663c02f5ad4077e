#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "wal/log.h"
#include "wal/record.h"

namespace redraft::wal {

struct RecordHeader;

// A segment's file up to where its records ended at some moment: of a log itself, or a copy in an archive, where the
// file ends there and its name says so.
struct Piece {
  std::uint64_t segment = 0;
  std::uint64_t end = 0;
  std::string path;
};

[[nodiscard]] std::string piece_name(std::uint64_t segment, std::uint64_t end);
[[nodiscard]] std::optional<Piece> parse_piece_name(const std::string& name);
// Of each segment the longest copy, in the log's order.
[[nodiscard]] Result<std::vector<Piece>> list_pieces(FileSystem& files, const std::string& directory);

// Reads pieces of one log, one after the other. Nothing is skipped: a record that is damaged or missing, and a piece
// that does not continue the one before, is kCorrupt with file and offset.
class PieceReader {
 public:
  explicit PieceReader(FileSystem& files) : files_(files) {}
  // Hands the caller's records to `visitor` until it returns false; then the rest of the piece is not looked at.
  using Visitor = std::function<bool(const RecordView&)>;
  [[nodiscard]] Status read(const Piece& piece, const Visitor& visitor);
  // The next piece need not continue anything.
  void begin_anew() { next_ = {}; }

 private:
  [[nodiscard]] Status follow(const Piece& piece, const RecordHeader& header, std::string_view header_bytes);

  FileSystem& files_;
  Piece before_;
  Sequence next_;  // 0: nothing was read yet
  std::uint32_t chain_crc_ = 0;
};

// Passes the caller's records between `offset` and the end of a live log's `piece` to `visitor`, until it returns
// false. Skips what is corrupt, unreadable or already deleted: the visitor sees that by a jump in the sequence numbers.
[[nodiscard]] Status read_intact_records(FileSystem& files, const Piece& piece, std::uint64_t offset,
                                         const PieceReader::Visitor& visitor);

}  // namespace redraft::wal
