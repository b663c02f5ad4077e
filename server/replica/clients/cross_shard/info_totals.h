#pragma once

#include <span>
#include <string>
#include <string_view>

#include "server/replica/state/shards/split_replies.h"

namespace redraft::replica {

// INFO at the proxy port reports the totals of all shards' leaders for clients, memory, CPU time and statistics.

// Returns true for the name of a section with such totals, in any case.
[[nodiscard]] bool has_totals(std::string_view section);

// Returns the text of INFO with the totals in place of this node's own figures. Each answer holds a shard's counts of
// keys, followed by its leader's reply to INFO. If there are no answers because a shard
// is down, the fields with totals are removed.
[[nodiscard]] std::string with_totals_of(std::span<const ShardReply> answers, std::string_view info);

}  // namespace redraft::replica
