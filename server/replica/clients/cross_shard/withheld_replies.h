#pragma once

#include "server/replica/clients/client_output.h"
#include "server/replica/clients/events.h"
#include "server/replica/shards/commit/attempts.h"

namespace redraft::replica {

// SCAN, KEYS and DBSIZE pass over a stuck lock, and must still see every acknowledged write. A write that may create or
// delete keys of another shard is therefore acknowledged only when that shard has run its part, even if the coordinator
// knows the reply earlier. This class decides which replies ClientOutput withholds, and for how long.
class WithheldReplies {
 public:
  WithheldReplies(const StateMachine& state, const Attempts& attempts, ClientOutput& output, Events& events)
      : state_(state), attempts_(attempts), output_(output), events_(events) {}

  // Call it when the commit has been proposed. Returns true if a reply that the commit writes will be withheld.
  bool begin(const Session& session, const commands::Command& command, const AttemptId& id, bool is_mset);
  // Sends the reply if all parts have run, or an error if it `is_late`. Returns false while the reply has to wait.
  [[nodiscard]] bool release(Session& session, const commands::Command& command, const AttemptId& id, bool is_late,
                             bool silent, bool caching);

 private:
  const StateMachine& state_;
  const Attempts& attempts_;
  ClientOutput& output_;
  Events& events_;
};

}  // namespace redraft::replica
