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

// A prefix of a segment file, up to the offset at which the segment's records ended at some moment. The file belongs
// either to the log itself or to an archive. An archived copy ends at that offset and has the offset in its name.
struct Piece {
  std::uint64_t segment = 0;
  std::uint64_t end = 0;
  std::string path;
};

[[nodiscard]] std::string piece_name(std::uint64_t segment, std::uint64_t end);
[[nodiscard]] std::optional<Piece> parse_piece_name(const std::string& name);
// Returns the longest copy of each segment in `directory`, in log order.
[[nodiscard]] Result<std::vector<Piece>> list_pieces(FileSystem& files, const std::string& directory);

// Reads consecutive pieces of one log. It skips nothing: a corrupt or missing record, or a piece that does not continue
// the previous one, gives kCorrupt with the file and offset.
class PieceReader {
 public:
  explicit PieceReader(FileSystem& files) : files_(files) {}
  // `read` passes each record of type kCaller to `visitor`. If the visitor returns false, the rest of the piece is not
  // read.
  using Visitor = std::function<bool(const RecordView&)>;
  [[nodiscard]] Status read(const Piece& piece, const Visitor& visitor);
  // Resets the reader, so that the next piece need not continue the previous one.
  void begin_anew() { next_ = {}; }

 private:
  [[nodiscard]] Status follow(const Piece& piece, const RecordHeader& header, std::string_view header_bytes);

  FileSystem& files_;
  Piece before_;
  Sequence next_;  // the next expected sequence number; 0 if nothing has been read yet
  std::uint32_t chain_crc_ = 0;
};

// Passes the records of type kCaller in a live log's `piece`, from `offset` on, to `visitor` until it returns false.
// Records that are corrupt, unreadable or already deleted are skipped, which the visitor sees as a jump in the sequence
// numbers.
[[nodiscard]] Status read_intact_records(FileSystem& files, const Piece& piece, std::uint64_t offset,
                                         const PieceReader::Visitor& visitor);

}  // namespace redraft::wal
