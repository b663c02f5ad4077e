#include "tests/sim/poisoner.h"

#include <algorithm>
#include <string>

#include "raft/raft.h"
#include "tests/sim/world.h"

namespace redraft::sim {
namespace {

constexpr std::uint64_t kOperatorInterval_us = 2'000'000;
// The simulated operator reacts to a poison command after this delay, by installing a fixed release or by skipping the
// command.
constexpr std::uint64_t kOperatorDelay_us = 6'000'000;
constexpr std::uint64_t kRecoveryBound_us = 120'000'000;

}  // namespace

Poisoner::Poisoner(World& world, Ledger& ledger, std::uint64_t seed, bool power_fails)
    : world_(world),
      random_(seed),
      power_fails_(power_fails),
      writer_(101, random_.next(), world.schedule(), world.trace(), ledger, world.node_list()),
      reader_(102, random_.next(), world.schedule(), world.trace(), ledger, world.node_list()),
      operator_(103, random_.next(), world.schedule(), world.trace(), ledger, world.node_list()) {
  reader_.follower_reads = true;
  reader_.patience_us = 300'000;
}

void Poisoner::start() {
  read_counter();
  act_as_operator();
}

void Poisoner::poison() {
  Node* const leader = world_.leader();
  if (writer_.busy() || leader == nullptr) return;
  if (!random_.chance(1, 3)) ++sent_;
  writer_.aim_at(leader->id());
  const std::vector<Command> transaction{
      {"MULTI"}, {"INCRBY", "poisoned", std::to_string(sent_ + 1)}, {"DEBUG", "POISON", "ABORT"}, {"EXEC"}};
  std::vector<Command> pipeline;
  for (std::uint64_t copies = random_.chance(1, 4) ? 3 : 1; copies > 0; --copies) {
    pipeline.push_back({"INCR", "poisoned"});
    pipeline.insert(pipeline.end(), transaction.begin(), transaction.end());
  }
  writer_.run(std::move(pipeline), {.patience_us = 2'000'000, .follow = false}, [](const std::vector<Answer>&) {});
}

void Poisoner::read_counter() {
  if (recovered_) return;
  if (random_.chance(1, 4)) reader_.aim_at(1 + random_.below(world_.node_list().size()));
  reader_.run({{"GET", "poisoned"}}, [this](const std::vector<Answer>&) {
    world_.schedule().after(random_.between(1'000, 40'000), [this] { read_counter(); });
  });
}

Poisoner::Poison& Poisoner::poison_at(replica::CommandPlace place) {
  // All poison commands of one entry kill the same nodes. Otherwise nodes could halt at different commands of the
  // entry, and the cluster would not recover without an operator.
  const auto [found, is_new] = poisons_.try_emplace({place.index, 0});
  Poison& poison = found->second;
  if (!is_new) return poison;
  poison.kind = random_.chance(1, 2)   ? Poison::Kind::kKillsAll
                : random_.chance(1, 2) ? Poison::Kind::kSparesOne
                                       : Poison::Kind::kKillsOnReplay;
  poison.spared = 1 + random_.below(world_.node_list().size());
  poison.first_seen_us = world_.schedule().now_us();
  if (poison.kind == Poison::Kind::kKillsOnReplay && random_.chance(2, 3)) {
    world_.schedule().after(random_.skewed(1'000, 500'000), [this] { restart_all(); });
  }
  return poison;
}

bool Poisoner::is_fixed(const Poison& poison) {
  return poison.kind == Poison::Kind::kKillsOnReplay &&
         world_.schedule().now_us() >= poison.first_seen_us + kOperatorDelay_us;
}

bool Poisoner::kills(Node& node) {
  Poison& poison = poison_at(node.apply_record()->running()->place);
  bool dies = poison.kind == Poison::Kind::kKillsAll || node.id() != poison.spared;
  if (poison.kind == Poison::Kind::kKillsOnReplay) {
    dies = poison.first_life.try_emplace(node.id(), node.life()).first->second != node.life() && !is_fixed(poison);
  }
  if (dies && recovered_) world_.break_off("node " + std::to_string(node.id()) + " crashes again after the recovery");
  return dies;
}

void Poisoner::restart_all() {
  for (Node* node : world_.running_nodes()) {
    node->kill();
    world_.ended(*node, "all nodes are restarted");
  }
}

void Poisoner::act_as_operator() {
  if (recovered_) return;
  world_.schedule().after(kOperatorInterval_us, [this] { act_as_operator(); });
  for (Node* node : world_.running_nodes()) {
    const replica::ApplyRecord& record = *node->apply_record();
    if (record.crashes() < replica::ApplyRecord::kCrashesMax || node->paused()) continue;
    const replica::CommandPlace place = record.crash().place;
    const Poison& poison = poison_at(place);
    if (is_fixed(poison) && node->replica().raft() != nullptr) node->terminate();
    const bool overdue = world_.schedule().now_us() >= poison.first_seen_us + kOperatorDelay_us;
    if (poison.kind != Poison::Kind::kKillsAll || !power_fails_ || !overdue || operator_.busy()) continue;
    if (random_.chance(1, 2)) continue;  // so that the operator asks every node sooner or later
    operator_.aim_at(node->id());
    operator_.run({{"CLUSTER", "POISON", "SKIP", std::to_string(place.index)}},
                  {.patience_us = 3'000'000, .follow = false}, [](const std::vector<Answer>&) {});
  }
}

void Poisoner::await_recovery() {
  world_.run_for(kOperatorDelay_us + 3'000'000);  // wait until the last command has arrived and every bug is fixed
  raft::LogIndex target;
  const auto all_are_past = [&] {
    Node* const leader = world_.leader();
    if (target.value == 0 && leader != nullptr && leader->replica().raft()->has_committed_in_term()) {
      target = leader->replica().raft()->last_index();
    }
    return target.value != 0 && std::ranges::all_of(world_.node_list(), [&](Node* node) {
             const raft::Raft* raft = node->up() ? node->replica().raft() : nullptr;
             return raft != nullptr && raft->applied_index() >= target && node->apply_record()->crashes() == 0;
           });
  };
  // Wait twice: the second round covers the decisions to skip commands, which are logged after those commands.
  for (int round = 0; round < 2; ++round) {
    target = {};
    if (!world_.run_until(kRecoveryBound_us, all_are_past)) return world_.break_off("the nodes stay halted or crash");
    world_.run_for(4'000'000);  // wait for any node that the operator is restarting
  }
  recovered_ = true;
}

}  // namespace redraft::sim
