#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/store/shard_state.h"

namespace redraft::replica {

// The instructions that a tool leaves in the log of a copy of a shard (docs/internals/shard-map.md, "Reattachment").
// They name the copy's group, so a later copy of that group ignores them. Each is a map_change::NoteMet, which is the
// only change of feature level 3 that stores a record with a free name.
struct CopyMarks {
  static constexpr std::string_view kPrefix = "map/met/copy/";

  bool recovered = false;  // the copy has the end of its shard's log, and not a state from a backup
  bool returns = false;    // it reattaches itself, and serves nothing until then
  bool gave_up = false;    // it has found its original running, and stays detached
  // The addresses of nodes of other shards, besides those in the copy's own map.
  std::vector<std::string> witnesses = {};

  [[nodiscard]] static CopyMarks read(const store::ShardState& state, std::string_view group);
  // Returns the arguments of the NoteMet changes that add these marks.
  [[nodiscard]] std::vector<std::string> notes(std::string_view group) const;
};

}  // namespace redraft::replica
