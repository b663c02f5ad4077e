#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "server/commands/command.h"
#include "server/store/shard_state.h"

namespace redraft::commands {

// Which keys a command may use in a sharded cluster, where a key may be locked or belong to another shard. The
// functions that take a ShardState require an active one.

// Returns true for a command without keys that reads or changes the whole keyspace, such as DBSIZE and FLUSHALL.
[[nodiscard]] inline bool uses_all_keys(const Command& command) {
  return command.reach == Reach::kKeyspace;
}

// With several shards, FT.CREATE and the other changes of search indexes run on all of them and on their own.
inline constexpr std::string_view kNestedIndexChangeError =
    "ERR Search indexes cannot be changed inside a transaction or a script in a cluster with several shards";

// Returns true for a well-formed FLUSHALL, or FLUSHDB of database 0, which also drops all search indexes.
[[nodiscard]] bool drops_indexes(const Command& command, std::span<const std::string_view> arguments, std::uint32_t db);
inline constexpr std::string_view kIndexFlushInScriptError =
    "-CROSSSLOT A flush drops the search indexes of all shards, which a script cannot do. Send that command by itself";

// A removed shard counts no other shards, but must not answer as if it were the whole cluster.
[[nodiscard]] inline bool is_removed_shard(const store::ShardState& shards) {
  return shards.phase == store::ShardState::Phase::kLeaving && !shards.several;
}
inline constexpr std::string_view kRemovedShardError =
    "CLUSTERDOWN The shard of this node was removed from the cluster";

// Returns true for a command that may use keys that it does not name: a script, or SORT with patterns.
[[nodiscard]] bool uses_whole_slots(const Command& command, std::span<const std::string_view> arguments);

// Returns whether this shard serves the key and it is not locked. The state need not be active.
[[nodiscard]] inline bool is_free_here(const store::ShardState& shards, std::string_view key) {
  if (!shards.active()) return true;
  const std::uint32_t slot = store::slot_of(key);
  return shards.slots.serves(slot) && !shards.locks.blocks_key(key, slot);
}

// Returns the reach of a subcommand of DEBUG. For kKeys the first key is its third argument. kAnyShard stands for those
// that do not concern the data.
[[nodiscard]] Reach debug_reach(std::span<const std::string_view> arguments);

// Returns whether any key of the command is locked.
[[nodiscard]] bool uses_locked_key(const store::ShardState& shards, const Command& command,
                                   std::span<const std::string_view> arguments);

// The first words are those of Redis Cluster, which users search for.
inline constexpr std::string_view kForeignKeyInScriptError =
    "Script attempted to access a non local key in a cluster node: the key is on another shard and was not declared. "
    "Pass it in KEYS, or give it the hash tag of the script's first key";
// Returns the error for a command that a script may not call now, or an empty string.
[[nodiscard]] std::string_view shard_error_in_script(const store::ShardState& shards, const Command& command,
                                                     std::span<const std::string_view> arguments);

// Returns the slot of all keys that KEYS or SCAN can return, if a hash tag at the start of its pattern determines one.
[[nodiscard]] std::optional<std::uint32_t> slot_of_matches(const Command& command,
                                                           std::span<const std::string_view> arguments);
// Returns true for a command for all keys that would miss those of other shards if it ran on this shard alone.
[[nodiscard]] bool needs_other_shards(const store::ShardState& shards, const Command& command,
                                      std::span<const std::string_view> arguments);
inline constexpr std::string_view kAllKeysInScriptError =
    "-CROSSSLOT A script at the proxy port cannot call a command for the keys of all shards, such as KEYS, SCAN, "
    "DBSIZE "
    "or FLUSHDB. Send that command by itself";

// Returns whether all keys that a pattern of SORT can name lie in the slot of `key`, and are served and not locked.
[[nodiscard]] bool pattern_stays_in_slot(const store::ShardState& shards, std::string_view pattern,
                                         std::string_view key);

}  // namespace redraft::commands
