#pragma once

#include <optional>

#include "raft/message.h"
#include "raft/output.h"

namespace redraft::raft {

// The message by which a node that is too busy to step Raft tells member `to` that it is alive: a leader tells every
// member, a follower tells its leader (docs/internals/decisions/0020-keepalives.md).
//
// Both are ordinary messages with every field but the term left at zero. They restart an election timer or satisfy
// check-quorum. They acknowledge no entry, confirm no ReadIndex round and neither ask for nor grant a lease, so they
// are safe however late and however often they arrive.
[[nodiscard]] inline std::optional<Message> keepalive(const LeaderStatus& status, NodeId to) {
  if (status.role == Role::kLeader && to != status.leader) {
    AppendEntries heartbeat;
    heartbeat.term = status.term;
    return heartbeat;
  }
  if (status.role == Role::kFollower && to == status.leader) return RoundReply{.term = status.term};
  return std::nullopt;
}

}  // namespace redraft::raft
