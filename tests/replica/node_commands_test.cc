// Node-local commands that depend on the rest of the node: import mode, cancelled saves, and statistics.

#include <gtest/gtest.h>

#include <string>

#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

class NodeCommandsTest : public ReplicaTest {
 protected:
  static ::testing::AssertionResult shows(Talker& client, const Command& command, const std::string& part) {
    const std::string reply = client.ask(command);
    if (reply.find(part) != std::string::npos) return ::testing::AssertionSuccess();
    return ::testing::AssertionFailure() << part << " is not in " << reply;
  }
  void expect_same_state() {
    EXPECT_TRUE(world_->run_until(20'000'000, [this] { return world_->at_rest(); }));
    EXPECT_EQ(world_->observer.same_state(world_->node_list()), std::nullopt);
  }
};

TEST_F(NodeCommandsTest, ImportModeKeepsExpiredKeysForTheImporter) {
  begin(3);
  Talker importer(*world_, leader().id());
  Talker other(*world_, leader().id());
  EXPECT_EQ(importer.ask({"CLIENT", "IMPORT-SOURCE", "ON"}), "-ERR Server is not in import mode\r\n");
  // The followers free this key, and the leader does not.
  ASSERT_EQ(other.ask({"DEBUG", "SET-ACTIVE-EXPIRE", "0"}), "+OK\r\n");
  ASSERT_EQ(other.ask({"SET", "before", "5", "PX", "10"}), "+OK\r\n");
  world_->run_for(100'000);
  ASSERT_EQ(other.ask({"SET", "tick", "1"}), "+OK\r\n");
  world_->run_for(200'000);
  ASSERT_EQ(importer.ask({"CONFIG", "SET", "import-mode", "yes"}), "+OK\r\n");
  ASSERT_EQ(importer.ask({"CLIENT", "IMPORT-SOURCE", "ON"}), "+OK\r\n");
  EXPECT_EQ(importer.ask({"INCR", "before"}), ":1\r\n");
  ASSERT_EQ(other.ask({"DEBUG", "SET-ACTIVE-EXPIRE", "1"}), "+OK\r\n");

  ASSERT_EQ(importer.ask({"SET", "n", "1", "PX", "10"}), "+OK\r\n");
  ASSERT_EQ(importer.ask({"HSETEX", "h", "PX", "10", "FIELDS", "1", "f", "1"}), ":1\r\n");
  ASSERT_EQ(importer.ask({"SET", "past", "1"}), "+OK\r\n");
  ASSERT_EQ(importer.ask({"EXPIREAT", "past", "-1"}), ":1\r\n");
  world_->run_for(500'000);
  EXPECT_EQ(other.ask({"EXISTS", "n", "h", "past"}), ":0\r\n");
  EXPECT_EQ(importer.ask({"EXISTS", "past"}), ":1\r\n");
  EXPECT_EQ(importer.ask({"EXISTS", "n", "h"}), ":2\r\n");
  EXPECT_EQ(importer.ask({"PTTL", "n"}), ":0\r\n");

  Talker saver(*world_, follower());
  ASSERT_EQ(saver.ask({"SAVE"}), "+OK\r\n");
  world_->node(follower()).kill();
  world_->start_all();
  EXPECT_EQ(importer.ask({"INCR", "n"}), ":2\r\n");
  EXPECT_EQ(importer.ask({"HINCRBY", "h", "f", "1"}), ":2\r\n");
  expect_same_state();

  ASSERT_EQ(importer.ask({"CONFIG", "SET", "import-mode", "no"}), "+OK\r\n");
  EXPECT_EQ(importer.ask({"EXISTS", "n", "h"}), ":0\r\n");
  world_->run_for(200'000);
  EXPECT_EQ(other.ask({"DBSIZE"}), ":2\r\n");
  expect_same_state();
}

TEST_F(NodeCommandsTest, ASaveCanBeScheduledAndCancelled) {
  begin(1);
  Talker client(*world_, 1);
  EXPECT_EQ(client.ask({"BGSAVE", "CANCEL"}), "-ERR Background saving is currently not in progress or scheduled\r\n");
  for (int i = 0; i < 100; ++i) ASSERT_EQ(client.ask({"SET", std::to_string(i), std::string(3000, 'v')}), "+OK\r\n");
  ASSERT_EQ(client.ask({"CONFIG", "SET", "snapshot-rate", "100000"}), "+OK\r\n");
  client.say({{"BGSAVE"}, {"BGSAVE", "CANCEL"}});
  EXPECT_EQ(client.hear(2), "+Background saving started\r\n+Background saving cancelled\r\n");
  world_->run_for(100'000);
  for (const char* field : {"rdb_bgsave_in_progress:0", "rdb_last_bgsave_status:ok", "raft_snapshot_index:0"}) {
    EXPECT_TRUE(shows(client, {"INFO"}, field));
  }
  client.say({{"MULTI"}, {"BGSAVE"}, {"SET", "last", "1"}, {"EXEC"}});
  EXPECT_TRUE(client.hear(4).ends_with("*2\r\n+Background saving scheduled\r\n+OK\r\n"));
  world_->run_for(5'000'000);
  EXPECT_TRUE(shows(client, {"INFO"}, "rdb_saves:1\r\n"));
  leader().cut_power();
  world_->start_all();
  await_leader();
  EXPECT_EQ(Talker(*world_, 1).ask({"DBSIZE"}), ":101\r\n");
}

TEST_F(NodeCommandsTest, HotKeysAndClientTotalsIncludeTransactionsAndScripts) {
  begin(1);
  Talker client(*world_, 1);
  ASSERT_EQ(client.ask({"HOTKEYS", "START", "METRICS", "1", "NET"}), "+OK\r\n");
  client.say({{"MULTI"}, {"SET", "queued", "1"}, {"EXEC"}});
  static_cast<void>(client.hear(3));
  EXPECT_TRUE(shows(client, {"CLIENT", "INFO"}, " tot-cmds=4 "));
  EXPECT_EQ(client.ask({"EVAL", "return redis.call('incr', KEYS[1])", "1", "scripted"}), ":1\r\n");
  EXPECT_TRUE(shows(client, {"HOTKEYS", "GET"}, "$6\r\nqueued\r\n:37\r\n"));
  EXPECT_TRUE(shows(client, {"HOTKEYS", "GET"}, "$8\r\nscripted\r\n"));
}

TEST_F(NodeCommandsTest, InfoDescribesKeysAndBlockedClients) {
  begin(1);
  Talker client(*world_, 1);
  client.say({{"SET", "empty", ""},
              {"SET", "long", std::string(5000, 'v')},
              {"HSETEX", "h", "EX", "100", "FIELDS", "2", "a", "1", "b", "2"},
              {"XGROUP", "CREATE", "s", "g", "$", "MKSTREAM"}});
  static_cast<void>(client.hear(4));
  EXPECT_TRUE(
      shows(client, {"INFO", "keysizes"}, "db0_distrib_strings_sizes:0=1,4K=1\r\ndb0_distrib_hashes_items:2=1\r\n"));
  EXPECT_FALSE(shows(client, {"INFO", "everything"}, "Keysizes"));
  EXPECT_TRUE(shows(client, {"INFO"}, "subexpiry=1,keys_with_volatile_items=1\r\n"));
  ASSERT_EQ(client.ask({"CONFIG", "SET", "redis-version", "7.2.5"}), "+OK\r\n");
  EXPECT_TRUE(shows(client, {"INFO"}, "avg_ttl=0\r\n"));
  ASSERT_EQ(client.ask({"CONFIG", "SET", "redis-version", "8.2.0"}), "+OK\r\n");
  static_cast<void>(client.ask({"HPERSIST", "h", "FIELDS", "2", "a", "b"}));
  EXPECT_TRUE(shows(client, {"INFO"}, "avg_ttl=0\r\n"));

  Talker reader(*world_, 1);
  Talker popper(*world_, 1);
  reader.say({{"XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "s", ">"}});
  popper.say({{"BLPOP", "list", "0"}});
  world_->run_for(100'000);
  EXPECT_TRUE(shows(client, {"INFO"}, "total_blocking_keys:2\r\ntotal_blocking_keys_on_nokey:1\r\n"));
  EXPECT_TRUE(shows(client, {"CLIENT", "LIST", "FLAGS", "b"}, " tot-cmds=0 "));
}

TEST_F(NodeCommandsTest, TheSlowLogTruncatesAsConfiguredAndKeepsTotals) {
  begin(1);
  Talker client(*world_, 1);
  ASSERT_EQ(client.ask({"CONFIG", "SET", "slowlog-log-slower-than", "0", "slowlog-entry-max-argc", "2",
                        "slowlog-entry-max-string-len", "3"}),
            "+OK\r\n");
  ASSERT_EQ(client.ask({"SADD", "s", "a", "b"}), ":2\r\n");
  EXPECT_TRUE(shows(client, {"SLOWLOG", "GET", "1"}, "SAD... (1 more bytes)\r\n$22\r\n... (3 more arguments)"));
  ASSERT_EQ(client.ask({"SLOWLOG", "RESET"}), "+OK\r\n");
  EXPECT_TRUE(shows(client, {"INFO", "stats"}, "slowlog_commands_count:4\r\n"));
  EXPECT_TRUE(shows(client, {"INFO", "commandstats"}, "failed_calls=0,slowlog_count=1,"));
}

}  // namespace
}  // namespace redraft::sim
