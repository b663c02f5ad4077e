#include "wal/piece.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/crc32c.h"
#include "base/hex.h"
#include "wal/codec.h"
#include "wal/file_window.h"
#include "wal/recover.h"

namespace redraft::wal {
namespace {

constexpr std::size_t kNumberSize = 16;
constexpr std::string_view kPieceNameEnd = ".wal";

Error corrupt_piece(const Piece& piece, std::uint64_t offset, const std::string& what) {
  return {ErrorCode::kCorrupt, fmt::format("{} at offset {}: {}", piece.path, offset, what)};
}

RecordView view_of(const RecordHeader& header, std::string_view record, Position position) {
  return {.sequence = header.sequence,
          .kind = header.kind,
          .header = record.substr(kRecordHeaderSize, header.header_size),
          .payload = SharedBytes::copy_of(record.substr(header.payload_offset(), header.payload_size)),
          .payload_crc = header.payload_crc,
          .position = position};
}

}  // namespace

std::string piece_name(std::uint64_t segment, std::uint64_t end) {
  return hex_number(segment) + "-" + hex_number(end) + std::string(kPieceNameEnd);
}

std::optional<Piece> parse_piece_name(const std::string& name) {
  if (name.size() != 2 * kNumberSize + 1 + kPieceNameEnd.size()) return std::nullopt;
  const auto segment = segment_number_of(name.substr(0, kNumberSize) + std::string(kPieceNameEnd));
  const auto end = segment_number_of(name.substr(kNumberSize + 1));
  if (!segment || !end || name[kNumberSize] != '-') return std::nullopt;
  return Piece{.segment = *segment, .end = *end, .path = {}};
}

Result<std::vector<Piece>> list_pieces(FileSystem& files, const std::string& directory) {
  const auto names = files.list(directory);
  if (!names) return names.error();
  std::map<std::uint64_t, Piece> longest;
  for (const std::string& name : *names) {
    std::optional<Piece> piece = parse_piece_name(name);
    if (!piece) continue;
    piece->path = directory + "/" + name;
    Piece& known = longest[piece->segment];
    if (known.end < piece->end) known = std::move(*piece);
  }
  std::vector<Piece> pieces;
  pieces.reserve(longest.size());
  for (auto& [segment, piece] : longest) pieces.push_back(std::move(piece));
  return pieces;
}

Status PieceReader::read(const Piece& piece, const Visitor& visitor) {
  const auto file = files_.open(piece.path, OpenMode::kRead);
  if (!file) return file.error();
  const auto segment = read_segment_header(**file);
  if (!segment) return segment.error();
  if (!*segment || (*segment)->number != piece.segment)
    return corrupt_piece(piece, 0, "the segment's header is corrupt");
  FileWindow window(**file, piece.end);
  std::uint64_t offset = kRecordsBegin;
  while (offset < piece.end) {
    const auto beginning = window.at(offset, kRecordHeaderSize + kHeaderSizeMax);
    if (!beginning) return beginning.error();
    const auto header = decode_record_header(*beginning, offset);
    if (!header || header->salt != (*segment)->salt)
      return corrupt_piece(piece, offset, "a record is corrupt or missing");
    const auto whole = window.at(offset, header->size());
    if (!whole) return whole.error();
    if (whole->size() != header->size()) return corrupt_piece(piece, offset, "a record is truncated");
    const std::string_view payload = whole->substr(header->payload_offset(), header->payload_size);
    const std::string_view padding = whole->substr(header->payload_offset() + header->payload_size);
    if (crc32c(payload) != header->payload_crc || padding.find_first_not_of('\0') != std::string_view::npos) {
      return corrupt_piece(piece, offset, "a record is corrupt");
    }
    const std::string_view header_bytes = whole->substr(kRecordHeaderSize, header->header_size);
    if (Status follows = follow(piece, *header, header_bytes); !follows) return follows;
    if (header->type == RecordType::kCaller && !visitor(view_of(*header, *whole, {piece.segment, offset}))) {
      return Done{};
    }
    offset += header->size();
  }
  if (offset != piece.end)
    return corrupt_piece(piece, offset, "the records do not end at the offset in the file's name");
  before_ = piece;
  return Done{};
}

// Checks that the record is the next one in the log, and advances the expected sequence number and checksum.
Status PieceReader::follow(const Piece& piece, const RecordHeader& header, std::string_view header_bytes) {
  const bool known = next_ != Sequence{};
  if (known && header.type == RecordType::kSegmentStart) {
    const InternalBody body = decode_internal_body(header_bytes.data());
    if (body.previous_segment != before_.segment) {
      return corrupt_piece(piece, 0,
                           fmt::format("the previous segment, {}, is missing", hex_number(body.previous_segment)));
    }
    if (body.previous_end != before_.end) {
      return Error{ErrorCode::kCorrupt, before_.path + ": the records after the end of this file are missing"};
    }
  }
  if (known && (header.previous_crc != chain_crc_ || header.sequence != next_)) {
    return corrupt_piece(piece, kRecordsBegin, "the file does not continue the previous one");
  }
  next_ = {header.sequence.value + (header.type == RecordType::kCaller ? 1 : 0)};
  chain_crc_ = header.header_crc;
  return Done{};
}

Status read_intact_records(FileSystem& files, const Piece& piece, std::uint64_t offset,
                           const PieceReader::Visitor& visitor) {
  const auto file = files.open(piece.path, OpenMode::kRead);
  if (!file) return file.error().code == ErrorCode::kNotFound ? Status(Done{}) : file.error();
  const auto segment = read_segment_header(**file);
  if (!segment) return segment.error();
  if (!*segment || (*segment)->number != piece.segment) return Done{};
  FileWindow window(**file, piece.end - std::min(offset, piece.end), FileWindow::Unreadable::kIsDamage);
  for (offset = std::max(offset, kRecordsBegin); offset < piece.end;) {
    const auto beginning = window.at(offset, kRecordHeaderSize + kHeaderSizeMax);
    if (!beginning) return beginning.error();
    if (beginning->size() < kRecordHeaderSize) break;
    const bool salted = load_little<std::uint64_t>(beginning->data() + kSaltOffset) == (*segment)->salt;
    const auto header = salted ? decode_record_header(*beginning, offset) : std::nullopt;
    if (!header) {
      offset += kRecordAlignment;
      continue;
    }
    const auto whole = window.at(offset, header->payload_offset() + header->payload_size);
    if (!whole) return whole.error();
    const std::string_view payload = whole->substr(std::min<std::size_t>(header->payload_offset(), whole->size()));
    const bool intact = payload.size() == header->payload_size && crc32c(payload) == header->payload_crc;
    if (intact && header->type == RecordType::kCaller && !visitor(view_of(*header, *whole, {piece.segment, offset}))) {
      break;
    }
    offset += header->size();
  }
  return Done{};
}

}  // namespace redraft::wal
