#pragma once

#include <cstdint>
#include <map>

#include "server/replica/apply_record.h"
#include "tests/sim/client.h"

namespace redraft::sim {

class World;

// Sends transactions that contain DEBUG POISON, decides which nodes die of each, and plays the operator where the
// cluster is not expected to recover alone. Each transaction increments a counter that a second client keeps reading,
// so the replay of the log notices if a command is skipped after a client has seen its effect.
class Poisoner {
 public:
  // `power_fails` is true if machines reboot in this run. After a reboot, a node cannot prove that it never completed a
  // command.
  Poisoner(World& world, Ledger& ledger, std::uint64_t seed, bool power_fails);

  void start();
  // Sends one poison command, or the previous one again.
  void poison();
  // Whether the node dies of the DEBUG POISON that it is applying.
  [[nodiscard]] bool kills(Node& node);
  // Aborts the run unless all nodes get past all poison commands. Call it after the other faults are healed.
  void await_recovery();

 private:
  // Describes which nodes a poison command in the log kills, and when.
  struct Poison {
    enum class Kind : std::uint8_t { kKillsAll, kSparesOne, kKillsOnReplay };
    Kind kind = Kind::kKillsAll;
    std::uint64_t spared = 0;
    std::uint64_t first_seen_us = 0;
    std::map<std::uint64_t, std::uint64_t> first_life;  // per node, the first process that applied the command
  };

  [[nodiscard]] Poison& poison_at(replica::CommandPlace place);
  [[nodiscard]] bool is_fixed(const Poison& poison);
  void read_counter();
  void act_as_operator();
  void restart_all();

  World& world_;
  Random random_;
  const bool power_fails_;
  Client writer_;
  Client reader_;
  Client operator_;
  std::map<replica::CommandPlace, Poison> poisons_;
  std::uint64_t sent_ = 0;
  bool recovered_ = false;
};

}  // namespace redraft::sim
