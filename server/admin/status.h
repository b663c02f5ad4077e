#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "server/admin/shards.h"
#include "server/http/diagnosis.h"

namespace redraft::admin {

// The state of a whole cluster.
struct Health {
  // The values are the exit statuses of `status`.
  enum class State : std::uint8_t { kHealthy = 0, kDegraded = 1, kUnavailable = 2 };
  State state = State::kHealthy;
  std::vector<http::Problem> problems;  // the most severe first
  std::ptrdiff_t spare_voters = 0;      // how many more may fail without a loss of quorum, in the weakest shard
  std::uint64_t weakest_shard = 0;      // 0 unless there are several shards

  // Combines the diagnoses of all nodes, and tries a linearizable read.
  [[nodiscard]] static Health of(const Cluster& cluster);
  // Combines the health of all shards with the problems of their slots, moves and locks.
  [[nodiscard]] static Health of(const std::vector<Shard>& shards);
};

// Returns the tables of shards and nodes, the state and the problems.
[[nodiscard]] std::string status_text(const std::vector<Shard>& shards, const Health& health);

}  // namespace redraft::admin
