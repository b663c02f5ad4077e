// The length of an event loop iteration is bounded, whatever the input, so that other work gets its share
// (server/replica/slice.h).

#include <gtest/gtest.h>

#include <string>

#include "raft/raft.h"
#include "server/replica/group/apply_flow_control.h"
#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

TEST(TurnBounds, ApplyingABacklogDoesNotStarveOtherClients) {
  LoneHost host;
  host.settle();
  Session& writer = host.connect();
  Session& other = host.connect();
  const std::uint64_t before = host.replica().raft()->applied_index().value;
  host.begin_turn();
  for (int i = 0; i < 20; ++i) host.say(writer, request({"SET", "key", std::string(600'000, 'v')}));
  host.replica().end_turn();
  host.work();
  host.look_us = 10'000;
  std::uint64_t turns = 0;
  while (host.replica().raft()->applied_index().value < before + 20 && turns < 100) {
    host.begin_turn();
    host.say(other, request({"PING"}));
    host.replica().end_turn();
    host.work();
    EXPECT_EQ(host.hear(other), "+PONG\r\n");
    ++turns;
  }
  EXPECT_GE(turns, 10U) << "two entries in a turn: one at its begin, one at its end";
  EXPECT_LT(turns, 30U);
  host.look_us = 0;
  host.settle();
  EXPECT_EQ(host.hear(writer).size(), 20 * std::string("+OK\r\n").size());
  EXPECT_FALSE(host.wants_turn_at_once());
}

TEST(TurnBounds, ALongPipelineIsNotBufferedCompletely) {
  LoneHost host;
  host.settle();
  Session& writer = host.connect();
  std::string thousand;
  for (int i = 0; i < 1000; ++i) thousand += request({"INCR", "n"});
  EXPECT_TRUE(host.ask(writer, thousand).ends_with(":1000\r\n"));
  host.begin_turn();
  for (int i = 0; i < 49; ++i) host.say(writer, thousand);
  EXPECT_LE(writer.pending.size(), 32768U);
  host.replica().end_turn();
  host.settle();
  EXPECT_TRUE(host.hear(writer).ends_with(":50000\r\n"));
}

TEST(TurnBounds, APipelineOfLocalCommandsYieldsAfterItsTimeSlice) {
  LoneHost host;
  host.settle();
  Session& slow = host.connect();
  std::string requests;
  std::string replies;
  for (int i = 0; i < 10; ++i) {
    requests += request({"CLIENT", "KILL", "ADDR", "127.0.0.1:" + std::to_string(100 + i)});
    replies += ":0\r\n";
  }
  host.look_us = 10'000;
  host.begin_turn();
  host.say(slow, requests);
  EXPECT_EQ(slow.output(), ":0\r\n");
  host.replica().end_turn();
  EXPECT_TRUE(host.wants_turn_at_once());
  host.look_us = 0;
  host.settle();
  EXPECT_EQ(host.hear(slow), replies);
}

TEST(TurnBounds, PeersAreServedBetweenSlowLocalCommands) {
  LoneHost host;
  host.settle();
  host.look_us = 100;
  const std::string slow = request({"CLIENT", "LIST"});
  std::uint64_t before = host.pumps;
  host.begin_turn();
  for (int i = 0; i < 50; ++i) host.say(host.connect(), slow);
  EXPECT_GE(host.pumps - before, 50U) << "of many clients in one turn";
  host.replica().end_turn();

  std::string transaction = request({"MULTI"});
  for (int i = 0; i < 50; ++i) transaction += slow;
  Session& session = host.connect();
  static_cast<void>(host.ask(session, transaction));
  before = host.pumps;
  EXPECT_TRUE(host.ask(session, request({"EXEC"})).starts_with("*50\r\n"));
  EXPECT_GE(host.pumps - before, 50U) << "of one transaction";
}

TEST(TurnBounds, ASlowSliceOfActiveExpiryIsReported) {
  LoneHost host;
  host.settle();
  Session& session = host.connect();
  const auto ask = [&](const std::vector<std::string>& words) { return host.ask(session, request(words)); };
  const std::string no_time = "expire_cycle_cpu_milliseconds:0\r\n";
  ask({"CONFIG", "SET", "latency-monitor-threshold", "2"});
  ask({"SET", "key", "v", "PX", "200"});
  host.look_us = 2000;
  EXPECT_EQ(ask({"LATENCY", "HISTORY", "expire-cycle"}), "*0\r\n") << "nothing has expired yet";
  EXPECT_NE(ask({"INFO", "stats"}).find(no_time), std::string::npos);
  for (int i = 0; i < 20; ++i) host.settle();
  EXPECT_TRUE(ask({"LATENCY", "HISTORY", "expire-cycle"}).starts_with("*1\r\n"));
  EXPECT_EQ(ask({"INFO", "stats"}).find(no_time), std::string::npos);
  ask({"CONFIG", "RESETSTAT"});
  EXPECT_NE(ask({"INFO", "stats"}).find(no_time), std::string::npos);
}

// Every loop over a request's arguments must yield to Raft once per 256 arguments.
TEST(TurnBounds, PeersAreServedWithinARequestWithManyArguments) {
  constexpr std::size_t kParts = 25'600;
  LoneHost host;
  host.settle();
  Session& session = host.connect();
  const auto loops = [&](const std::string& requests) {
    const std::uint64_t before = host.pumps;
    const std::string replies = host.ask(session, requests);
    EXPECT_FALSE(replies.starts_with('-')) << replies.substr(0, 100);
    return (host.pumps - before) / (kParts / 256);
  };
  const auto many = [](std::vector<std::string> words, const std::vector<std::string>& part, const std::string& end) {
    for (std::size_t i = 0; i < kParts; ++i) {
      for (const std::string& word : part) words.push_back(word == "#" ? std::to_string(i) : word);
    }
    if (!end.empty()) words.push_back(end);
    return request(words);
  };
  for (const std::string queued : {"INCR n\r\n", "GET n\r\n"}) {
    std::string transaction = "MULTI\r\n";
    for (std::size_t i = 0; i < kParts; ++i) transaction += queued;
    static_cast<void>(host.ask(session, transaction));
    EXPECT_GE(loops("EXEC\r\n"), 2U) << queued << "is counted and run";
  }
  EXPECT_GE(loops(many({"WATCH"}, {"#"}, "")), 1U);
  EXPECT_GE(loops("MULTI\r\nINCR n\r\nEXEC\r\n"), 3U) << "what is watched is logged, forgotten and judged";
  EXPECT_GE(loops(many({"SUBSCRIBE"}, {"#"}, "")), 1U);
  EXPECT_GE(loops("UNSUBSCRIBE\r\n"), 1U);
  static_cast<void>(host.ask(session, many({"PSUBSCRIBE"}, {"#"}, "")));
  EXPECT_GE(loops("RESET\r\n"), 1U);
  EXPECT_GE(loops(many({"ZADD", "z"}, {"#", "#"}, "")), 2U) << "read and added";
  EXPECT_GE(loops(many({"GEOADD", "g"}, {"1", "1", "#"}, "")), 2U);
  EXPECT_GE(loops(many({"BITFIELD", "b"}, {"GET", "u8", "#"}, "")), 2U);
  EXPECT_GE(loops(many({"BITOP", "OR", "c"}, {"z#"}, "")), 1U);
  EXPECT_GE(loops(many({"COMMAND", "INFO"}, {"#"}, "")), 1U);
  EXPECT_GE(loops(many({"COMMAND", "DOCS"}, {"#"}, "")), 1U);
  EXPECT_GE(loops(many({"CONFIG", "GET"}, {"#"}, "")), 1U);
  EXPECT_GE(loops(many({"LATENCY", "HISTOGRAM"}, {"#"}, "")), 1U);
  EXPECT_GE(loops(request({"SCRIPT", "LOAD", std::string(kParts * 8, ' ')})), 1U);
  static_cast<void>(host.ask(session, "CLIENT TRACKING ON\r\n"));
  EXPECT_GE(loops(many({"MGET"}, {"#"}, "")), 2U) << "read and remembered";
  for (const std::string pop : {"BLPOP", "BZPOPMIN"}) {
    EXPECT_GE(loops(many({pop}, {"#"}, "0")), 2U) << "looked at and waited for";
    const std::uint64_t before = host.pumps;
    EXPECT_EQ(host.ask(host.connect(), "CLIENT UNBLOCK " + std::to_string(session.id()) + "\r\n"), ":1\r\n");
    EXPECT_GE(host.pumps - before, kParts / 256);
    static_cast<void>(host.hear(session));
  }
}

// Touching new memory can take milliseconds per megabyte on a virtual machine whose host has to allocate it first.
TEST(TurnBounds, PeersAreServedWhileLargeValuesAreCopied) {
  LoneHost host;
  host.settle();
  Session& session = host.connect();
  const auto pumps = [&](const std::string& requests) {
    const std::uint64_t before = host.pumps;
    static_cast<void>(host.ask(host.connect(), requests));
    return host.pumps - before;
  };
  ASSERT_EQ(host.ask(session, "SETRANGE big 16777215 x\r\n"), ":16777216\r\n");
  const std::uint64_t one = pumps("GET big\r\n");
  EXPECT_GE(pumps("MULTI\r\nGET big\r\nGET big\r\nEXEC\r\n"), 2 * one + 16) << "the reply grows";
  EXPECT_GE(pumps("MULTI\r\nGET big\r\nMGET big\r\nEXEC\r\n"), 2 * one + 16);
  EXPECT_GE(pumps("EVAL \"return #redis.call('get','big')\" 0\r\n"), one + 16) << "Lua gets a copy";
}

TEST(TurnBounds, PeersAreServedWhileManyClientsAreNotified) {
  constexpr std::size_t kClients = 2560;
  LoneHost host;
  host.settle();
  std::vector<Session*> clients;
  host.begin_turn();
  for (std::size_t i = 0; i < kClients; ++i) {
    clients.push_back(&host.connect());
    host.say(*clients.back(), i % 2 == 0 ? "HELLO 3\r\n" : "");
    host.say(*clients.back(), "CLIENT TRACKING ON BCAST PREFIX k\r\nSUBSCRIBE news __keyevent@0__:del\r\n");
    host.drain(*clients.back());
  }
  host.replica().end_turn();
  Session& session = host.connect();
  const auto pumps = [&](const std::string& requests) {
    const std::uint64_t before = host.pumps;
    static_cast<void>(host.ask(session, requests));
    return host.pumps - before;
  };
  const std::string text(16 * 1024, 'm');
  EXPECT_GE(pumps(request({"PUBLISH", "news", text})), kClients * text.size() >> 20) << "once for each megabyte";
  const std::string message = request({"message", "news", text});
  for (std::size_t i = 0; i < kClients; ++i)
    ASSERT_EQ(host.hear(*clients[i]), (i % 2 == 0 ? ">" : "*") + message.substr(1));

  EXPECT_GE(pumps("MSET k1 1 k2 2 k3 3 k4 4\r\n"), 4 * kClients / 256) << "invalidations";
  ASSERT_EQ(host.ask(session, "MSET a 1 b 2 c 3 d 4\r\nCONFIG SET notify-keyspace-events Eg\r\n"), "+OK\r\n+OK\r\n");
  EXPECT_GE(pumps("DEL a b c d\r\n"), 4 * kClients / 256) << "keyspace events";
}

// The pattern in this test makes the matcher start again at each byte of the name.
TEST(TurnBounds, PeersAreServedWhileAPatternIsMatched) {
  LoneHost host;
  host.settle();
  const std::string pattern = "*" + std::string(4096, 'a') + "b";
  const std::string name(8192, 'a');
  for (const std::string& before :
       {request({"SET", name, "v"}), request({"SADD", "set", name}), request({"SUBSCRIBE", name}),
        request({"PSUBSCRIBE", pattern}), request({"ACL", "SETUSER", "user", "+get", "~" + pattern})}) {
    static_cast<void>(host.ask(host.connect(), before));
  }
  const std::vector<std::vector<std::string>> commands = {{"KEYS", pattern},
                                                          {"SCAN", "0", "MATCH", pattern, "COUNT", "10000"},
                                                          {"SSCAN", "set", "0", "MATCH", pattern},
                                                          {"PUBSUB", "CHANNELS", pattern},
                                                          {"PUBLISH", name, "message"},
                                                          {"COMMAND", "LIST", "FILTERBY", "PATTERN", "*[" + name + "]"},
                                                          {"CONFIG", "GET", "*[" + name + "]"},
                                                          {"ACL", "DRYRUN", "user", "GET", name}};
  for (const std::vector<std::string>& words : commands) {
    const std::uint64_t before = host.pumps;
    static_cast<void>(host.ask(host.connect(), request(words)));
    EXPECT_GE(host.pumps - before, 16U) << words.front();
  }
}

TEST(TurnBounds, InfoDoesNotRecountAllClientsForEachCall) {
  LoneHost host;
  host.settle();
  Session& asker = host.connect();
  static_cast<void>(host.connect(true));
  const auto shows = [&](const std::string& field) {
    return host.ask(asker, "INFO clients\r\n").find("\n" + field + "\r") != std::string::npos;
  };
  const auto subscribe = [&] { static_cast<void>(host.ask(host.connect(), "SUBSCRIBE news\r\n")); };
  EXPECT_TRUE(shows("pubsub_clients:0"));
  subscribe();
  EXPECT_TRUE(shows("pubsub_clients:1")) << "few are counted each time";
  for (int i = 0; i < 2000; ++i) static_cast<void>(host.connect());
  subscribe();
  EXPECT_TRUE(shows("pubsub_clients:1"));
  EXPECT_TRUE(shows("connected_clients:2003"));
  host.begin_turn(100);
  EXPECT_TRUE(shows("pubsub_clients:2"));
}

// A follower with a large apply backlog acknowledges only the committed entries at first, and the rest later.
TEST(TurnBounds, ASlowFollowerSlowsItsLeader) {
  const auto reply = [](std::uint64_t term, std::uint64_t match) {
    raft::AppendEntriesReply message;
    message.term = raft::Term{term};
    message.match_index = raft::LogIndex{match};
    raft::Envelope envelope;
    envelope.message = message;
    return envelope;
  };
  const auto match_of = [](const raft::Envelope& envelope) {
    return std::get<raft::AppendEntriesReply>(envelope.message).match_index.value;
  };
  ApplyFlowControl flow_control;
  EXPECT_EQ(match_of(flow_control.pass(reply(1, 10), raft::LogIndex{5}, false)), 10U);
  EXPECT_EQ(match_of(flow_control.pass(reply(1, 20), raft::LogIndex{8}, true)), 10U) << "never less than before";
  EXPECT_EQ(match_of(flow_control.pass(reply(1, 30), raft::LogIndex{15}, true)), 15U);
  EXPECT_EQ(match_of(flow_control.release(raft::Term{1}).value()), 30U);
  EXPECT_FALSE(flow_control.release(raft::Term{1}).has_value());
  EXPECT_EQ(match_of(flow_control.pass(reply(1, 40), raft::LogIndex{15}, true)), 15U);
  EXPECT_FALSE(flow_control.release(raft::Term{2}).has_value()) << "another leader asks for itself";
}

}  // namespace
}  // namespace redraft::replica
