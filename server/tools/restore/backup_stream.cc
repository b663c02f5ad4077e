#include "server/tools/restore/backup_stream.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/hex.h"
#include "base/unique_fd.h"
#include "server/tools/restore/source.h"

namespace redraft::tools {
namespace {

constexpr std::string_view kBackupStreamName = "redraft-backup-stream ";
constexpr std::string_view kBackupStreamEndLabel = "end ";

std::string backup_stream_last_line(std::uint64_t manifest_size) {
  return fmt::format("{}{}\n", kBackupStreamEndLabel, hex_number(manifest_size));
}

}  // namespace

std::string backup_stream_end(const BackupManifest& manifest) {
  const std::string text = manifest.text();
  return text + backup_stream_last_line(text.size());
}

class BackupFile::SliceFile final : public File {
 public:
  SliceFile(File& whole, Slice slice) : whole_(whole), slice_(slice) {}

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (offset >= slice_.size) return std::size_t{0};
    return whole_.read_at(slice_.offset + offset, into.first(std::min<std::size_t>(into.size(), slice_.size - offset)));
  }
  Result<std::uint64_t> size() override { return slice_.size; }
  Status write_at(std::uint64_t /*offset*/, std::span<const std::string_view> /*parts*/) override {
    return unsupported();
  }
  Status sync_data() override { return unsupported(); }
  Status truncate(std::uint64_t /*size*/) override { return unsupported(); }

 private:
  File& whole_;
  Slice slice_;
};

Result<std::unique_ptr<BackupFile>> BackupFile::read(FileSystem& files, const std::string& path,
                                                     const std::string& scratch) {
  std::unique_ptr<BackupFile> backup(new BackupFile());
  backup->name_ = path == "-" ? "standard input" : path;
  if (is_streamed(path)) {
    if (const Status spooled = backup->spool(files, path, scratch); !spooled) return spooled.error();
  } else {
    Result<std::unique_ptr<File>> file = files.open(path, OpenMode::kRead);
    if (!file) return file.error();
    backup->file_ = std::move(*file);
  }
  if (const Status found = backup->find_slices(); !found) return found.error();
  return backup;
}

// A backup is read from its end, so a stream needs a copy. The copy loses its name before it gets any data, so that an
// interruption leaves nothing behind.
Status BackupFile::spool(FileSystem& files, const std::string& path, const std::string& scratch) {
  const auto failure = [](const std::string& action) {
    return Error{ErrorCode::kIo, fmt::format("cannot {}: {}", action, std::strerror(errno))};
  };
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> opened(path == "-" ? nullptr : std::fopen(path.c_str(), "rbe"),
                                                               std::fclose);
  std::FILE* const input = path == "-" ? stdin : opened.get();
  if (input == nullptr) return failure("read " + name_);
  const char* const tmpdir = std::getenv("TMPDIR");
  const std::string directory = !scratch.empty() ? scratch : tmpdir != nullptr && *tmpdir != '\0' ? tmpdir : "/tmp";
  std::string copy = directory + "/restore-input.XXXXXX";
  if (!UniqueFd(mkstemp(copy.data())).valid()) return failure("create a file in " + directory);
  const Result<std::unique_ptr<File>> output = files.open(copy, OpenMode::kReadWrite);
  Result<std::unique_ptr<File>> file = files.open(copy, OpenMode::kRead);
  if (Status removed = files.remove(copy); !removed) return removed;
  if (!output || !file) return output ? file.error() : output.error();
  file_ = std::move(*file);
  std::vector<char> buffer(std::size_t{1} << 20);
  for (std::uint64_t offset = 0; std::feof(input) == 0;) {
    const std::size_t count = std::fread(buffer.data(), 1, buffer.size(), input);
    if (std::ferror(input) != 0) return failure("read " + name_);
    if (Status written = (*output)->write_at(offset, std::array{std::string_view(buffer.data(), count)}); !written) {
      return written;
    }
    offset += count;
  }
  return Done{};
}

Result<std::string> BackupFile::read_slice(Slice slice) {
  std::string bytes(static_cast<std::size_t>(slice.size), '\0');
  const Result<std::size_t> count = file_->read_at(slice.offset, bytes);
  if (!count) return count.error();
  bytes.resize(*count);
  return bytes;
}

Status BackupFile::find_slices() {
  const Result<std::uint64_t> size = file_->size();
  const Result<std::string> heading = size ? read_slice({0, kBackupStreamHeading.size()}) : size.error();
  if (!heading) return heading.error();
  if (!heading->starts_with(kBackupStreamName)) {
    slices_[name_] = {0, *size};
    return Done{};
  }
  const Error corrupt{ErrorCode::kCorrupt, name_ + " is truncated or corrupt: it does not end with its manifest"};
  const std::uint64_t line_size = backup_stream_last_line(0).size();
  if (*size < kBackupStreamHeading.size() + line_size) return corrupt;
  if (*heading != kBackupStreamHeading) {
    return Error{ErrorCode::kCorrupt, name_ + " is corrupt, or has a format that only a later release can read"};
  }
  const Result<std::string> line = read_slice({*size - line_size, line_size});
  if (!line) return line.error();
  if (line->size() != line_size) return corrupt;
  std::uint64_t manifest_size = 0;
  std::from_chars(line->data() + kBackupStreamEndLabel.size(), line->data() + line->size(), manifest_size, 16);
  if (*line != backup_stream_last_line(manifest_size) || manifest_size > *size - line_size) return corrupt;
  const std::uint64_t snapshots_end = *size - line_size - manifest_size;
  slices_[BackupManifest::path(name_)] = {snapshots_end, manifest_size};
  const Result<BackupManifest> manifest = BackupManifest::read(*this, name_);
  if (!manifest) return manifest.error();
  std::uint64_t offset = kBackupStreamHeading.size();
  for (const BackupManifest::Shard& shard : manifest->shards) {
    slices_[BackupManifest::shard_path(name_, shard.number)] = {offset, shard.bytes};
    offset += shard.bytes;
  }
  if (offset == snapshots_end) return Done{};
  return Error{ErrorCode::kCorrupt, name_ + " is truncated or corrupt: its size differs from that in its manifest"};
}

Result<std::unique_ptr<File>> BackupFile::open(const std::string& path, OpenMode mode) {
  const auto slice = slices_.find(path);
  if (slice == slices_.end()) return Error{ErrorCode::kNotFound, path + " is missing"};
  if (mode != OpenMode::kRead) return unsupported();
  return std::unique_ptr<File>(std::make_unique<SliceFile>(*file_, slice->second));
}

}  // namespace redraft::tools
