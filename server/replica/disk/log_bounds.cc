#include "server/replica/disk/log_bounds.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "snapshot/snapshot_directory.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kMiB = std::uint64_t{1} << 20;
constexpr std::uint64_t kSegments = 16;
constexpr std::uint64_t kSegmentMin = 2 * kMiB;
// The log may use 1/kShare of the file system. The rest is for snapshots, of which there are three while one is being
// taken, and for other files.
constexpr std::uint64_t kShare = 3;
constexpr std::uint64_t kSnapshotsOnDisk = 3;

// Returns 0 if the file cannot be opened.
std::uint64_t size_of_file(FileSystem& files, const std::string& path) {
  const auto file = files.open(path, OpenMode::kRead);
  const auto size = file ? (*file)->size() : Result<std::uint64_t>(file.error());
  return size ? *size : 0;
}

// Returns the total size of the files in the directory, or 0 if it does not exist.
std::uint64_t size_of_files(FileSystem& files, const std::string& directory) {
  std::uint64_t total = 0;
  const auto names = files.list(directory);
  if (!names) return 0;
  for (const std::string& name : *names) total += size_of_file(files, directory + "/" + name);
  return total;
}

}  // namespace

LogBounds LogBounds::grown_within(std::uint64_t room_bytes) const {
  LogBounds grown = *this;
  grown.bytes = std::max(bytes, std::min(wanted_bytes, room_bytes));
  return grown;
}

std::uint64_t LogBounds::segment_size_max() const {
  return std::max(bytes / kSegments / kMiB * kMiB, kSegmentMin);
}

LogBounds log_bounds(const Values& values, std::uint64_t data_bytes) {
  const std::uint64_t bytes = std::max(values.snapshot_log_bytes + values.snapshot_tail_bytes, kSegments * kSegmentMin);
  const std::uint64_t wanted = values.snapshot_log_bytes_is_set ? 0 : log_bytes_for(data_bytes);
  return {.bytes = bytes,
          .tail_bytes = values.snapshot_tail_bytes,
          .tail_entries = values.snapshot_tail_entries,
          .wanted_bytes = wanted > bytes ? wanted : 0};
}

// The log takes at most half of the space that the snapshots leave, because they grow with the data too.
std::uint64_t log_room(std::uint64_t snapshot_bytes, std::uint64_t disk_bytes) {
  const std::uint64_t left = disk_bytes - std::min(disk_bytes, kSnapshotsOnDisk * snapshot_bytes);
  return left / 2;
}

std::uint64_t log_room(FileSystem& files, const std::string& directory, std::uint64_t log_bytes) {
  const Result<std::vector<snapshot::SnapshotFile>> snapshots = snapshot::list_snapshots(files, directory);
  const Result<std::uint64_t> free = files.free_bytes(directory);
  if (!snapshots || snapshots->empty() || !free) return 0;
  return log_room(size_of_file(files, snapshots->front().path), *free + log_bytes + size_of_files(files, directory));
}

std::optional<std::string> fit_log_to_disk(Settings& settings, FileSystem& files) {
  const std::string directory = settings.values().dir;
  const Result<std::uint64_t> free = files.free_bytes(directory);
  if (!free) return std::nullopt;
  const std::uint64_t size =
      *free + size_of_files(files, directory + "/wal") + size_of_files(files, directory + "/snapshot");
  const std::uint64_t wanted = log_bounds(settings.values()).bytes;
  if (wanted <= size / kShare) return std::nullopt;
  const Values defaults = Settings().values();

  if (settings.values().snapshot_log_bytes != defaults.snapshot_log_bytes ||
      settings.values().snapshot_tail_bytes != defaults.snapshot_tail_bytes) {
    return fmt::format(
        "Only {} MB of disk space are available in {}, and the Raft log may grow to {} MB: lower snapshot-log-bytes "
        "and snapshot-tail-bytes",
        size / kMiB, directory, wanted / kMiB);
  }
  const std::uint64_t tail = size / kShare / 5 / kMiB * kMiB;
  const std::uint64_t log = std::max(4 * tail, kMiB);
  const bool set = settings.set("snapshot-log-bytes", std::to_string(log)).ok() &&
                   settings.set("snapshot-tail-bytes", std::to_string(tail)).ok();
  if (!set) return std::nullopt;
  return fmt::format(
      "Only {} MB of disk space are available in {}: lowering snapshot-log-bytes to {} MB and snapshot-tail-bytes to "
      "{} MB",
      size / kMiB, directory, log / kMiB, tail / kMiB);
}

}  // namespace redraft::replica
