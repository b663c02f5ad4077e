#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/command.h"
#include "server/commands/feature_level.h"
#include "server/replica/shards/link/shard_network.h"
#include "server/replica/state/shards/split_replies.h"
#include "server/store/store.h"

namespace redraft::replica {

// The commands without keys that mean all shards when they come through the proxy port.

// The shards and locks that a command needs. The values are ordered from the narrowest scope to the widest.
enum class ShardScope : std::uint8_t {
  kOneShard,
  kScripts,      // the script caches of all shards
  kFunctions,    // also their functions
  kWholeShards,  // also their keys
};

[[nodiscard]] ShardScope reach_of(const commands::Command& command, std::span<const std::string_view> arguments);
// Returns the widest reach of a transaction's queued commands.
[[nodiscard]] ShardScope reach_of_queued(std::string_view queued);
[[nodiscard]] bool all_shards_have(NewFeature feature, const ShardNetwork& network);
// Returns true if a SCAN is going to reach a slot of another shard before it has visited COUNT keys.
[[nodiscard]] bool scan_leaves_shard(std::span<const std::string_view> arguments, const store::Store& store,
                                     std::uint32_t db);
// Returns true if the request has a flush that would drop a search index. `queued` has the commands of a transaction.
[[nodiscard]] bool flushes_indexes(const commands::Command& command, std::span<const std::string_view> arguments,
                                   std::string_view queued, std::uint32_t db, const store::Store& store);
// Returns true if the request uses the scripts, functions or search indexes of all shards. Others need only the shards
// that have slots. `queued` has the commands of a transaction.
[[nodiscard]] bool needs_every_shard(const commands::Command& command, std::span<const std::string_view> arguments,
                                     std::string_view queued, std::uint32_t db, const store::Store& store);
// Returns the shards that a request for all keys goes to. It leaves out those that have no slots and do not answer.
[[nodiscard]] std::vector<ShardId> shards_for_all_keys(const ShardNetwork& network, const store::ShardState& state);
// Returns true for INFO with totals of all shards besides the keyspace section. It must be answered even while a shard
// is down.
[[nodiscard]] bool is_general_info(const commands::Command& command, std::span<const std::string_view> arguments);

// Returns the text of INFO with the sums of all shards' counts in its keyspace section. If `counts` is empty, the
// section is removed. `with_field_ttls` adds the fields of Redis 7.4 where hash fields have a TTL.
[[nodiscard]] std::string with_keyspace_of(std::span<const ShardReply> counts, std::string info, bool with_field_ttls);

class StateMachine;
// Returns true for SCRIPT EXISTS, and for SCRIPT LOAD of a script that is loaded here. Libraries send these before
// their pipelines, so the shards that are reachable answer them. Another shard that lacks the script says so itself.
[[nodiscard]] bool asks_about_known_scripts(const commands::Command& command,
                                            std::span<const std::string_view> arguments, StateMachine& state);
[[nodiscard]] std::vector<ShardId> reachable_shards(const ShardNetwork& network, ShardId self);

}  // namespace redraft::replica
