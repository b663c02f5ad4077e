#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "raft/membership.h"
#include "server/replica/shards/link/control_calls.h"

namespace redraft::replica {

class Membership;

// The leader's work when a shard leaves the cluster or is given up as lost, and when another shard asks for a change to
// this shard's members. A shard that leaves first logs that, and then asks home until it is removed. If it is home
// itself, it hands that role to the shard with the lowest number.
class ShardLeaving {
 public:
  using Answer = ControlCalls::Answer;

  [[nodiscard]] static std::string change_request(raft::MemberChangeKind kind, const std::vector<std::string>& names,
                                                  bool force);

  ShardLeaving(Host& host, Membership& membership, ShardMap& map, ShardRouter& router, ControlCalls& calls);

  // Call it on the leader while the phase is kLeaving and the shard has not left yet.
  void ask_to_leave();

 private:
  void leave(store::Decoder& request, const Answer& answer);
  void remove(store::Decoder& request, const Answer& answer);
  void take_home(store::Decoder& request, const Answer& answer);
  void change_members(store::Decoder& request, const Answer& answer);
  // Logs `update`, and answers with the cluster record afterwards.
  void commit(const MapUpdate& update, const Answer& answer);
  void leave_answered(const ControlReply& reply);

  Host& host_;
  Membership& membership_;
  ShardMap& map_;
  ShardRouter& router_;
  ControlCalls& calls_;
  bool asking_ = false;
  std::string waits_for_;  // why the last request to leave was not granted
};

}  // namespace redraft::replica
