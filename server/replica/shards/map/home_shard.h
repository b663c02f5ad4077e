#pragma once

#include <cstdint>
#include <functional>

#include "server/replica/shards/map/control_requests.h"

namespace redraft::replica {

// The leader's work for the decisions that need one order in the whole cluster: the numbers of joining shards, and the
// first owner of a slot. Only the home shard decides; the other shards ask it and tell it what they know.
class HomeShard {
 public:
  using Answer = ShardCalls::Answer;

  HomeShard(Host& host, ShardMap& map, ShardRouter& router, ShardCalls& calls, Group& group);

  // Makes a group a shard of this cluster, which begins with that if this group has not met another. The result is a
  // control::Welcome.
  void admit(const ShardDescription& group, const Answer& answer);

 private:
  // Receives the epoch at which the slots are to be assigned.
  using Grant = std::function<void(std::uint32_t epoch, const Answer& answer)>;
  struct Survey;

  void add_slots(const control::AddSlots& request, const Answer& answer);
  void assign(const control::Assign& request, const Answer& answer);
  void inspect(const control::Inspect& request, const Answer& answer);
  void welcome(ShardId admitted, const Answer& answer);
  // Calls `grant` if no shard other than `shard` owns any of the slots, and answers otherwise.
  void claim(const store::SlotSet& slots, ShardId shard, const Answer& answer, Grant grant);
  void conclude(const Survey& survey) const;

  Host& host_;
  ShardMap& map_;
  ShardRouter& router_;
  ShardCalls& calls_;
  Group& group_;
  bool deciding_ = false;  // one claim is decided at a time
};

}  // namespace redraft::replica
