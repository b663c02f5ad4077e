#pragma once

#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/cross_shard/cross_shard_plan.h"
#include "server/replica/clients/events.h"

namespace redraft::replica {

// A client must not cache what a split request has read. Other shards run their parts without knowing the client, and
// this shard's keys may have changed, and been invalidated, while the reply waited for those parts. `queued` is
// encoded as in a logged EXEC, and `caching` tells whether CLIENT CACHING came before it.
void invalidate_split_reads(Events& events, Session& session, std::string_view queued, bool caching,
                            std::span<const std::string> own_keys);

// This node does not see changes to other shards' keys, so a client must not cache what it has read of them.
void invalidate_foreign_keys(Events& events, const Session& session, const CrossShardPlan& plan, ShardId self);

}  // namespace redraft::replica
