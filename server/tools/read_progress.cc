#include "server/tools/read_progress.h"

#include <filesystem>
#include <functional>
#include <system_error>
#include <utility>

#include "server/client/wait.h"

namespace redraft::tools {
namespace {

// Files that cannot be examined count as empty. Reading them reports the error.
std::uint64_t total_size(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  const auto size_of = [&](const fs::path& file) {
    return fs::is_regular_file(file, error) ? fs::file_size(file, error) : 0;
  };
  std::uint64_t total = size_of(path);
  for (fs::recursive_directory_iterator entry(path, error), end; !error && entry != end; entry.increment(error)) {
    total += size_of(entry->path());
  }
  return total;
}

class CountedFile final : public File {
 public:
  CountedFile(std::unique_ptr<File> file, std::function<void(std::size_t)> count)
      : file_(std::move(file)), count_(std::move(count)) {}

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (const Status running = client::check_interrupted(); !running) return running.error();
    Result<std::size_t> read = file_->read_at(offset, into);
    if (read) count_(*read);
    return read;
  }
  Status write_at(std::uint64_t offset, std::span<const std::string_view> parts) override {
    return file_->write_at(offset, parts);
  }
  Status sync_data() override { return file_->sync_data(); }
  Result<std::uint64_t> size() override { return file_->size(); }
  Status truncate(std::uint64_t size) override { return file_->truncate(size); }

 private:
  std::unique_ptr<File> file_;
  std::function<void(std::size_t)> count_;
};

class CountingFileSystem final : public FileSystem {
 public:
  CountingFileSystem(std::uint64_t total, Progress progress) : total_(total), progress_(std::move(progress)) {}

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    Result<std::unique_ptr<File>> file = files_->open(path, mode);
    if (!file || mode != OpenMode::kRead) return file;
    return std::unique_ptr<File>(
        new CountedFile(std::move(*file), [this](std::size_t bytes) { progress_(read_ += bytes, total_); }));
  }
  Status rename(const std::string& from, const std::string& to) override { return files_->rename(from, to); }
  Status remove(const std::string& path) override { return files_->remove(path); }
  Status make_directories(const std::string& path) override { return files_->make_directories(path); }
  Result<std::vector<std::string>> list(const std::string& directory) override { return files_->list(directory); }
  Status sync_directory(const std::string& directory) override { return files_->sync_directory(directory); }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override { return files_->lock(path); }
  bool exists(const std::string& path) override { return files_->exists(path); }
  Result<std::uint64_t> free_bytes(const std::string& directory) override { return files_->free_bytes(directory); }

 private:
  const std::unique_ptr<FileSystem> files_ = posix_file_system();
  const std::uint64_t total_;
  const Progress progress_;
  std::uint64_t read_ = 0;
};

}  // namespace

std::unique_ptr<FileSystem> with_read_progress(const std::string& source, Progress progress) {
  return std::make_unique<CountingFileSystem>(total_size(source), std::move(progress));
}

}  // namespace redraft::tools
