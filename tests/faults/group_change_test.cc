#include <gtest/gtest.h>

#include "tests/faults/storage_kit.h"

namespace redraft::replica {
namespace {

// A power cut at any point leaves either the old group's log under the old identity, or no log under the new one.
TEST(StorageGroupChange, IsAtomicUnderPowerCuts) {
  testing::FaultFileSystem original;
  wal::Identity next;
  {
    Started node = start(original, false);
    DiskRequest bootstrap;
    bootstrap.bootstrap = ClusterId{1};
    execute(*node.storage, std::move(bootstrap));
    vote(*node.storage, 5, 1);
    append(*node.storage, 1, 30, 5);
    next = {.cluster_id = {2}, .node_id = 4, .incarnation = 99, .boot = 2, .claimed_node = 1};
  }
  bool completed = false;
  for (std::uint64_t cut = 1; !completed; ++cut) {
    const std::unique_ptr<testing::FaultFileSystem> files = original.clone();
    {
      const Started node = start(*files, false);
      files->stop_at_change(cut);
      std::vector<DiskRequest> requests(1);
      requests[0].change_group = next;
      completed = node.storage->execute(std::move(requests)).ok() && !files->stopped();
    }
    files->crash(cut);
    const Started node = start(*files, false);
    ASSERT_FALSE(node.refused) << "cut " << cut << ": " << node.refused->message;
    const bool moved = node.recovered->identity.cluster_id == next.cluster_id;
    EXPECT_TRUE(moved || !completed);
    EXPECT_EQ(node.recovered->identity.node_id, moved ? 4U : 1U) << cut;
    EXPECT_EQ(node.recovered->identity.boot, 3U) << cut;
    EXPECT_EQ(node.recovered->restored.entries.size(), moved ? 0U : 30U) << cut;
    EXPECT_EQ(node.recovered->restored.hard_state.term.value, moved ? 0U : 5U) << cut;
    EXPECT_TRUE(node.recovered->restored.may_vote) << cut;
  }
}

}  // namespace
}  // namespace redraft::replica
