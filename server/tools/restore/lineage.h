#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/replica/disk/new_cluster.h"

namespace redraft::tools {

// Where a group's data came from. A restored or recovered group has this in its id, which is in every snapshot and in
// the name of every archive folder (docs/internals/shard-backups.md, "Lineage").
struct Lineage {
  std::string family;          // the same for a bootstrapped group and for all groups that were made from its data
  std::uint64_t born_ms = 0;   // when the group was restored or recovered; 0 for the first of a family
  std::uint64_t since_ms = 0;  // up to this time, its history is that of its source

  // Takes a group's id in hex.
  [[nodiscard]] static Lineage of(std::string_view group);

  // A recovered group replaces its source, while a restored one may run beside it.
  [[nodiscard]] bool is_recovered() const { return born_ms != 0 && since_ms == born_ms; }
  [[nodiscard]] bool is_later_than(const Lineage& other) const {
    return family == other.family && born_ms > other.born_ms;
  }
};

// Returns the names of a new group that gets the data of the group `source`: its state of `restored_ms`, or without
// that time its log after a forced recovery.
[[nodiscard]] replica::NewNames names_of_successor(std::string_view source, std::optional<std::uint64_t> restored_ms);

}  // namespace redraft::tools
