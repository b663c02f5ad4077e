#include "tests/sim/archive_volume.h"

#include <utility>
#include <vector>

namespace redraft::sim {

ArchiveVolume::ArchiveVolume(std::uint64_t seed)
    : random_(seed),
      interval_us_(random_.between(1, 3) * 1'000'000),
      backlog_(random_.chance(1, 2) ? 0 : std::uint64_t{1} << 30),
      keep_ms_(random_.chance(1, 3) ? random_.between(1'000, 10'000) : 0) {}

replica::ArchiveFeed& ArchiveVolume::new_feed() {
  feed_ = std::make_unique<replica::ArchiveFeed>(backlog_);
  return *feed_;
}

void ArchiveVolume::start(FileSystem& node_files, const std::string& snapshots, replica::Archiver::Warn warn) {
  const replica::Archiver::Options options{
      .snapshots = snapshots, .archive = kPath, .interval_us = interval_us_, .keep_ms = keep_ms_};
  archiver_ = std::make_unique<replica::Archiver>(node_files, files_, *feed_, options, std::move(warn));
}

void ArchiveVolume::step(std::uint64_t monotonic_us, std::uint64_t schedule_us) {
  if (schedule_us >= full_until_us_) files_.set_capacity(std::nullopt);
  if (schedule_us >= hangs_until_us_) archiver_->step(monotonic_us);
}

// With probability 1/2, the process dies in the middle of a pass of the archiver.
void ArchiveVolume::end_process(std::uint64_t monotonic_us, bool power) {
  if (random_.chance(1, 2)) {
    files_.stop_at_change(random_.between(1, 12));
    archiver_->step(monotonic_us + interval_us_);
  }
  archiver_.reset();
  power ? files_.crash(random_.next()) : files_.kill();
}

std::string ArchiveVolume::disturb(std::uint64_t schedule_us) {
  using testing::Fault;
  const std::uint64_t end_us = schedule_us + random_.skewed(100, 20'000) * 1000;
  switch (random_.below(8)) {
    case 0:
      files_.fail_change(random_.between(1, 12), random_.chance(1, 2) ? Fault::kIo : Fault::kIoAfterPart);
      return "write error";
    case 1:
      files_.fail(random_.chance(1, 2) ? testing::Operation::kRead : testing::Operation::kList, random_.between(1, 5),
                  Fault::kIo);
      return "read error";
    case 2:
      files_.set_capacity(files_.used_bytes() + random_.skewed(1, 100'000));
      full_until_us_ = end_us;
      return "full";
    case 3:
      hangs_until_us_ = end_us;
      return "hangs";
    case 4:
      remove_all();
      return "emptied";
    case 5:
      return put_back_a_copy();
    default:
      return damage_a_file();
  }
}

std::string ArchiveVolume::damage_a_file() {
  const std::vector<std::string> paths = files_.paths();
  if (paths.empty()) return "nothing";
  const std::string& path = paths[random_.below(paths.size())];
  const std::uint64_t size = files_.content(path).size();
  if (size == 0 || random_.chance(1, 2)) {
    files_.remove_silently(path);
    return "removed " + path;
  }
  has_flipped_bits_ = true;
  files_.flip_bit(path, random_.below(size * 8));
  return "bit flip in " + path;
}

// The first call copies the archive's files, and the next call replaces the archive with that outdated copy.
std::string ArchiveVolume::put_back_a_copy() {
  if (copy_.empty()) {
    for (const std::string& path : files_.paths()) copy_[path] = files_.content(path);
    return "copied";
  }
  remove_all();
  for (auto& [path, content] : std::exchange(copy_, {})) files_.set_content(path, std::move(content));
  return "old copy";
}

void ArchiveVolume::remove_all() {
  for (const std::string& path : files_.paths()) files_.remove_silently(path);
}

void ArchiveVolume::heal() {
  files_.clear_faults();
  hangs_until_us_ = full_until_us_ = 0;
}

}  // namespace redraft::sim
