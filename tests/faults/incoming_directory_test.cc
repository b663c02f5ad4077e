// A waiting node receives a restored directory while its disk fails, fills up or loses power.

#include "server/replica/disk/incoming_directory.h"

#include <gtest/gtest.h>

#include "base/crc32c.h"
#include "base/hex.h"
#include "raft/stored.h"
#include "server/replica/disk/storage.h"
#include "tests/base/fault_file_system.h"

namespace redraft::replica {
namespace {

using IncomingStep = IncomingDirectory::Step;
using testing::FaultFileSystem;

constexpr std::uint64_t kIncomingEntries = 3;

// Adds renames between directories, which FaultFileSystem does not model. A crash may leave both names, but never none.
class MovingFileSystem final : public FileSystem {
 public:
  explicit MovingFileSystem(FaultFileSystem& files) : files_(files) {}

  Status rename(const std::string& from, const std::string& to) override {
    const std::string folder = to.substr(0, to.rfind('/'));
    if (folder == from.substr(0, from.rfind('/'))) return files_.rename(from, to);
    if (Status running = files_.sync_directory(folder); !running) return running;
    files_.set_content(to, files_.content(from));
    return files_.remove(from);
  }
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    return files_.open(path, mode);
  }
  Status remove(const std::string& path) override { return files_.remove(path); }
  Status make_directories(const std::string& path) override { return files_.make_directories(path); }
  Result<std::vector<std::string>> list(const std::string& folder) override { return files_.list(folder); }
  Status sync_directory(const std::string& folder) override { return files_.sync_directory(folder); }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override { return files_.lock(path); }
  bool exists(const std::string& path) override { return files_.exists(path); }
  Result<std::uint64_t> free_bytes(const std::string& folder) override { return files_.free_bytes(folder); }

 private:
  FaultFileSystem& files_;
};

// Returns the steps that send and install the directory of node `node`.
std::vector<IncomingStep> steps_of_restore(std::uint64_t node = 1) {
  FaultFileSystem files;
  // NewCluster would write larger segments than this test can afford to copy for each crash.
  auto storage = Storage::open(files, "/r", {.node = node, .segment_size = 65536, .seed = 9});
  EXPECT_TRUE((*storage)->recover([](std::uint64_t, std::uint64_t) {}).ok());
  raft::Member self;
  self.id = raft::NodeId{node};
  self.incarnation = raft::Incarnation{9};
  self.voter = true;
  std::vector<DiskRequest> requests(1);
  requests[0].bootstrap = ClusterId{7};
  requests[0].raft.hard_state = raft::HardState{raft::Term{1}, {}};
  for (std::uint64_t index = 1; index <= kIncomingEntries; ++index) {
    raft::Entry& entry = requests[0].raft.entries.emplace_back();
    entry.index = raft::LogIndex{index};
    entry.term = raft::Term{1};
    entry.type = raft::EntryType::kConfiguration;
    entry.payload = SharedBytes::copy_of(raft::encode_configuration({to_hex(ClusterId{7}), {self}}));
    entry.payload_crc = crc32c(entry.payload.view());
  }
  EXPECT_TRUE((*storage)->execute(std::move(requests)).ok());
  std::vector<IncomingStep> steps{{IncomingStep::Kind::kBegin}};
  for (const std::string& path : files.paths()) {
    if (path != "/r/identity" && path != "/r/vote" && !path.starts_with("/r/wal/")) continue;
    const std::string bytes = files.content(path);
    steps.front().number += bytes.size();
    steps.push_back({IncomingStep::Kind::kWrite, 0, path.substr(3), bytes});
  }
  steps.push_back({IncomingStep::Kind::kVerify, 1, {}, "record"});
  steps.push_back({IncomingStep::Kind::kInstall, 0, {}, "record"});
  return steps;
}

Status run_incoming_steps(FileSystem& files, const std::vector<IncomingStep>& steps) {
  IncomingDirectory incoming(files, "/d");
  for (const IncomingStep& step : steps) {
    if (Status done = incoming.execute(step); !done) return done;
  }
  return Done{};
}

// Starts the node, and returns the number of its log entries.
Result<std::size_t> entries_after_start(FaultFileSystem& disk) {
  MovingFileSystem files(disk);
  auto storage = Storage::open(files, "/d", {.node = 1, .segment_size = 65536, .seed = 5});
  if (!storage) return storage.error();
  const auto recovered = (*storage)->recover([](std::uint64_t, std::uint64_t) {});
  if (!recovered) return recovered.error();
  const std::size_t entries = (*recovered)->restored.entries.size();
  EXPECT_EQ((*recovered)->identity.cluster_id != ClusterId{}, entries != 0);
  EXPECT_EQ(files.exists(std::string("/d") + IncomingDirectory::kInstalledRecord), entries != 0);
  EXPECT_EQ((*recovered)->repair, Repair::kNone);
  return entries;
}

TEST(IncomingDirectory, AfterACrashAtAnyPointTheNodeIsEmptyOrRestored) {
  const std::vector<IncomingStep> steps = steps_of_restore();
  bool stopped = true;
  for (std::uint64_t change = 1; stopped; ++change) {
    for (std::uint64_t seed = 0; seed < 4; ++seed) {
      SCOPED_TRACE(::testing::Message() << "change " << change << ", seed " << seed);
      FaultFileSystem files;
      ASSERT_TRUE(entries_after_start(files).ok());
      files.stop_at_change(change);
      const bool installed = run_incoming_steps(files, steps).ok();
      if (installed) static_cast<void>(entries_after_start(files));
      stopped = files.stopped();
      seed == 0 ? files.kill() : files.crash(change * 4 + seed);
      files.clear_faults();
      Result<std::size_t> entries = entries_after_start(files);
      ASSERT_TRUE(entries.ok()) << entries.error().message;
      if (*entries == 0 && !installed) {
        const bool verified = files.exists(std::string("/d") + IncomingDirectory::kVerifiedRecord);
        ASSERT_TRUE(run_incoming_steps(files, verified ? std::vector{steps.back()} : steps).ok());
        entries = entries_after_start(files);
      }
      ASSERT_TRUE(entries.ok()) << entries.error().message;
      ASSERT_EQ(*entries, kIncomingEntries);
    }
  }
}

TEST(IncomingDirectory, AFullDiskIsReportedAndGetsItsSpaceBack) {
  const std::vector<IncomingStep> steps = steps_of_restore();
  FaultFileSystem files;
  ASSERT_TRUE(entries_after_start(files).ok());
  const std::uint64_t used = files.used_bytes();
  files.set_capacity(used + 1000);
  EXPECT_EQ(run_incoming_steps(files, steps).error().code, ErrorCode::kNoSpace);
  files.set_capacity(std::nullopt);
  files.fail(testing::Operation::kWrite, 3, testing::Fault::kNoSpace);
  EXPECT_EQ(run_incoming_steps(files, steps).error().code, ErrorCode::kNoSpace);
  EXPECT_EQ(files.used_bytes(), used);
  const Status repeated = run_incoming_steps(files, steps);
  EXPECT_TRUE(repeated.ok()) << repeated.error().message;
}

TEST(IncomingDirectory, RefusesFilesThatAreIncompleteOrOfAnotherNode) {
  const std::vector<IncomingStep> steps = steps_of_restore();
  std::vector<std::vector<IncomingStep>> wrong{steps_of_restore(2)};
  for (std::size_t i = 0; i + 1 < steps.size(); ++i) {
    wrong.push_back(steps);
    wrong.back().erase(wrong.back().begin() + static_cast<std::ptrdiff_t>(i));
  }
  wrong.push_back(steps);
  wrong.back().back().bytes = "another record";
  for (const std::vector<IncomingStep>& attempt : wrong) {
    FaultFileSystem files;
    ASSERT_TRUE(entries_after_start(files).ok());
    EXPECT_FALSE(run_incoming_steps(files, attempt).ok());
    EXPECT_EQ(*entries_after_start(files), 0U);
  }
}

}  // namespace
}  // namespace redraft::replica
