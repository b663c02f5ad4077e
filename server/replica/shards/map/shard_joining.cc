#include "server/replica/shards/map/shard_joining.h"

#include <fmt/core.h>

#include <algorithm>

#include "server/commands/feature_level.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/group/group.h"
#include "server/replica/state/map_changes.h"

namespace redraft::replica {
namespace {

using JoiningPhase = store::ShardState::Phase;

constexpr std::uint64_t kAskToJoinAgain_us = 20'000;

}  // namespace

// The facts by which two groups decide which of them joins the other.
struct ShardJoining::Standing {
  std::string group;
  std::uint64_t cluster = 0;  // 0 if the group is not a shard, or no longer
  bool left = false;
  bool may_join = false;  // it has neither keys nor other shards
  bool knows_asker = false;
  bool awaits_shards = false;  // it was restored, and has not met all other shards of its backup
  bool copied = false;
  store::SlotSet served;
  store::SlotSet assigned;  // to any shard of its cluster
  std::string obstacle;     // the error reply if it cannot be part of a sharded cluster

  [[nodiscard]] std::string encode() const {
    store::Encoder to;
    to.bytes(group).number(cluster).flag(left).flag(may_join).flag(knows_asker).flag(awaits_shards).flag(copied);
    served.encode(to);
    assigned.encode(to);
    return to.bytes(obstacle).take();
  }
  [[nodiscard]] static Standing decode(store::Decoder& from) {
    Standing standing{std::string(from.bytes()),
                      from.number(),
                      from.flag(),
                      from.flag(),
                      from.flag(),
                      from.flag(),
                      from.flag(),
                      store::SlotSet::decode(from),
                      store::SlotSet::decode(from),
                      std::string(from.bytes())};
    if (standing.obstacle.find_first_of("\r\n") != std::string::npos) from.fail();
    return standing;
  }
};

std::string ShardJoining::meet_request(const MemberAddress& address, Cause cause) {
  return store::Encoder().bytes(to_text(address)).number(static_cast<std::uint64_t>(cause)).take();
}

ShardJoining::ShardJoining(const Settings& settings, Host& host, Peers& peers, ShardMap& map, ShardRouter& router,
                           ControlCalls& calls, HomeShard& home, Reattachment& reattachment, Group& group)
    : settings_(settings),
      host_(host),
      peers_(peers),
      map_(map),
      router_(router),
      calls_(calls),
      home_(home),
      reattachment_(reattachment),
      group_(group) {
  calls_.handle(ControlRequest::kMeet, std::bind_front(&ShardJoining::meet, this));
  calls_.handle(ControlRequest::kJoin, std::bind_front(&ShardJoining::serve_join, this));
  calls_.handle(ControlRequest::kIntroduce, std::bind_front(&ShardJoining::learn_restored_shards, this));
  calls_.handle(ControlRequest::kInquire, [this](store::Decoder& request, const Answer& answer) {
    answer(ControlReply::done(own_standing(request.bytes()).encode()));
  });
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
  if (map_.copied()) {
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

// The result is the id of the other group.
void ShardJoining::meet(store::Decoder& request, const Answer& answer) {
  const std::optional<MemberAddress> address = parse_member_address(request.bytes());
  const Cause cause = request.enumerator(Cause::kInvitation);
  if (!request.done() || !address) return answer(ControlReply::malformed());
  const ShardId destination = router_.routes().group_at(*address);
  const std::uint64_t cluster = map_.cluster().id;
  const auto decide_by = [this, at = *address, destination, cluster, cause, answer](const ControlReply& reply) {
    const std::uint32_t level = router_.routes().level_of(destination);
    if (level != 0 && level < commands::kThirdLevel)
      return answer(ControlReply::failed(std::string(kShardsNotSupported)));
    if (reply.kind == ControlReply::Kind::kFailed) return answer(reply);
    if (!reply.is_done()) {
      return answer(ControlReply::retry(fmt::format("no leader answers for the node at {}", to_text(at))));
    }
    store::Decoder from(reply.text);
    const Standing other = Standing::decode(from);
    if (!from.done()) return answer(ControlReply::malformed());
    // If this group has become a shard meanwhile, the other's standing may be from before the two were joined.
    if (!map_.leads() || map_.cluster().id != cluster) return answer(ControlReply::retry("the cluster is changing"));
    decide(at, cause, other, answer);
  };
  calls_.call(destination, ControlRequest::kInquire, store::Encoder().bytes(map_.group_id()).take(), decide_by);
}

void ShardJoining::decide(const MemberAddress& address, Cause cause, const Standing& other, const Answer& answer) {
  const Standing own = own_standing(other.group);
  // A directive must not undo the removal of a shard.
  const bool obsolete = cause == Cause::kDirective && (own.left || other.left);
  if (own.group == other.group || obsolete) return answer(ControlReply::done(own.group));
  const bool may_witness = other.cluster == own.cluster && (other.copied || other.obstacle.empty());
  if (own.copied && cause == Cause::kCommand && may_witness) {
    return reattachment_.begin(address, answer);
  }
  for (const Standing* side : {&own, &other}) {
    if (!side->obstacle.empty()) return answer(ControlReply::failed(side->obstacle));
  }
  if (own.cluster != 0 && own.cluster == other.cluster) return finish_meeting(address, cause, other, answer);
  // Only the operator may redirect a join, and only one that makes no progress.
  const std::string_view joining = find_record(map_.state(), map_record::kJoining);
  if (!joining.empty() && (joining == to_text(address) || cause != Cause::kCommand || waits_for_.empty())) {
    return answer(ControlReply::retry(waits_for_.empty() ? "the join is in progress" : waits_for_));
  }
  if (!own.may_join && !other.may_join) return answer(ControlReply::failed("ERR Both sides have keys or other shards"));
  const bool other_is_emptier = !own.left && (other.left || (other.served.empty() && !own.served.empty()));
  const bool joins = own.may_join && (cause == Cause::kInvitation || !other.may_join || !other_is_emptier);
  const Standing& joiner = joins ? own : other;
  const Standing& cluster = joins ? other : own;
  if (cluster.left) return answer(ControlReply::failed("ERR A shard that has left its cluster cannot be joined"));
  for (const std::uint32_t slot : joiner.served.slots()) {
    // A group that was admitted but has not heard so owns its slots already.
    if (!cluster.knows_asker && cluster.assigned.contains(slot))
      return answer(ControlReply::failed(slot_is_busy(slot)));
  }
  const auto in_progress = [answer] { answer(ControlReply::retry("the join is in progress")); };
  if (joins) {
    waits_for_.clear();
    return calls_.commit(map_change::begin_join(to_text(address)), [in_progress](bool) { in_progress(); });
  }
  if (cause == Cause::kInvitation) return in_progress();
  calls_.call(router_.routes().group_at(address), ControlRequest::kMeet,
              meet_request(peers_.own_address(), Cause::kInvitation),
              [answer, in_progress](const ControlReply& reply) { reply.is_done() ? in_progress() : answer(reply); });
}

void ShardJoining::finish_meeting(const MemberAddress& address, Cause cause, const Standing& other,
                                  const Answer& answer) {
  if (!other.knows_asker || map_.find_group(other.group) == nullptr) {
    if (other.awaits_shards || !first_awaited_shard(map_.state()).empty()) return introduce(address, answer);
    return answer(ControlReply::retry("the map is still spreading"));
  }
  if (cause != Cause::kDirective) return answer(ControlReply::done(other.group));
  calls_.commit(map_change::note_met(to_text(address)), [answer, group = other.group](bool applied) {
    answer(applied ? ControlReply::done(group) : ControlReply::retry("the leader has changed"));
  });
}

// ---- The restored shards of one backup

// These shards have their cluster id and their numbers already, and only exchange the addresses that they know.
void ShardJoining::introduce(const MemberAddress& address, const Answer& answer) {
  store::Encoder request;
  map_.whole().encode(request);
  const auto learned = [answer](const ControlReply& reply) {
    answer(reply.is_done() ? ControlReply::retry("the map is still spreading") : reply);
  };
  calls_.call(router_.routes().group_at(address), ControlRequest::kIntroduce, request.take(),
              [this, learned](const ControlReply& reply) {
                store::Decoder from(reply.text);
                reply.is_done() ? learn_restored_shards(from, learned) : learned(reply);
              });
}

// Logs another shard's map. The result is this shard's map.
void ShardJoining::learn_restored_shards(store::Decoder& map, const Answer& answer) {
  const MapUpdate update = MapUpdate::decode(map);
  if (!map.done() || !map_.attached() || update.cluster.id != map_.cluster().id) {
    return answer(ControlReply::malformed());
  }
  for (const ShardDescription& description : update.shards) {
    const ShardDescription* const known = map_.find(description.shard);
    const bool is_second = description.shard == map_.self() ? description.group != map_.group_id()
                                                            : known != nullptr && known->group != description.group;
    if (!is_second) continue;
    return answer(
        ControlReply::failed(fmt::format("ERR Shard {} of this backup was restored twice", description.shard)));
  }
  calls_.commit(map_change::learn(update), [this, answer](bool applied) {
    if (!applied) return answer(ControlReply::retry("the leader has changed"));
    store::Encoder to;
    map_.whole().encode(to);
    answer(ControlReply::done(to.take()));
  });
}

// ---- The group that joins

void ShardJoining::ask_to_join() {
  if (std::exchange(asking_, true)) return;
  const std::string address(find_record(map_.state(), map_record::kJoining));
  const std::optional<MemberAddress> target = parse_member_address(address);
  if (!target || group_.state().store()->has_data()) return give_up("ERR this group has keys");
  store::Encoder request;
  map_.describe(true).encode(request.flag(false));
  calls_.call(router_.routes().group_at(*target), ControlRequest::kJoin, request.take(),
              [this, address](const ControlReply& reply) { join_answered(address, reply); });
}

void ShardJoining::join_answered(const std::string& address, const ControlReply& reply) {
  const bool current = map_.leads() && find_record(map_.state(), map_record::kJoining) == address;
  if (!current || reply.kind == ControlReply::Kind::kRetry) {
    if (current) waits_for_ = reply.text;
    return calls_.after(kAskToJoinAgain_us, [this] { asking_ = false; });
  }
  if (!reply.is_done()) return give_up(reply.text);
  store::Decoder from(reply.text);
  const ShardId self = from.number32(kShardIdMax);
  const std::uint64_t hash_seed = from.number();
  const MapUpdate update = MapUpdate::decode(from);
  const std::string_view catalog = from.bytes();
  const auto own = std::ranges::find(update.shards, self, &ShardDescription::shard);
  if (!from.done() || own == update.shards.end() || own->group != map_.group_id() || !router_.load_catalog(catalog)) {
    return give_up(ControlReply::malformed().text);
  }
  calls_.commit(map_change::join(address, self, hash_seed, update), [this, self, address](bool applied) {
    asking_ = false;
    if (!applied || map_.self() != self) return;
    host_.log(LogLevel::kNotice, fmt::format("This group is now shard {} of the cluster at {}", self, address));
  });
}

void ShardJoining::give_up(const std::string& error) {
  host_.log(LogLevel::kNotice, fmt::format("This group does not join the cluster at {}: {}",
                                           find_record(map_.state(), map_record::kJoining),
                                           std::string_view(error).substr(error.find(' ') + 1)));
  calls_.commit(map_change::resume(),
                [this](bool applied) { calls_.after(applied ? 0 : kAskToJoinAgain_us, [this] { asking_ = false; }); });
}

// ---- The group that is joined

void ShardJoining::serve_join(store::Decoder& request, const Answer& answer) {
  const bool forwarded = request.flag();
  const ShardDescription group = ShardDescription::decode(request);
  if (!request.done() || group.group == map_.group_id()) return answer(ControlReply::malformed());
  if (map_.state().phase == JoiningPhase::kJoining) {
    // Of two groups that ask each other, the one with the lower id gives up, and can then admit the other.
    return answer(group.group < map_.group_id()
                      ? ControlReply::failed("TRYAGAIN that group is joining a cluster itself")
                      : ControlReply::retry("the other group is joining a cluster"));
  }
  if (map_.left()) return answer(ControlReply::failed("ERR A shard that has left its cluster cannot be joined"));
  const std::string obstacle = own_standing({}).obstacle;
  if (!obstacle.empty()) return answer(ControlReply::failed(obstacle));
  if (!map_.attached() || map_.is_home()) return home_.admit(group, answer);
  if (forwarded) return answer(ControlReply::retry("the home shard is changing"));
  store::Encoder to;
  group.encode(to.flag(true));
  calls_.call(map_.cluster().home, ControlRequest::kJoin, to.take(), answer);
}

}  // namespace redraft::replica
