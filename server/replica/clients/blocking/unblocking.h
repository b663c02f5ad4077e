#pragma once

#include "server/commands/waiters.h"
#include "server/replica/group/group.h"
#include "server/replica/session.h"

// Blocked clients are replicated state, so the leader unblocks one by logging a command.

namespace redraft::replica {

// Proposes a command that unblocks the session's newest request, which must be a blocking command. The request need not
// be applied yet: it comes earlier in the log, so it has blocked or been served by the time the unblock is applied.
void log_unblock(Group& group, const Self& self, const Session& session, commands::UnblockReason reason);

// Unblocks a client that disconnects, if this node is the leader and the client's newest request may block. The unblock
// enters the log before any later write, such as an LPUSH, that could serve the client.
void withdraw_blocked(Group& group, const Self& self, const Session& session);
// Unblocks a client that had already disconnected when its blocking command was applied, if this node is the leader.
void withdraw_blocked(Group& group, const Caller& caller);

}  // namespace redraft::replica
