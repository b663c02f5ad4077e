#pragma once

#include "server/commands/record.h"

// Transaction commands, which the session handles itself.

namespace redraft::commands {

inline constexpr Record kTransactionCommands[] = {
    {.id = CommandId::kDiscard,
     .name = "discard",
     .arity = 1,
     .flags = kNoScript | kLoading | kStale | kFast | kAllowBusy,
     .categories = kTransactionCategory,
     .handler = in_session(Where::kLocal),
     .since = "2.0.0",
     .summary = "Cancels a transaction and drops its queued commands.",
     .complexity = "O(N), N: queued commands"},
    {.id = CommandId::kExec,
     .name = "exec",
     .arity = 1,
     .flags = kNoScript | kLoading | kStale | kSkipSlowlog,
     .categories = kTransactionCategory,
     .handler = in_session(Where::kLocal),
     .since = "1.2.0",
     .summary = "Runs the queued commands of a transaction atomically.",
     .complexity = "Depends on the queued commands",
     .differs = "A transaction is one Raft log entry. If it contains no write, it runs as a linearizable read without "
                "an entry."},
    {.id = CommandId::kMulti,
     .name = "multi",
     .arity = 1,
     .flags = kNoScript | kLoading | kStale | kFast | kAllowBusy,
     .categories = kTransactionCategory,
     .handler = in_session(Where::kLocal),
     .since = "1.2.0",
     .summary = "Begins a transaction, which queues the following commands until EXEC.",
     .complexity = "O(1)"},
    {.id = CommandId::kUnwatch,
     .name = "unwatch",
     .arity = 1,
     .flags = kNoScript | kLoading | kStale | kFast | kAllowBusy,
     .categories = kTransactionCategory,
     .handler = in_session(Where::kLocal),
     .since = "2.2.0",
     .summary = "Stops watching all keys that this connection watches.",
     .complexity = "O(1)"},
    {.id = CommandId::kWatch,
     .name = "watch",
     .arity = -2,
     .flags = kNoScript | kLoading | kStale | kFast | kAllowBusy,
     .categories = kTransactionCategory,
     .keys = "RO @1 -1:1:0",
     .handler = in_session(Where::kLeader),
     .since = "2.2.0",
     .summary = "Watches keys, so that the next EXEC aborts if any of them has changed.",
     .complexity = "O(N), N: keys",
     .arguments = "key*:key@0"},
};

}  // namespace redraft::commands
