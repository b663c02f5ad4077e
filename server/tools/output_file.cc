#include "server/tools/output_file.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <optional>
#include <system_error>

#include "base/check.h"

namespace redraft::tools {
namespace {

// Returns the regular file that `path` names or would create, after following symbolic links. Returns nothing for any
// other kind of file, and for a link to an open file descriptor such as /dev/stdout.
std::optional<std::filesystem::path> regular_target(std::filesystem::path path) {
  namespace fs = std::filesystem;
  constexpr int kLinksMax = 40;  // the kernel's limit; opening the path reports a longer chain
  for (int links = 0; links < kLinksMax; ++links) {
    std::error_code error;
    const fs::file_status status = fs::symlink_status(path, error);
    if (!fs::is_symlink(status))
      return !fs::exists(status) || fs::is_regular_file(status) ? std::optional(path) : std::nullopt;
    const fs::path directory = fs::canonical(fs::absolute(path, error).parent_path(), error);
    if (error || directory.native().starts_with("/proc/")) break;
    path = directory / fs::read_symlink(path, error);
    if (error) break;
  }
  return std::nullopt;
}

}  // namespace

OutputFile::~OutputFile() {
  if (file_ != nullptr) static_cast<void>(files_->remove(temporary_));
}

Error OutputFile::stream_error() const {
  return {ErrorCode::kIo,
          fmt::format("cannot write to {}: {}", path_ == "-" ? "standard output" : path_, std::strerror(errno))};
}

Status OutputFile::open() {
  ensure(!is_open() && size_ == 0, "an output file is opened once");
  const std::optional<std::filesystem::path> target = path_ == "-" ? std::nullopt : regular_target(path_);
  if (!target) {
    stream_.reset(path_ == "-" ? dup(STDOUT_FILENO) : ::open(path_.c_str(), O_WRONLY | O_TRUNC | O_NOCTTY | O_CLOEXEC));
    return stream_.valid() ? Status(Done{}) : stream_error();
  }
  path_ = target->native();
  temporary_ = path_ + "." + std::to_string(getpid()) + ".tmp";
  Result<std::unique_ptr<File>> file = files_->open(temporary_, OpenMode::kCreateNew);
  if (!file) return file.error();
  file_ = std::move(*file);
  return Done{};
}

Status OutputFile::write(std::string_view bytes) {
  ensure(is_open(), "an output file is written between open and finish");
  const std::uint64_t offset = std::exchange(size_, size_ + bytes.size());
  if (file_ != nullptr) return file_->write_at(offset, std::array{bytes});
  while (!bytes.empty()) {
    const ssize_t written = ::write(stream_.get(), bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return stream_error();
    if (written > 0) bytes.remove_prefix(static_cast<std::size_t>(written));
  }
  return Done{};
}

Status OutputFile::finish() {
  ensure(is_open(), "an output file is finished once, after it was opened");
  ensure(file_ == nullptr || !stream_.valid(), "the output goes to a temporary file or to a stream, never to both");
  if (file_ == nullptr) {
    // Standard output may be a file, whose write errors appear only at the sync. Pipes and terminals cannot be synced.
    const bool synced = fdatasync(stream_.get()) == 0 || errno == EINVAL || errno == EROFS;
    return synced ? Status(Done{}) : stream_error();
  }
  if (Status synced = file_->sync_data(); !synced) return synced;
  if (Status named = files_->rename(temporary_, path_); !named) return named;
  file_.reset();
  const std::size_t slash = path_.rfind('/');
  return files_->sync_directory(slash == std::string::npos ? "." : path_.substr(0, slash + 1));
}

}  // namespace redraft::tools
