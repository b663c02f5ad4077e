#pragma once

#include <functional>
#include <string>
#include <vector>

#include "raft/membership.h"
#include "server/replica/settings/settings.h"
#include "server/replica/shards/map/control_requests.h"

namespace redraft::replica {

class Membership;

// Runs the commands that change a sharded cluster, on the node that the client is connected to. Each one asks a leader
// until it has succeeded, and then waits briefly until this node's own map shows the result.
class AdminCommands {
 public:
  // Receives the error reply, or an empty string for +OK. It is called exactly once, in a later event loop iteration.
  using Finish = std::function<void(const std::string& error)>;

  AdminCommands(const Settings& settings, Host& host, Membership& membership, const ShardMap& map, ShardCalls& calls,
                const Group& group);

  // CLUSTER MEET with a member of another group.
  void meet(const MemberAddress& address, const Finish& finish) { meet(address, Cause::kCommand, finish); }
  void add_slots(const store::SlotSet& slots, const Finish& finish);
  // CLUSTER FORGET, PROMOTE and DEMOTE.
  void change_members(raft::MemberChangeKind kind, std::vector<std::string> names, bool force, const Finish& finish);
  void reset(const Finish& finish);

  // Carries out the `meet` directive. Call it in each event loop iteration while `meet_is_due` returns true.
  void follow_meet_directive();
  [[nodiscard]] bool meet_is_due() const { return meet_is_due_; }

 private:
  using Cause = control::Meet::Cause;

  void meet(const MemberAddress& address, Cause cause, const Finish& finish);
  void remove_shard(ShardId shard, bool force, const Finish& finish);
  void finish_later(const Finish& finish, const std::string& error);
  // Returns the answer that passes an error on at once, and success when this node sees the change.
  [[nodiscard]] ShardCalls::Answer when_visible(ShardCalls::Condition visible, const Finish& finish);

  const Settings& settings_;
  Host& host_;
  Membership& membership_;
  const ShardMap& map_;
  ShardCalls& calls_;
  const Group& group_;
  bool meet_is_due_ = !settings_.values().meet.empty();
  std::string meet_error_;  // as last logged
};

}  // namespace redraft::replica
