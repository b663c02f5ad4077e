// Tests maxmemory in a simulated cluster: how far the data may exceed it, and eviction under load. Both are also tested
// across failovers, restarts and snapshots.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/memory/memory_budget.h"
#include "server/store/store.h"
#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

constexpr std::string_view kWouldExceed = "OOM command not allowed when used memory would exceed 'maxmemory'.";
constexpr const char* kGrow = "redis.call('setrange', KEYS[1], ARGV[1], 'x') redis.call('expire', KEYS[1], 1000)";
constexpr std::size_t kKilobyte = 1024;
constexpr std::size_t kMegabyte = 1024 * kKilobyte;

class MaxmemoryTest : public ReplicaTest {
 protected:
  void limit_to(std::size_t bytes, const std::string& policy) {
    const std::string limit = std::to_string(bytes);
    ASSERT_EQ(connect().ask({"CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", policy}), "+OK\r\n");
  }
  std::uint64_t used() { return leader().replica().store()->used_memory(); }
  // Sends the pipeline and returns its replies. Records in `peak_` the highest memory use of any node meanwhile.
  std::string pipe(const std::vector<Command>& commands) {
    Talker& client = connect();
    client.say(commands);
    client.say({{"ECHO", "the end"}});
    const std::string_view end = "$7\r\nthe end\r\n";
    EXPECT_TRUE(world_->run_until(60'000'000, [&] {
      for (Node* node : world_->node_list()) {
        if (node->up() && node->replica().store() != nullptr) {
          peak_ = std::max(peak_, node->replica().store()->used_memory());
        }
      }
      return client.heard().ends_with(end);
    }));
    return client.heard().substr(0, client.heard().size() - end.size());
  }
  void expect_equal_nodes() {
    EXPECT_TRUE(world_->run_until(20'000'000, [this] { return world_->at_rest(); }));
    EXPECT_EQ(world_->observer.same_state(world_->node_list()), std::nullopt);
  }
  static std::vector<Command> sets(std::size_t count, std::size_t bytes, const std::string& prefix = "k") {
    std::vector<Command> commands;
    commands.reserve(count);
    for (std::size_t i = 0; i < count; ++i) {
      commands.push_back({"SET", prefix + std::to_string(i), std::string(bytes, 'v')});
    }
    return commands;
  }
  // Short commands that each create a value of `bytes`.
  static std::vector<Command> setranges(std::size_t count, std::size_t bytes) {
    std::vector<Command> commands;
    commands.reserve(count);
    for (std::size_t i = 0; i < count; ++i) {
      commands.push_back({"SETRANGE", "r" + std::to_string(i), std::to_string(bytes - 1), "x"});
    }
    return commands;
  }
  static std::vector<Command> transaction(std::vector<Command> commands) {
    commands.insert(commands.begin(), Command{"MULTI"});
    commands.push_back({"EXEC"});
    return commands;
  }
  // Makes the leader expect that open-ended writes add almost nothing, so that it proposes many of them at once.
  void teach_small_scripts() {
    for (int i = 0; i < 20; ++i) pipe({{"EVAL", kGrow, "1", "small", "0"}});
  }
  static bool has_oom(const std::string& replies) { return replies.find("-OOM") != std::string::npos; }

  std::uint64_t peak_ = 0;

 private:
  Talker& connect() { return clients_.emplace_back(*world_, leader().id()); }

  std::deque<Talker> clients_;  // a deque, because a node keeps a reference to each client
};

TEST_F(MaxmemoryTest, OneWriteMayUseTheMarginAndNoMore) {
  begin(3);
  limit_to(kMegabyte, "noeviction");
  const std::string refused = "-" + std::string(kWouldExceed) + "\r\n";
  EXPECT_EQ(pipe({{"SETBIT", "k", "4294967295", "1"}}), refused);
  EXPECT_EQ(pipe(sets(1, 2100 * kKilobyte)), refused);
  EXPECT_EQ(pipe(sets(1, 900 * kKilobyte)), "+OK\r\n");
  EXPECT_EQ(pipe(sets(1, 1500 * kKilobyte, "other")), refused);
  EXPECT_EQ(pipe({{"SETRANGE", "other", "1500000", "x"}}), refused);
  EXPECT_EQ(pipe(sets(1, 1500 * kKilobyte)), "+OK\r\n") << "it replaces a value";
  EXPECT_EQ(pipe(sets(1, 1)), "-OOM command not allowed when used memory > 'maxmemory'.\r\n");
  expect_equal_nodes();
}

TEST_F(MaxmemoryTest, ADocumentCountsWithItsStoredText) {
  begin(3);
  limit_to(kMegabyte, "noeviction");
  const auto set_numbers = [](const std::string& key, std::size_t count) {
    std::string text = "[1";
    for (std::size_t i = 0; i < count; ++i) text += ",1e15";  // 19 bytes when it is stored
    return Command{"JSON.SET", key, "$", text.append("]")};
  };
  EXPECT_EQ(pipe({set_numbers("k", 120'000)}), "-" + std::string(kWouldExceed) + "\r\n");
  EXPECT_EQ(pipe({set_numbers("k", 45'000)}), "+OK\r\n");
  EXPECT_TRUE(has_oom(pipe({set_numbers("a", 45'000), set_numbers("b", 45'000)})));
  EXPECT_EQ(pipe({{"JSON.NUMMULTBY", "k", "$[0]", "1e15"}}),
            "-OOM command not allowed when used memory > 'maxmemory'.\r\n");
  EXPECT_LE(peak_, 2 * kMegabyte);
  expect_equal_nodes();
}

TEST_F(MaxmemoryTest, WritesInFlightShareTheMargin) {
  begin(3);
  limit_to(4 * kMegabyte, "noeviction");
  for (const std::vector<Command>& commands : {setranges(100, 900'000), sets(80, 100 * kKilobyte)}) {
    EXPECT_TRUE(has_oom(pipe(commands)));
    EXPECT_GT(used(), 4 * kMegabyte);
    EXPECT_LE(peak_, 5 * kMegabyte + 100 * kKilobyte);
    EXPECT_EQ(pipe({{"FLUSHALL"}}), "+OK\r\n");
  }
  expect_equal_nodes();
}

TEST_F(MaxmemoryTest, ATransactionThatAddsLittleRunsWholeAndEvictsNothing) {
  begin(3);
  for (const std::string policy : {"noeviction", "allkeys-lru"}) {
    limit_to(kMegabyte, policy);
    pipe({{"FLUSHALL"}, {"SETRANGE", "source", "500000", "x"}});
    std::vector<Command> commands;
    for (int i = 0; i < 150; ++i) {
      commands.insert(commands.end(), {{"LPUSH", "log", std::string(20 * kKilobyte, 'v')},
                                       {"LTRIM", "log", "0", "1"},
                                       {"COPY", "source", "copy"},
                                       {"DEL", "copy"}});
    }
    EXPECT_FALSE(has_oom(pipe(transaction(commands)))) << policy;
    EXPECT_EQ(pipe({{"EXISTS", "source", "log"}}), ":2\r\n");
  }
  expect_equal_nodes();
}

TEST_F(MaxmemoryTest, ATransactionHasAnExtraMarginAndNoMore) {
  begin(1);
  limit_to(kMegabyte, "noeviction");
  const std::string replies = pipe(transaction(setranges(3, 30 * kMegabyte)));
  EXPECT_TRUE(replies.ends_with("discarded because of: " + std::string(kWouldExceed) + "\r\n")) << replies;
  EXPECT_EQ(pipe({{"DBSIZE"}}), ":0\r\n");
  EXPECT_TRUE(pipe(transaction(setranges(2, 30 * kMegabyte))).ends_with(":31457280\r\n:31457280\r\n"));
  EXPECT_TRUE(pipe(transaction(sets(1, 1))).ends_with("because of previous errors.\r\n"));
}

TEST_F(MaxmemoryTest, AScriptMovesEveryJobOfAQueueThatFillsMemory) {
  begin(3);
  limit_to(4 * kMegabyte, "noeviction");
  pipe(std::vector<Command>(280, {"RPUSH", "todo", std::string(10 * kKilobyte, 'j')}));
  const std::string move = "for i = 1, 280 do redis.call('rpush', 'done', redis.call('lpop', 'todo')) end";
  EXPECT_EQ(pipe({{"EVAL", move, "0"}, {"LLEN", "done"}}), "$-1\r\n:280\r\n");
  limit_to(kKilobyte, "noeviction");
  const std::string back = "for i = 1, 280 do redis.call('rpush', 'todo', redis.call('lpop', 'done')) end";
  EXPECT_EQ(pipe({{"EVAL", back, "0"}, {"LLEN", "todo"}}), "$-1\r\n:280\r\n");
  expect_equal_nodes();
}

TEST_F(MaxmemoryTest, WritesAfterAnOverdraftAreRefusedBeforeTheyHaveAnyEffect) {
  begin(3);
  limit_to(kMegabyte, "noeviction");
  teach_small_scripts();
  std::vector<Command> commands{{"EVAL", kGrow, "1", "first", "3000000"}, {"EVAL", kGrow, "1", "second", "1"}};
  for (Command& command : transaction({{"DEL", "small"}, {"SETBIT", "third", "1", "1"}})) commands.push_back(command);
  const std::string replies = pipe(commands);
  EXPECT_TRUE(replies.starts_with("$-1\r\n-OOM ")) << replies;
  EXPECT_NE(replies.find("-EXECABORT "), std::string::npos) << replies;
  EXPECT_EQ(pipe({{"EXISTS", "first", "small"}, {"EXISTS", "second", "third"}}), ":2\r\n:0\r\n");
  expect_equal_nodes();
}

TEST_F(MaxmemoryTest, WhatOrdinaryWritesFreeIsRefundedToThePipelinedScripts) {
  begin(3);
  const std::vector<std::vector<Command>> removals{{{"DEL", "big"}},
                                                   {{"SET", "big", "x"}},
                                                   {{"PEXPIRE", "big", "0"}},
                                                   transaction({{"RENAME", "big", "b"}, {"UNLINK", "b"}})};
  for (const std::string policy : {"noeviction", "allkeys-lru"}) {
    limit_to(kMegabyte, policy);
    pipe(sets(50, 10 * kKilobyte));
    for (const std::vector<Command>& removal : removals) {
      teach_small_scripts();
      std::vector<Command> commands;
      for (int i = 0; i < 60; ++i) {
        commands.push_back({"EVAL", kGrow, "1", "big", "200000"});
        commands.insert(commands.end(), removal.begin(), removal.end());
      }
      EXPECT_FALSE(has_oom(pipe(commands))) << policy << " " << removal[0][0];
      EXPECT_GT(used(), 500 * kKilobyte) << "nothing was evicted";
    }
  }
  pipe(setranges(1, 300'000));
  expect_equal_nodes();
  commands::MemoryBudget budget;
  budget.load(*leader().replica().store());
  EXPECT_FALSE(budget.refunds_ordinary_writes()) << "the leader ends the measuring after the last open-ended write";
}

TEST_F(MaxmemoryTest, ABurstOfUnexpectedlyLargeWritesEvictsInsteadOfFailing) {
  Plan plan = plan_of(3);
  plan.snapshot_entries = 7;
  plan.tail_entries = 2;
  begin(plan);
  for (const std::string policy : {"allkeys-lru", "volatile-lru"}) {
    limit_to(kMegabyte, policy);
    pipe({{"FLUSHALL"}, {"SET", "lasting", "v"}});
    Node& away = world_->node(follower());
    away.kill();
    teach_small_scripts();
    std::vector<Command> burst;
    burst.reserve(100);
    for (int i = 0; i < 100; ++i) burst.push_back({"EVAL", kGrow, "1", "k" + std::to_string(i), "300000"});
    EXPECT_FALSE(has_oom(pipe(burst))) << policy;
    EXPECT_LE(peak_, 4 * kMegabyte);
    away.start();
    expect_equal_nodes();
  }
  EXPECT_EQ(pipe({{"EXISTS", "lasting"}}), ":1\r\n");
}

TEST_F(MaxmemoryTest, ATransactionsReplyIsBounded) {
  begin(3);
  limit_to(64 * kMegabyte, "noeviction");
  pipe({{"SETRANGE", "k", std::to_string(33 * kMegabyte), "x"}});
  Talker client(*world_, leader().id());
  client.say({{"MULTI"}, {"EXPIRE", "k", "100"}, {"GET", "k"}, {"GETDEL", "k"}, {"EXEC"}, {"TTL", "k"}});
  EXPECT_TRUE(world_->run_until(10'000'000, [&] { return client.heard().ends_with(":-1\r\n"); }));
  EXPECT_NE(client.heard().find("-EXECABORT Transaction discarded because of: OOM "), std::string::npos);
  expect_equal_nodes();
}

TEST_F(MaxmemoryTest, ScriptsStopAtTheSameWriteAfterSnapshotsRestartsAndFailovers) {
  Plan plan = plan_of(3);
  plan.snapshot_entries = 7;
  plan.tail_entries = 2;
  begin(plan);
  limit_to(kMegabyte, "noeviction");
  const std::string fill =
      "local v = string.rep('x', 50000) for i = 1, ARGV[2] do redis.call('set', ARGV[1] .. i, v, 'px', 400) end";
  for (int round = 0; round < 6; ++round) {
    // Kill a follower in even rounds and the leader in odd rounds. The killed node later catches up from its own
    // snapshot and log, or from the leader's snapshot.
    Node& away = round % 2 == 0 ? world_->node(follower()) : leader();
    away.kill();
    await_leader();
    world_->run_for(500'000);
    for (int i = 0; i < 2 + 2 * round; ++i) EXPECT_FALSE(has_oom(pipe({{"EVAL", fill, "0", "few", "2"}})));
    // The script gives up its extra margin again, so that the snapshots stay small.
    const std::string overfill = "redis.call('setrange', 'margin', 2^26, 'x') local _, why = pcall(function() " + fill +
                                 " end) redis.call('del', 'margin') return why";
    EXPECT_NE(pipe({{"EVAL", overfill, "0", "many", "1000"}}).find(kWouldExceed), std::string::npos);
    away.start();
    expect_equal_nodes();
  }
  EXPECT_LE(peak_, commands::MemoryLimit::kExtraMargin + 2 * kMegabyte + 200 * kKilobyte);
}

TEST_F(MaxmemoryTest, EvictionKeepsUpWithAPipeline) {
  begin(3);
  limit_to(256 * kKilobyte, "allkeys-lru");
  EXPECT_FALSE(has_oom(pipe(sets(6000, 100))));
  EXPECT_FALSE(has_oom(pipe(sets(40, 60 * kKilobyte, "large")))) << "large values replace small ones";
  leader().kill();
  await_leader();
  EXPECT_FALSE(has_oom(pipe(sets(3000, 100, "after"))));
  EXPECT_LE(peak_, 320 * kKilobyte);
  EXPECT_GT(used(), 200 * kKilobyte) << "no more is evicted than needed";
}

TEST_F(MaxmemoryTest, LrmEvictsKeysThatAreOnlyRead) {
  begin(1);
  limit_to(256 * kKilobyte, "allkeys-lrm");
  pipe({{"CONFIG", "SET", "maxmemory-samples", "64"},
        {"SET", "read", "v"},
        {"SADD", "same", "a"},
        {"SADD", "changed", "a"}});
  pipe({{"XADD", "stream", "*", "f", "v"}, {"XGROUP", "CREATE", "stream", "g", "0"}});
  world_->run_for(3'000'000);
  pipe({{"XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">"}});
  EXPECT_EQ(pipe({{"OBJECT", "IDLETIME", "stream"}}), ":0\r\n");
  pipe({{"GET", "read"}, {"TOUCH", "read"}, {"SADD", "same", "a"}, {"SADD", "changed", "b"}});
  EXPECT_EQ(pipe({{"OBJECT", "IDLETIME", "changed"}}), ":0\r\n");
  EXPECT_NE(pipe({{"OBJECT", "IDLETIME", "read"}}), ":0\r\n");
  EXPECT_NE(pipe({{"OBJECT", "IDLETIME", "same"}}), ":0\r\n");
  EXPECT_FALSE(has_oom(pipe(sets(40, 10 * kKilobyte))));
  EXPECT_EQ(pipe({{"EXISTS", "read", "same"}}), ":0\r\n");
}

TEST_F(MaxmemoryTest, AFullCacheEvictsForLargeAndOpenEndedWrites) {
  begin(3);
  limit_to(8 * kMegabyte, "allkeys-random");
  EXPECT_FALSE(has_oom(pipe(setranges(200, 200'000))));
  EXPECT_FALSE(has_oom(pipe(sets(2, 3 * kMegabyte))));
  EXPECT_EQ(pipe({{"JSON.SET", "document", "$", std::string("\"").append(5 * kMegabyte, 'x').append("\"")}}),
            "+OK\r\n");
  EXPECT_LE(peak_, 10 * kMegabyte);
  EXPECT_EQ(pipe({{"SETRANGE", "large", "5000000", "x"}}), ":5000001\r\n");
  EXPECT_TRUE(has_oom(pipe({{"SETRANGE", "too large", "11000000", "x"}})));
  expect_equal_nodes();
  EXPECT_LE(used(), 8 * kMegabyte);
}

TEST_F(MaxmemoryTest, WritesThatWaitForEvictionAreAnsweredWhenTheLeaderIsDeposed) {
  begin(3);
  limit_to(256 * kKilobyte, "allkeys-lru");
  Talker client(*world_, leader().id());
  isolate(leader().id(), 3);
  client.say(sets(100, 10 * kKilobyte));
  const std::string replies = client.hear(100);
  EXPECT_TRUE(replies.starts_with("-INDOUBT"));
  EXPECT_TRUE(replies.ends_with("-CLUSTERDOWN The cluster is down\r\n")) << "it was never proposed";
}

TEST_F(MaxmemoryTest, NothingIsEvictedDuringClientPause) {
  begin(3);
  pipe(sets(100, 10 * kKilobyte));
  Talker admin(*world_, leader().id());
  EXPECT_EQ(admin.ask({"CLIENT", "PAUSE", "60000", "WRITE"}), "+OK\r\n");
  limit_to(256 * kKilobyte, "allkeys-lru");
  world_->run_for(1'000'000);
  EXPECT_EQ(pipe({{"MULTI"}, {"DBSIZE"}, {"EXEC"}}), "+OK\r\n+QUEUED\r\n*1\r\n:100\r\n");
  EXPECT_EQ(admin.ask({"CLIENT", "UNPAUSE"}), "+OK\r\n");
  EXPECT_TRUE(world_->run_until(1'000'000, [this] { return used() <= 256 * kKilobyte; }));
}

}  // namespace
}  // namespace redraft::sim
