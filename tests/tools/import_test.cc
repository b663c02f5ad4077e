// Tests --import with files that its fuzzers have found, and with similar files.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "resp/request.h"
#include "server/redis_link/append_only_file.h"
#include "server/redis_link/rdb_file.h"

namespace redraft::redis_link {

using resp::encode_request;

namespace {

// An RDB file with `items`, one string key, and the checksum turned off.
std::string rdb_with(const std::string& items) {
  return "REDIS0011" + items + std::string("\0\1k\1v\xff", 6) + std::string(8, '\0');
}

// Regression test: the largest database number made the count of databases wrap to 0, and the key was stored outside
// the array of databases.
TEST(ImportedRdbFile, RefusesADatabaseNumberThatOverflowsTheCount) {
  const Result<RdbFile> valid = RdbFile::check(rdb_with("\xfe\x05"));
  ASSERT_TRUE(valid.ok());
  EXPECT_EQ(valid->databases(), 6U);
  EXPECT_FALSE(RdbFile::check(rdb_with("\xfe\x81" + std::string(8, '\xff'))).ok());
  EXPECT_FALSE(RdbFile::check(rdb_with("\xfa\x0erepl-stream-db\x14" + std::to_string(UINT64_MAX))).ok());
}

TEST(ImportedAppendOnlyFile, CountsEveryDatabaseThatGetsKeys) {
  for (const std::string& command : {encode_request({"MOVE", "k", "20"}), encode_request({"SWAPDB", "0", "20"}),
                                     encode_request({"COPY", "k", "c", "DB", "20"})}) {
    AppendOnlyFile file;
    ASSERT_TRUE(file.replay(encode_request({"SET", "k", "v"}) + command, true).ok());
    file.finish_replay();
    EXPECT_EQ(file.databases(), 21U) << command;
  }
}

// The importer puts the keys of all databases beyond its maximum into its last database, so it must report more
// databases than any cluster can have.
TEST(ImportedAppendOnlyFile, ASelectOfTheLargestNumberNeedsMoreDatabasesThanThereAre) {
  AppendOnlyFile file;
  ASSERT_TRUE(file.replay(encode_request({"SELECT", std::to_string(UINT64_MAX)}), true).ok());
  file.finish_replay();
  EXPECT_GT(file.databases(), AppendOnlyFile::kDatabasesMax);
}

}  // namespace
}  // namespace redraft::redis_link
