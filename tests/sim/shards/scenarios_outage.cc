// Scenarios in which a shard or a link fails for a long time, and everything else has to stay available.

#include <algorithm>
#include <memory>
#include <utility>

#include "server/store/store.h"
#include "tests/sim/shards/scenarios.h"
#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {
namespace {

// The other shards may need this long to notice a failure, and to end the attempts that began before that.
constexpr std::uint64_t kFailureNoticed_us = 6 * kOneSecond_us;
constexpr std::uint64_t kFailureReported_us = 20 * kOneSecond_us;
// A few commits take far less than this, and a wait for an attempt that times out takes more.
constexpr std::uint64_t kPromptReply_us = 400'000;

// Takes a shard down as soon as another one has proposed a step: by default any, which is a lock for that shard.
class StepTrap final : public Cluster::Listener {
 public:
  StepTrap(Stage& stage, Shard& victim, std::string_view step = {}) : stage_(stage), victim_(victim), step_(step) {
    stage.cluster.listener = this;
  }
  ~StepTrap() override { stage_.cluster.listener = nullptr; }

  [[nodiscard]] bool has_sprung() const { return has_sprung_; }

  void proposed(Shard& shard, Node&, raft::LogIndex, const std::string& step) override {
    const bool matches = step_.empty() ? step != "map" : step == step_;
    if (&shard == &victim_ || !matches || std::exchange(has_sprung_, true)) return;
    stage_.cluster.schedule.after(0, [&stage = stage_, &down = victim_] { stage.take_down(down); });
  }

 private:
  Stage& stage_;
  Shard& victim_;
  const std::string_view step_;
  bool has_sprung_ = false;
};

void require_prompt_reply(Stage& stage, Address address, const Command& command) {
  const std::uint64_t begin_us = stage.cluster.now_us();
  const Answer answer = stage.ask(address, {command});
  const std::uint64_t time_us = stage.cluster.now_us() - begin_us;
  stage.require(succeeded(answer) && time_us < kPromptReply_us, to_text(command) + " needs no failed shard, and gets " +
                                                                    describe(answer) + " after " +
                                                                    std::to_string(time_us / kMillisecond_us) + " ms");
}

// Reads and writes the keys, which are on the shards at the same positions, one by one and together.
void require_available(Stage& stage, std::span<Shard* const> shards, const std::vector<std::string>& keys,
                       std::uint64_t time_us) {
  const std::uint64_t end_us = stage.cluster.now_us() + time_us;
  while (stage.cluster.now_us() < end_us) {
    const std::size_t own = stage.random.below(keys.size());
    const std::string& other = keys[stage.random.below(keys.size())];
    const Pipeline commands{
        {"GET", keys[own]}, {"SET", keys[own], "1"}, {"MGET", keys[own], other}, {"MSET", keys[own], "2", other, "2"}};
    require_prompt_reply(stage, stage.any_port(*shards[own]), commands[stage.random.below(commands.size())]);
    stage.wait(stage.random.between(20'000, 200'000));
  }
}

std::vector<std::string> key_on_each(Stage& stage, std::span<Shard* const> shards) {
  std::vector<std::string> keys;
  for (const Shard* shard : shards) keys.push_back(stage.new_key(*shard));
  return keys;
}

Command definition_change(Random& random) {
  if (random.chance(1, 2)) return {"FT.CREATE", "index", "ON", "HASH", "PREFIX", "1", "doc:", "SCHEMA", "n", "NUMERIC"};
  return {"FUNCTION", "LOAD", "REPLACE", "#!lua name=library\nredis.register_function('f', function() return 1 end)"};
}

bool reports(Stage& stage, Node& node, std::string_view state) {
  return stage.ask(Address{&node}, {{"CLUSTER", "INFO"}}).reply.text.find(state) != std::string::npos;
}

}  // namespace

// Clients keep sending commands that need a shard which is down.
void play_shard_down(Stage& stage) {
  std::vector<Shard*> healthy = stage.shuffled_shards();
  Shard& down = *healthy.back();
  healthy.pop_back();
  const std::vector<std::string> keys = key_on_each(stage, healthy);
  const std::string unreachable = stage.new_key(down);
  stage.take_down(down);
  const Pipeline doomed{{"MSET", keys[0], "3", keys[1], "3", unreachable, "3"},
                        {"COPY", keys[0], unreachable, "REPLACE"},
                        {"EVAL", "return redis.call('SET', KEYS[1], '4')", "3", keys[0], unreachable, keys[1]},
                        {"SWAPDB", "1", "2"},
                        definition_change(stage.random)};
  for (std::uint64_t clients = stage.random.between(1, 3); clients > 0; --clients) {
    const Command& command = doomed[stage.random.below(doomed.size())];
    // At the main port, a command without keys may act on one shard only.
    const Address address = command[1] == keys[0] ? stage.any_port(*healthy[0]) : stage.proxy_port(*healthy[0]);
    stage.repeat(address, {command}, 50'000, [&stage, command](const std::vector<Answer>& answers) {
      if (succeeded(answers[0])) stage.cluster.fail(to_text(command) + " succeeds without one of its shards");
    });
  }
  stage.wait(kFailureNoticed_us);

  // Subscriptions are kept at the home shard.
  const Address proxy = stage.proxy_port(*healthy[1]);
  std::vector<const Subscriber*> subscribers{
      &stage.subscribe(proxy, {{"HELLO", "3"}, {"CLIENT", "TRACKING", "ON", "BCAST"}})};
  if (&down != &stage.home()) subscribers.push_back(&stage.subscribe(proxy, {{"PSUBSCRIBE", "*"}}));
  require_available(stage, healthy, keys, kFailureNoticed_us);
  const auto hears_of = [&](const std::string& key) {
    stage.must({"SET", key, "5"});
    stage.wait(50'000);
    return std::ranges::all_of(subscribers, [&](const Subscriber* subscriber) {
      return subscriber->count(key) + subscriber->count("__keyspace@0__:" + key) > 0;
    });
  };
  stage.require(std::ranges::none_of(subscribers, &Subscriber::closed), "a subscriber is closed for another shard");
  stage.require(hears_of(stage.new_key(*healthy[0])), "a subscriber misses the event of a healthy shard");

  Node& reporter = healthy[0]->any_node(stage.random);
  stage.retry(kFailureReported_us - 2 * kFailureNoticed_us, "a shard is down, and CLUSTER INFO does not say so",
              [&] { return reports(stage, reporter, "cluster_state:fail"); });
  stage.heal();
  stage.retry(kFailureNoticed_us, "CLUSTER INFO reports a failure that has ended",
              [&] { return reports(stage, reporter, "cluster_state:ok"); });
  stage.must({"MSET", keys[0], "6", unreachable, "6"});
}

// The home shard loses its quorum in the middle of a change of indexes or functions.
void play_stuck_definition(Stage& stage) {
  std::vector<Shard*> healthy = stage.shuffled_shards();
  std::erase(healthy, &stage.home());
  const std::vector<std::string> keys = key_on_each(stage, healthy);
  {
    const StepTrap trap(stage, stage.home());
    stage.send(stage.proxy_port(stage.home()), {definition_change(stage.random)});
    stage.await(5 * kOneSecond_us, "a definition does not reach the other shards", [&] { return trap.has_sprung(); });
  }
  stage.wait(100'000);
  require_available(stage, healthy, keys, 2 * kOneSecond_us);
  stage.heal();
  const auto definitions = [&](const Shard& shard) {
    const Address address = stage.main_port(shard);
    return describe(stage.ask(address, {{"FT._LIST"}})) + describe(stage.ask(address, {{"FUNCTION", "LIST"}}));
  };
  for (const Shard* shard : healthy) {
    stage.retry(5 * kOneSecond_us, shard->name() + " has other definitions than the home shard",
                [&] { return definitions(*shard) == definitions(stage.home()); });
  }
}

// A coordinator loses its quorum while it has one key of another shard locked.
void play_stuck_key(Stage& stage) {
  const std::vector<Shard*> shards = stage.shuffled_shards();
  Shard& participant = *shards[1];
  const std::string own = stage.new_key(*shards[0]);
  const std::string stuck = stage.new_key(participant);
  const std::string movable = stage.new_key(participant);
  stage.must({"MSET", own, "old", stuck, "old", movable, "old"});
  stage.heal();
  {
    const StepTrap trap(stage, *shards[0]);
    stage.send(stage.main_port(*shards[0]), {{"MSET", own, "new", stuck, "new"}});
    stage.await(5 * kOneSecond_us, "MSET takes no lock", [&] { return trap.has_sprung(); });
  }
  stage.wait(kFailureNoticed_us);
  const Address address = stage.main_port(participant);
  stage.require(!address.node->replica().store()->shards().locks.empty(), "a lock has ended without its coordinator");
  const Pipeline commands{{"SCAN", "0"}, {"DBSIZE"}, {"KEYS", "*"}, {"RANDOMKEY"}, {"SET", stuck + "neighbor", "1"}};
  for (const Command& command : commands) {
    const Answer answer = stage.ask(address, {command});
    stage.require(succeeded(answer), "one locked key makes " + command[0] + " fail with " + describe(answer));
  }

  // The slot of the locked key is in an earlier job, in the same job, or in none.
  const std::uint64_t dice = stage.random.below(3);
  if (dice == 0) stage.start_move({stuck}, *shards[2]);
  stage.start_move(dice == 1 ? std::vector{stuck, movable} : std::vector{movable}, *shards[2]);
  stage.await_move(movable, *shards[2], 15 * kOneSecond_us);
  stage.heal();
  const resp::Reply values = stage.must({"MGET", own, stuck, movable});
  stage.require(values.elements[0] == values.elements[1] && values.elements[2].text == "old",
                "the keys end as " + describe(values));
}

// Packets between two leaders are dropped, in one direction or both, while all other links work.
void play_cut_leaders(Stage& stage) {
  std::vector<Shard*> shards = stage.shuffled_shards();
  shards.resize(2);
  const std::vector<std::string> keys = key_on_each(stage, shards);
  if (stage.random.chance(1, 2)) stage.must({"MSET", keys[0], "0", keys[1], "0"});
  const std::uint64_t one = stage.main_port(*shards[0]).node->id();
  const std::uint64_t other = stage.main_port(*shards[1]).node->id();
  stage.count_fault(FaultKind::kLastingCut);
  stage.cluster.network.cut(one, other);
  if (stage.random.chance(2, 3)) stage.cluster.network.cut(other, one);

  const auto commits = [&](std::size_t from) {
    const Command command{"MSET", keys[from], "1", keys[1 - from], "1"};
    return succeeded(stage.ask(stage.main_port(*shards[from]), {command}));
  };
  stage.retry(2 * kFailureNoticed_us, "commands across two shards fail while only their leaders are cut off",
              [&] { return commits(0) && commits(1); });
  for (int round = 0; round < 20; ++round) {
    stage.wait(stage.random.between(20'000, 400'000));
    const std::size_t from = stage.random.below(2);
    const Pipeline commands{{"MGET", keys[from], keys[1 - from]}, {"COPY", keys[from], keys[1 - from], "REPLACE"}};
    const Command& command = commands[stage.random.below(commands.size())];
    Answer answer = stage.ask(stage.main_port(*shards[from]), {command});
    // A leader that needs the way around transfers its leadership after a while.
    if (answer.reply.text.starts_with("MOVED ")) answer = stage.ask(stage.main_port(*shards[from]), {command});
    stage.require(succeeded(answer), "the way around a cut link fails again: " + describe(answer));
  }
  stage.start_move({keys[0]}, *shards[1]);
  stage.await_move(keys[0], *shards[1], 10 * kOneSecond_us);
  stage.heal();
}

// A participant fails before it has run its part of a command with a CLIENT ONCE id, and the id's slot has to move.
void play_id_in_move(Stage& stage) {
  const std::vector<Shard*> shards = stage.shuffled_shards();
  const std::vector<std::string> keys = key_on_each(stage, shards);
  const std::string id = std::to_string(kWallAtStart_ms + stage.cluster.now_us() / 1000) + "-moved";
  const Pipeline transaction = in_transaction({{"CLIENT", "ONCE", id}, {"INCR", keys[0]}, {"INCRBY", keys[1], "2"}});
  {
    const StepTrap trap(stage, *shards[1], "commit");
    const Address coordinator = stage.main_port(*shards[0]);
    stage.send(coordinator, transaction);
    stage.await(5 * kOneSecond_us, "a transaction does not commit",
                [&] { return !coordinator.node->replica().store()->shards().decisions.empty(); });
  }
  stage.start_move({keys[0]}, *shards[2]);
  if (stage.random.chance(1, 2)) {
    stage.wait(stage.random.below(2 * kOneSecond_us));
    Node& leader = *stage.main_port(*shards[0]).node;
    leader.kill();
    leader.start();
  }
  stage.wait(kFailureNoticed_us);

  // The move that waits keeps no lock.
  const auto owner = [&]() -> Shard& { return *stage.cluster.owner_of(store::slot_of(keys[0])); };
  for (int round = 0; round < 20; ++round) {
    require_prompt_reply(stage, stage.main_port(owner()), {"SET", keys[0] + "neighbor", "1"});
    stage.wait(stage.random.between(20'000, 200'000));
  }
  stage.heal();
  stage.await_move(keys[0], *shards[2], 5 * kOneSecond_us);
  const Answer retry = stage.ask(stage.any_port(owner()), transaction);
  stage.require(describe(retry) == "[OK, 1, 2]", "a retry after the move gets " + describe(retry));
}

}  // namespace redraft::sim::shards
