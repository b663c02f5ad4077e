#pragma once

#include <span>
#include <string_view>

#include "server/replica/session_id.h"

namespace redraft::replica {

class Session;

// Collects the partial results of a search from all shards. `Searches` uses it in a cluster of several shards.
class SearchGatherer {
 public:
  virtual ~SearchGatherer() = default;
  // Called after this node's read barrier, for a command that is permitted and parses, with an alias replaced by the
  // index's name. The gatherer must later call `Searches::gathered`, but not from inside this call.
  virtual void gather(SessionId session, std::span<const std::string_view> command) = 0;
  // The client has gone, or its search has timed out.
  virtual void abandon(SessionId session) = 0;
  // Runs an FT.* write on all shards. The session has nothing pending. The gatherer holds it and answers it.
  virtual void change(Session& session, std::span<const std::string_view> command) = 0;
};

}  // namespace redraft::replica
