#pragma once

#include <cstdint>
#include <string>

#include "server/replica/settings.h"
#include "server/replica/shards/link/control_calls.h"
#include "server/replica/shards/map/home_shard.h"
#include "server/replica/shards/map/reattachment.h"

namespace redraft::replica {

// The leader's work when two groups meet. It decides which of them joins the other, logs this group's intention to
// join, and asks until it is admitted or refused. A new leader continues from the logged intention.
class ShardJoining {
 public:
  using Answer = ControlCalls::Answer;

  // Says why a group is asked to meet another. The numbers are part of the peer protocol.
  enum class Cause : std::uint8_t {
    kCommand = 0,
    kDirective = 1,
    kInvitation = 2,  // the other group has decided that this one joins
  };
  [[nodiscard]] static std::string meet_request(const MemberAddress& address, Cause cause);

  ShardJoining(const Settings& settings, Host& host, Peers& peers, ShardMap& map, ShardRouter& router,
               ControlCalls& calls, HomeShard& home, Reattachment& reattachment, Group& group);

  // Call it on the leader while the phase is kJoining.
  void ask_to_join();

 private:
  struct Standing;

  [[nodiscard]] Standing own_standing(std::string_view asker) const;
  void meet(store::Decoder& request, const Answer& answer);
  void decide(const MemberAddress& address, Cause cause, const Standing& other, const Answer& answer);
  void finish_meeting(const MemberAddress& address, Cause cause, const Standing& other, const Answer& answer);
  void introduce(const MemberAddress& address, const Answer& answer);
  void learn_restored_shards(store::Decoder& map, const Answer& answer);
  void serve_join(store::Decoder& request, const Answer& answer);
  void join_answered(const std::string& address, const ControlReply& reply);
  void give_up(const std::string& error);

  const Settings& settings_;
  Host& host_;
  Peers& peers_;
  ShardMap& map_;
  ShardRouter& router_;
  ControlCalls& calls_;
  HomeShard& home_;
  Reattachment& reattachment_;
  Group& group_;
  bool asking_ = false;
  std::string waits_for_;  // why the last request to join was not granted
};

}  // namespace redraft::replica
