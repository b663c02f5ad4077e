#include "server/redis_link/spool.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>
#include <tuple>
#include <utility>

#include "base/check.h"

namespace redraft::redis_link {
namespace {

Error errno_error(std::string_view what) {
  return {ErrorCode::kIo, fmt::format("{}: {}", what, std::strerror(errno))};
}

}  // namespace

Result<UniqueFd> open_temporary_file(const std::string& directory) {
  UniqueFd file(::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  if (!file.valid()) {
    return Error{ErrorCode::kIo,
                 fmt::format("cannot create a temporary file in {}: {}", directory, std::strerror(errno))};
  }
  return file;
}

bool write_at(int file, std::span<const char> bytes, std::uint64_t offset) {
  while (!bytes.empty()) {
    const ssize_t written = ::pwrite(file, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return false;
    bytes = bytes.subspan(static_cast<std::size_t>(written));
    offset += static_cast<std::uint64_t>(written);
  }
  return true;
}

Result<Spool> Spool::open(const std::string& directory) {
  Result<UniqueFd> file = open_temporary_file(directory);
  if (!file) return file.error();
  return Spool(std::move(*file));
}

Status Spool::append(std::span<const char> bytes) {
  if (!write_at(file_.get(), bytes, end_)) return errno_error("cannot buffer the replication stream on disk");
  end_ += bytes.size();
  return Done{};
}

Status Spool::read(std::string& to, std::size_t size_max) {
  ensure(begin_ <= end_, "a spool returns no more bytes than it was given");
  const std::size_t before = to.size();
  const std::size_t size = std::min<std::uint64_t>(size_max, this->size());
  to.resize(before + size);
  for (std::size_t at = before; at < to.size();) {
    const ssize_t got = ::pread(file_.get(), to.data() + at, to.size() - at, static_cast<off_t>(begin_));
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return errno_error("cannot read the buffered replication stream from disk");
    at += static_cast<std::size_t>(got);
    begin_ += static_cast<std::uint64_t>(got);
  }
  if (begin_ < end_ || end_ == 0) return Done{};
  constexpr std::uint64_t kRetainedSizeMax = std::uint64_t{4} << 20;
  if (end_ > kRetainedSizeMax) std::ignore = ftruncate(file_.get(), 0);
  begin_ = end_ = 0;
  return Done{};
}

}  // namespace redraft::redis_link
