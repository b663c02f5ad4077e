#pragma once

#include "server/commands/waiters.h"
#include "server/replica/group/group.h"
#include "server/replica/session.h"

// Blocked clients are replicated state, so the leader unblocks one by logging a command.

namespace redraft::replica {

// Logs the end of the wait of the session's newest request, which must be a blocking command. That command may not be
// applied yet; by the time the unblock is, it has either blocked or been served.
void log_unblock(Group& group, const Self& self, const Session& session, commands::UnblockReason reason);

// Unblocks a client that disconnects, if this node is the leader and the client's newest request may block. The unblock
// is logged before any later push.
void withdraw_blocked(Group& group, const Self& self, const Session& session);
// The same for a client that had disconnected before its command was applied.
void withdraw_blocked(Group& group, const Caller& caller);

}  // namespace redraft::replica
