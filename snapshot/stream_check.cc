#include "snapshot/stream_check.h"

#include <fmt/core.h>

#include "base/crc32c.h"
#include "snapshot/codec.h"

namespace redraft::snapshot {
namespace {

Error corrupt(std::string_view what) {
  return {ErrorCode::kCorrupt, std::string(what)};
}

}  // namespace

Status StreamCheck::add(std::string_view bytes) {
  pending_.append(bytes);
  std::size_t done = 0;
  Status status = Done{};
  while (done < pending_.size()) {
    const std::string_view rest = std::string_view(pending_).substr(done);
    const auto size = check_unit(rest);
    if (!size) {
      status = Error{size.error().code, fmt::format("at offset {}: {}", checked_, size.error().message)};
      break;
    }
    if (*size == 0) break;
    if (!ended_) digest_.update(rest.substr(0, *size));
    checked_ += *size;
    done += *size;
  }
  status.ok() ? pending_.erase(0, done) : pending_.erase();
  return status;
}

Status StreamCheck::finish() const {
  if (!ended_ || !pending_.empty()) return corrupt("the snapshot is truncated");
  if (digest_.digest() != key_.digest) return corrupt("the digest of the whole file does not match");
  return Done{};
}

Result<std::size_t> StreamCheck::check_unit(std::string_view bytes) {
  if (ended_) return corrupt("unexpected data after the end of the snapshot");
  if (checked_ == 0) return check_header(bytes);
  // Wait for as many bytes as a chunk header has. This cannot miss the footer, which is longer.
  if (bytes.size() < kChunkHeaderSize) return std::size_t{0};
  return decode_chunk_header(bytes.substr(0, kChunkHeaderSize)) ? check_chunk(bytes) : check_footer(bytes);
}

Result<std::size_t> StreamCheck::check_header(std::string_view bytes) {
  if (bytes.size() < kHeaderSizePrefix) return std::size_t{0};
  const auto size = decode_header_size(bytes);
  if (!size) return size.error();
  if (bytes.size() < *size) return std::size_t{0};
  const auto metadata = decode_header(bytes.substr(0, *size));
  if (!metadata) return metadata.error();
  key_ = {.index = metadata->index, .term = metadata->term};
  return *size;
}

Result<std::size_t> StreamCheck::check_chunk(std::string_view bytes) {
  const auto header = decode_chunk_header(bytes.substr(0, kChunkHeaderSize));
  if (header->number != chunk_count_) return corrupt("a chunk's header is corrupt");
  const std::size_t size = kChunkHeaderSize + header->stored_size;
  if (bytes.size() < size) return std::size_t{0};
  if (crc32c(bytes.substr(kChunkHeaderSize, header->stored_size)) != header->stored_crc) {
    return corrupt("a chunk's checksum does not match");
  }
  ++chunk_count_;
  raw_size_ += header->raw_size;
  return size;
}

Result<std::size_t> StreamCheck::check_footer(std::string_view bytes) {
  if (bytes.size() < kFooterSize) return std::size_t{0};
  const auto footer = decode_footer(bytes.substr(0, kFooterSize));
  if (!footer || footer->file_size != checked_ + kFooterSize || footer->chunk_count != chunk_count_ ||
      footer->raw_size != raw_size_) {
    return corrupt("a chunk's header or the footer is corrupt");
  }
  key_.size = footer->file_size;
  key_.digest = footer->digest;
  ended_ = true;
  return kFooterSize;
}

}  // namespace redraft::snapshot
