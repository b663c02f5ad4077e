#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/json.h"
#include "server/http/diagnosis.h"
#include "server/http/info.h"

namespace redraft::http {

inline constexpr double kAllSlots = 16384;

// A shard of the cluster, as seen by the node that was queried.
struct Shard {
  struct Move {
    std::uint64_t target = 0;
    double slots = 0;  // that are still to move
  };

  std::uint64_t id = 0;
  bool own = false;  // the queried node is a member
  bool home = false;
  bool down = false;                        // the queried node reports it as failed in CLUSTER NODES
  std::vector<std::string> addresses = {};  // for clients; the last known leader is first
  std::vector<std::string> names = {};      // the ids of CLUSTER NODES, in the same order
  double nodes_up = 0;
  double slots = 0;
  // The following figures are from the leader's last report.
  double report_age_s = 0;
  double keys = 0;
  double data_bytes = 0;
  double locks = 0;
  double oldest_lock_s = 0;
  std::uint64_t oldest_lock_shard = 0;  // the coordinator that holds that lock
  std::vector<Move> moves = {};
  bool last_move_failed = false;
  double http_port = 0;  // the leader's; 0 if it has none, or has not told

  [[nodiscard]] double slots_moving() const;
  // Returns true if the shard's leader has not been heard from for longer than a failover takes.
  [[nodiscard]] bool is_silent() const;
  // Returns sentences about the keys that are unavailable without this shard, and about its nodes.
  [[nodiscard]] std::string outage_text() const;
  // Returns the command that restores this shard onto its nodes.
  [[nodiscard]] std::string restore_command() const;
  // Adds the shard as an object.
  void add_to(Json& json) const;
};

// Returns the shards that `info` lists, in ascending order. The result is empty unless the node belongs to a shard.
[[nodiscard]] std::vector<Shard> shards_of(const Info& info);
[[nodiscard]] double unassigned_slots(const std::vector<Shard>& shards);

// Returns the problems with slots, moves and locks.
[[nodiscard]] std::vector<Problem> diagnose_slots(const std::vector<Shard>& shards);
// Returns the problems with the leaders and nodes of the shards that the queried node does not belong to.
[[nodiscard]] std::vector<Problem> diagnose_other_shards(const std::vector<Shard>& shards);

}  // namespace redraft::http
