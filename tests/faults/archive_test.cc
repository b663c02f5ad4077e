// The archive of a node's log and snapshots (docs/operate/backup.md), on a file system in memory.

#include <gmock/gmock.h>

#include <map>

#include "server/replica/disk/archive/archive.h"
#include "tests/faults/archiving_node.h"

namespace redraft::replica {
namespace {

using testing::FaultFileSystem;
using Node = ArchivingNode;
using ::testing::HasSubstr;

RestoreTarget to_index(std::uint64_t index) {
  return {.index = raft::LogIndex{index}, .time_ms = {}};
}
RestoreTarget to_time(std::uint64_t time_ms) {
  return {.index = {}, .time_ms = time_ms};
}

// Writes entries 1 to 169 and takes two snapshots. Two of the entries are overwritten by leaders of later terms.
void live(Node& node) {
  node.write(1, 30, 1);
  node.take_snapshot();
  node.write(31, 40, 1);
  node.step_without_quorum();
  node.write(40, 87, 2);
  node.step_without_quorum();
  node.write(87, 100, 4);
  node.take_snapshot();
  node.write(101, 169, 4);
  node.step();
}

Result<RestoredPoint> restore_into(FileSystem& files, const RestoreTarget& target, FileSystem& disk) {
  const Result<std::string> folder = find_archive(files, kArchive, target);
  if (!folder) return folder.error();
  auto cluster = NewCluster::begin(disk, "/r", {7});
  if (!cluster) return cluster.error();
  Result<RestoredPoint> moment = restore_archive(files, *folder, target, **cluster);
  if (!moment) return moment;
  const Result<std::string> id = (*cluster)->finish();
  return id ? moment : id.error();
}

// Restores the archive into a new directory and returns the restored index. Checks that the directory has the node's
// entries or, if the restore failed, no identity file.
Result<std::uint64_t> restore(FileSystem& files, const RestoreTarget& target, const Node& node) {
  FaultFileSystem disk;
  const Result<RestoredPoint> moment = restore_into(files, target, disk);
  EXPECT_EQ(disk.exists("/r/identity"), moment.ok());
  if (!moment) return moment.error();
  const auto storage = Storage::open(disk, "/r", {.segment_size = 4096}).value();
  const auto recovered = storage->recover([](std::uint64_t, std::uint64_t) {}).value();
  const raft::Restored& restored = recovered->restored;
  EXPECT_TRUE(recovered->warnings.empty());
  EXPECT_EQ(restored.snapshot.index + restored.entries.size(), moment->index);
  for (const raft::Entry& entry : restored.entries) {
    EXPECT_EQ(entry.payload_crc, node.entry(entry.index.value).payload_crc) << entry.index.value;
  }
  return moment->index.value;
}

ArchiveReport check(FileSystem& files) {
  return report_archive(files, find_archive(files, kArchive).value()).value();
}

std::string indexes_of(const std::vector<RestorableRange>& ranges) {
  std::string text;
  for (const RestorableRange& range : ranges) {
    text += (text.empty() ? "" : " ") + std::to_string(range.first_index) + "-" + std::to_string(range.last_index);
  }
  return text;
}

// Checks that the archiver's status, --check and a restore all find the archive healthy. Returns the restorable index
// ranges, like "1-40 90-120".
std::string expect_healthy(FileSystem& files, const Node& node) {
  EXPECT_EQ(node.view().error, "");
  EXPECT_FALSE(node.view().starting);
  EXPECT_EQ(node.view().behind_bytes, 0U);
  const ArchiveReport report = check(files);
  EXPECT_EQ(report.damage, std::vector<std::string>{});
  EXPECT_EQ(indexes_of(report.ranges), indexes_of(node.view().ranges));
  const Result<std::uint64_t> newest = restore(files, {}, node);
  EXPECT_EQ(newest ? std::to_string(*newest) : newest.error().message, std::to_string(node.last()));
  return indexes_of(report.ranges);
}

std::map<std::string, std::string> files_in(const FaultFileSystem& files, const std::string& directory) {
  std::map<std::string, std::string> found;
  for (const std::string& path : files.paths()) {
    if (path.starts_with(directory + "/")) found[path] = files.content(path);
  }
  return found;
}

void replace(FaultFileSystem& files, const std::string& directory, const std::map<std::string, std::string>& copy) {
  for (const auto& [path, content] : files_in(files, directory)) files.remove_silently(path);
  for (const auto& [path, content] : copy) files.set_content(path, content);
}

// Returns a copy of the data directory at entry 20. The node then continues to entry 60, and archives a snapshot.
std::map<std::string, std::string> copy_directory_then_write_more(const FaultFileSystem& files, Node& node) {
  node.write(1, 20, 1);
  auto copy = files_in(files, "/d");
  node.write(21, 60, 1);
  node.take_snapshot();
  node.step();
  return copy;
}

// Writes what a release with archive format 1 would have archived of the node's log.
void archive_in_format_1(FaultFileSystem& files, const Node& node) {
  const std::string folder = kArchive + "/" + node.offer().name;
  ASSERT_TRUE(files.make_directories(folder).ok());
  for (const wal::Piece& piece : node.offer().pieces) {
    const std::string name = wal::piece_name(piece.segment, piece.end);
    files.set_content(folder + "/" + name, files.content(piece.path).substr(0, piece.end));
    files.set_content(folder + "/newest", name + "\n");
  }
}

TEST(Archive, RestoresEveryIndexAndTime) {
  FaultFileSystem files;
  Node node(files);
  live(node);
  EXPECT_EQ(expect_healthy(files, node), "1-169");
  for (const std::uint64_t index : {1, 2, 29, 30, 31, 39, 40, 41, 86, 87, 88, 99, 100, 101, 168, 169}) {
    EXPECT_EQ(restore(files, to_index(index), node).value(), index);
    EXPECT_EQ(restore(files, to_time(index), node).value(), index);
  }
  for (const RestoreTarget& outside : {to_index(0), to_time(0), to_index(170), to_time(170)}) {
    const Error error = restore(files, outside, node).error();
    EXPECT_EQ(error.code, ErrorCode::kInvalid);
    EXPECT_THAT(error.message, HasSubstr("Restorable from 1970-01-01T00:00:00.001Z (index 1) to"));
  }
}

TEST(Archive, RestoresAnIdleClusterUpToTheLastConfirmedTime) {
  FaultFileSystem files;
  Node node(files);
  live(node);
  node.step(5000);
  node.restart();
  node.step_without_quorum();
  EXPECT_EQ(node.view().ranges.back().last_ms, 5000U);
  EXPECT_EQ(restore(files, to_time(5000), node).value(), 169U);
  EXPECT_FALSE(restore(files, to_time(5001), node).ok());
}

TEST(Archive, WritesEachEntryOnce) {
  FaultFileSystem files;
  Node node(files);
  std::map<std::string, std::string> uploaded;
  for (std::uint64_t index = 1; index <= 30; ++index) {
    node.write(index, index, 1);
    if (index % 10 == 0) node.restart();
    node.archive();
    uploaded.merge(files_in(files, kArchive));
  }
  uploaded.erase(node.view().folder + "/newest");
  std::size_t bytes = 0;
  for (const auto& [path, content] : uploaded) {
    bytes += content.size();
    EXPECT_EQ(files.content(path), content);
  }
  EXPECT_LT(bytes, 30 * (node.entry(1).payload.size() + 60));
  EXPECT_EQ(expect_healthy(files, node), "1-30");
}

TEST(Archive, CheckNamesAnyCorruptOrMissingFileAndNoRestoreIsWrong) {
  FaultFileSystem files;
  Node node(files);
  live(node);
  for (const auto& [path, content] : files_in(files, kArchive)) {
    const std::string name = path.substr(path.rfind('/') + 1);
    for (int change = 0; change < 4; ++change) {
      SCOPED_TRACE(name + " " + std::to_string(change));
      const auto copy = files.clone();
      if (change == 0) copy->remove_silently(path);
      if (change == 1) copy->set_content(path, content.substr(0, content.size() - 1));
      if (change >= 2) copy->flip_bit(path, change == 2 ? 67 : content.size() * 4);
      const bool spare = change == 0 && name.starts_with("snapshot-000000000000001e");
      const std::vector<std::string> damage = check(*copy).damage;
      if (!spare) {
        EXPECT_THAT(damage, ::testing::Contains(HasSubstr(name.substr(0, 16))));
      }
      if (change != 0) continue;
      const Result<std::uint64_t> newest = restore(*copy, {}, node);
      EXPECT_TRUE(!newest || *newest == 169);
    }
  }
}

TEST(Archive, ARestoreFallsBackToAnOlderSnapshot) {
  FaultFileSystem files;
  Node node(files);
  live(node);
  const std::string newest = snapshot::list_snapshots(files, node.view().folder)->front().path;
  files.flip_bit(newest, (files.content(newest).size() - 60) * 8);
  FaultFileSystem disk;
  EXPECT_THAT(restore_into(files, {}, disk)->warnings, ::testing::ElementsAre(HasSubstr(newest)));
  EXPECT_EQ(restore(files, {}, node).value(), 169U);
}

TEST(Archive, TheNodeNoticesAnyCorruptOrMissingFileAndCopiesItAgainIfItCan) {
  FaultFileSystem original;
  Node first(original);
  live(first);
  for (const auto& [path, content] : files_in(original, kArchive)) {
    for (int change = 0; change < 3; ++change) {
      SCOPED_TRACE(path + " " + std::to_string(change));
      FaultFileSystem files;
      Node node(files);
      live(node);
      if (change == 0) files.remove_silently(path);
      if (change == 1) files.flip_bit(path, content.size() * 4);
      if (change == 2) files.spoil(path, content.size() / 2, 1);
      node.archive();
      node.archive();
      const std::string ranges = expect_healthy(files, node);
      const auto log = parse_archived_log_name(path.substr(path.rfind('/') + 1));
      EXPECT_THAT(ranges, ::testing::EndsWith(log && log->first <= 100 ? "-169" : "1-169"));
      EXPECT_EQ(node.view().lost_files, path.ends_with("newest") ? 0U : 1U);
    }
  }
}

TEST(Archive, RefillsAnEmptiedOrOutdatedVolume) {
  for (const bool emptied : {true, false}) {
    for (const bool restarts : {true, false}) {
      FaultFileSystem files;
      Node node(files);
      live(node);
      const auto copy = files_in(files, kArchive);
      for (const std::uint64_t first : {170, 220, 270}) {
        node.write(first, first + 49, 4);
        node.step();
        node.take_snapshot();
      }
      node.write(320, 325, 4);
      node.step();
      replace(files, kArchive, emptied ? decltype(copy)() : copy);
      if (restarts) node.restart();
      node.step();
      EXPECT_EQ(expect_healthy(files, node), emptied ? "319-325" : "1-169 319-325");
    }
  }
}

// The node restarts with a corrupt record, and its peers send the entries again.
TEST(Archive, ContinuesAfterAnyRepairOfTheLog) {
  for (const std::uint64_t archived : {0, 12, 15}) {
    for (std::uint64_t offset = 0; offset < 2400; offset += 170) {
      SCOPED_TRACE(std::to_string(archived) + " " + std::to_string(offset));
      FaultFileSystem files;
      Node node(files);
      node.write(1, archived, 1);
      node.step();
      node.write(archived + 1, 15, 1);
      files.flip_bit(node.offer().pieces.back().path, offset * 8);
      node.restart();
      node.step_without_quorum();
      node.write(node.last() + 1, 30, 1);
      node.step();
      EXPECT_EQ(expect_healthy(files, node), "1-30");
    }
  }
}

TEST(Archive, ASnapshotClosesTheGapThatCorruptionLeavesInARunningNodesLog) {
  for (const std::uint64_t last : {4, 6}) {
    FaultFileSystem files;
    Node node(files);
    node.write(1, 2, 1);
    node.step();
    node.write(3, 4, 1);
    const wal::Piece piece = node.offer().pieces.back();
    node.write(5, last, 1);
    files.flip_bit(piece.path, (piece.end - 100) * 8);
    node.step();
    EXPECT_THAT(node.view().error, HasSubstr("until the next snapshot"));
    EXPECT_GT(node.view().behind_bytes, 0U);
    node.archive();
    node.write(last + 1, 9, 1);
    node.step();
    EXPECT_EQ(expect_healthy(files, node), "1-2 " + std::to_string(last) + "-9");
  }
}

TEST(Archive, AsksForANewSnapshotWhenTheNodesOwnIsCorrupt) {
  FaultFileSystem files;
  Node node(files);
  node.install_snapshot(50, 1);
  const std::string path = snapshot::list_snapshots(files, "/d/snapshot")->front().path;
  files.flip_bit(path, files.content(path).size() * 4);
  node.step();
  EXPECT_THAT(node.said(), HasSubstr("Cannot archive " + path));
  EXPECT_NE(node.view().error, "");
  node.archive();
  EXPECT_EQ(expect_healthy(files, node), "50-50");
}

TEST(Archive, ReportsTheGapOfANodeThatCatchesUpBySnapshot) {
  FaultFileSystem files;
  Node node(files);
  node.write(1, 20, 1);
  node.step(25);
  node.step(25);
  node.install_snapshot(500, 2);
  node.write(501, 510, 2);
  node.step();
  EXPECT_EQ(expect_healthy(files, node), "1-20 500-510");
  EXPECT_THAT(node.said(), HasSubstr("has a gap: no point between 1970-01-01T00:00:00.025Z (index 20) and"));
  EXPECT_THAT(check(files).lines, ::testing::Contains(HasSubstr("Gap:")));
  EXPECT_EQ(restore(files, to_time(25), node).value(), 20U);
  EXPECT_EQ(restore(files, to_time(26), node).error().code, ErrorCode::kInvalid);
  EXPECT_EQ(restore(files, to_index(499), node).error().code, ErrorCode::kInvalid);
}

TEST(Archive, KeepsItsTimelineWhenACopyOfTheDirectoryCatchesUpWithTheSameEntries) {
  FaultFileSystem files;
  Node node(files);
  const auto copy = copy_directory_then_write_more(files, node);
  replace(files, "/d", copy);
  node.restart();
  node.step_without_quorum();
  node.write(21, 70, 1);
  node.archive();
  EXPECT_EQ(expect_healthy(files, node), "1-70");
  EXPECT_EQ(node.view().timeline, 1U);
}

// After starting from a copy of its directory, the node writes different entries with the same indexes and term. The
// test covers fewer entries than before, as many, and more.
TEST(Archive, BeginsANewTimelineWhenACopyOfTheDirectoryDiverges) {
  for (const std::uint64_t last : {20, 30, 60, 90}) {
    SCOPED_TRACE(last);
    FaultFileSystem files;
    Node node(files);
    const auto copy = copy_directory_then_write_more(files, node);
    const std::string old_folder = node.view().folder;
    const auto old_files = files_in(files, old_folder);
    replace(files, "/d", copy);
    node.restart();
    node.write(21, last, 1, 77);
    node.archive();
    node.restart();
    node.write(last + 1, 100, 2, 77);
    node.archive();
    EXPECT_EQ(expect_healthy(files, node), std::to_string(last) + "-100");
    EXPECT_EQ(node.view().folder, old_folder + "-timeline2");
    EXPECT_EQ(files_in(files, old_folder), old_files);
    EXPECT_EQ(check(files).lines.front(), "Earlier timeline, not checked: " + old_folder);
    EXPECT_EQ(restore(files, to_time(10), node).value(), 10U);
  }
}

// Without appendfsync always, a leader can overwrite entries that this node has seen committed. The node's log files
// then contain both versions of those entries.
TEST(Archive, BeginsOneNewTimelineWhenCommittedEntriesAreOverruled) {
  FaultFileSystem files;
  Node node(files);
  node.write(1, 20, 1);
  node.step();
  node.write(15, 16, 2);
  node.archive();
  node.restart();
  node.write(17, 25, 2);
  node.archive();
  EXPECT_EQ(expect_healthy(files, node), "16-25");
  EXPECT_EQ(node.view().timeline, 2U);
}

TEST(Archive, DeletesWhatTheRetentionDoesNotNeed) {
  FaultFileSystem files;
  Node node(files, {.keep_ms = 71});
  live(node);
  EXPECT_EQ(expect_healthy(files, node), "1-169");
  node.write(170, 171, 4);
  node.take_snapshot();
  node.step();
  const auto kept = files_in(files, kArchive);
  node.restart();
  node.archive();
  EXPECT_EQ(expect_healthy(files, node), "100-171");
  EXPECT_EQ(files_in(files, kArchive), kept);
  EXPECT_FALSE(restore(files, to_index(99), node).ok());
  EXPECT_EQ(restore(files, to_index(101), node).value(), 101U);
}

TEST(Archive, ContinuesAnArchiveOfFormat1AcrossUpgradeAndRollback) {
  FaultFileSystem files;
  Node node(files, {.keep_ms = 100});
  node.write(1, 60, 1);
  archive_in_format_1(files, node);
  EXPECT_EQ(indexes_of(check(files).ranges), "1-60");
  FaultFileSystem disk;
  EXPECT_FALSE(restore_into(files, {}, disk)->certain);

  node.step();
  replace(files, kArchive, {});
  archive_in_format_1(files, node);
  node.take_snapshot();  // the node's log no longer begins with entry 1
  node.restart();
  node.write(61, 70, 1);
  node.step();
  EXPECT_EQ(node.view().error, "");
  EXPECT_EQ(indexes_of(check(files).ranges), "1-70");
  for (const std::uint64_t index : {5, 59, 70}) EXPECT_EQ(restore(files, to_index(index), node).value(), index);

  node.write(71, 80, 1);
  archive_in_format_1(files, node);
  EXPECT_EQ(restore(files, {}, node).value(), 80U);

  node.restart();
  node.write(81, 90, 1);
  node.take_snapshot();
  node.step();
  node.write(91, 200, 1);
  node.take_snapshot();
  node.step();
  EXPECT_EQ(expect_healthy(files, node), "90-200");
  EXPECT_TRUE(wal::list_pieces(files, node.view().folder)->empty());
}

TEST(Archive, ContinuesAfterAnyFailedOperationOrPowerCut) {
  for (std::uint64_t nth = 1; nth < 36; ++nth) {
    SCOPED_TRACE(nth);
    FaultFileSystem files;
    Node node(files);
    node.write(1, 20, 1);
    node.take_snapshot();
    const bool power_cut = nth % 2 == 0;
    power_cut ? files.stop_at_change(nth / 2) : files.fail_change(nth / 2 + 1, testing::Fault::kIo);
    node.step();
    EXPECT_NE(node.view().error, "");
    if (power_cut) {
      files.crash(nth);
      node.restart();
    }
    node.write(21, 40, 1);
    node.step();
    EXPECT_EQ(expect_healthy(files, node), "1-40");
  }
}

TEST(Archive, ReportsAVolumeThatHangs) {
  FaultFileSystem files;
  Node node(files);
  live(node);
  node.let_archiver_hang(20);
  EXPECT_EQ(node.view().error, "a file operation has been blocked for 20 seconds");
  node.step();
  expect_healthy(files, node);
}

TEST(Archive, AnInterruptedRestoreCannotBeStarted) {
  FaultFileSystem archive;
  Node node(archive);
  live(node);
  for (std::uint64_t nth = 1; nth < 60; ++nth) {
    FaultFileSystem disk;
    disk.stop_at_change(nth);
    const bool finished = restore_into(archive, {}, disk).ok();
    disk.crash(nth);
    const auto storage = Storage::open(disk, "/r", {.segment_size = 4096});
    if (finished) {
      ASSERT_TRUE(storage.ok());
    } else if (storage) {
      // The directory must contain either nothing of the restore or all of it.
      const bool all = (*storage)->identity().cluster_id != ClusterId{};
      const auto recovered = (*storage)->recover([](std::uint64_t, std::uint64_t) {});
      ASSERT_TRUE(recovered.ok());
      const raft::Restored& restored = (*recovered)->restored;
      EXPECT_EQ(restored.snapshot.index.value + restored.entries.size(), all ? 169U : 0U) << nth;
    }
  }
}

// Avoiding a full disk (storage-faults row 7) has priority over archiving: once the backlog limit is exceeded, log
// segments are deleted even if they are not archived.
TEST(Archive, DelaysLogCompactionUpToTheBacklogLimit) {
  FaultFileSystem files;
  Node node(files, {.backlog = 80 << 10});
  node.write(1, 10, 1);
  files.fail_always(testing::Operation::kCreate, testing::Fault::kIo, kArchive);
  node.step();
  EXPECT_THAT(node.said(), HasSubstr("Archiving has failed"));
  EXPECT_NE(node.view().error, "");
  node.write(11, 100, 1);
  node.take_snapshot();
  EXPECT_EQ(node.view().lost_segments, 0U);
  node.write(101, 500, 1);
  node.take_snapshot();
  EXPECT_GT(node.view().lost_segments, 0U);
  files.clear_faults();
  node.write(501, 520, 1);
  node.step();
  EXPECT_THAT(node.said(), HasSubstr("too far behind"));
  EXPECT_EQ(expect_healthy(files, node), "500-520");
}

}  // namespace
}  // namespace redraft::replica
