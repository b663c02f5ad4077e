// Tests the log's disk usage. It must stay within its bounds whatever is written, and shrink when the disk is full.

#include <algorithm>

#include "tests/faults/storage_kit.h"

namespace redraft::replica {
namespace {

using testing::FaultFileSystem;

constexpr LogBounds kBounds{.bytes = 64 << 10, .tail_bytes = 8 << 10, .tail_entries = 1000};

std::uint64_t log_size(const FaultFileSystem& files) {
  std::uint64_t size = 0;
  for (const std::string& path : files.paths()) {
    if (path.find("/wal/") != std::string::npos) size += files.content(path).size();
  }
  return size;
}

// A node that writes, and takes snapshots when they are due.
class Writer {
 public:
  explicit Writer(FaultFileSystem& files, const LogBounds& bounds = kBounds) : files_(files), bounds_(bounds) {
    node_ = start(files, false);
    DiskRequest request;
    request.bounds = bounds;
    request.release_below = raft::LogIndex{};
    execute(*node_.storage, std::move(request));
    snapshots_ = std::make_unique<SnapshotFiles>(files, node_.storage->snapshot_directory());
  }

  void write(std::uint64_t count) {
    for (std::uint64_t i = 0; i < count; ++i) {
      append(*node_.storage, ++last_, 1, 1);
      since_ += entry_size_on_disk(entry_of(last_, 1).payload.size());
      EXPECT_TRUE(node_.storage->idle().ok());
      most_ = std::max(most_, log_size(files_));
      if (since_ >= bounds_.snapshot_interval()) take_snapshot();
    }
  }

  void take_snapshot() {
    since_ = 0;
    for (BulkRequest& request : snapshot_requests({raft::LogIndex{last_}, raft::Term{1}, configuration_of(1)})) {
      ASSERT_FALSE(snapshots_->execute(std::move(request)).error);
    }
    DiskRequest taken;
    taken.snapshot_taken = raft::LogIndex{last_};
    execute(*node_.storage, std::move(taken));
    release();
  }

  void release(bool make_room = false) {
    DiskRequest request;
    request.release_below = raft::LogIndex{last_ - std::min(last_, bounds_.tail_entries) + 1};
    request.make_room = make_room;
    execute(*node_.storage, std::move(request));
  }

  [[nodiscard]] std::uint64_t most() const { return most_; }
  [[nodiscard]] std::uint64_t last() const { return last_; }
  [[nodiscard]] Storage& storage() { return *node_.storage; }

 private:
  FaultFileSystem& files_;
  LogBounds bounds_;
  Started node_;
  std::unique_ptr<SnapshotFiles> snapshots_;
  std::uint64_t last_ = 0;
  std::uint64_t since_ = 0;
  std::uint64_t most_ = 0;
};

// The bounds include the log kept for two snapshots, headers, preallocated segments and segments kept for reuse.
TEST(LogBounds, HoldUnderContinuousWrites) {
  FaultFileSystem files;
  Writer writer(files);
  writer.write(1000);
  EXPECT_LE(writer.most(), kBounds.bytes);
  EXPECT_GT(writer.most(), kBounds.bytes / 2);
}

TEST(LogBounds, GrowWithTheDataUnlessTheyAreSet) {
  constexpr std::uint64_t kGB = 1'000'000'000;
  Values values;
  for (const std::uint64_t data : {kGB, 20 * kGB}) {
    EXPECT_GE(log_bounds(values, data).grown_within(1000 * kGB).snapshot_interval(), data / 10 * 9);
    EXPECT_EQ(log_bounds(values, data).grown_within(kGB).bytes, kGB);
    EXPECT_EQ(log_bounds(values, data).grown_within(0).bytes, log_bounds(values).bytes);
  }
  EXPECT_EQ(log_bounds(values, 1000).grown_within(1000 * kGB), log_bounds(values));
  values.snapshot_log_bytes_is_set = true;
  EXPECT_EQ(log_bounds(values, 20 * kGB).grown_within(1000 * kGB), log_bounds(values));
}

TEST(LogBounds, GrowthLeavesRoomForThreeSnapshots) {
  for (std::uint64_t disk = 0; disk < 12000; disk += 100) {
    EXPECT_LE(log_room(1000, disk), disk > 3000 ? (disk - 3000) / 2 : 0) << disk;
  }
}

// Row 9: if the newest snapshot is corrupt, the previous snapshot and the log are enough to recover.
TEST(LogBounds, KeepTheLogOfThePreviousSnapshot) {
  FaultFileSystem files;
  Writer writer(files);
  writer.write(600);
  writer.take_snapshot();
  const std::uint64_t last = writer.last();
  files.kill();
  const auto snapshots = snapshot::list_snapshots(files, "/d/snapshot");
  ASSERT_EQ(snapshots->size(), 2U);
  files.flip_bit(snapshots->front().path, 800);
  const Started node = start(files, false, 2);
  ASSERT_FALSE(node.refused) << node.refused->message;
  EXPECT_EQ(node.recovered->restored.entries.back().index.value, last);
}

TEST(LogBounds, CanBeChangedAtRunTime) {
  FaultFileSystem files;
  LogBounds wide = kBounds;
  wide.bytes = 1 << 20;
  Writer writer(files, wide);
  for (int i = 0; i < 2; ++i) {
    writer.write(300);
    writer.take_snapshot();
  }
  ASSERT_GT(log_size(files), kBounds.bytes);
  DiskRequest request;
  request.bounds = kBounds;
  request.release_below = raft::LogIndex{};
  execute(writer.storage(), std::move(request));
  EXPECT_LE(log_size(files), kBounds.bytes);
}

// Row 7: all segments that are not needed are deleted, and the entries after the newest snapshot are kept.
TEST(LogBounds, AFullDiskDeletesAllOptionalSegments) {
  FaultFileSystem files;
  Writer writer(files);
  writer.write(600);
  writer.take_snapshot();
  writer.write(5);
  writer.release(true);
  EXPECT_LE(log_size(files), 3U * 4096);
  const std::uint64_t last = writer.last();
  files.kill();
  const Started node = start(files, false, 2);
  ASSERT_FALSE(node.refused) << node.refused->message;
  EXPECT_EQ(node.recovered->restored.entries.size(), 5U);
  EXPECT_EQ(node.recovered->restored.entries.back().index.value, last);
}

// If there is no space for a new segment but the log can be compacted, writes continue without an error.
TEST(LogBounds, AFullDiskTriggersCompaction) {
  FaultFileSystem files;
  Writer writer(files);
  writer.write(300);
  std::uint64_t used = 0;
  for (const std::string& path : files.paths()) used += files.content(path).size();
  files.set_capacity(used + 20000);
  writer.write(600);
  EXPECT_FALSE(writer.storage().stalled());
}

}  // namespace
}  // namespace redraft::replica
