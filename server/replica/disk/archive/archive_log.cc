#include "server/replica/disk/archive/archive_log.h"

#include <fmt/core.h>

#include <array>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/hex.h"
#include "base/little_endian.h"
#include "raft/stored.h"
#include "server/replica/state/entry_payload.h"
#include "wal/codec.h"
#include "wal/file_window.h"

namespace redraft::replica {
namespace {

constexpr std::string_view kLogMagic = "RDRFTARC";
constexpr std::uint32_t kLogVersion = 1;
constexpr std::size_t kLogHeaderSize = 16;
constexpr std::size_t kLogRecordHeaderSize = 8 + raft::kEntryHeaderSize;
constexpr std::size_t kLogFlushSize = std::size_t{1} << 20;
constexpr std::uint64_t kLogSyncSize = std::uint64_t{8} << 20;  // keeps each sync short

std::string log_header(std::uint32_t version) {
  std::string header(kLogMagic);
  append_little(header, version);
  append_little(header, crc32c(header));
  return header;
}

Error corrupt_log(const ArchivedLog& log, std::uint64_t offset, const std::string& what) {
  return {ErrorCode::kCorrupt, fmt::format("{} at offset {}: {}", log.path, offset, what)};
}

Status check_log_header(wal::FileWindow& window, const ArchivedLog& log) {
  const auto header = window.at(0, kLogHeaderSize);
  if (!header) return header.error();
  if (*header == log_header(kLogVersion)) return Done{};
  if (header->size() == kLogHeaderSize && *header == log_header(load_little<std::uint32_t>(header->data() + 8))) {
    return Error{ErrorCode::kUnsupported, log.path + " was written by a newer version"};
  }
  return corrupt_log(log, 0, "the header is corrupt");
}

Result<raft::Entry> read_log_record(wal::FileWindow& window, const ArchivedLog& log, std::uint64_t offset) {
  const auto fixed = window.at(offset, kLogRecordHeaderSize);
  if (!fixed) return fixed.error();
  if (fixed->size() != kLogRecordHeaderSize) return corrupt_log(log, offset, "the file is truncated");
  const auto size = load_little<std::uint32_t>(fixed->data() + 4);
  const auto header = raft::decode_entry_header(fixed->substr(8));
  if (load_little<std::uint32_t>(fixed->data()) != crc32c(fixed->substr(4)) || !header || size > wal::kPayloadSizeMax) {
    return corrupt_log(log, offset, "an entry is corrupt");
  }
  const auto payload = window.at(offset + kLogRecordHeaderSize, size);
  if (!payload) return payload.error();
  if (payload->size() != size) return corrupt_log(log, offset, "the file is truncated");
  if (crc32c(*payload) != header->payload_crc) return corrupt_log(log, offset, "an entry is corrupt");
  raft::Entry entry;
  entry.index = header->index;
  entry.term = header->term;
  entry.type = header->type;
  entry.payload = SharedBytes::copy_of(*payload);
  entry.payload_crc = header->payload_crc;
  return entry;
}

}  // namespace

std::string archived_log_name(const ArchivedLog& log) {
  return hex_number(log.first) + "-" + hex_number(log.last) + "-" + hex_number(log.last_ms) + ".wal";
}

std::optional<ArchivedLog> parse_archived_log_name(const std::string& name) {
  constexpr std::size_t kDigits = 16;
  if (name.size() != archived_log_name({}).size()) return std::nullopt;
  const auto number = [&name](std::size_t nth) {
    return wal::segment_number_of(name.substr(nth * (kDigits + 1), kDigits) + ".wal").value_or(0);
  };
  ArchivedLog log{.first = number(0), .last = number(1), .last_ms = number(2)};
  if (log.first == 0 || log.last < log.first || archived_log_name(log) != name) return std::nullopt;
  return log;
}

std::uint64_t clock_of(const raft::Entry& entry, std::uint64_t previous_ms) {
  if (entry.type == raft::EntryType::kConfiguration) return previous_ms;
  const Result<Payload> payload = read_payload(entry.payload.view());
  return payload ? payload->header.clock_ms : previous_ms;
}

Status read_archived_log(FileSystem& files, const ArchivedLog& log, const EntryVisitor& visitor) {
  const auto file = files.open(log.path, OpenMode::kRead);
  if (!file) return file.error();
  const auto size = (*file)->size();
  if (!size) return size.error();
  wal::FileWindow window(**file, *size);
  if (Status checked = check_log_header(window, log); !checked) return checked;
  std::uint64_t offset = kLogHeaderSize;
  std::uint64_t clock_ms = 0;
  for (std::uint64_t index = log.first; index <= log.last; ++index) {
    const Result<raft::Entry> entry = read_log_record(window, log, offset);
    if (!entry) return entry.error();
    if (entry->index.value != index) return corrupt_log(log, offset, "the entry does not match the file's name");
    if (!visitor(*entry)) return Done{};
    clock_ms = clock_of(*entry, clock_ms);
    offset += kLogRecordHeaderSize + entry->payload.size();
  }
  if (offset != *size || clock_ms != log.last_ms) return corrupt_log(log, offset, "the file does not match its name");
  return Done{};
}

ArchivedLogWriter::ArchivedLogWriter(std::unique_ptr<File> file, const std::string& path)
    : file_(std::move(file)), log_{.path = path}, buffer_(log_header(kLogVersion)) {}

Result<ArchivedLogWriter> ArchivedLogWriter::create(FileSystem& files, const std::string& path) {
  auto file = files.open(path, OpenMode::kCreateOrTruncate);
  if (!file) return file.error();
  return ArchivedLogWriter(std::move(*file), path);
}

Status ArchivedLogWriter::add(const raft::Entry& entry) {
  ensure(log_.first == 0 || entry.index.value == log_.last + 1, "an archived log file has consecutive entries");
  if (log_.first == 0) log_.first = entry.index.value;
  log_.last = entry.index.value;
  log_.last_ms = clock_of(entry, log_.last_ms);
  std::array<char, kLogRecordHeaderSize> fixed{};
  store_little(fixed.data() + 4, static_cast<std::uint32_t>(entry.payload.size()));
  raft::encode_entry_header({entry.index, entry.term, entry.type, entry.payload_crc, entry.index}, fixed.data() + 8);
  store_little(fixed.data(), crc32c(std::string_view(fixed.data() + 4, fixed.size() - 4)));
  buffer_.append(fixed.data(), fixed.size()).append(entry.payload.view());
  if (buffer_.size() < kLogFlushSize) return Done{};
  return written_ < synced_ + kLogSyncSize ? flush() : finish();
}

Status ArchivedLogWriter::flush() {
  if (Status written = file_->write_at(written_, std::array{std::string_view(buffer_)}); !written) return written;
  written_ += buffer_.size();
  buffer_.clear();
  return Done{};
}

Status ArchivedLogWriter::finish() {
  if (Status flushed = flush(); !flushed) return flushed;
  synced_ = written_;
  return file_->sync_data();
}

}  // namespace redraft::replica
