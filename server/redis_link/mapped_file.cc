#include "server/redis_link/mapped_file.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <limits>
#include <span>
#include <tuple>
#include <vector>

#include "base/unique_fd.h"
#include "server/redis_link/spool.h"

namespace redraft::redis_link {
namespace {

constexpr std::size_t kChunkSize = std::size_t{1} << 20;

Error unreadable(const std::string& path, int error) {
  return {ErrorCode::kNotFound, fmt::format("cannot read {}: {}", path, std::strerror(error))};
}

std::string temporary_directory() {
  const char* named = std::getenv("TMPDIR");
  return named != nullptr && *named != '\0' ? named : P_tmpdir;
}

// Copies everything from a pipe or a device into a temporary file.
Result<UniqueFd> copy_to_temporary_file(int pipe, const std::string& path) {
  const std::string directory = temporary_directory();
  Result<UniqueFd> file = open_temporary_file(directory);
  if (!file) return file;
  std::vector<char> buffer(kChunkSize);
  for (std::uint64_t size = 0;;) {
    const ssize_t got = ::read(pipe, buffer.data(), buffer.size());
    if (got == 0) return file;
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return unreadable(path, errno);
    if (!write_at(file->get(), std::span(buffer).first(static_cast<std::size_t>(got)), size)) {
      return Error{ErrorCode::kIo, fmt::format("cannot copy {} to a temporary file in {} (TMPDIR): {}", path, directory,
                                               std::strerror(errno))};
    }
    size += static_cast<std::uint64_t>(got);
  }
}

// Decompresses into `file`, continuing after the end of each gzip member, because gzip files may be concatenated.
// Returns an error message, or an empty string on success.
std::string gunzip(std::string_view compressed, int file) {
  z_stream stream{};
  if (inflateInit2(&stream, 15 + 16) != Z_OK) return "out of memory";
  std::vector<char> buffer(kChunkSize);
  std::string error;
  std::uint64_t size = 0;
  int result = Z_OK;
  while (error.empty() && !(result == Z_STREAM_END && !compressed.starts_with("\x1f\x8b"))) {
    if (result == Z_STREAM_END) inflateReset(&stream);
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(compressed.data()));
    stream.avail_in = static_cast<uInt>(std::min<std::size_t>(compressed.size(), std::numeric_limits<uInt>::max()));
    stream.next_out = reinterpret_cast<Bytef*>(buffer.data());
    stream.avail_out = static_cast<uInt>(buffer.size());
    const std::size_t offered = stream.avail_in;
    result = inflate(&stream, Z_NO_FLUSH);
    compressed.remove_prefix(offered - stream.avail_in);
    const std::size_t produced = buffer.size() - stream.avail_out;
    if (result == Z_BUF_ERROR || (result == Z_OK && compressed.empty() && produced == 0)) {
      error = "the file is truncated";
    } else if (result != Z_OK && result != Z_STREAM_END) {
      error = fmt::format("the file is corrupt ({})", stream.msg == nullptr ? zError(result) : stream.msg);
    } else if (!write_at(file, std::span(buffer).first(produced), size)) {
      error = fmt::format("cannot write a temporary file (TMPDIR): {}", std::strerror(errno));
    }
    size += produced;
  }
  inflateEnd(&stream);
  // Reject trailing bytes other than zero padding, because they may be another gzip member with a corrupt header.
  if (error.empty() && compressed.find_first_not_of('\0') != std::string_view::npos) {
    return fmt::format("the file ends with {} bytes that are not gzip data", compressed.size());
  }
  return error;
}

}  // namespace

Result<MappedFile> MappedFile::open(const std::string& path) {
  Result<UniqueFd> file = UniqueFd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat status = {};
  if (!file->valid() || fstat(file->get(), &status) != 0) return unreadable(path, errno);
  if (S_ISDIR(status.st_mode)) return unreadable(path, EISDIR);
  if (!S_ISREG(status.st_mode)) file = copy_to_temporary_file(file->get(), path);
  if (!file) return file.error();
  Result<MappedFile> mapped = map(file->get(), path);
  if (!mapped || !mapped->bytes().starts_with("\x1f\x8b")) return mapped;
  const Result<UniqueFd> decompressed = open_temporary_file(temporary_directory());
  if (!decompressed) return decompressed.error();
  if (const std::string error = gunzip(mapped->bytes(), decompressed->get()); !error.empty()) {
    return Error{ErrorCode::kInvalid, fmt::format("cannot decompress {}: {}", path, error)};
  }
  return map(decompressed->get(), path);
}

Result<MappedFile> MappedFile::map(int file, const std::string& name) {
  struct stat status = {};
  if (fstat(file, &status) != 0) return unreadable(name, errno);
  const auto size = static_cast<std::size_t>(status.st_size);
  if (size == 0) return Error{ErrorCode::kInvalid, fmt::format("{} is empty", name)};
  void* const data = mmap(nullptr, size, PROT_READ, MAP_PRIVATE, file, 0);
  if (data == MAP_FAILED) {
    return Error{ErrorCode::kIo, fmt::format("cannot map {} into memory: {}", name, std::strerror(errno))};
  }
  std::ignore = madvise(data, size, MADV_SEQUENTIAL);
  return MappedFile(static_cast<const char*>(data), size);
}

MappedFile::~MappedFile() {
  if (data_ != nullptr) munmap(const_cast<char*>(data_), size_);
}

}  // namespace redraft::redis_link
