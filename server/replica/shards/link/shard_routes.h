#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "server/replica/peers/shard_links.h"
#include "server/replica/shards/link/shard_envelope.h"
#include "server/replica/shards/shard_map.h"

namespace redraft::replica {

// Finds the leaders of shards and keeps links to them. A route dials the last known leader and probes it. It follows
// that node's hint if the node does not lead, and tries the shard's other members if the node does not answer. A route
// that is not used is closed.
//
// While another shard's leader does not answer, a route also looks for a relay: a node that reaches this leader, and
// forwards messages to it.
//
// A destination is the number of another shard, kOwnGroup, or the result of `group_at`.
class ShardRoutes {
 public:
  static constexpr ShardId kOwnGroup = store::kNoShard;
  struct Hop {
    LinkId link;
    bool is_relay = false;
  };
  using Probe = std::function<void(Hop hop, ShardId destination)>;

  ShardRoutes(ShardLinks& links, const ShardMap& map, const Group& group, const Time& now, Probe probe)
      : links_(links), map_(map), group_(group), now_(now), probe_(std::move(probe)) {}

  // Returns the destination for the group of the node at `address`, which need not belong to this cluster.
  [[nodiscard]] ShardId group_at(const MemberAddress& address);
  // Returns the link to the destination's leader or to a relay. If there is none yet, begins to look for the leader.
  [[nodiscard]] std::optional<Hop> link_to(ShardId destination, Lane lane);
  // Like `link_to`, but only for a link on which the leader itself answers.
  [[nodiscard]] std::optional<LinkId> direct_link_to(ShardId destination, Lane lane);
  // Returns true if the destination's leader, or a relay to it, answers this node's probes.
  [[nodiscard]] bool reaches(ShardId destination) const;
  // Returns a shard whose leader this node has reached for a while only through a follower of either shard, or
  // kNoShard.
  [[nodiscard]] ShardId shard_behind_follower() const;
  // Returns the feature level that the destination has last reported, or 0.
  [[nodiscard]] std::uint32_t level_of(ShardId destination) const;

  // Why and where a link was dialled.
  struct Target {
    ShardId destination = kOwnGroup;
    MemberAddress address;
    bool is_relay = false;
  };
  [[nodiscard]] std::optional<Target> target_of(std::uint64_t dialled) const;

  void link_up(std::uint64_t dialled);
  void link_down(std::uint64_t dialled);
  // Handles the answer to a probe, or the refusal of a message, from the node that was dialled.
  void status(std::uint64_t dialled, const ShardEnvelope& status);
  // Notes a message from the leader of `shard`, which advertises `address`.
  void leader_heard(ShardId shard, std::uint64_t term, std::string_view address);

  // Probes, redials and closes routes. Call it at `next_step_us`.
  void advance();
  [[nodiscard]] std::uint64_t next_step_us() const { return next_step_us_; }

 private:
  // The search for a node that accepts messages for one destination, and the links to that node.
  struct Path {
    MemberAddress address;
    std::uint64_t dialled = 0;              // 0 until an address is known
    bool confirmed = false;                 // the node at `address` has said that it leads, or that it relays
    std::optional<std::uint64_t> asked_us;  // since when a confirmation is awaited
    std::uint64_t probe_us = 0;             // when the next probe is due
    std::uint64_t give_up_us = 0;           // when the next node is tried
    std::size_t tries = 0;
  };
  struct Route {
    Path direct;
    Path relay;
    std::uint64_t term = 0;  // the newest term of which the leader is known
    std::uint32_t level = 0;
    std::uint64_t used_us = 0;
    std::uint64_t may_relay_until_us = 0;   // a route that only forwards the messages of other nodes takes no relay
    std::uint64_t keep_relay_until_us = 0;  // responses may still arrive through the relay
    std::optional<std::uint64_t> relayed_since_us;
  };

  [[nodiscard]] Route& use(ShardId destination);
  // Returns nulls if no route has dialled under this number.
  [[nodiscard]] std::pair<Route*, Path*> path_of(std::uint64_t dialled);
  [[nodiscard]] bool is_late(const Path& path) const;
  [[nodiscard]] bool answers(const Path& path) const { return path.confirmed && !is_late(path); }
  [[nodiscard]] std::vector<MemberAddress> candidates(ShardId destination) const;
  [[nodiscard]] std::vector<MemberAddress> relaying_followers(ShardId destination) const;
  [[nodiscard]] std::vector<MemberAddress> relay_candidates(ShardId destination) const;
  void advance(ShardId destination, Path& path, bool is_relay);
  void advance_relay(ShardId destination, Route& route);
  void follow_known_leader(ShardId destination, Route& route);
  void dial(Path& path, const MemberAddress& address);
  void close(Path& path);
  void confirm(Path& path) const;
  void doubt(Path& path) const;
  void wake_at(std::uint64_t at_us) { next_step_us_ = std::min(next_step_us_, at_us); }

  ShardLinks& links_;
  const ShardMap& map_;
  const Group& group_;
  const Time& now_;
  const Probe probe_;
  std::map<ShardId, Route> routes_;
  std::vector<MemberAddress> groups_;  // the addresses that `group_at` was given
  std::uint64_t next_step_us_ = ~std::uint64_t{0};
};

}  // namespace redraft::replica
