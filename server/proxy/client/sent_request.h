#pragma once

#include <cstddef>
#include <string>

#include "server/commands/command.h"

namespace redraft::proxy {

// One request of a client that was sent to the leader.
struct SentRequest {
  const commands::Command* command = nullptr;
  std::size_t size = 0;              // of the request as the client sent it, in bytes
  bool queued = false;               // the request is expected to be queued in a transaction
  bool discards = false;             // the request is an EXEC that must fail because of WATCH; DISCARD was sent instead
  bool has_parts = false;            // the reply may have several parts (ReplyMatcher)
  bool in_doubt = true;              // the request may have changed something, so it must not be sent again
  bool recorded = false;             // the session tells whether the request has run
  bool has_local_reply = false;      // the session cannot store its reply (commands::has_local_reply)
  bool has_id = false;               // the request is not recorded, but has an idempotency key (IdResends)
  bool may_leave_id_unused = false;  // a script may only read, and a blocking command may time out
  std::string reply = {};            // if it is known, but an earlier request is still unanswered
};

}  // namespace redraft::proxy
