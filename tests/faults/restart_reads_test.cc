// A restart reads each file at most once, and skips the log segments that the snapshot covers.

#include "tests/faults/storage_kit.h"
#include "wal/piece.h"

namespace redraft::replica {
namespace {

// Entries 1 to 100 of 30 KB in segments of 256 KB, with snapshots at 30 and 80. The vote is in the first segment.
class RestartReads : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kSegmentBytes = 256 << 10;
  static constexpr raft::HardState kVote{raft::Term{2}, raft::NodeId{3}};

  void SetUp() override {
    ASSERT_TRUE(restart().ok());
    vote(*storage_, 1, 1);
    first_vote_file_ = files_.content("/d/vote");
    vote(*storage_, 2, 3);
    write_entries(1, 100, 2);
    save(30, 2);
    save(80, 2);
  }

  Status restart() {
    storage_.reset();
    files_.kill();
    files_.reset_counts();
    feed_ = std::make_unique<ArchiveFeed>(0);
    feed_->keep_from(~std::uint64_t{0});
    const Storage::Options options{.node = 1, .segment_size = kSegmentBytes, .has_peers = true, .archive = feed_.get()};
    storage_ = Storage::open(files_, "/d", options).value();
    auto recovered = storage_->recover([](std::uint64_t, std::uint64_t) {});
    if (!recovered) return recovered.error();
    restored_ = std::move((*recovered)->restored);
    return Done{};
  }

  void write_entries(std::uint64_t first, std::uint64_t last, std::uint64_t term) {
    for (std::uint64_t index = first; index <= last; ++index) {
      DiskRequest request;
      raft::Entry& entry = request.raft.entries.emplace_back(entry_of(index, term));
      entry.payload = SharedBytes::copy_of(std::string(entry.payload.view()) + std::string(30'000, '-'));
      entry.payload_crc = crc32c(entry.payload.view());
      execute(*storage_, std::move(request));
    }
  }

  void save(std::uint64_t index, std::uint64_t term, bool with_unknown_chunk = false) {
    std::vector<BulkRequest> requests =
        snapshot_requests({raft::LogIndex{index}, raft::Term{term}, configuration_of(3)});
    if (with_unknown_chunk) requests[1].chunk_kind = 99;
    SnapshotFiles snapshots(files_, storage_->snapshot_directory());
    for (BulkRequest& request : requests) EXPECT_FALSE(snapshots.execute(std::move(request)).error);
  }

  std::string newest_snapshot() { return snapshot::list_snapshots(files_, "/d/snapshot")->front().path; }

  // Returns an empty string if the entry's segment was deleted.
  std::string segment_with(std::uint64_t index) {
    const std::string needle = std::to_string(index) + "/2.";
    for (const std::string& path : files_.paths()) {
      if (path.ends_with(".wal") && files_.content(path).find(needle) != std::string::npos) return path;
    }
    return {};
  }

  void expect_intact(std::uint64_t snapshot) {
    EXPECT_EQ(restored_.snapshot.index.value, snapshot);
    EXPECT_EQ(restored_.entries.size(), 100 - snapshot);
    EXPECT_EQ(restored_.hard_state, kVote);
    EXPECT_TRUE(restored_.may_vote);
  }

  void compact() {
    DiskRequest request;
    request.bounds = LogBounds{.tail_bytes = 0, .tail_entries = 0};
    request.release_below = raft::LogIndex{};
    execute(*storage_, std::move(request));
  }

  testing::FaultFileSystem files_;
  std::unique_ptr<ArchiveFeed> feed_;
  std::unique_ptr<Storage> storage_;
  raft::Restored restored_;
  std::string first_vote_file_;
};

TEST_F(RestartReads, OnlyTheNewestSegmentTwiceAndOnlyTheHeadsOfCoveredSegments) {
  ASSERT_TRUE(restart().ok());
  expect_intact(80);
  EXPECT_LE(files_.bytes_read(newest_snapshot()), files_.content(newest_snapshot()).size() + 64);
  for (const std::uint64_t index : {20, 40, 70}) EXPECT_LT(files_.bytes_read(segment_with(index)), 5000U) << index;
  for (const std::uint64_t index : {80, 90}) {
    EXPECT_LT(files_.bytes_read(segment_with(index)), kSegmentBytes * 5 / 4) << index;
  }
  EXPECT_LT(files_.bytes_read(segment_with(100)), kSegmentBytes * 9 / 4);
}

TEST_F(RestartReads, TheArchiveIsOfferedTheSkippedSegments) {
  const std::vector<wal::Piece> before = feed_->offer().pieces;
  ASSERT_TRUE(restart().ok());
  const std::vector<wal::Piece> after = feed_->offer().pieces;
  ASSERT_EQ(after.size(), before.size());
  for (std::size_t i = 0; i < after.size(); ++i) {
    EXPECT_EQ(std::pair(after[i].path, after[i].end), std::pair(before[i].path, before[i].end));
  }
}

// Row 9
TEST_F(RestartReads, CompactionKeepsTheSkippedLogAfterTheOlderSnapshot) {
  ASSERT_TRUE(restart().ok());
  compact();
  EXPECT_EQ(feed_->offer().pieces.front().path, segment_with(31));
  files_.flip_bit(newest_snapshot(), files_.content(newest_snapshot()).size() / 2 * 8);
  ASSERT_TRUE(restart().ok());
  expect_intact(30);
}

TEST_F(RestartReads, ALostVoteFileIsRecoveredFromACoveredSegment) {
  for (const bool compacts : {false, true}) {
    ASSERT_TRUE(restart().ok());
    if (compacts) compact();
    files_.set_content("/d/vote", std::string(8192, 'x'));
    ASSERT_TRUE(restart().ok());
    expect_intact(80);
  }
}

// Row 15
TEST_F(RestartReads, AnOutdatedVoteFileIsNotTrusted) {
  const std::string second_vote_file = files_.content("/d/vote");
  files_.set_content("/d/vote", first_vote_file_);
  ASSERT_TRUE(restart().ok());
  expect_intact(80);

  // The node catches up with entries of term 2 in term 3, so the snapshot's term does not reveal the outdated file.
  vote(*storage_, 3, 2);
  write_entries(101, 130, 2);
  write_entries(131, 131, 3);
  save(130, 2);
  files_.set_content("/d/vote", second_vote_file);
  ASSERT_TRUE(restart().ok());
  EXPECT_EQ(restored_.hard_state.term, raft::Term{3});
  EXPECT_FALSE(restored_.may_vote);
}

// Row 20: falling back to the older snapshot would delete this one.
TEST_F(RestartReads, AnIntactSnapshotThatCannotBeLoadedIsKept) {
  save(90, 2, true);
  const std::string path = newest_snapshot();
  EXPECT_FALSE(restart().ok());
  EXPECT_TRUE(files_.exists(path));
}

}  // namespace
}  // namespace redraft::replica
