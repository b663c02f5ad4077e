// One turn has a bound, whatever came: the others have theirs meanwhile (server/replica/slice.h).

#include <gtest/gtest.h>

#include <string>

#include "raft/raft.h"
#include "server/replica/group/brake.h"
#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

TEST(TurnBounds, WhatIsCommittedIsAppliedInTurnsThatOthersShare) {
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

TEST(TurnBounds, ALongPipelineIsNotKeptWhole) {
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

// A follower with much left to apply acknowledges what is committed, and the rest later.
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
  Brake brake;
  EXPECT_EQ(match_of(brake.pass(reply(1, 10), raft::LogIndex{5}, false)), 10U);
  EXPECT_EQ(match_of(brake.pass(reply(1, 20), raft::LogIndex{8}, true)), 10U) << "never less than before";
  EXPECT_EQ(match_of(brake.pass(reply(1, 30), raft::LogIndex{15}, true)), 15U);
  EXPECT_EQ(match_of(brake.release(raft::Term{1}).value()), 30U);
  EXPECT_FALSE(brake.release(raft::Term{1}).has_value());
  EXPECT_EQ(match_of(brake.pass(reply(1, 40), raft::LogIndex{15}, true)), 15U);
  EXPECT_FALSE(brake.release(raft::Term{2}).has_value()) << "another leader asks for itself";
}

}  // namespace
}  // namespace redraft::replica
