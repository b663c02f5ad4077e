#pragma once

#include <string>

#include "server/replica/shards/map/control_requests.h"

namespace redraft::replica {

class Membership;

// The leader's work when a shard leaves the cluster or is given up as lost, and when another shard asks for a change to
// this shard's members. A shard that leaves first logs that, and then asks home until it is removed. If it is home
// itself, it hands that role to the shard with the lowest number.
class ShardLeaving {
 public:
  using Answer = ShardCalls::Answer;

  ShardLeaving(Host& host, Membership& membership, ShardMap& map, ShardRouter& router, ShardCalls& calls);

  // Call it on the leader while the phase is kLeaving and the shard has not left yet.
  void ask_to_leave();
  // Call it while the home shard has left, as in a cluster that was restored from a backup without that shard.
  void replace_missing_home();

 private:
  void leave(const control::Leave& request, const Answer& answer);
  void remove(const control::Remove& request, const Answer& answer);
  void take_home(const control::TakeHome& request, const Answer& answer);
  void change_members(const control::ChangeMembers& request, const Answer& answer);
  // Logs `update`, and answers with the cluster record afterwards.
  void commit(const MapUpdate& update, const Answer& answer);
  void leave_answered(const CallReply& reply);

  Host& host_;
  Membership& membership_;
  ShardMap& map_;
  ShardRouter& router_;
  ShardCalls& calls_;
  bool asking_ = false;
  std::string waits_for_;  // why the last request to leave was not granted
};

}  // namespace redraft::replica
