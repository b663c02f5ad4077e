#include "server/net/cgroup.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <string>

namespace redraft::net {
namespace {

class CgroupMemoryLimit : public testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = testing::TempDir() + "redraft-XXXXXX";
    root_ = mkdtemp(pattern.data());
  }
  void TearDown() override { std::filesystem::remove_all(root_); }
  void write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories((root_ / path).parent_path());
    std::ofstream(root_ / path) << text << '\n';
  }

  std::filesystem::path root_;
};

TEST_F(CgroupMemoryLimit, IsTheLowestOfTheGroupAndItsAncestors) {
  EXPECT_EQ(read_cgroup_memory_limit(root_), std::nullopt);
  write("proc/self/cgroup", "0::/system.slice/a:b.service");
  write("sys/fs/cgroup/system.slice/a:b.service/memory.max", "max");
  EXPECT_EQ(read_cgroup_memory_limit(root_), std::nullopt);
  write("sys/fs/cgroup/system.slice/memory.max", "8589934592");
  EXPECT_EQ(read_cgroup_memory_limit(root_), 8589934592U);
  write("sys/fs/cgroup/system.slice/a:b.service/memory.max", "4096");
  EXPECT_EQ(read_cgroup_memory_limit(root_), 4096U);
}

TEST_F(CgroupMemoryLimit, IsFoundAtTheMountPointOfAContainer) {
  write("proc/self/cgroup", "0::/");
  write("sys/fs/cgroup/memory.max", "4096");
  EXPECT_EQ(read_cgroup_memory_limit(root_), 4096U);
  write("proc/self/cgroup", "5:cpu,cpuacct:/docker/1\n4:memory:/docker/1");
  write("sys/fs/cgroup/memory/memory.limit_in_bytes", "8192");
  EXPECT_EQ(read_cgroup_memory_limit(root_), 8192U);
}

}  // namespace
}  // namespace redraft::net
