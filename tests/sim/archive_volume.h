#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "server/replica/disk/archive/archiver.h"
#include "tests/base/fault_file_system.h"
#include "tests/base/random.h"

namespace redraft::sim {

// Simulates the volume that holds one machine's archive-dir, and injects faults into it. While the node's process is
// up, this class also runs the production Archiver.
class ArchiveVolume {
 public:
  static constexpr const char* kPath = "/archive";

  explicit ArchiveVolume(std::uint64_t seed);

  // Each simulated process calls the next four functions in the order in which they are declared.
  [[nodiscard]] replica::ArchiveFeed& new_feed();
  void start(FileSystem& node_files, const std::string& snapshots, replica::Archiver::Warn warn);
  void step(std::uint64_t monotonic_us, std::uint64_t schedule_us);
  void end_process(std::uint64_t monotonic_us, bool power);

  // Injects one fault and returns its name.
  std::string disturb(std::uint64_t schedule_us);
  void heal();

  [[nodiscard]] testing::FaultFileSystem& files() { return files_; }
  [[nodiscard]] bool has_flipped_bits() const { return has_flipped_bits_; }

 private:
  std::string damage_a_file();
  std::string put_back_a_copy();
  void remove_all();

  testing::Random random_;
  const std::uint64_t interval_us_;
  const std::uint64_t backlog_;
  const std::uint64_t keep_ms_;
  testing::FaultFileSystem files_;
  std::unique_ptr<replica::ArchiveFeed> feed_;
  std::unique_ptr<replica::Archiver> archiver_;
  std::uint64_t hangs_until_us_ = 0;
  std::uint64_t full_until_us_ = 0;
  std::map<std::string, std::string> copy_;  // a copy of all files from an earlier time
  bool has_flipped_bits_ = false;
};

}  // namespace redraft::sim
