#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "server/replica/statistics.h"
#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kLimit = std::uint64_t{32} << 20;

Settings with_smallest_log() {
  Settings settings;
  ensure(settings.set("snapshot-log-bytes", "1mb").ok() && settings.set("snapshot-tail-bytes", "0").ok(),
         "the settings are valid");
  return settings;
}

class LogLimit : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(files_.make_directories("/snapshot").ok());
    host_.settle();
  }

  std::uint64_t log_bytes() {
    const std::string info = host_.ask(reader_, request({"INFO", "raft"}));
    const std::string field = "raft_log_bytes:";
    return std::stoull(info.substr(info.find(field) + field.size()));
  }

  // Overwrites one key until a write waits, and returns false if none does.
  bool write_until_held() {
    const std::string write = request({"SET", "k", std::string(100'000, 'v')});
    for (std::uint64_t written = 0; written < 2 * kLimit; written += write.size()) {
      if (host_.ask(writer_, write).empty()) return true;
    }
    return false;
  }

  void finish_snapshot() {
    for (BulkRequest& write : host_.take_bulk_requests())
      host_.replica().bulk_done(snapshots_.execute(std::move(write)));
    host_.settle();
  }

  LoneHost host_{with_smallest_log()};
  Session& writer_ = host_.connect();
  Session& reader_ = host_.connect();
  testing::FaultFileSystem files_;
  SnapshotFiles snapshots_{files_, "/snapshot"};
};

TEST_F(LogLimit, WritesWaitForASlowSnapshotAndReadsDoNot) {
  for (int snapshot = 0; snapshot < 3; ++snapshot) {
    ASSERT_TRUE(write_until_held());
    EXPECT_LE(log_bytes(), kLimit);
    EXPECT_GE(log_bytes(), kLimit / 4 * 3);
    EXPECT_EQ(host_.ask(reader_, request({"STRLEN", "k"})), ":100000\r\n");
    finish_snapshot();
    EXPECT_EQ(host_.hear(writer_), "+OK\r\n");
  }
}

TEST_F(LogLimit, WritesGoOnWhenTheSnapshotFails) {
  ASSERT_TRUE(write_until_held());
  SnapshotFiles missing{files_, "/missing"};
  host_.replica().bulk_done(missing.execute(std::move(host_.take_bulk_requests().front())));
  host_.settle();
  EXPECT_FALSE(host_.replica().statistics().last_snapshot_ok);
  EXPECT_EQ(host_.hear(writer_), "+OK\r\n");
}

}  // namespace
}  // namespace redraft::replica
