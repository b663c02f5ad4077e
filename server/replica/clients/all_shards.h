#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/writer.h"
#include "server/commands/command.h"

namespace redraft::replica {

// The commands without keys that mean all shards when they come through the proxy port, and how the replies of several
// shards become one.

// The shards and locks that a command needs. The values are ordered from the narrowest scope to the widest.
enum class Reach : std::uint8_t {
  kOneShard,
  kScripts,      // the script caches of all shards
  kWholeShards,  // the keys or functions of all shards
};

[[nodiscard]] Reach reach_of(const commands::Command& command, std::span<const std::string_view> arguments);
// Returns the widest reach of a transaction's queued commands. SCAN counts here, although alone it asks one shard.
[[nodiscard]] Reach reach_of_queued(std::string_view queued);
// Returns true for INFO with the keyspace section among others. It must be answered even while a shard is down.
[[nodiscard]] bool is_general_info(const commands::Command& command, std::span<const std::string_view> arguments);

struct ShardReply {
  std::string_view text;
  std::uint64_t weight = 1;  // for RANDOMKEY: the number of the shard's keys
};

// Writes the reply of a command that ran on several shards, on each with its own keys. If any shard has an error, that
// is the reply. `random` chooses among the replies of RANDOMKEY.
void merge_replies(const commands::Command& command, std::span<const ShardReply> replies, std::uint64_t random,
                   resp::Writer& reply);

// Returns the text of INFO with the sums of all shards' counts in its keyspace section. If `counts` is empty, the
// section is removed. `with_field_ttls` adds the fields of Redis 7.4 where hash fields have a TTL.
[[nodiscard]] std::string with_keyspace_of(std::span<const ShardReply> counts, std::string info, bool with_field_ttls);

}  // namespace redraft::replica
