#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>

#include "base/result.h"
#include "base/unique_fd.h"

namespace redraft::redis_link {

// Buffers bytes that arrive faster than they are consumed, in an unnamed file. The source Redis keeps sending writes
// while its RDB file is being loaded. Those writes may not fit into memory, and Redis disconnects a replica that does
// not read.
class Spool {
 public:
  [[nodiscard]] static Result<Spool> open(const std::string& directory);

  [[nodiscard]] Status append(std::span<const char> bytes);
  // Moves up to `size_max` of the oldest bytes to the end of `to`.
  [[nodiscard]] Status read(std::string& to, std::size_t size_max);
  [[nodiscard]] std::uint64_t size() const { return end_ - begin_; }

 private:
  explicit Spool(UniqueFd file) : file_(std::move(file)) {}

  UniqueFd file_;
  std::uint64_t begin_ = 0;
  std::uint64_t end_ = 0;
};

// Creates a file that is deleted when its last file descriptor is closed.
[[nodiscard]] Result<UniqueFd> open_temporary_file(const std::string& directory);
// Writes all of `bytes` at `offset`. On failure, returns false and sets errno.
[[nodiscard]] bool write_at(int file, std::span<const char> bytes, std::uint64_t offset);

}  // namespace redraft::redis_link
