// A data directory whose log is hidden or gone (storage-faults row 16) must never be mistaken for a new node.

#include <map>

#include "tests/faults/storage_kit.h"

namespace redraft::replica {
namespace {

using testing::FaultFileSystem;

std::map<std::string, std::string> take_log_away(FaultFileSystem& files) {
  std::map<std::string, std::string> taken;
  for (const std::string& path : files.paths()) {
    if (path.find("/wal/") == std::string::npos) continue;
    taken[path] = files.content(path);
    files.remove_silently(path);
  }
  EXPECT_FALSE(taken.empty());
  return taken;
}

void live(FaultFileSystem& files, bool has_peers) {
  Started node = start(files, has_peers);
  ASSERT_FALSE(node.refused);
  vote(*node.storage, 1, 1);
  append(*node.storage, 1, 3, 1);
}

TEST(LostLog, ASingleNodeRefusesToStartAndChangesNothing) {
  for (const std::string also : {"", "/d/vote", "/d/extent"}) {
    FaultFileSystem files;
    live(files, false);
    files.kill();
    const auto log = take_log_away(files);
    const std::string other = also.empty() ? "" : files.content(also);
    if (!also.empty()) files.remove_silently(also);
    for (int i = 0; i < 2; ++i) {
      const Started node = start(files, false, 2);
      ASSERT_TRUE(node.refused) << also;
      EXPECT_EQ(node.refused->code, ErrorCode::kCorrupt);
      EXPECT_NE(node.refused->message.find("/d/wal"), std::string::npos) << node.refused->message;
    }
    for (const auto& [path, content] : log) files.set_content(path, content);
    if (!also.empty()) files.set_content(also, other);
    const Started node = start(files, false, 3);
    ASSERT_FALSE(node.refused) << node.refused->message;
    EXPECT_EQ(node.recovered->restored.entries.size(), 3U);
  }
}

TEST(LostLog, ANodeWithPeersIsRepairedAfterACrashAtAnyPointOfStartup) {
  for (std::uint64_t stop = 0; stop < 60; ++stop) {
    FaultFileSystem files;
    live(files, true);
    files.kill();
    take_log_away(files);
    if (stop > 0) {
      files.stop_at_change(stop);
      static_cast<void>(start(files, true, 2));
      files.crash(stop);
    }
    const Started node = start(files, true, 3);
    ASSERT_FALSE(node.refused) << node.refused->message;
    EXPECT_FALSE(node.recovered->restored.may_vote) << stop;
    EXPECT_EQ(node.recovered->restored.hard_state.term, raft::Term{1});
  }
}

TEST(LostLog, TheFirstStartSurvivesACrashAtAnyPoint) {
  for (std::uint64_t stop = 1; stop < 60; ++stop) {
    FaultFileSystem files;
    files.stop_at_change(stop);
    static_cast<void>(start(files, false));
    files.crash(stop);
    const Started node = start(files, false, 2);
    ASSERT_FALSE(node.refused) << stop << ": " << node.refused->message;
    EXPECT_TRUE(node.recovered->restored.may_vote);
  }
}

TEST(LostLog, AFullDiskAtTheFirstStartIsNotTakenForALostLog) {
  for (const bool has_peers : {false, true}) {
    FaultFileSystem files;
    files.set_capacity(11000);  // enough for the identity file, but not for a segment
    {
      const Started node = start(files, has_peers);
      ASSERT_FALSE(node.refused) << node.refused->message;
      files.set_capacity(std::nullopt);
      std::vector<DiskRequest> requests(1);
      requests[0].bootstrap = ClusterId{1};
      ASSERT_TRUE(node.storage->execute(std::move(requests)).ok());
    }
    files.kill();
    const Started node = start(files, has_peers, 2);
    ASSERT_FALSE(node.refused) << node.refused->message;
    EXPECT_EQ(node.recovered->identity.cluster_id, ClusterId{1});
    EXPECT_TRUE(node.recovered->restored.may_vote);
  }
}

}  // namespace
}  // namespace redraft::replica
