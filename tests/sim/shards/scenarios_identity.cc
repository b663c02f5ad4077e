// Scenarios in which another group runs at the addresses of a shard, or claims its place.

#include <algorithm>
#include <memory>

#include "raft/raft.h"
#include "server/store/store.h"
#include "tests/sim/shards/scenarios.h"
#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {
namespace {

// A group that must not serve has to find that out within this time of being reachable.
constexpr std::uint64_t kImpostorStops_us = 8 * kOneSecond_us;

void cut_from_other_shards(Stage& stage, const Shard& shard, const Node& node) {
  for (const auto& other : stage.cluster.shards()) {
    if (other.get() == &shard) continue;
    for (const auto& peer : other->nodes()) stage.cut_between(node, *peer);
  }
}

Command meet_command(const Node& node) {
  return {"CLUSTER", "MEET", host_of(node), std::to_string(port_of(node)), std::to_string(peer_port_of(node))};
}

}  // namespace

// All nodes of a shard start again with empty directories and unchanged options.
void play_emptied_shard(Stage& stage) {
  stage.grow();
  std::vector<Shard*> shards = stage.shuffled_shards();
  if (stage.random.chance(1, 2)) std::iter_swap(shards.begin(), std::ranges::find(shards, &stage.home()));
  Shard& emptied = *shards[0];
  Shard& survivor = *shards[1];
  const std::string lost = stage.new_key(emptied);
  const std::string kept = stage.new_key(survivor);
  stage.must({"MSET", lost, "old", kept, "old"});
  const Address proxy = stage.proxy_port(survivor);
  stage.require(stage.ask(proxy, {{"GET", lost}}).reply.text == "old", "a proxy port does not find a key");

  stage.count_fault(FaultKind::kWipe);
  emptied.lose();
  // While only the peer ports are blocked, nothing but the proxy's own check keeps its clients from the new group.
  const bool peers_are_cut = stage.random.chance(1, 2);
  stage.cluster.proxy_port(*proxy.node).ignore_cuts();
  for (const auto& node : emptied.nodes()) {
    node->wipe();
    if (peers_are_cut) cut_from_other_shards(stage, emptied, *node);
  }
  for (const Command& command : {Command{"GET", lost}, Command{"SET", lost, "new"}}) {
    stage.repeat(proxy, {command}, 100'000, [&stage, command](const std::vector<Answer>& answers) {
      if (!succeeded(answers[0])) return;
      stage.cluster.fail("a proxy port answers " + command[0] + " for an emptied shard with " + describe(answers[0]));
    });
  }
  stage.wait(stage.random.skewed(1'000, 2 * kOneSecond_us));
  emptied.start_nodes();
  if (peers_are_cut) stage.wait(3 * kOneSecond_us);
  stage.cluster.network.heal_all();
  stage.wait(kImpostorStops_us);

  for (const auto& node : emptied.nodes()) {
    stage.require(!succeeded(stage.ask(Address{node.get()}, {{"SET", lost, "new"}})),
                  "an emptied shard accepts writes");
    const store::Store* const store = node->up() ? node->replica().store() : nullptr;
    stage.require(store == nullptr || !store->shards().several, "an emptied shard has joined as a new one");
  }
  stage.require(stage.ask(stage.main_port(survivor), {{"GET", kept}}).reply.text == "old",
                "the key of another shard is not served");
}

// Requests wait at the proxy port of a group with a `meet` directive for that group's first election.
void play_joining_group(Stage& stage) {
  const std::string key = stage.new_key(stage.home());
  stage.must({"SET", key, "value"});
  Shard& joining = *stage.cluster.shards().back();
  if (stage.random.chance(1, 2)) {
    for (const auto& node : joining.nodes()) cut_from_other_shards(stage, joining, *node);
  }
  joining.start_nodes();
  const Pipeline commands{{"DBSIZE"}, {"KEYS", "*"}, {"RANDOMKEY"}, {"GET", key}, {"FLUSHDB"}};
  const auto flushed = std::make_shared<bool>(false);
  const bool flushes = stage.random.chance(1, 3);
  for (int request = 0; request < 8; ++request) {
    const Command& command = flushes ? commands.back() : commands[stage.random.below(commands.size() - 1)];
    const Address address{&joining.any_node(stage.random), true};
    stage.send(address, {command}, [&stage, command, flushes, flushed](const std::vector<Answer>& answers) {
      const resp::Reply& reply = answers[0].reply;
      if (!succeeded(answers[0])) return;
      *flushed = flushes;
      if (reply.integer == 1 || reply.elements.size() == 1 || (command[0] != "DBSIZE" && !reply.text.empty())) return;
      stage.cluster.fail("a group that has yet to join answers " + command[0] + " with " + describe(answers[0]));
    });
    stage.wait(stage.random.skewed(1'000, 150'000));
  }
  stage.wait(2 * kOneSecond_us);
  stage.heal();
  stage.await(20 * kOneSecond_us, "the group does not join", [&] { return joining.newest().member; });
  stage.require(!*flushed || stage.must({"EXISTS", key}).integer == 0, "FLUSHDB has answered OK and deleted nothing");
}

// Two nodes of a lost shard are recovered, and each is reattached.
void play_two_copies(Stage& stage) {
  const std::vector<Shard*> shards = stage.shuffled_shards();
  Shard& lost = *shards[0];
  Shard& witness = *shards[1];
  const std::string key = stage.new_key(lost);
  stage.must({"SET", key, "original"});
  stage.heal();
  stage.count_fault(FaultKind::kOldCopy);
  lost.lose();
  Node& first = *lost.nodes()[stage.random.below(2)];
  Node& second = *lost.nodes()[2];
  const auto reattach = [&](Node& copy, const Shard& met) {
    return succeeded(stage.ask(Address{&copy}, {meet_command(met.any_node(stage.random))}));
  };
  stage.recover_alone(first);
  stage.retry(30 * kOneSecond_us, "a copy of a lost shard is not reattached", [&] { return reattach(first, witness); });
  stage.wait(stage.random.skewed(1'000, 2 * kOneSecond_us));

  // The second copy must be accepted if the first one seems lost too, and may be refused otherwise.
  const std::uint64_t dice = stage.random.below(4);
  if (dice == 0) first.kill();
  if (dice == 1) first.pause();
  if (dice == 2) cut_from_other_shards(stage, lost, first);
  stage.recover_alone(second);
  const Shard& second_witness = *shards[stage.random.between(1, shards.size() - 1)];
  if (dice < 3) {
    stage.retry(30 * kOneSecond_us, "a second copy is not reattached although the first is unreachable",
                [&] { return reattach(second, second_witness); });
  } else if (!reattach(second, second_witness)) {
    return;
  }
  stage.cluster.network.heal_all();
  first.up() ? first.resume() : first.start();
  stage.wait(kImpostorStops_us);

  stage.require(succeeded(stage.ask(Address{&second}, {{"SET", key, "second"}})), "the newest copy refuses writes");
  for (const Command& command : {Command{"SET", key, "first"}, Command{"GET", key}}) {
    stage.require(!succeeded(stage.ask(Address{&first}, {command})), "a replaced copy still serves " + command[0]);
  }
  const Answer read = stage.ask(stage.proxy_port(witness), {{"GET", key}});
  stage.require(read.reply.text == "second", "a proxy port does not read from the newest copy: " + describe(read));
}

// One node of a single group is recovered, and then the other two are back with their data.
void play_returning_majority(Stage& stage) {
  enum class Absence : std::uint8_t { kKilled, kPaused, kCutOff, kNone };
  Shard& group = stage.home();
  const std::string key = stage.new_key(group);
  stage.must({"SET", key, "old"});
  stage.heal();
  Node& survivor = group.any_node(stage.random);
  std::vector<Node*> others;
  for (const auto& node : group.nodes()) {
    if (node.get() != &survivor) others.push_back(node.get());
  }
  const auto write_at = [&](Node* node) {
    return stage.ask(Address{node}, {{"SET", key, "new"}, {"CLIENT", "LASTINDEX"}});
  };
  const auto serves = [&](Node* node) {
    return succeeded(stage.ask(Address{node}, {{"GET", key}})) || succeeded(stage.ask(Address{node}, {{"INCR", "n"}}));
  };
  stage.count_fault(FaultKind::kOldCopy);
  group.lose();
  for (Node* node : others) node->start();
  std::int64_t lost_token = 0;
  stage.retry(20 * kOneSecond_us, "two nodes of three serve nothing", [&] {
    for (Node* node : others) lost_token = std::max(lost_token, write_at(node).reply.integer);
    return lost_token != 0;
  });

  const auto absence = static_cast<Absence>(stage.random.below(4));
  for (Node* node : others) {
    if (absence == Absence::kKilled) node->kill();
    if (absence == Absence::kPaused) node->pause(/*in_turn=*/false);
    if (absence == Absence::kCutOff) stage.cut_between(*node, survivor);
  }
  stage.recover_alone(survivor, /*reattaches=*/true);
  if (absence == Absence::kNone) {
    stage.require(!serves(&survivor), "a recovered node serves although its former group has a leader");
    stage.wait(kImpostorStops_us);
    return stage.require(std::ranges::any_of(others, serves), "a mistaken recovery stops a healthy group");
  }
  stage.retry(10 * kOneSecond_us, "the recovered node does not serve", [&] { return serves(&survivor); });
  stage.require(write_at(&survivor).reply.integer > lost_token, "a fencing token is lower than a lost one");
  stage.wait(3 * kOneSecond_us);

  for (Node* node : others) node->up() ? node->resume() : node->start();
  stage.cluster.network.heal_all();
  if (absence == Absence::kCutOff) stage.wait(kImpostorStops_us);
  for (int i = 0; i < 40; ++i) {
    stage.require(std::ranges::none_of(others, serves), "the old majority serves beside the recovered node");
    stage.wait(stage.random.skewed(1'000, 300'000));
  }
  stage.require(serves(&survivor), "the old majority stops the recovered node");
}

// A shard is lost while slots move to it and from it, and is recovered from a node that has missed some of the moves.
void play_stale_copy(Stage& stage) {
  const std::vector<Shard*> shards = stage.shuffled_shards();
  Shard& lost = *shards[0];
  Shard& other = *shards[1];
  const std::string stays = stage.new_key(lost);
  const std::string leaves = stage.new_key(lost);
  const std::string arrives = stage.new_key(other);
  const std::string bystander = stage.new_key(other);
  const std::vector<std::string> keys{stays, leaves, arrives, bystander};
  stage.must({"MSET", stays, "old", leaves, "old", arrives, "old", bystander, "old"});
  stage.heal();
  Node& survivor = lost.any_node(stage.random);
  const bool is_stale = stage.random.chance(1, 2);
  if (is_stale) survivor.kill();
  stage.must({"SET", stays, "new"});
  stage.start_move({arrives}, lost);
  stage.start_move({leaves}, other);
  const bool has_left = stage.random.chance(1, 3);
  if (has_left) {
    stage.await_move(leaves, other, 20 * kOneSecond_us);
    stage.must({"SET", leaves, "new"});
  }
  stage.send(stage.main_port(lost), {{"MSET", stays, "new", bystander, "old"}});
  stage.wait(stage.random.skewed(100, 100'000));
  stage.count_fault(FaultKind::kOldCopy);
  lost.lose();
  lost.release_slots();
  stage.recover_alone(survivor, true);
  stage.await(kOneSecond_us, "a recovered node does not apply its log",
              [&] { return survivor.replica().raft()->applied_index() == survivor.replica().raft()->last_index(); });
  stage.cluster.atomicity.recovered(survivor.replica().store()->shards());
  const Answer early = stage.ask(Address{&survivor}, {{"GET", leaves}});
  stage.require(!succeeded(early), "a copy serves before it is reattached");

  const auto state_of = [&](const Shard& shard) -> const store::ShardState* {
    Node* const leader = &shard == &lost ? &survivor : shard.leader();
    return leader == nullptr ? nullptr : &leader->replica().store()->shards();
  };
  stage.retry(40 * kOneSecond_us, "a slot has no owner or two, or a lock stays", [&] {
    store::SlotSet served;
    for (const Shard* shard : shards) {
      const store::ShardState* const state = state_of(*shard);
      if (state == nullptr || !state->locks.empty() || !state->decisions.empty() || !state->moving_slots().empty() ||
          served.intersects(state->slots.served())) {
        return false;
      }
      served.add(state->slots.served());
    }
    return served.count() == store::kSlotCount && succeeded(stage.ask(Address{&survivor}, {{"DBSIZE"}}));
  });
  for (const std::string& key : keys) {
    Answer read;
    stage.retry(10 * kOneSecond_us, "a key is not served after the reattachment",
                [&] { return succeeded(read = stage.ask(stage.proxy_port(other), {{"GET", key}})); });
    const bool may_be_lost = key == arrives;
    const bool fits = key == leaves && has_left ? read.reply.text == "new" : may_be_lost || !read.reply.text.empty();
    stage.require(fits, "a key has the wrong value after the reattachment: " + describe(read));
  }
}

}  // namespace redraft::sim::shards
