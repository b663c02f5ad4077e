// Tests the second set of databases, in which the RDB file of a full resync is staged.

#include <gtest/gtest.h>

#include <string>

#include "server/store/restorer.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

TEST(Staged, ASnapshotKeepsLiveAndStagedDataFromItsStart) {
  Store store({});
  store.set_setting(Store::kSource, "source 6379");
  store.set_string(3, "old", "v", 0);
  store.set_string(store.staged(3), "new", "v", 0);
  store.begin_walk();
  store.adopt_staged();
  Restorer restorer;
  for (bool more = true; more;) {
    std::string piece;
    more = store.walk(piece);
    ASSERT_TRUE(restorer.add(piece).ok());
  }
  const std::unique_ptr<Store> restored = restorer.finish().value();
  EXPECT_EQ(restored->database_count(), 16U);
  EXPECT_TRUE(restored->exists(3, "old"));
  EXPECT_FALSE(restored->exists(3, "new"));
  restored->adopt_staged();
  EXPECT_FALSE(restored->exists(3, "old"));
  EXPECT_TRUE(restored->exists(3, "new"));
}

}  // namespace
}  // namespace redraft::store
