#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "server/commands/command.h"

namespace redraft::store {
class Key;
class Store;
}  // namespace redraft::store

namespace redraft::commands {

// The fixed overhead that is charged for a key and for a collection's element, in addition to their bytes. The result
// of applying an entry of feature level 3 depends on these constants, so changing one needs a new level.
inline constexpr std::uint64_t kNominalKeyBytes = 32;
inline constexpr std::uint64_t kNominalElementBytes = 24;
inline constexpr std::uint64_t kNominalListElementBytes = 4;
inline constexpr std::uint64_t kNominalLayerBytes = 96;

// An estimate of a write's memory, made before it runs. Most writes store their arguments, so the leader checks them
// before it logs them. An open-ended write (a script, SETBIT, COPY, ...) can add any amount, and is checked at apply.
struct MemoryDemand {
  std::uint64_t bytes = 0;             // the most that the writes which are not open-ended can add
  std::uint64_t open_ended_bytes = 0;  // the size of the open-ended writes' arguments: a guess of what they add
  std::uint64_t open_ended = 0;        // how many open-ended writes there are
  // The part of `open_ended_bytes` that is stored as a value. The leader makes space for it as it does for `bytes`.
  std::uint64_t stored_bytes = 0;

  [[nodiscard]] bool any() const { return bytes != 0 || open_ended != 0; }
  // With kNetGrowthBudget, all writes of a transaction are charged at apply if one of them is open-ended.
  void count_all_as_open_ended() {
    open_ended_bytes += bytes;
    bytes = 0;
  }
  void add(const MemoryDemand& other) {
    bytes += other.bytes;
    open_ended_bytes += other.open_ended_bytes;
    open_ended += other.open_ended;
    stored_bytes += other.stored_bytes;
  }
};

[[nodiscard]] inline bool is_open_ended(const Command& command) {
  return command.growth == Growth::kOpenEnded || command.growth == Growth::kSetsDocument;
}
[[nodiscard]] MemoryDemand memory_demand(const Command& command, std::span<const std::string_view> arguments);

// The bytes of the values that SET, MSET, their variants and JSON.SET would overwrite; 0 for other commands.
[[nodiscard]] std::uint64_t overwritten_bytes(store::Store& store, std::uint32_t db, const Command& command,
                                              std::span<const std::string_view> arguments);

// Returns the command's keys without duplicates.
[[nodiscard]] std::vector<std::string_view> distinct_keys(const Command& command,
                                                          std::span<const std::string_view> arguments);

// Looks up a key without counting that as a use of it for LRU and LFU.
[[nodiscard]] const store::Key* peek_key(store::Store& store, std::uint32_t db, std::string_view name);

}  // namespace redraft::commands
