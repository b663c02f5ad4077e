// Node-local commands that show what a node sees: INFO, CLUSTER, SENTINEL, DEBUG, SLOWLOG, LATENCY, MEMORY.

#include <gtest/gtest.h>

#include <algorithm>

#include "server/replica/local/node_names.h"
#include "tests/replica/fake_node.h"

namespace redraft::replica::local {
namespace {

TEST(LocalInfo, SectionsAndFields) {
  FakeNode node;
  const std::string standard = node.text({"info"});
  for (const std::string_view needed :
       {"# Server\r\nredis_version:8.2.0\r\nredraft_version:", "redis_mode:cluster\r\n", "uptime_in_seconds:30\r\n",
        "tcp_port:6379\r\n", "connected_clients:1\r\n", "maxmemory_policy:noeviction\r\n", "aof_enabled:1\r\n",
        "role:master\r\nconnected_slaves:2\r\nslave0:ip=10.0.0.2,port=7002,state=online,offset=82,lag=0\r\n",
        "master_repl_offset:91\r\n", "cluster_enabled:1\r\n", "\r\n\r\n# Keyspace\r\n", "raft_role:leader\r\n",
        "raft_term:7\r\n", "raft_leader_id:1\r\nraft_leader_addr:10.0.0.1:7001\r\n",
        "raft_commit_index:90\r\nraft_applied_index:89\r\nraft_last_index:91\r\nraft_snapshot_index:40\r\n",
        "raft_nodes:3\r\n", "raft_level:7\r\nraft_cluster_level:1\r\n", "raft_commands_per_batch:0.00\r\n",
        "raft_read_rounds_per_sec:0\r\n"}) {
    EXPECT_NE(standard.find(needed), std::string::npos) << needed;
  }
  EXPECT_EQ(standard.find("# Commandstats"), std::string::npos);
  EXPECT_NE(node.text({"info", "everything"}).find("# Commandstats"), std::string::npos);
  EXPECT_EQ(node.text({"info", "CLUSTER"}), "# Cluster\r\ncluster_enabled:1\r\n");
  EXPECT_EQ(node.text({"info", "keyspace", "cluster"}), "# Cluster\r\ncluster_enabled:1\r\n\r\n# Keyspace\r\n");
  EXPECT_EQ(node.run({"info", "nosuch"}), "$0\r\n\r\n");
  node.node.databases.push_back({3, 5, 2, 0});
  EXPECT_EQ(node.text({"info", "keyspace"}), "# Keyspace\r\ndb3:keys=5,expires=2,avg_ttl=0\r\n");

  node.node.role = NodeRole::kFollower;
  node.node.leader = node.node.last_leader = 2;
  node.node.leader_contact_ms = 1500;
  EXPECT_NE(node.text({"info", "replication"})
                .find("role:slave\r\nmaster_host:10.0.0.2\r\nmaster_port:7002\r\nmaster_link_status:up\r\n"
                      "master_last_io_seconds_ago:1\r\n"),
            std::string::npos);
  node.node.leader = 0;
  EXPECT_NE(node.text({"info", "replication"}).find("master_link_status:down"), std::string::npos);
  node.node.loading = true;
  node.node.loading_bytes_total = 200;
  node.node.loading_bytes_read = 50;
  EXPECT_NE(node.text({"info", "persistence"}).find("loading_loaded_perc:25.00"), std::string::npos);
}

TEST(LocalInfo, ShowsAllNodesAndLogLatencies) {
  FakeNode node;
  node.node.members[1].memory_bytes = 70;
  node.node.members[1].round_trip_us = 300;
  const std::string nodes = node.text({"info", "nodes"});
  EXPECT_NE(nodes.find("\r\nnode2:time_usec=0,applied_index=0,memory_bytes=70,"), std::string::npos) << nodes;
  EXPECT_NE(nodes.find(",round_trip_usec=300,"), std::string::npos) << nodes;
  node.latency().add_stage(LatencyMonitor::Stage::kSync, 200);
  node.latency().add_stage(LatencyMonitor::Stage::kSync, 300);
  EXPECT_EQ(node.text({"info", "stages"}),
            "# Stages\r\nlog-sync:calls=2,usec=500\r\nlog-commit:calls=0,usec=0\r\nlog-apply:calls=0,usec=0\r\n");
}

TEST(LocalCluster, NodesIsTheSameOnAllNodesButForMyself) {
  FakeNode node;
  const std::string one = node.text({"cluster", "nodes"});
  EXPECT_EQ(one.substr(40), " 10.0.0.1:7001@17001 myself,master - 0 0 7 connected 0-16383\n" + node_name(node.node, 2) +
                                " 10.0.0.2:7002@17002 slave " + node_name(node.node, 1) + " 0 0 7 connected\n" +
                                node_name(node.node, 3) + " 10.0.0.3:7003@17003 slave " + node_name(node.node, 1) +
                                " 0 0 7 connected\n");
  EXPECT_EQ(one.substr(0, 40).find_first_not_of("0123456789abcdef"), std::string::npos);
  const auto without_myself = [](std::string text) {
    const std::size_t at = text.find("myself,");
    return at == std::string::npos ? text : text.erase(at, 7);
  };
  node.node.node = 2;
  node.node.boot = 9;  // the names do not change with a restart
  node.node.role = NodeRole::kFollower;
  for (MemberView& member : node.node.members) member.self = member.node == 2;
  const std::string two = node.text({"cluster", "nodes"});
  EXPECT_NE(one, two);
  EXPECT_EQ(without_myself(one), without_myself(two));
}

TEST(LocalCluster, SlotsKeepTheLastViewAndInfoSaysFail) {
  FakeNode node;
  const std::string slots = node.run({"cluster", "slots"});
  EXPECT_EQ(slots.find("*1\r\n*5\r\n:0\r\n:16383\r\n*4\r\n$8\r\n10.0.0.1\r\n:7001\r\n$40\r\n"), 0u);
  EXPECT_NE(node.text({"cluster", "info"}).find("cluster_state:ok\r\n"), std::string::npos);
  node.node.members[2].link_up = false;
  EXPECT_EQ(node.run({"cluster", "slots"}).substr(0, 8), "*1\r\n*4\r\n");
  EXPECT_NE(node.text({"cluster", "nodes"}).find("slave,fail? "), std::string::npos);
  node.node.members[2].link_up = true;
  node.node.role = NodeRole::kCandidate;
  node.node.leader = 0;
  EXPECT_EQ(node.run({"cluster", "slots"}), slots);
  EXPECT_NE(node.text({"cluster", "info"}).find("cluster_state:fail\r\n"), std::string::npos);
  node.node.last_leader = 0;
  EXPECT_TRUE(node.run({"cluster", "slots"}).starts_with("*1\r\n*5\r\n:0\r\n:16383\r\n"));
}

TEST(LocalCluster, KeysFailoverAndRefusals) {
  FakeNode node;
  EXPECT_EQ(node.run({"cluster", "keyslot", "a{b}"}), ":3300\r\n");
  EXPECT_EQ(node.run({"cluster", "countkeysinslot", "7"}), ":7\r\n");
  EXPECT_EQ(node.run({"cluster", "countkeysinslot", "16384"}), "-ERR Invalid slot\r\n");
  const auto stats = [&](const std::vector<std::string_view>& words) {
    std::vector<std::string_view> line{"cluster", "slot-stats"};
    line.insert(line.end(), words.begin(), words.end());
    return node.run(line);
  };
  const std::string eighth = "*2\r\n:8\r\n*2\r\n$9\r\nkey-count\r\n:8\r\n";
  const std::string ninth = "*2\r\n:9\r\n*2\r\n$9\r\nkey-count\r\n:9\r\n";
  EXPECT_EQ(stats({"slotsrange", "8", "9"}), "*2\r\n" + eighth + ninth);
  EXPECT_EQ(stats({"orderby", "key-count", "limit", "1"}), "*1\r\n*2\r\n:16383\r\n*2\r\n$9\r\nkey-count\r\n:16383\r\n");
  EXPECT_TRUE(stats({"orderby", "key-count", "asc", "limit", "10"}).ends_with(eighth + ninth));
  EXPECT_EQ(stats({"slotsrange", "9", "8"}), "-ERR Start slot number 9 is greater than end slot number 8\r\n");
  EXPECT_EQ(stats({"slotsrange", "0", "16384"}), "-ERR Invalid or out of range slot\r\n");
  EXPECT_EQ(stats({"orderby", "cpu-usec"}), "-ERR Unrecognized sort metric for ORDERBY.\r\n");
  EXPECT_EQ(stats({"orderby", "key-count", "limit", "0"}),
            "-ERR Limit has to lie in between 1 and 16384 (maximum number of slots).\r\n");
  EXPECT_EQ(stats({"orderby", "key-count", "up"}), "-ERR syntax error\r\n");
  EXPECT_EQ(node.run({"cluster", "getkeysinslot", "7", "2"}), "*2\r\n$1\r\nk\r\n$1\r\nk\r\n");
  EXPECT_EQ(node.run({"cluster", "getkeysinslot", "7", "-1"}), "-ERR Invalid slot or number of keys\r\n");
  EXPECT_EQ(node.run({"cluster", "failover"}), "-ERR You should send CLUSTER FAILOVER to a replica\r\n");
  EXPECT_EQ(node.run({"cluster", "replicas", "foo"}), "-ERR Unknown node foo\r\n");
  const std::string leader = node_name(node.node, 1);
  EXPECT_EQ(node.run({"cluster", "replicas", leader}).substr(0, 4), "*2\r\n");
  EXPECT_EQ(node.run({"cluster", "setslot", "1", "stable"}).substr(0, 22), "-ERR Slots cannot be m");
  EXPECT_EQ(node.run({"cluster", "replicate", leader}).substr(0, 27), "-ERR Cluster members are de");
  EXPECT_EQ(node.run({"cluster", "meet", "h", "1"}), "");
  EXPECT_EQ(node.run({"cluster", "meet", "h", "60000"}).substr(0, 26), "-ERR Invalid node address ");
  EXPECT_EQ(node.run({"cluster", "forget", leader, "2", "force"}), "");
  EXPECT_EQ(node.run({"cluster", "promote", "2"}), "");
  EXPECT_EQ(node.run({"cluster", "demote", "7"}), "-ERR Unknown node 7\r\n");
  EXPECT_EQ(node.done, "meet h:1@10001;change 0 force 1 2;change 1 2;");
  node.done.clear();
  node.node.node = 2;
  node.node.role = NodeRole::kFollower;
  EXPECT_EQ(node.run({"cluster", "failover", "takeover"}), "+OK\r\n");
  EXPECT_EQ(node.done, "transfer 2;");
  node.node.cluster_enabled = false;
  for (const char* subcommand : {"nodes", "slots", "info", "setslot", "help"}) {
    EXPECT_EQ(node.run({"cluster", subcommand}), "-ERR This instance has cluster support disabled\r\n") << subcommand;
  }
  EXPECT_EQ(node.run({"asking"}), "-ERR This instance has cluster support disabled\r\n");
  EXPECT_EQ(node.run({"readonly"}), "+OK\r\n") << "as in Valkey";
}

TEST(LocalSentinel, AnyMasterNameFindsTheLeader) {
  FakeNode node;
  EXPECT_EQ(node.run({"sentinel", "get-master-addr-by-name", "x"}), "*2\r\n$8\r\n10.0.0.1\r\n$4\r\n7001\r\n");
  EXPECT_EQ(node.run({"sentinel", "masters"}).find("*1\r\n*40\r\n$4\r\nname\r\n$8\r\nmymaster"), 0u);
  EXPECT_EQ(node.run({"sentinel", "replicas", "x"}).substr(0, 4), "*2\r\n");
  EXPECT_EQ(node.run({"sentinel", "sentinels", "x"}).substr(0, 4), "*2\r\n");
  EXPECT_EQ(node.run({"sentinel", "ckquorum", "x"}).substr(0, 22), "+OK 3 usable Sentinels");
  node.node.members[1].link_up = node.node.members[2].link_up = false;
  EXPECT_EQ(node.run({"sentinel", "ckquorum", "x"}).substr(0, 9), "-NOQUORUM");
  node.node.leader = 0;
  EXPECT_EQ(node.run({"sentinel", "get-master-addr-by-name", "x"}), "*-1\r\n");
}

TEST(LocalDebug, StandsBehindEnableDebugCommand) {
  FakeNode node;
  EXPECT_EQ(node.run({"debug", "digest"}).substr(0, 31), "-ERR DEBUG command not allowed.");
  node.settings_value = settings_of("enable-debug-command local\n");
  EXPECT_EQ(node.run({"debug", "digest"}), "+" + std::string(40, 'd') + "\r\n");
  EXPECT_EQ(node.run({"debug", "sleep", "0.5"}), "");
  EXPECT_EQ(node.run({"debug", "set-active-expire", "0"}), "+OK\r\n");
  EXPECT_EQ(node.run({"debug", "jmap"}), "+OK\r\n");
  EXPECT_EQ(node.run({"debug", "quicklist-packed-threshold", "100B"}), "+OK\r\n");
  for (const std::string_view size : {"much", "5gb"}) {
    EXPECT_EQ(node.run({"debug", "quicklist-packed-threshold", size}),
              "-ERR argument must be a memory value bigger than 1 and smaller than 4gb\r\n");
  }
  EXPECT_EQ(node.run({"debug", "pause-cron"}),
            "-ERR unknown subcommand or wrong number of arguments for 'pause-cron'. Try DEBUG HELP.\r\n");
  EXPECT_EQ(node.run({"debug", "stringmatch-len", "a*", "aa"}),
            "-ERR unknown subcommand or wrong number of arguments for 'stringmatch-len'. Try DEBUG HELP.\r\n");
  EXPECT_EQ(node.run({"debug", "reload"}), "");
  EXPECT_EQ(node.done, "sleep 500000;expire off;save;");
  EXPECT_EQ(node.run({"debug", "object", "x"}), "-ERR no such key\r\n");
  EXPECT_EQ(node.run({"debug", "populate", "7"}), "");
  EXPECT_EQ(node.populated, "key 7 0");
  EXPECT_EQ(node.run({"debug", "populate", "7", "pre", "90"}), "");
  EXPECT_EQ(node.populated, "pre 7 90");
  EXPECT_EQ(node.run({"debug", "populate", "-7"}), "-ERR value is out of range, must be positive\r\n");
  EXPECT_EQ(node.run({"debug", "populate", "100000001"}), "-ERR value is out of range\r\n");
  EXPECT_EQ(node.run({"debug", "protocol", "map"}), "*6\r\n:0\r\n:0\r\n:1\r\n:1\r\n:2\r\n:0\r\n");
  EXPECT_EQ(node.run({"debug", "segfault"}),
            "-ERR unknown subcommand or wrong number of arguments for 'segfault'. Try DEBUG HELP.\r\n");
}

TEST(LocalSlowLog, KeepsTheNewestAndShortensArguments) {
  FakeNode node;
  const std::string big(200, 'x');
  std::vector<std::string_view> many(40, "a");
  many[1] = big;
  CommandLog& slow = node.command_log(CommandLog::Kind::kSlow);
  slow.add(100, 5, CommandLog::shorten(many), "p:1", "n", 2);
  const CommandLog::Entry& entry = slow.entries().front();
  EXPECT_EQ(entry.arguments.size(), 32u);
  EXPECT_EQ(entry.arguments[1], std::string(128, 'x') + "... (72 more bytes)");
  EXPECT_EQ(entry.arguments[31], "... (9 more arguments)");
  for (int i = 0; i < 3; ++i) {
    slow.add(101, 6, {"get", "k"}, "p:2", "", 2);
  }
  EXPECT_EQ(node.run({"slowlog", "len"}), ":2\r\n");
  EXPECT_EQ(node.run({"slowlog", "get", "1"}),
            "*1\r\n*6\r\n:3\r\n:101\r\n:6\r\n*2\r\n$3\r\nget\r\n$1\r\nk\r\n$3\r\np:2\r\n$0\r\n\r\n");
  EXPECT_EQ(node.run({"slowlog", "get", "-2"}), "-ERR count should be greater than or equal to -1\r\n");
  EXPECT_EQ(node.run({"commandlog", "get", "1", "SLOW"}), node.run({"slowlog", "get", "1"}));
  EXPECT_EQ(node.run({"slowlog", "reset"}), "+OK\r\n");
  EXPECT_EQ(node.run({"slowlog", "len"}), ":0\r\n");
}

TEST(LocalCommandLog, KeepsAListForEachType) {
  FakeNode node;
  node.command_log(CommandLog::Kind::kLargeReply).add(101, 2048, {"get", "k"}, "p:2", "", 9);
  EXPECT_EQ(node.run({"commandlog", "len", "large-request"}), ":0\r\n");
  EXPECT_EQ(node.run({"commandlog", "len", "large-reply"}), ":1\r\n");
  EXPECT_EQ(node.run({"commandlog", "get", "-1", "large-reply"}),
            "*1\r\n*6\r\n:0\r\n:101\r\n:2048\r\n*2\r\n$3\r\nget\r\n$1\r\nk\r\n$3\r\np:2\r\n$0\r\n\r\n");
  EXPECT_EQ(node.run({"commandlog", "get", "0", "large-reply"}), "*0\r\n");
  EXPECT_EQ(node.run({"commandlog", "get", "-2", "slow"}), "-ERR count should be greater than or equal to -1\r\n");
  for (const std::string_view sub : {"len", "reset"}) {
    EXPECT_EQ(node.run({"commandlog", sub, "fast"}),
              "-ERR type should be one of the following: slow, large-request, large-reply\r\n");
  }
  EXPECT_EQ(node.run({"commandlog", "reset", "large-reply"}), "+OK\r\n");
  EXPECT_EQ(node.run({"commandlog", "len", "large-reply"}), ":0\r\n");
}

TEST(LocalHotKeys, ReportsTheMostExpensiveKeys) {
  FakeNode node;
  node.node.wall_us = 5'000'000;
  const auto ran = [&node](const std::vector<std::string_view>& words, std::uint64_t ns, std::uint64_t bytes) {
    node.hot_keys().ran(*commands::find_command(words), words, ns, bytes, node.node.wall_us / 1000);
  };
  EXPECT_EQ(node.run({"hotkeys", "get"}), "$-1\r\n");
  EXPECT_EQ(node.run({"hotkeys", "start", "metrics", "2", "cpu", "net", "count", "2"}), "+OK\r\n");
  ran({"get", "a"}, 3000, 10);
  ran({"mget", "a", "b"}, 4000, 60);
  ran({"set", "c", "v"}, 1000, 100);
  ran({"ping"}, 2000, 5);
  node.node.wall_us += 7000;
  EXPECT_EQ(node.run({"hotkeys", "start", "metrics", "1", "cpu"}),
            "-ERR hotkey tracking session already in progress\r\n");
  EXPECT_EQ(node.run({"hotkeys", "reset"}), "-ERR hotkey tracking session in progress, stop tracking first\r\n");
  EXPECT_EQ(node.run({"hotkeys", "stop"}), "+OK\r\n");
  ran({"get", "a"}, 3000, 10);
  EXPECT_EQ(node.run({"hotkeys", "get"}),
            "*1\r\n*24\r\n$15\r\ntracking-active\r\n:0\r\n$12\r\nsample-ratio\r\n:1\r\n"
            "$14\r\nselected-slots\r\n*1\r\n*2\r\n:0\r\n:16383\r\n"
            "$25\r\nall-commands-all-slots-us\r\n:10\r\n$32\r\nnet-bytes-all-commands-all-slots\r\n:175\r\n"
            "$29\r\ncollection-start-time-unix-ms\r\n:5000\r\n$22\r\ncollection-duration-ms\r\n:7\r\n"
            "$22\r\ntotal-cpu-time-user-ms\r\n:0\r\n$21\r\ntotal-cpu-time-sys-ms\r\n:0\r\n"
            "$15\r\ntotal-net-bytes\r\n:175\r\n"
            "$14\r\nby-cpu-time-us\r\n*4\r\n$1\r\na\r\n:5\r\n$1\r\nb\r\n:2\r\n"
            "$12\r\nby-net-bytes\r\n*4\r\n$1\r\nc\r\n:100\r\n$1\r\na\r\n:40\r\n");
  EXPECT_EQ(node.run({"hotkeys", "stop"}), "$-1\r\n");
  EXPECT_EQ(node.run({"hotkeys", "reset"}), "+OK\r\n");
  EXPECT_EQ(node.run({"hotkeys", "get"}), "$-1\r\n");
}

// Among a hundred times as many keys as it counts, those that are hot are found, and none is told to cost more than it
// did.
TEST(LocalHotKeys, TracksHotKeysInBoundedMemory) {
  TopKeys top;
  for (std::uint64_t i = 0; i < 100'000; ++i) {
    top.add("rare" + std::to_string(i), 1);
    if (i % 20 == 0) top.add("hot", 10);
    if (i % 20 == 1) top.add("warm", 5);
  }
  const std::vector<TopKeys::Key> first = top.first(2);
  ASSERT_EQ(first.size(), 2u);
  EXPECT_EQ(first[0], TopKeys::Key("hot", 50'000));
  EXPECT_EQ(first[1], TopKeys::Key("warm", 25'000));
  EXPECT_LE(top.first(1'000'000).size(), 1024u);
}

TEST(LocalHotKeys, HonoursSlotsSampleRatioAndDuration) {
  FakeNode node;
  const auto start = [&node](std::vector<std::string_view> options) {
    options.insert(options.begin(), {"hotkeys", "start"});
    return node.run(options);
  };
  EXPECT_EQ(start({"metrics", "1", "net", "slots", "3", "15495", "3", "4", "sample", "2", "duration", "1"}), "+OK\r\n");
  const std::vector<std::string_view> in{"get", "a"};  // slot 15495
  const std::vector<std::string_view> out{"get", "b"};
  for (int i = 0; i < 4; ++i) {
    node.hot_keys().ran(*commands::find_command(in), in, 1000, 10, node.node.wall_us / 1000);
    node.hot_keys().ran(*commands::find_command(out), out, 1000, 10, node.node.wall_us / 1000);
  }
  const std::string found = node.run({"hotkeys", "get"});
  EXPECT_NE(found.find("selected-slots\r\n*2\r\n*2\r\n:3\r\n:4\r\n*1\r\n:15495\r\n"), std::string::npos) << found;
  EXPECT_NE(found.find("net-bytes-all-commands-selected-slots\r\n:40\r\n"), std::string::npos) << found;
  EXPECT_NE(found.find("by-net-bytes\r\n*2\r\n$1\r\na\r\n:20\r\n"), std::string::npos) << found;
  node.node.wall_us += 1'000'000;
  EXPECT_NE(node.run({"hotkeys", "get"}).find("tracking-active\r\n:0\r\n"), std::string::npos);
  EXPECT_EQ(start({"count", "2"}), "-ERR METRICS parameter is required\r\n");
  EXPECT_EQ(start({"metrics", "2", "cpu"}), "-ERR METRICS count does not match number of metric types provided\r\n");
  EXPECT_EQ(start({"metrics", "1", "cpu", "slots", "2", "1"}), "-ERR syntax error\r\n");
  EXPECT_EQ(start({"metrics", "1", "cpu", "count", "65"}), "-ERR COUNT must be between 1 and 64\r\n");
  node.node.cluster_enabled = false;
  EXPECT_EQ(start({"metrics", "1", "cpu", "slots", "1", "1"}),
            "-ERR SLOTS parameter cannot be used in non-cluster mode\r\n");
}

TEST(LocalLatency, EventsAndHistograms) {
  FakeNode node;
  node.latency_value.add("fsync", 10, 5);
  node.latency_value.add("fsync", 10, 9);
  node.latency_value.add("fsync", 11, 3);
  EXPECT_EQ(node.run({"latency", "latest"}), "*1\r\n*4\r\n$5\r\nfsync\r\n:11\r\n:3\r\n:9\r\n");
  EXPECT_EQ(node.run({"latency", "history", "fsync"}), "*2\r\n*2\r\n:10\r\n:9\r\n*2\r\n:11\r\n:3\r\n");
  EXPECT_EQ(node.run({"latency", "graph", "x"}), "-ERR No samples available for event 'x'\r\n");
  EXPECT_EQ(node.run({"latency", "reset", "fsync", "x"}), ":1\r\n");

  Histogram histogram;
  for (std::uint64_t value = 1; value <= 1000; ++value) histogram.add(value);
  EXPECT_EQ(histogram.percentile(0), 1u);
  for (const std::uint64_t percent : {10u, 50u, 90u, 99u, 100u}) {
    EXPECT_GE(histogram.percentile(static_cast<double>(percent)), percent * 10);
    EXPECT_LE(histogram.percentile(static_cast<double>(percent)), percent * 10 + percent * 10 / 15 + 1);
  }
  const auto buckets = histogram.cumulative();
  EXPECT_EQ(buckets.front().first, 1u);
  EXPECT_EQ(buckets.back().second, 1000u);
  EXPECT_TRUE(std::ranges::is_sorted(buckets));
  Histogram extreme;
  extreme.add(0);
  extreme.add(~std::uint64_t{0});
  EXPECT_EQ(extreme.count(), 2u);
  EXPECT_EQ(extreme.cumulative().back().second, 2u);
}

TEST(LocalMemory, AnswersWithoutAStore) {
  FakeNode node;
  EXPECT_EQ(node.text({"memory", "doctor"}).substr(0, 6), "Hi Sam");
  EXPECT_EQ(node.run({"memory", "purge"}), "+OK\r\n");
  EXPECT_NE(node.run({"memory", "stats"}).find("keys.count"), std::string::npos);
}

}  // namespace
}  // namespace redraft::replica::local
