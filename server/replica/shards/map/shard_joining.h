#pragma once

#include <string>

#include "server/replica/settings/settings.h"
#include "server/replica/shards/map/control_requests.h"
#include "server/replica/shards/map/home_shard.h"
#include "server/replica/shards/map/reattachment.h"

namespace redraft::replica {

// The leader's work when two groups meet. It decides which of them joins the other, logs this group's intention to
// join, and asks until it is admitted or refused. A new leader continues from the logged intention.
class ShardJoining {
 public:
  using Answer = ShardCalls::Answer;

  ShardJoining(const Settings& settings, Host& host, Peers& peers, ShardMap& map, ShardRouter& router,
               ShardCalls& calls, HomeShard& home, Reattachment& reattachment, Group& group);

  // Call it on the leader while the phase is kJoining.
  void ask_to_join();

 private:
  using Cause = control::Meet::Cause;
  using Standing = control::Standing;

  [[nodiscard]] Standing own_standing(std::string_view asker) const;
  void inquire(const control::Inquire& request, const Answer& answer);
  void meet(const control::Meet& request, const Answer& answer);
  void decide(const MemberAddress& address, Cause cause, const Standing& other, const Answer& answer);
  void finish_meeting(const MemberAddress& address, Cause cause, const Standing& other, const Answer& answer);
  void introduce(const MemberAddress& address, const Answer& answer);
  void learn_restored_shards(const control::Introduce& request, const Answer& answer);
  void serve_join(const control::Join& request, const Answer& answer);
  void join_answered(const std::string& address, const CallReply& reply);
  [[nodiscard]] std::string address_conflict(const ShardDescription& group);
  void give_up(const std::string& error);

  const Settings& settings_;
  Host& host_;
  Peers& peers_;
  ShardMap& map_;
  ShardRouter& router_;
  ShardCalls& calls_;
  HomeShard& home_;
  Reattachment& reattachment_;
  Group& group_;
  bool asking_ = false;
  std::string waits_for_;  // why the last request to join was not granted
  std::string refusal_;    // the final answer to that request, until a MEET has reported it
  std::string logged_refusal_;
};

}  // namespace redraft::replica
