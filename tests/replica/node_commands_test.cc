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
  EXPECT_TRUE(shows(client, {"INFO"}, "avg_ttl=0,subexpiry=1\r\n"));
  EXPECT_TRUE(shows(client, {"INFO", "stats"}, "\nkeys_with_volatile_items:1\r\n"));
  ASSERT_EQ(client.ask({"CONFIG", "SET", "redis-version", "7.2.5"}), "+OK\r\n");
  EXPECT_TRUE(shows(client, {"INFO"}, "avg_ttl=0\r\n"));
  ASSERT_EQ(client.ask({"CONFIG", "SET", "redis-version", "8.2.0"}), "+OK\r\n");
  static_cast<void>(client.ask({"HPERSIST", "h", "FIELDS", "2", "a", "b"}));
  EXPECT_TRUE(shows(client, {"INFO"}, "avg_ttl=0,subexpiry=0\r\n"));

  Talker reader(*world_, 1);
  Talker popper(*world_, 1);
  reader.say({{"XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "s", ">"}});
  popper.say({{"BLPOP", "list", "0"}});
  world_->run_for(100'000);
  EXPECT_TRUE(shows(client, {"INFO"}, "total_blocking_keys:2\r\ntotal_blocking_keys_on_nokey:1\r\n"));
  EXPECT_TRUE(shows(client, {"CLIENT", "LIST", "FLAGS", "b"}, " tot-cmds=0 "));
}

TEST_F(NodeCommandsTest, ScriptsMayCallDebugOnceAnyNodeAllowsIt) {
  begin(3);
  Talker client(*world_, leader().id());
  Talker on_follower(*world_, follower());
  const Command script{"EVAL",
                       "redis.call('incr', 'runs') redis.call('debug', 'sleep', 0) "
                       "return redis.call('incrby', 'n', redis.call('debug', 'protocol', 'integer'))",
                       "0"};
  EXPECT_TRUE(shows(client, script, "not allowed from script"));
  EXPECT_EQ(on_follower.ask({"DEBUG", "SET-DISABLE-DENY-SCRIPTS", "1"}), "+OK\r\n");
  EXPECT_EQ(client.ask(script), ":12345\r\n");
  for (const char* refused : {"'debug', 'digest'", "'debug', 'protocol', 'push'", "'client', 'list'"}) {
    EXPECT_TRUE(shows(client, {"EVAL", "return redis.call(" + std::string(refused) + ")", "0"}, "not allowed"));
  }
  EXPECT_EQ(client.ask({"DEBUG", "SET-DISABLE-DENY-SCRIPTS", "0"}), "+OK\r\n");
  EXPECT_TRUE(shows(client, script, "not allowed from script"));
  EXPECT_TRUE(shows(client, {"DEBUG", "PROTOCOL", "attrib"}, "Some real reply")) << "RESP2 omits the attribute";
  expect_same_state();
}

TEST_F(NodeCommandsTest, OnlyWritesThatChangeSomethingCountTowardsASave) {
  begin(1);
  Talker client(*world_, leader().id());
  const auto changes_of = [&client](const Command& command) {
    const auto count = [&client] {
      const std::string info = client.ask({"INFO", "persistence"});
      return std::stoi(info.substr(info.find(':', info.find("rdb_changes_since_last_save")) + 1));
    };
    const int before = count();
    client.ask(command);
    return count() - before;
  };
  EXPECT_EQ(changes_of({"MSET", "a", "1", "b", "2"}), 2);
  EXPECT_EQ(changes_of({"SET", "a", "3", "NX"}), 0);
  EXPECT_EQ(changes_of({"RPUSH", "from", "a"}), 1);
  EXPECT_EQ(changes_of({"RPOPLPUSH", "from", "to"}), 1);
  EXPECT_EQ(changes_of({"XADD", "s", "1-0", "f", "v"}), 1);
  EXPECT_EQ(changes_of({"XGROUP", "CREATE", "s", "g", "0"}), 1);
  EXPECT_EQ(changes_of({"XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">"}), 2) << "a consumer and a delivery";
  EXPECT_EQ(changes_of({"XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">"}), 0);
  EXPECT_EQ(changes_of({"XACK", "s", "g", "1-0"}), 1);
  EXPECT_EQ(changes_of({"FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)"}), 1);
}

TEST_F(NodeCommandsTest, InfoCountsFreedValuesAndTheMemoryOfLibraries) {
  begin(1);
  Talker client(*world_, leader().id());
  Command large_set{"SADD", "large"};
  for (int i = 0; i < 200; ++i) large_set.push_back("member" + std::to_string(i));
  client.ask(large_set);
  client.ask({"MSET", "a", "1", "b", "2", "c", "3"});
  client.ask({"DEL", "c"});
  client.ask({"FLUSHALL"});
  world_->run_for(100'000);
  EXPECT_TRUE(shows(client, {"INFO", "memory"}, "lazyfreed_objects:3\r\n"));
  client.ask({"CONFIG", "RESETSTAT"});
  EXPECT_TRUE(shows(client, {"INFO", "memory"}, "lazyfreed_objects:0\r\n"));

  client.ask({"FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)"});
  EXPECT_FALSE(shows(client, {"INFO", "memory"}, "used_memory_vm_functions:0\r\n"));
  client.ask({"FUNCTION", "DELETE", "l"});
  EXPECT_TRUE(shows(client, {"INFO", "memory"}, "used_memory_vm_functions:0\r\n"));
}

TEST_F(NodeCommandsTest, ALowerTrackingLimitInvalidatesKeysAtOnce) {
  begin(1);
  Talker cache(*world_, leader().id());
  Talker broadcast(*world_, leader().id());
  Talker admin(*world_, leader().id());
  cache.say({{"HELLO", "3"}, {"CLIENT", "TRACKING", "ON"}, {"MGET", "a", "b"}});
  cache.hear(3);
  broadcast.say({{"HELLO", "3"}, {"CLIENT", "TRACKING", "ON", "BCAST"}});
  broadcast.hear(2);
  admin.ask({"CONFIG", "SET", "tracking-table-max-keys", "1"});
  EXPECT_EQ(cache.hear(1), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n");
  EXPECT_EQ(broadcast.ask({"PING"}), "+PONG\r\n") << "the key has not changed";
}

TEST_F(NodeCommandsTest, ATrackingClientLearnsOfTheEvictionsOfItsWriteBeforeItsNextRead) {
  begin(3);
  Talker cache(*world_, leader().id());
  cache.say({{"HELLO", "3"},
             {"CLIENT", "TRACKING", "ON"},
             {"CONFIG", "SET", "maxmemory", "100kb", "maxmemory-policy", "volatile-random"},
             {"SET", "cached", "v", "EX", "1000"},
             {"GET", "cached"}});
  cache.hear(5);
  EXPECT_EQ(cache.ask({"SETBIT", "large", "1600000", "0"}), ":0\r\n");
  cache.say({{"EXISTS", "cached"}});
  EXPECT_EQ(cache.hear(2), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$6\r\ncached\r\n:0\r\n");
}

TEST_F(NodeCommandsTest, ClientsShareTheirTrackingPrefixes) {
  begin(1);
  Talker first(*world_, leader().id());
  Talker second(*world_, leader().id());
  first.ask({"CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "b"});
  second.ask({"CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "b"});
  second.ask({"CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "a"});
  first.ask({"CLIENT", "TRACKING", "OFF"});
  EXPECT_TRUE(shows(second, {"CLIENT", "TRACKINGINFO"}, "*2\r\n$1\r\na\r\n$1\r\nb\r\n"));
  second.ask({"CLIENT", "TRACKING", "OFF"});
  EXPECT_TRUE(shows(second, {"INFO", "stats"}, "tracking_total_prefixes:0\r\n"));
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
