// Tests appendfsync everysec and no, where writes are reported as done once the kernel has them.
#include "tests/faults/storage_kit.h"

namespace redraft::replica {
namespace {

using testing::FaultFileSystem;

void boot_machine(FaultFileSystem& files, const std::string& id) {
  EXPECT_TRUE(files.make_directories("/proc/sys/kernel/random").ok());
  files.set_content("/proc/sys/kernel/random/boot_id", id + "\n");
}

void append_lazily(Storage& storage, std::uint64_t first, std::uint64_t count) {
  for (std::uint64_t i = first; i < first + count; ++i) {
    DiskRequest request;
    request.raft.ticket = raft::Ticket{i};
    request.raft.entries.push_back(entry_of(i, 1));
    request.lazy = true;
    EXPECT_EQ(execute(storage, std::move(request)).ticket, raft::Ticket{i});
  }
}

std::uint64_t last_entry(const Started& node) {
  return node.recovered->restored.entries.empty() ? 0 : node.recovered->restored.entries.back().index.value;
}

TEST(Unsynced, AProcessCrashLosesNothing) {
  FaultFileSystem files;
  boot_machine(files, "a");
  {
    Started node = start(files, true);
    vote(*node.storage, 1, 1);
    append_lazily(*node.storage, 1, 9);
  }
  files.kill();
  const Started node = start(files, true, 2);
  ASSERT_FALSE(node.refused);
  EXPECT_TRUE(node.recovered->restored.may_vote);
  EXPECT_EQ(last_entry(node), 9U);
}

TEST(Unsynced, APowerLossIsRepairedByThePeers) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    FaultFileSystem files;
    boot_machine(files, "a");
    {
      Started node = start(files, true);
      append_lazily(*node.storage, 1, 5);
      DiskRequest request;
      request.raft.ticket = raft::Ticket{6};
      request.raft.hard_state = raft::HardState{raft::Term{1}, raft::NodeId{3}};
      request.lazy = true;
      execute(*node.storage, std::move(request));
      append_lazily(*node.storage, 6, 4);
    }
    files.crash(seed);
    boot_machine(files, "b");
    for (int starts = 0; starts < 2; ++starts) {
      const Started node = start(files, true, seed + 1);
      ASSERT_FALSE(node.refused) << node.refused->message;
      EXPECT_FALSE(node.recovered->restored.may_vote);
      EXPECT_EQ(node.recovered->repair, Repair::kUnsynced);
      EXPECT_GE(last_entry(node), 5U) << "a vote is synced, and with it what was before";
      EXPECT_EQ(node.recovered->restored.hard_state.voted_for, raft::NodeId{3});
    }
  }
}

TEST(Unsynced, ASyncedLogNeedsNoRepair) {
  for (const bool orderly : {false, true}) {
    FaultFileSystem files;
    boot_machine(files, "a");
    {
      Started node = start(files, true);
      append_lazily(*node.storage, 1, 5);
      if (orderly) {
        EXPECT_TRUE(node.storage->end().ok());
      } else {
        for (int seconds = 0; seconds < 2; ++seconds) execute(*node.storage, DiskRequest{});
      }
    }
    files.crash(1);
    boot_machine(files, "b");
    const Started node = start(files, true, 2);
    EXPECT_TRUE(node.recovered->restored.may_vote);
    EXPECT_EQ(last_entry(node), 5U);
  }
}

TEST(Unsynced, ASingleNodeContinuesWithTheEntriesItHas) {
  FaultFileSystem files;
  boot_machine(files, "a");
  {
    Started node = start(files, false);
    append_lazily(*node.storage, 1, 5);
  }
  files.crash(2);
  boot_machine(files, "b");
  const Started node = start(files, false, 2);
  ASSERT_FALSE(node.refused);
  EXPECT_TRUE(node.recovered->restored.may_vote);
}

}  // namespace
}  // namespace redraft::replica
