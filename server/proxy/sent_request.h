#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "server/commands/command.h"

namespace redraft::proxy {

// One request of a client that was sent to the leader.
struct SentRequest {
  enum class Outcome : std::uint8_t {
    kOpen,
    kRefused,     // the request has not run, or may safely be resent
    kHarmless,    // the request was answered and has changed no data
    kMayHaveRun,  // the request was answered and has changed data, or may have
    kReplyLost,   // the request must not be resent, and `reply` stands in for the leader's reply
  };

  const commands::Command* command = nullptr;
  std::size_t size = 0;  // of the request as the client sent it, in bytes
  Outcome outcome = Outcome::kOpen;
  bool quick_read = false;           // a short read that any connection with the same user and database could serve
  bool queued = false;               // the request is expected to be queued in a transaction
  bool discards = false;             // the request is an EXEC that must fail because of WATCH; DISCARD was sent instead
  bool has_parts = false;            // the reply may have several parts (ReplyMatcher)
  bool in_doubt = true;              // without a reply, it is unknown whether the request has changed something
  bool recorded = false;             // the session tells whether the request has run
  bool has_id = false;               // the request is not recorded, but has an idempotency key (IdResends)
  bool may_leave_id_unused = false;  // a script may only read, and a blocking command may time out
  std::string reply = {};            // buffered because an earlier request was refused
};

}  // namespace redraft::proxy
