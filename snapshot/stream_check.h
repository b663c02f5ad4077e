#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "snapshot/digest_state.h"
#include "snapshot/format.h"

namespace redraft::snapshot {

// Verifies a snapshot as a stream, from its first byte on: header, chunks, footer. Buffers at most one chunk. Error
// messages do not name the file; the caller adds that.
class StreamCheck {
 public:
  // Returns kCorrupt if a checksum is wrong or data follows the footer, and kUnsupported for a newer format version.
  // After an error, the bytes from offset `checked` on are discarded and may be added again.
  [[nodiscard]] Status add(std::string_view bytes);
  void forget_unchecked() { pending_.clear(); }
  // Call this after the last byte. Returns kCorrupt unless the footer was seen and its digest matches the preceding
  // bytes.
  [[nodiscard]] Status finish() const;

  // All bytes below this offset are verified, except against the digest of the whole file.
  [[nodiscard]] std::uint64_t checked() const { return checked_; }
  // Index and term are valid once `checked` is greater than 0; size and digest are valid once the footer has been seen.
  [[nodiscard]] const FileKey& key() const { return key_; }
  [[nodiscard]] bool ended() const { return ended_; }

 private:
  // Verifies the header, chunk or footer at the start of `bytes` and returns its size, or 0 if it is still incomplete.
  [[nodiscard]] Result<std::size_t> check_unit(std::string_view bytes);
  [[nodiscard]] Result<std::size_t> check_header(std::string_view bytes);
  [[nodiscard]] Result<std::size_t> check_chunk(std::string_view bytes);
  [[nodiscard]] Result<std::size_t> check_footer(std::string_view bytes);

  std::uint64_t checked_ = 0;
  std::uint64_t chunk_count_ = 0;
  std::uint64_t raw_size_ = 0;
  bool ended_ = false;
  FileKey key_;
  std::string pending_;  // the bytes from checked_ on
  DigestState digest_;   // covers the header and the chunks
};

}  // namespace redraft::snapshot
