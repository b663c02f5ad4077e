#include <gtest/gtest.h>

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "server/replica/statistics.h"
#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

class SnapshotAttempts : public ::testing::Test {
 protected:
  // Begins a snapshot and runs its writes. Returns their completions, which the node has not seen yet.
  std::vector<BulkDone> write_snapshot() {
    EXPECT_EQ(host_.ask(session_, request({"BGSAVE"})).front(), '+');
    std::vector<BulkDone> completions;
    for (BulkRequest& write : host_.take_bulk_requests()) completions.push_back(snapshots_.execute(std::move(write)));
    return completions;
  }

  void deliver(BulkDone& completion) {
    host_.replica().bulk_done(std::move(completion));
    host_.settle();
  }

  LoneHost host_;
  Session& session_ = host_.connect();
  testing::FaultFileSystem files_;
  SnapshotFiles snapshots_{files_, "/snapshot"};
};

TEST_F(SnapshotAttempts, LateErrorsOfAFailedSnapshotDoNotFailTheNext) {
  host_.settle();
  ASSERT_EQ(host_.ask(session_, request({"SET", "k", "v"})), "+OK\r\n");
  std::vector<BulkDone> failed = write_snapshot();  // the directory is missing
  ASSERT_GE(failed.size(), 2U);
  ASSERT_TRUE(failed.front().error && failed.back().error);
  deliver(failed.front());
  EXPECT_FALSE(host_.replica().statistics().last_snapshot_ok);

  ASSERT_TRUE(files_.make_directories("/snapshot").ok());
  std::vector<BulkDone> written = write_snapshot();
  for (std::size_t at = 1; at < failed.size(); ++at) deliver(failed[at]);
  ASSERT_GE(written.size(), 2U);
  for (BulkDone& completion : written) {
    ASSERT_FALSE(completion.error) << completion.error->message;
    deliver(completion);
  }
  EXPECT_TRUE(host_.replica().statistics().last_snapshot_ok);
}

}  // namespace
}  // namespace redraft::replica
