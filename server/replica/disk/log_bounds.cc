#include "server/replica/disk/log_bounds.h"

#include <fmt/core.h>

#include <algorithm>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kMiB = std::uint64_t{1} << 20;
constexpr std::uint64_t kSegments = 16;
constexpr std::uint64_t kSegmentMin = 2 * kMiB;
// The log may use 1/kShare of the file system. The rest is for snapshots, of which there are three while one is being
// taken, and for other files.
constexpr std::uint64_t kShare = 3;

// Returns the total size of the files in the directory, or 0 if it does not exist.
std::uint64_t size_of_files(FileSystem& files, const std::string& directory) {
  std::uint64_t total = 0;
  const auto names = files.list(directory);
  if (!names) return 0;
  for (const std::string& name : *names) {
    const auto file = files.open(directory + "/" + name, OpenMode::kRead);
    const auto size = file ? (*file)->size() : Result<std::uint64_t>(file.error());
    if (size) total += *size;
  }
  return total;
}

}  // namespace

std::uint64_t LogBounds::segment_size_max() const {
  return std::max(bytes / kSegments / kMiB * kMiB, kSegmentMin);
}

LogBounds log_bounds(const Values& values) {
  return {.bytes = std::max(values.snapshot_log_bytes + values.snapshot_tail_bytes, kSegments * kSegmentMin),
          .tail_bytes = values.snapshot_tail_bytes,
          .tail_entries = values.snapshot_tail_entries};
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
