#include "server/net/disk_use.h"

#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <filesystem>
#include <system_error>
#include <thread>

#include "server/net/clock.h"

namespace redraft::net {
namespace {

constexpr std::uint64_t kDiskUseInterval_us = 5'000'000;

// Counts allocated blocks instead of file lengths, because a file may have holes, or preallocated blocks beyond its
// end.
std::uint64_t blocks_below(const std::string& directory) {
  namespace fs = std::filesystem;
  std::uint64_t bytes = 0;
  std::error_code error;
  for (auto entry = fs::recursive_directory_iterator(directory, error); !error && entry != fs::end(entry);
       entry.increment(error)) {
    struct stat file{};
    if (lstat(entry->path().c_str(), &file) == 0) bytes += static_cast<std::uint64_t>(file.st_blocks) * 512;
  }
  return bytes;
}

std::uint64_t newest_snapshot_s(const std::string& directory) {
  namespace fs = std::filesystem;
  std::uint64_t newest_s = 0;
  std::error_code error;
  for (auto entry = fs::directory_iterator(directory, error); !error && entry != fs::end(entry);
       entry.increment(error)) {
    struct stat file{};
    if (entry->path().extension() != ".rsnap" || stat(entry->path().c_str(), &file) != 0) continue;
    newest_s = std::max(newest_s, static_cast<std::uint64_t>(file.st_mtime));
  }
  return newest_s;
}

}  // namespace

struct DiskUse::Shared {
  std::string directory;
  std::atomic<std::uint64_t> measured_us = 0;
  std::atomic<bool> measuring = false;
  std::atomic<std::uint64_t> directory_bytes = 0;
  std::atomic<std::uint64_t> snapshot_bytes = 0;
  std::atomic<std::uint64_t> free_bytes = 0;
  std::atomic<std::uint64_t> snapshot_s = 0;
};

DiskUse::DiskUse(const std::string& directory) : shared_(std::make_shared<Shared>()) {
  shared_->directory = directory;
}

void DiskUse::show(replica::local::ProcessView& view) const {
  refresh();
  view.disk_bytes = shared_->directory_bytes;
  view.snapshot_bytes = shared_->snapshot_bytes;
  view.disk_free_bytes = shared_->free_bytes;
  view.snapshot_s = shared_->snapshot_s;
}

void DiskUse::refresh() const {
  const std::uint64_t now_us = read_clocks().monotonic_us;
  const bool known = shared_->measured_us != 0;
  if ((known && now_us < shared_->measured_us + kDiskUseInterval_us) || shared_->measuring.exchange(true)) return;
  shared_->measured_us = now_us;
  const auto measure = [shared = shared_] {
    std::error_code error;
    const std::filesystem::space_info space = std::filesystem::space(shared->directory, error);
    if (!error) shared->free_bytes = space.available;
    shared->directory_bytes = blocks_below(shared->directory);
    shared->snapshot_bytes = blocks_below(shared->directory + "/snapshot");
    shared->snapshot_s = newest_snapshot_s(shared->directory + "/snapshot");
    shared->measuring = false;
  };
  try {
    std::thread(measure).detach();  // never joined: a call to a hanging disk cannot be interrupted
  } catch (const std::system_error&) {
    shared_->measuring = false;
  }
}

}  // namespace redraft::net
