#include "server/tools/restore/lazy_source.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/crc32c.h"
#include "server/tools/read_progress.h"

namespace redraft::tools {
namespace {

[[noreturn]] void remove_when_parent_ends(int lifeline, const std::string& path) {
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGQUIT}) std::signal(number, SIG_IGN);
  for (const int standard : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) close(standard);
  char byte = 0;
  while (read(lifeline, &byte, 1) < 0 && errno == EINTR) continue;
  std::error_code error;
  std::filesystem::remove_all(path, error);
  _exit(error ? 1 : 0);
}

}  // namespace

Result<std::unique_ptr<ScratchDirectory>> ScratchDirectory::create() {
  std::unique_ptr<ScratchDirectory> scratch(new ScratchDirectory());
  const char* const parent = std::getenv("TMPDIR");
  std::string path = fmt::format("{}/redraft-restore.XXXXXX", parent != nullptr && *parent != '\0' ? parent : "/tmp");
  const auto failed = [&] {
    return Error{ErrorCode::kIo, fmt::format("Cannot create {}: {}. Set TMPDIR to a directory with space for the data",
                                             path, std::strerror(errno))};
  };
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return failed();
  const UniqueFd reading(ends[0]);
  scratch->lifeline_ = UniqueFd(ends[1]);
  if (mkdtemp(path.data()) == nullptr) return failed();
  scratch->path_ = path;
  scratch->cleaner_ = fork();
  if (scratch->cleaner_ < 0) {
    const Error error = failed();
    rmdir(path.c_str());
    return error;
  }
  if (scratch->cleaner_ != 0) return scratch;
  close(ends[1]);
  remove_when_parent_ends(ends[0], path);
}

ScratchDirectory::~ScratchDirectory() {
  lifeline_ = UniqueFd();
  int status = 0;
  if (cleaner_ <= 0 || waitpid(cleaner_, &status, 0) != cleaner_ || status == 0) return;
  std::fprintf(stderr, "Warning: cannot remove %s, which has a copy of the data\n", path_.c_str());
}

Result<LazySource> LazySource::open(SourceOptions options, const ScratchDirectory& scratch, Console& console) {
  LazySource source;
  source.files_ = with_read_progress(options.paths.front(), console.progress_bar("Reading"));
  std::string text = options.cluster;
  bool is_archive = true;
  for (const std::string& path : options.paths) {
    std::error_code unknown;
    is_archive = is_archive && is_archive_directory(*source.files_, path);
    text += " " + std::filesystem::canonical(path, unknown).string();
  }
  const replica::RestoreTarget target = options.target;
  text += " " + std::to_string(options.index_shard);
  options.scratch = scratch.path();
  source.options_ = std::move(options);
  if (!is_archive) {
    const Result<RestoreSource*> backup = source.read();
    if (!backup) return backup.error();
    text = (*backup)->identity();
  }
  const std::uint64_t number = target.index ? target.index->value : target.time_ms.value_or(0);
  source.fingerprint_ = fmt::format("{:08x}-{}{}", crc32c(text), target.index ? 'i' : 't', number);
  return source;
}

Result<RestoreSource*> LazySource::read() {
  if (data_ != nullptr) return data_.get();
  Result<std::unique_ptr<RestoreSource>> opened = RestoreSource::open(*files_, options_);
  if (!opened) return opened.error();
  data_ = std::move(*opened);
  return data_.get();
}

}  // namespace redraft::tools
