// Tests commands that crash the nodes which apply them (docs/operate/poison-commands.md), in simulated clusters whose
// nodes are restarted after each crash. `redraft-sim --aim poison` adds random faults, and tests/faults/test_poison.py
// tests real processes.

#include <gmock/gmock.h>

#include "server/commands/feature_level.h"
#include "server/replica/apply_record.h"
#include "server/replica/group/poison/halt_report.h"
#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

using replica::ApplyRecord;
using replica::CommandPlace;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// The record of a process that started in term 1 and died in the second command of entry 7.
ApplyRecord record_after_crash(std::uint64_t boot, ApplyRecord record = {}) {
  record.begin_process(42, boot);
  record.note_term_at_start(1);
  record.begin_entry(7);
  record.begin_command();
  record.end_command();
  record.begin_command();
  record.name_command(commands::CommandId::kEval);
  return record;
}

TEST(ApplyRecord, CountsCrashesInOneCommandAndKnowsWhatWasCompleted) {
  ApplyRecord record = record_after_crash(2, record_after_crash(1));
  EXPECT_EQ(record.running()->place, (CommandPlace{7, 1}));
  record.begin_process(42, 3);
  EXPECT_EQ(record.crashes(), 2U);
  EXPECT_EQ(record.crash().place, (CommandPlace{7, 1}));
  EXPECT_EQ(record.crash().id, commands::CommandId::kEval);
  EXPECT_TRUE(record.may_have_completed({7, 0}, 2));
  EXPECT_FALSE(record.may_have_completed({7, 1}, 2));
}

TEST(ApplyRecord, AllowsOneMoreTryAfterACleanStopButNotAfterAKill) {
  ApplyRecord record = record_after_crash(2, record_after_crash(1));
  record.begin_process(42, 3);
  record.begin_process(42, 4);
  EXPECT_EQ(record.crashes(), 2U);
  record.end_process();
  record.begin_process(42, 5);
  EXPECT_EQ(record.crashes(), 1U);
}

// Ends the process in the first command of an entry, with this percentage of the memory in use, and begins the next.
void die_and_restart(ApplyRecord& record, std::uint64_t next_boot, std::uint64_t index, std::uint64_t percent) {
  record.note_memory({.used = percent, .usable = 100});
  record.begin_entry(index);
  record.begin_command();
  record.begin_process(42, next_boot);
}

TEST(ApplyRecord, BlamesACommandOnlyIfItHadMemory) {
  ApplyRecord record;
  record.begin_process(42, 1);
  die_and_restart(record, 2, 7, 60);
  die_and_restart(record, 3, 7, 60);
  EXPECT_EQ(record.shortage().used, 0U);
  die_and_restart(record, 4, 8, 60);
  EXPECT_EQ(record.shortage().used, 60U);
  die_and_restart(record, 5, 9, 10);
  EXPECT_EQ(record.shortage().used, 0U);
  die_and_restart(record, 6, 10, 90);
  EXPECT_EQ(record.shortage().used, 90U);
  EXPECT_EQ(record.crashes(), 2U);
  record.note_fault();
  die_and_restart(record, 7, 11, 90);
  EXPECT_EQ(record.shortage().used, 0U);
}

TEST(ApplyRecord, DistrustsWhatAProcessWithoutTheRecordMayHaveApplied) {
  ApplyRecord record = record_after_crash(1);
  record.begin_process(42, 3);  // boot 2 ran an older release, which did not update the record
  record.note_term_at_start(5);
  EXPECT_EQ(record.crashes(), 0U);
  EXPECT_TRUE(record.may_have_completed({900, 0}, 5));
  EXPECT_FALSE(record.may_have_completed({900, 0}, 6));
  record.note_leader_commit(5, 800);
  record.note_leader_commit(5, 950);
  EXPECT_TRUE(record.may_have_completed({800, 0}, 5));
  EXPECT_FALSE(record.may_have_completed({801, 0}, 5));
}

TEST(HaltReport, RoundTrips) {
  const replica::HaltReport report{3, {70, 2}, true, false, 6, {{{11, 1}, true}, {{12, 0}, false}}};
  EXPECT_EQ(replica::HaltReport::decode(report.encode())->encode(), report.encode());
  EXPECT_EQ(replica::HaltReport::decode(report.encode())->decisions.size(), 2U);
  EXPECT_FALSE(replica::HaltReport::decode(report.encode().substr(0, 39)).has_value());
}

class Poison : public ReplicaTest {
 protected:
  static constexpr std::uint64_t kBound_us = 60'000'000;

  static std::vector<Command> transaction(std::vector<std::string> options = {}, std::string value = "1") {
    options.insert(options.begin(), {"DEBUG", "POISON", "ABORT"});
    return {{"MULTI"}, {"SET", "inside", std::move(value)}, std::move(options), {"EXEC"}};
  }
  Talker& talker(std::uint64_t node) { return talkers_.emplace_back(*world_, node); }
  std::string ask(std::uint64_t node, const Command& command) { return talker(node).ask(command); }
  bool is_halted(std::uint64_t node) {
    Node& one = world_->node(node);
    return one.up() && one.replica().raft() != nullptr && one.apply_record()->crashes() >= ApplyRecord::kCrashesMax;
  }
  void await_halt(const std::vector<std::uint64_t>& nodes) {
    ASSERT_TRUE(world_->run_until(kBound_us,
                                  [&] { return std::ranges::all_of(nodes, [&](auto id) { return is_halted(id); }); }));
    world_->run_for(20'000'000);  // long enough for the leader to skip the command, which it must not do
  }
  std::string skip_at(std::uint64_t node) {
    const std::uint64_t index = world_->node(node).apply_record()->crash().place.index;
    Talker& one = talker(node);
    one.say({{"CLUSTER", "POISON", "SKIP", std::to_string(index)}});
    return one.hear(1, 20'000'000);
  }
  void await_rest() {
    world_->run_for(100'000);
    ASSERT_TRUE(world_->run_until(kBound_us, [this] { return world_->at_rest(); }));
    EXPECT_EQ(world_->observer.same_state(world_->running_nodes()), std::nullopt);
  }
  void restart_all() {
    for (Node* node : world_->running_nodes()) node->kill();
    world_->start_all();
  }

 private:
  std::deque<Talker> talkers_;
};

TEST_F(Poison, OnlyTheTransactionIsSkippedAndItsRetriesAreRefused) {
  begin(3);
  std::vector<Command> batch{{"INCR", "n"}};
  for (int copy = 0; copy < 3; ++copy) {
    std::ranges::copy(transaction(), std::back_inserter(batch));
    batch.push_back({"INCR", "n"});
  }
  talker(leader().id()).say(batch);
  await_rest();
  EXPECT_EQ(ask(leader().id(), {"MGET", "n", "inside"}), "*2\r\n$1\r\n4\r\n$-1\r\n");
  EXPECT_THAT(ask(1, {"INFO", "raft"}), HasSubstr("raft_skipped_commands:1\r\n"));

  Talker& again = talker(leader().id());
  again.say(transaction());
  EXPECT_THAT(again.hear(4), HasSubstr("-POISON The same command crashed the nodes"));

  // The list of refused commands is replicated state, so it survives a snapshot and a restart.
  for (std::uint64_t node = 1; node <= 3; ++node) EXPECT_EQ(ask(node, {"SAVE"}), "+OK\r\n");
  restart_all();
  await_leader();
  EXPECT_THAT(ask(1, {"INFO", "raft"}), HasSubstr("raft_refused_commands:1\r\n"));
  EXPECT_EQ(ask(follower(), {"CLUSTER", "POISON", "ALLOW"}), "+OK\r\n");
  EXPECT_THAT(ask(leader().id(), {"INFO", "raft"}), HasSubstr("raft_refused_commands:0\r\n"));
}

TEST(SkippedCommands, RefusesTheSameCommandForAnHour) {
  store::Store store({.databases = 1});
  replica::SkippedCommands skipped;
  const replica::CommandHeader header{.id = commands::CommandId::kEval};
  using Words = std::vector<std::string_view>;
  skipped.add(store, {{5, 0}, true}, header, Words{"EVAL", "ab", "c"});
  EXPECT_EQ(skipped.refusal(header, Words{"eval", "ab", "c"}, 900), nullptr) << "it may have been answered";
  skipped.confirm(store, {5, 0}, 1000);
  EXPECT_NE(skipped.refusal(header, Words{"eval", "ab", "c"}, 3'600'999), nullptr);
  EXPECT_EQ(skipped.refusal(header, Words{"eval", "a", "bc"}, 1000), nullptr);
  EXPECT_EQ(skipped.refusal(header, Words{"eval", "ab", "c"}, 3'601'000), nullptr);
}

TEST(SkippedCommands, FromLevelFourNoRefusedCommandIsForgotten) {
  for (const std::uint8_t level : {commands::kThirdLevel, commands::kFourthLevel}) {
    store::Store store({.databases = 1});
    store.set_feature_level(level);
    replica::SkippedCommands skipped;
    const replica::CommandHeader header{.id = commands::CommandId::kEval};
    const auto skip = [&](std::uint64_t index, std::uint64_t clock_ms) {
      const std::string script = std::to_string(index);
      store.begin_entry(index, clock_ms);
      skipped.add(store, {{index, 0}, false}, header, std::vector<std::string_view>{"EVAL", script});
      skipped.confirm(store, {index, 0}, clock_ms);
    };
    for (std::uint64_t index = 1; index <= 100; ++index) skip(index, 1000);
    EXPECT_EQ(skipped.count_refused(1000), level == commands::kThirdLevel ? 64U : 100U);
    skip(101, 4'000'000);
    EXPECT_EQ(skipped.recent().size(), 64U);
  }
}

TEST_F(Poison, ACommandLargerThanAnEntryIsSkippedAndKeptWhole) {
  begin(1);
  const std::vector<Command> large = transaction({}, std::string(3 << 20, 'v'));
  talker(1).say(large);
  world_->run_for(20'000'000);
  await_rest();
  EXPECT_EQ(ask(1, {"EXISTS", "inside"}), ":0\r\n");
  std::string sent;
  for (const Command& command : large) sent += encode(command);
  const std::vector<std::string> paths = world_->node(1).files().paths();
  const auto kept = std::ranges::find_if(paths, [](const std::string& path) { return path.ends_with(".resp"); });
  ASSERT_NE(kept, paths.end());
  EXPECT_TRUE(world_->node(1).files().content(*kept) == sent);
}

TEST_F(Poison, AMemberThatNeverGotTheCommandIsNotWaitedForAndDoesNotCrash) {
  begin(3);
  Node& absent = world_->node(follower());
  absent.kill();
  world_->run_for(500'000);
  const std::uint64_t life = absent.life();
  talker(leader().id()).say(transaction());
  world_->run_for(30'000'000);
  EXPECT_EQ(ask(leader().id(), {"SET", "after", "1"}), "+OK\r\n");
  absent.start();
  await_rest();
  EXPECT_EQ(absent.life(), life + 1);
}

TEST_F(Poison, AMemberThatMayHaveAppliedTheCommandIsWaitedFor) {
  begin(3);
  const std::uint64_t spared = follower();
  const std::uint64_t origin = leader().id();
  world_->node(spared).pause(false);
  talker(origin).say(transaction({"SPARE", std::to_string(spared)}));
  await_halt({origin, 6 - origin - spared});
  EXPECT_THAT(ask(origin, {"INFO", "raft"}), HasSubstr("raft_halted_waits_for:members\r\n"));
  EXPECT_THAT(ask(origin, {"GET", "inside"}), StartsWith("-CLUSTERDOWN"));
  world_->node(spared).resume();
  await_rest();
  EXPECT_EQ(ask(leader().id(), {"GET", "inside"}), "$1\r\n1\r\n");
  EXPECT_THAT(ask(origin, {"INFO", "raft"}), HasSubstr("raft_skipped_commands:0\r\n"));
}

TEST_F(Poison, AMemberThatAppliedWhatTheOperatorSkippedFetchesTheOthersState) {
  begin(3);
  world_->observer.memory_rots = true;  // tell the checker that the nodes' states may differ for a while
  const std::uint64_t spared = leader().id();
  const std::uint64_t other = follower();
  Talker& client = talker(spared);
  client.say(transaction({"SPARE", std::to_string(spared)}));
  EXPECT_THAT(client.hear(4), HasSubstr("*2\r\n+OK\r\n+OK\r\n"));
  isolate(spared, 3);
  await_halt({other, 6 - other - spared});
  EXPECT_THAT(skip_at(other), HasSubstr("MULTI; SET inside 1; DEBUG POISON ABORT"));
  world_->network().heal_all();
  await_rest();
  EXPECT_EQ(ask(leader().id(), {"EXISTS", "inside"}), ":0\r\n");
}

TEST_F(Poison, AnAnsweredCommandIsSkippedOnlyByTheOperator) {
  begin(3);
  world_->observer.memory_rots = true;
  Talker& client = talker(leader().id());
  client.say(transaction({"ON-REPLAY"}));
  EXPECT_THAT(client.hear(4), HasSubstr("*2\r\n+OK\r\n+OK\r\n"));
  EXPECT_EQ(client.ask({"SET", "after", "1"}), "+OK\r\n");
  await_rest();
  restart_all();
  await_halt({1, 2, 3});
  EXPECT_THAT(ask(1, {"INFO", "raft"}), HasSubstr("raft_halted_waits_for:operator\r\n"));
  EXPECT_THAT(ask(1, {"CLUSTER", "POISON", "SKIP", "1"}), StartsWith("-ERR This node is halted at log index"));
  EXPECT_THAT(skip_at(follower()), HasSubstr("Skipped the command at log index"));
  await_rest();
  EXPECT_EQ(ask(leader().id(), {"MGET", "after", "inside"}), "*2\r\n$1\r\n1\r\n$-1\r\n");
  EXPECT_THAT(ask(1, {"CLUSTER", "POISON", "SHOW"}), StartsWith("-ERR This node is not halted"));
}

TEST_F(Poison, NothingIsSkippedAutomaticallyAfterAReboot) {
  begin(1);
  world_->observer.memory_rots = true;
  Talker& client = talker(1);
  client.say(transaction({"ON-REPLAY"}));
  EXPECT_THAT(client.hear(4), HasSubstr("*2\r\n+OK\r\n+OK\r\n"));
  world_->node(1).cut_power();
  world_->start_all();
  await_halt({1});
  EXPECT_THAT(ask(1, {"SET", "k", "v"}), StartsWith("-CLUSTERDOWN"));
  EXPECT_THAT(ask(1, {"INFO", "raft"}), HasSubstr("raft_halted_waits_for:operator\r\n"));
}

}  // namespace
}  // namespace redraft::sim
