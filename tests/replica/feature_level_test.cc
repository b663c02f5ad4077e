// Tests behaviour that depends on an entry's feature level, and the conditions that keep the level from being raised.

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

TEST(FeatureLevel, IsHeldBackUntilTheOperatorLetsItRiseAndNeverFalls) {
  Settings settings;
  ASSERT_TRUE(settings.set("feature-level-max", "1").ok());
  LoneHost host(std::move(settings));
  host.settle();
  Session& client = host.connect();
  const auto ask = [&](const std::vector<std::string>& words) { return host.ask(client, request(words)); };
  EXPECT_EQ(ask({"SET", "lock", "mine"}), "+OK\r\n");
  EXPECT_TRUE(ask({"DELIFEQ", "lock", "mine"}).starts_with("-ERR unknown command"));
  EXPECT_EQ(ask({"CONFIG", "SET", "feature-level-max", "0"}), "+OK\r\n");
  EXPECT_EQ(ask({"SET", "lock", "mine"}), "+OK\r\n");
  EXPECT_EQ(ask({"DELIFEQ", "lock", "mine"}), ":1\r\n");
  EXPECT_EQ(ask({"CONFIG", "SET", "feature-level-max", "1"}), "+OK\r\n");
  EXPECT_EQ(ask({"DELIFEQ", "lock", "mine"}), ":0\r\n");
}

}  // namespace
}  // namespace redraft::replica
