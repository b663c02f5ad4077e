// Tests that every recovery ends: from reads that crash nodes, and from a divergence that a replay of the log
// reproduces. tests/faults/test_poison_reads.py tests real processes and the proxy port.

#include <gmock/gmock.h>

#include <cstdlib>
#include <deque>

#include "server/replica/group/poison/poison_reads.h"
#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

using Requests = std::vector<Command>;

// Each kind of read, with `word` in an argument.
std::vector<Requests> reads_with(const std::string& word) {
  return {{{"GET", word}},
          {{"GET", "a"}, {"STRLEN", word}, {"GET", "b"}},
          {{"SET", "before", "1"}, {"EXISTS", word}, {"SET", "after", "1"}},
          {{"EVAL_RO", "return '" + word + "'", "0"}},
          {{"EVAL", "return redis.call('GET', KEYS[1])", "1", word}},
          {{"MULTI"}, {"GET", word}, {"EXEC"}},
          {{"FT.SEARCH", "index", word}},
          {{"XREAD", "BLOCK", "1", "STREAMS", word, "$"}},
          {{"FUNCTION", "LOAD", word}},
          {{"FT.CREATE", word, "SCHEMA", "body", "TEXT"}},
          {{"ECHO", word}}};
}

class Recovery : public ReplicaTest {
 protected:
  static constexpr std::uint64_t kBound_us = 120'000'000;

  void start(const Plan& plan) {
    world_.reset();
    talkers_.clear();
    begin(plan);
    world_->observer.memory_rots = world_->observer.disks_rot = true;
    // With a buggy node, DEBUG POISON stands for a bug that gives that node a wrong value whenever it applies it.
    world_->on_poison = [this](Node& node) {
      if (node.id() == buggy_node_) node.replica().store()->set_string(0, "value", "wrong", 0);
      return buggy_node_ == 0;
    };
    buggy_node_ = 0;
    ASSERT_EQ(ask({"FT.CREATE", "index", "SCHEMA", "body", "TEXT"}), "+OK\r\n");
  }
  Talker& talker(std::uint64_t node) { return talkers_.emplace_back(*world_, node); }
  std::string ask(const Command& command) { return talker(leader().id()).ask(command); }
  void await_rest() {
    world_->run_for(100'000);
    ASSERT_TRUE(world_->run_until(kBound_us, [this] { return world_->at_rest(); }));
    await_leader();
  }
  std::uint64_t lives() {
    std::uint64_t sum = 0;
    for (Node* node : world_->node_list()) sum += node->life();
    return sum;
  }
  // Returns the replies, or nothing if the node has died. The last request marks the end of the replies.
  std::optional<std::string> send(std::uint64_t node, Requests requests) {
    requests.insert(requests.begin(), {"READONLY"});
    requests.push_back({"ECHO", "end"});
    Talker& one = talker(node);
    one.say(requests);
    EXPECT_TRUE(world_->run_until(kBound_us, [&] { return one.closed() || one.heard().ends_with("end\r\n"); }));
    if (one.closed()) return std::nullopt;
    one.hang_up();
    return one.heard();
  }
  // Retries at each new leader at once, without waiting for the crashed nodes to restart.
  bool retry_until_refused(const Requests& requests) {
    for (int attempt = 0; attempt < 40; ++attempt) {
      await_leader();
      if (HasFatalFailure()) return false;
      if (send(leader().id(), requests).value_or("").find("-POISON The same read") != std::string::npos) return true;
    }
    return false;
  }
  void diverge(std::uint64_t node) {
    buggy_node_ = node;
    ASSERT_EQ(ask({"SET", "value", "right"}), "+OK\r\n");
    ASSERT_EQ(ask({"DEBUG", "POISON", "ABORT"}), "+OK\r\n");
    world_->run_for(100'000);
    ASSERT_NE(world_->observer.same_state(world_->running_nodes()), std::nullopt);
  }
  void audit_until_restart(std::uint64_t node) {
    const std::uint64_t life = world_->node(node).life();
    ASSERT_THAT(ask({"CLUSTER", "AUDIT"}), ::testing::StartsWith("+"));
    ASSERT_TRUE(world_->run_until(kBound_us, [&] { return world_->node(node).life() > life; }));
  }
  void expect_healthy() {
    await_rest();
    const std::uint64_t before = lives();
    EXPECT_THAT(ask({"CLUSTER", "AUDIT"}), ::testing::StartsWith("+"));
    world_->run_for(5'000'000);
    await_rest();
    EXPECT_EQ(lives(), before);
    EXPECT_EQ(world_->observer.same_state(world_->running_nodes()), std::nullopt);
    EXPECT_EQ(ask({"SET", "served", "1"}), "+OK\r\n");
  }

  std::uint64_t buggy_node_ = 0;

 private:
  std::deque<Talker> talkers_;
};

TEST_F(Recovery, EachKindOfReadIsRefusedOnAllNodesAfterItHasCrashedOne) {
  start(plan_of(3));
  ASSERT_EQ(ask({"DEBUG", "POISON", "SEGV", "READ", "bomb"}), "+OK\r\n");
  for (const Requests& requests : reads_with("bomb")) {
    SCOPED_TRACE(::testing::PrintToString(requests));
    const std::uint64_t before = lives();
    EXPECT_EQ(send(leader().id(), requests), std::nullopt);
    await_rest();
    EXPECT_THAT(send(leader().id(), requests).value_or(""), ::testing::HasSubstr("-POISON The same read"));
    for (std::uint64_t node = 1; node <= 3; ++node) EXPECT_NE(send(node, requests), std::nullopt);
    EXPECT_EQ(lives(), before + 1);
  }
  EXPECT_EQ(ask({"GET", "other"}), "$-1\r\n");
  EXPECT_THAT(ask({"INFO", "raft"}), ::testing::HasSubstr("raft_skipped_commands:0\r\n"));
  EXPECT_THAT(ask({"INFO", "raft"}), ::testing::HasSubstr("raft_refused_reads:11\r\n"));
}

TEST_F(Recovery, AllowReachesANodeThatWasDown) {
  start(plan_of(3));
  ASSERT_EQ(ask({"DEBUG", "POISON", "ABORT", "READ", "bomb"}), "+OK\r\n");
  ASSERT_TRUE(retry_until_refused({{"GET", "bomb"}}));
  await_rest();
  Node& absent = world_->node(follower());
  absent.kill();
  EXPECT_EQ(ask({"DEBUG", "POISON", "ABORT", "READ", ""}), "+OK\r\n");
  EXPECT_EQ(ask({"CLUSTER", "POISON", "ALLOW"}), "+OK\r\n");
  absent.start();
  await_rest();
  for (std::uint64_t node = 1; node <= 3; ++node) {
    EXPECT_THAT(send(node, {{"GET", "bomb"}}).value_or(""), ::testing::HasSubstr("$-1\r\n"));
  }
}

TEST_F(Recovery, KillsDoNotBanAReadThatAlsoCompletes) {
  start(plan_of(1));
  for (int round = 0; round < 5; ++round) {
    ASSERT_EQ(ask({"DEBUG", "POISON", "KILL", "READ", "key"}), "+OK\r\n");
    ASSERT_EQ(send(1, {{"GET", "key"}}), std::nullopt);
    await_rest();
    ASSERT_EQ(ask({"DEBUG", "POISON", "KILL", "READ", ""}), "+OK\r\n");
    ASSERT_EQ(ask({"GET", "key"}), "$-1\r\n");
  }
}

TEST_F(Recovery, MoreReadsThanTheListHoldsStopCrashingNodes) {
  start(plan_of(1));
  replica::ReadRecord record;
  replica::PoisonReads reads(world_->node(1), record);
  const auto crashes = [&](std::size_t number) {
    const std::string key = std::to_string(number);
    const std::vector<std::string_view> words{"GET", key};
    const replica::PoisonReads::Arguments arguments(words);
    replica::ReadRecord at_death;
    {
      const replica::RunningRead read(reads, commands::CommandId::kEval, 0, arguments);
      if (read.refused()) return false;
      replica::RunningRead::blame();
      at_death = record;
    }
    record = at_death;
    record.begin_process();
    reads.start(record, {});
    return true;
  };
  std::size_t count = 0;
  for (std::size_t attempt = 0; attempt < 3000; ++attempt) count += crashes(attempt % 1000) ? 1U : 0U;
  EXPECT_EQ(count, replica::ReadRecord::kEntriesMax + 1);
  reads.turn({.monotonic_us = replica::PoisonReads::kRefusedFor_us});
  EXPECT_EQ(reads.count_refused(), 0U);
}

TEST_F(Recovery, ADivergenceThatAReplayReproducesIsHealedWithOneRestart) {
  for (const bool is_leader : {false, true}) {
    for (const bool has_old_snapshot : {false, true}) {
      SCOPED_TRACE(::testing::Message() << "leader " << is_leader << ", snapshot " << has_old_snapshot);
      Plan plan = plan_of(3);
      plan.snapshot_entries = 1'000'000;
      plan.tail_entries = 1;
      start(plan);
      for (std::uint64_t node = 1; node <= 3 && has_old_snapshot; ++node) talker(node).ask({"DEBUG", "RELOAD"});
      const std::uint64_t victim = is_leader ? leader().id() : follower();
      const std::uint64_t before = lives();
      diverge(victim);
      audit_until_restart(victim);
      expect_healthy();
      EXPECT_EQ(lives(), before + 1);
    }
  }
}

TEST_F(Recovery, ADivergedNodeHealsAlthoughTheLogExceedsItsMemoryLimit) {
  Plan plan = plan_of(3);
  plan.snapshot_entries = 1'000'000;
  plan.client_memory = 1 << 20;
  start(plan);
  const std::uint64_t victim = follower();
  diverge(victim);
  audit_until_restart(victim);
  // The first snapshot that the node is offered lies far after the entry that it waits before.
  ASSERT_TRUE(world_->run_until(kBound_us, [&] {
    const raft::Raft* raft = world_->node(victim).replica().raft();
    return raft != nullptr && raft->commit_index().value != 0;
  }));
  isolate(victim, 3);
  for (int i = 0; i < 40; ++i) ASSERT_EQ(ask({"SET", "large", std::string(100'000, 'x')}), "+OK\r\n");
  ASSERT_EQ(ask({"DEBUG", "RELOAD"}), "+OK\r\n");
  world_->network().heal_all();
  expect_healthy();
}

// Each seed strings together poison reads, poison writes and divergences, and kills nodes during their recoveries.
TEST_F(Recovery, WhateverCrashesOrDivergesTheClusterServesAgain) {
  const char* const wanted = std::getenv("REDRAFT_RECOVERY_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 8;
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(::testing::Message() << "seed " << seed);
    Random random(seed);
    Plan plan = plan_of(random.chance(3, 4) ? 3 : 5);
    plan.seed = seed;
    plan.leases = random.chance(1, 3);
    plan.snapshot_entries = random.chance(1, 2) ? 1'000'000 : random.between(5, 50);
    plan.tail_entries = random.skewed(1, 1000);
    start(plan);
    const auto kill_one = [&] {
      world_->run_for(random.skewed(1'000, 2'000'000));
      Node& node = world_->node(1 + random.below(plan.nodes));
      if (!node.up() || random.chance(1, 2)) return;
      node.kill();
      world_->ended(node, "killed by the test");
    };
    bool has_diverged = false;
    for (int step = 0; step < 4 && !HasFailure(); ++step) {
      const std::uint64_t choice = random.below(3);
      const std::string word = "bomb" + std::to_string(step);
      const std::uint64_t before = lives();
      if (choice == 0 && !std::exchange(has_diverged, true)) {
        const std::uint64_t victim = 1 + random.below(plan.nodes);
        diverge(victim);
        audit_until_restart(victim);
        kill_one();
      } else if (choice == 1 && !has_diverged) {
        static_cast<void>(send(
            leader().id(), {{"MULTI"}, {"SET", "k", std::to_string(step)}, {"DEBUG", "POISON", "ABORT"}, {"EXEC"}}));
        kill_one();
      } else {
        const bool kills = random.chance(1, 3);
        ASSERT_EQ(ask({"DEBUG", "POISON", kills ? "KILL" : "ABORT", "READ", word}), "+OK\r\n");
        const std::vector<Requests> reads = reads_with(word);
        ASSERT_TRUE(retry_until_refused(reads[random.below(reads.size())]));
        await_rest();
        // A node that restarts tells the others before it helps to form a quorum.
        EXPECT_LE(lives() - before, kills ? 3 * plan.nodes : plan.nodes / 2 + 1);
      }
      expect_healthy();
    }
    EXPECT_EQ(world_->broken(), std::nullopt);
  }
}

}  // namespace
}  // namespace redraft::sim
