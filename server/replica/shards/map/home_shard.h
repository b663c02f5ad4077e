#pragma once

#include <cstdint>
#include <functional>

#include "server/replica/shards/link/control_calls.h"

namespace redraft::replica {

// The leader's work for the decisions that need one order in the whole cluster: the numbers of joining shards, and the
// first owner of a slot. Only the home shard decides; the other shards ask it and tell it what they know.
class HomeShard {
 public:
  using Answer = ControlCalls::Answer;

  HomeShard(Host& host, ShardMap& map, ShardRouter& router, ControlCalls& calls, Group& group);

  // Makes a group a shard of this cluster, which begins with that if this group has not met another. The result is the
  // shard's number, the hash seed, the map and the catalog.
  void admit(const ShardDescription& group, const Answer& answer);

 private:
  // Receives the epoch at which the slots are to be assigned.
  using Grant = std::function<void(std::uint32_t epoch, const Answer& answer)>;
  struct Survey;

  void add_slots(store::Decoder& request, const Answer& answer);
  void assign(store::Decoder& request, const Answer& answer);
  void inspect(store::Decoder& request, const Answer& answer);
  void welcome(ShardId admitted, const Answer& answer);
  // Calls `grant` if no shard other than `shard` owns any of the slots, and answers otherwise.
  void claim(const store::SlotSet& slots, ShardId shard, const Answer& answer, Grant grant);
  void conclude(const Survey& survey) const;

  Host& host_;
  ShardMap& map_;
  ShardRouter& router_;
  ControlCalls& calls_;
  Group& group_;
  bool deciding_ = false;  // one claim is decided at a time
};

}  // namespace redraft::replica
