#pragma once

#include <string>

#include "server/replica/state/shards/borrowed_keys.h"
#include "server/replica/state/shards/shard_steps.h"

namespace redraft::replica {

// Functions that all forms of a Commit entry share.

// Returns what all parts for a shard at feature level 4 have in common. `clock_ms` is the time of the commit.
[[nodiscard]] PartExtension extension_for(ShardId shard, const CommitPlan& plan, std::uint64_t clock_ms);
// Borrows the values in the other shards' parts. Returns false after an error reply.
[[nodiscard]] bool borrow_parts(commands::Context& context, const CommitPlan& plan, BorrowedKeys& borrowed);
// Returns the error if the request, which has run on `borrowed`, must be undone.
[[nodiscard]] std::string reason_to_undo(commands::Context& context, const CommitPlan& plan, BorrowedKeys& borrowed);
// Returns the encoded UnjoinedReply of a request whose reply needs those of other shards, or an empty string if no node
// stores that reply.
[[nodiscard]] std::string defer_reply(const CommitPlan& plan, std::string_view own_replies, Ran& ran);

}  // namespace redraft::replica
