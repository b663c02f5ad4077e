#include "server/replica/shards/map/shard_joining.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/planted.h"
#include "server/commands/feature_level.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/group/group.h"
#include "server/replica/state/shards/map_changes.h"

namespace redraft::replica {
namespace {

using JoiningPhase = store::ShardState::Phase;

constexpr std::uint64_t kAskToJoinAgain_us = 20'000;
constexpr std::string_view kAddressConflict = "ERR The address ";

}  // namespace

ShardJoining::ShardJoining(const Settings& settings, Host& host, Peers& peers, ShardMap& map, ShardRouter& router,
                           ShardCalls& calls, HomeShard& home, Reattachment& reattachment, Group& group)
    : settings_(settings),
      host_(host),
      peers_(peers),
      map_(map),
      router_(router),
      calls_(calls),
      home_(home),
      reattachment_(reattachment),
      group_(group) {
  calls_.handle(this, &ShardJoining::meet);
  calls_.handle(this, &ShardJoining::serve_join);
  calls_.handle(this, &ShardJoining::learn_restored_shards);
  calls_.handle(this, &ShardJoining::inquire);
}

void ShardJoining::inquire(const control::Inquire& request, const Answer& answer) {
  answer(CallReply::done(store::encode(own_standing(request.asker))));
}

ShardJoining::Standing ShardJoining::own_standing(std::string_view asker) const {
  const store::Store& store = *group_.state().store();
  Standing own;
  own.group = map_.group_id();
  own.left = map_.left();
  own.cluster = own.left ? 0 : map_.cluster().id;
  own.may_join = !map_.state().several && !store.has_data();
  own.knows_asker = map_.find_group(asker) != nullptr;
  own.awaits_shards = !first_awaited_shard(map_.state()).empty();
  own.copied = map_.copied();
  for (const auto& [shard, slots] : map_.slots_by_owner()) {
    if (shard == map_.self()) own.served = slots;
    if (!own.left) own.assigned.add(slots);
  }
  // A displaced group without slots may still join, once the cluster has given up the shard at its addresses.
  if (map_.fenced() && (own.cluster != 0 || !own.served.empty())) {
    own.obstacle = "ERR " + peers_.fence().explanation();
  } else if (map_.copied()) {
    own.obstacle = "ERR A restored shard joins only its own cluster, and only by a CLUSTER MEET that is sent to it";
  } else if (store.follows()) {
    own.obstacle = "ERR A group that replicates from a Redis cannot be sharded: run REPLICAOF NO ONE first";
  } else if (settings_.values().cluster_enabled == "no") {
    own.obstacle = "ERR A group with cluster-enabled no cannot be sharded";
  } else if (*settings_.find("cluster-follower-slots") == "yes") {
    own.obstacle = "ERR A group with cluster-follower-slots cannot be sharded";
  }
  return own;
}

// ---- Deciding who joins

void ShardJoining::meet(const control::Meet& request, const Answer& answer) {
  const std::optional<MemberAddress> address = parse_member_address(request.address);
  if (!address) return answer(CallReply::malformed());
  const ShardId destination = router_.routes().group_at(*address);
  const std::uint64_t cluster = map_.cluster().id;
  const auto decide_by = [this, at = *address, destination, cluster, cause = request.cause,
                          answer](const CallReply& reply) {
    const std::uint32_t level = router_.routes().level_of(destination);
    if (level != 0 && level < commands::kFloorLevel) return answer(CallReply::failed(kGroupTooOld));
    if (reply.is_failed()) return answer(reply);
    if (!reply.is_done()) {
      return answer(CallReply::retry(fmt::format("no leader answers for the node at {}", to_text(at))));
    }
    const std::optional<Standing> other = reply.result<Standing>();
    if (!other) return answer(CallReply::malformed());
    // If this group has become a shard meanwhile, the other's standing may be from before the two were joined.
    if (!map_.leads() || map_.cluster().id != cluster) return answer(CallReply::retry("the cluster is changing"));
    decide(at, cause, *other, answer);
  };
  calls_.send(destination, control::Inquire{std::string(map_.group_id())}, decide_by);
}

void ShardJoining::decide(const MemberAddress& address, Cause cause, const Standing& other, const Answer& answer) {
  const Standing own = own_standing(other.group);
  // A directive must not undo the removal of a shard.
  const bool obsolete = cause == Cause::kDirective && (own.left || other.left);
  if (own.group == other.group || obsolete) return answer(CallReply::done(own.group));
  const bool may_witness = other.cluster == own.cluster && (other.copied || other.obstacle.empty());
  if (own.copied && cause == Cause::kCommand && may_witness) {
    return reattachment_.begin(address, answer);
  }
  for (const Standing* side : {&own, &other}) {
    if (!side->obstacle.empty()) return answer(CallReply::failed(side->obstacle));
  }
  // Only joining the cluster that has claimed its address lifts a group's fence. In any other it would be a dead shard.
  if (map_.fenced() && (other.cluster == 0 || other.cluster != peers_.fence().record().cluster)) {
    return answer(CallReply::failed("ERR " + peers_.fence().explanation()));
  }
  if (own.cluster != 0 && own.cluster == other.cluster) return finish_meeting(address, cause, other, answer);
  // Only the operator may redirect a join, and only one that makes no progress.
  const std::string_view joining = find_record(map_.state(), map_record::kJoining);
  if (!joining.empty() && (joining == to_text(address) || cause != Cause::kCommand || waits_for_.empty())) {
    return answer(CallReply::retry(waits_for_.empty() ? "the join is in progress" : waits_for_));
  }
  if (!own.may_join && !other.may_join) return answer(CallReply::failed("ERR Both sides have keys or other shards"));
  const bool other_is_emptier = !own.left && (other.left || (other.served.empty() && !own.served.empty()));
  const bool joins = own.may_join && (cause == Cause::kInvitation || !other.may_join || !other_is_emptier);
  const Standing& joiner = joins ? own : other;
  const Standing& cluster = joins ? other : own;
  if (cluster.left) return answer(CallReply::failed("ERR A shard that has left its cluster cannot be joined"));
  for (const std::uint32_t slot : joiner.served.slots()) {
    // A group that was admitted but has not heard so owns its slots already.
    if (!cluster.knows_asker && cluster.assigned.contains(slot)) return answer(CallReply::failed(slot_is_busy(slot)));
  }
  const auto in_progress = [answer] { answer(CallReply::retry("the join is in progress")); };
  if (joins) {
    if (!refusal_.empty()) return answer(CallReply::failed(std::exchange(refusal_, {})));
    waits_for_.clear();
    return calls_.commit(map_change::BeginJoin{to_text(address)}, [in_progress](bool) { in_progress(); });
  }
  if (cause == Cause::kInvitation) return in_progress();
  calls_.send(router_.routes().group_at(address), control::Meet{to_text(peers_.own_address()), Cause::kInvitation},
              [answer, in_progress](const CallReply& reply) { reply.is_done() ? in_progress() : answer(reply); });
}

void ShardJoining::finish_meeting(const MemberAddress& address, Cause cause, const Standing& other,
                                  const Answer& answer) {
  if (!other.knows_asker || map_.find_group(other.group) == nullptr) {
    if (other.awaits_shards || !first_awaited_shard(map_.state()).empty()) return introduce(address, answer);
    return answer(CallReply::retry("the map is still spreading"));
  }
  if (cause != Cause::kDirective) return answer(CallReply::done(other.group));
  calls_.commit(map_change::NoteMet{to_text(address)}, [answer, group = other.group](bool applied) {
    answer(applied ? CallReply::done(group) : CallReply::retry("the leader has changed"));
  });
}

// ---- The restored shards of one backup

// These shards have their cluster id and their numbers already, and only exchange the addresses that they know.
void ShardJoining::introduce(const MemberAddress& address, const Answer& answer) {
  const auto learned = [answer](const CallReply& reply) {
    answer(reply.is_done() ? CallReply::retry("the map is still spreading") : reply);
  };
  calls_.send(router_.routes().group_at(address), control::Introduce{map_.whole()},
              [this, learned](const CallReply& reply) {
                if (!reply.is_done()) return learned(reply);
                const std::optional<MapUpdate> map = reply.result<MapUpdate>();
                map ? learn_restored_shards({*map}, learned) : learned(CallReply::malformed());
              });
}

void ShardJoining::learn_restored_shards(const control::Introduce& request, const Answer& answer) {
  const MapUpdate& update = request.map;
  if (!map_.attached() || update.cluster.id != map_.cluster().id) return answer(CallReply::malformed());
  for (const ShardDescription& description : update.shards) {
    const ShardDescription* const known = map_.find(description.shard);
    const bool is_second = description.shard == map_.self() ? description.group != map_.group_id()
                                                            : known != nullptr && known->group != description.group;
    if (!is_second) continue;
    return answer(CallReply::failed(fmt::format("ERR Shard {} of this backup was restored twice", description.shard)));
  }
  calls_.commit(map_change::Learn{update}, [this, answer](bool applied) {
    answer(applied ? CallReply::done(store::encode(map_.whole())) : CallReply::retry("the leader has changed"));
  });
}

// ---- The group that joins

void ShardJoining::ask_to_join() {
  if (std::exchange(asking_, true)) return;
  const std::string address(find_record(map_.state(), map_record::kJoining));
  const std::optional<MemberAddress> target = parse_member_address(address);
  if (!target || group_.state().store()->has_data()) return give_up("ERR this group has keys");
  calls_.send(router_.routes().group_at(*target), control::Join{false, map_.describe(true)},
              [this, address](const CallReply& reply) { join_answered(address, reply); });
}

void ShardJoining::join_answered(const std::string& address, const CallReply& reply) {
  const bool current = map_.leads() && find_record(map_.state(), map_record::kJoining) == address;
  if (!current || !reply.is_final()) {
    if (current) waits_for_ = reply.text;
    return calls_.after(kAskToJoinAgain_us, [this] { asking_ = false; });
  }
  if (!reply.is_done()) return give_up(reply.text);
  const std::optional<control::Welcome> welcome = reply.result<control::Welcome>();
  if (!welcome) return give_up(CallReply::malformed().text);
  const ShardId self = welcome->shard;
  const auto own = std::ranges::find(welcome->map.shards, self, &ShardDescription::shard);
  if (own == welcome->map.shards.end() || own->group != map_.group_id() || !router_.load_catalog(welcome->catalog)) {
    return give_up(CallReply::malformed().text);
  }
  calls_.commit(map_change::Join{address, self, welcome->hash_seed, welcome->map}, [this, self, address](bool applied) {
    asking_ = false;
    if (!applied || map_.self() != self) return;
    host_.log(LogLevel::kNotice, fmt::format("This group is now shard {} of the cluster at {}", self, address));
  });
}

void ShardJoining::give_up(const std::string& error) {
  // Only the cluster can check the addresses, so `decide` would begin the same join again.
  const bool is_conflict = error.starts_with(kAddressConflict);
  if (is_conflict) {
    refusal_ = error;
    calls_.after(ShardCalls::kStep_us, [this] { refusal_.clear(); });
  }
  if (!is_conflict || std::exchange(logged_refusal_, error) != error) {
    host_.log(LogLevel::kNotice, fmt::format("This group does not join the cluster at {}: {}",
                                             find_record(map_.state(), map_record::kJoining),
                                             std::string_view(error).substr(error.find(' ') + 1)));
  }
  calls_.commit(map_change::Resume{},
                [this](bool applied) { calls_.after(applied ? 0 : kAskToJoinAgain_us, [this] { asking_ = false; }); });
}

// ---- The group that is joined

// Returns the error if a new group has a node where the cluster expects a member of an existing shard. That group was
// most likely bootstrapped from the shard's emptied directories, and would hide their loss.
std::string ShardJoining::address_conflict(const ShardDescription& group) {
  if (!map_.attached() || map_.find_group(group.group) != nullptr || planted::is(planted::Bug::kEmptiedShardJoins))
    return {};
  for (const ShardDescription& shard : map_.whole().shards) {
    for (const ShardDescription::Member& member : shard.members) {
      if (std::ranges::count(group.members, member.address, &ShardDescription::Member::address) == 0) continue;
      return fmt::format(
          "{0}{1} belongs to shard {2}. If its data is lost, restore shard {2} with redraft-admin shard restore, or "
          "give it up with redraft-admin shard remove {2} --force",
          kAddressConflict, member.address, shard.shard);
    }
  }
  return {};
}

void ShardJoining::serve_join(const control::Join& request, const Answer& answer) {
  const auto& [forwarded, group] = request;
  if (group.group == map_.group_id()) return answer(CallReply::malformed());
  if (map_.state().phase == JoiningPhase::kJoining) {
    // Of two groups that ask each other, the one with the lower id gives up, and can then admit the other.
    return answer(group.group < map_.group_id() ? CallReply::failed("TRYAGAIN that group is joining a cluster itself")
                                                : CallReply::retry("the other group is joining a cluster"));
  }
  if (map_.left()) return answer(CallReply::failed("ERR A shard that has left its cluster cannot be joined"));
  if (map_.fenced()) return answer(CallReply::failed("ERR " + peers_.fence().explanation()));
  const std::string obstacle = own_standing({}).obstacle;
  if (!obstacle.empty()) return answer(CallReply::failed(obstacle));
  if (const std::string conflict = address_conflict(group); !conflict.empty())
    return answer(CallReply::failed(conflict));
  if (!map_.attached() || map_.is_home()) return home_.admit(group, answer);
  if (forwarded) return answer(CallReply::retry("the home shard is changing"));
  calls_.send(ShardCalls::kHome, control::Join{true, group}, answer);
}

}  // namespace redraft::replica
