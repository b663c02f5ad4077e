#include "server/replica/shards/link/link_identity.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/hex.h"
#include "base/planted.h"
#include "server/replica/group/group.h"

namespace redraft::replica {

ShardNetwork::Identity LinkIdentity::of(ShardId shard) const {
  const auto text = [this](ShardId number, std::string_view group) {
    return fmt::format("{}:{:x}:{}", number, map_.attached() ? map_.cluster().id : 0, to_hex(group));
  };
  if (shard == store::kNoShard || shard == map_.self()) {
    if (group_.raft() == nullptr) return {};
    return {text(map_.self(), map_.group_id()), group_.feature_level()};
  }
  const ShardDescription* const description = map_.find(shard);
  if (description == nullptr || !map_.attached()) return {};
  // A stored description may have an older level than the shard, until the shard describes itself again.
  return {text(shard, description->group), std::max<std::uint32_t>(description->level, commands::kFloorLevel)};
}

// The leader of a copy with a later epoch is believed before its description has arrived.
bool LinkIdentity::speaks_for(const ShardDescription& shard, const ShardLinks::Event& event,
                              const ShardEnvelope& received) const {
  if (event.same_group || event.group == to_hex(shard.group)) return true;
  return received.cluster == map_.cluster().id && received.from == shard.shard && received.term > shard.version.term;
}

bool LinkIdentity::may_relay(const ShardLinks::Event& event) const {
  return event.same_group || std::ranges::any_of(map_.others(), [&](const auto& other) {
           return event.group == to_hex(other.second.group);
         });
}

ShardEnvelope LinkIdentity::checked(const ShardLinks::Event& event, const ShardEnvelope& received) const {
  const auto target = routes_.target_of(event.dialled);
  if (received.level < commands::kFloorLevel) {
    // Only a leader's level is reported, because a follower of release 0.6.0 names a lower one while it replays its
    // log.
    const ShardDescription* const shard = target && !target->is_relay ? map_.find(target->destination) : nullptr;
    if (shard != nullptr && received.term != 0) note(*shard, target->address, Mismatches::kBelowFloor);
    return {.kind = ShardEnvelope::Kind::kWrongShard, .level = received.level};
  }
  if (!target || planted::is(planted::Bug::kLinkWithoutIdentity)) return received;
  const auto& [destination, address, is_relay] = *target;
  if (is_relay) return may_relay(event) ? received : ShardEnvelope{.kind = ShardEnvelope::Kind::kWrongShard};
  const ShardDescription* const shard = map_.find(destination);
  const bool is_right = destination == ShardRoutes::kOwnGroup ? event.same_group
                                                              : shard == nullptr || speaks_for(*shard, event, received);
  if (is_right) return received;
  // CLUSTER REPLICATE moves the nodes of a shard without slots to other shards.
  if (shard != nullptr && !(shard->served.empty() && received.cluster == map_.cluster().id)) {
    note(*shard, address, Mismatches::kOtherGroup);
  }
  return {.kind = ShardEnvelope::Kind::kWrongShard};
}

bool LinkIdentity::admits(const ShardLinks::Event& event, const ShardEnvelope& received) const {
  // Any group may send what is addressed to no shard: probes, and requests to join.
  if (received.cluster == 0 || event.same_group || received.to == store::kNoShard) return true;
  if (received.cluster != map_.cluster().id) {
    peers_.mismatches().note_claim({received.cluster, received.to});
    return false;
  }
  const ShardDescription* const shard = map_.find(received.from);
  if (shard == nullptr || speaks_for(*shard, event, received) || planted::is(planted::Bug::kOldCopyKeepsServing)) {
    return true;
  }
  if (received.term == 0 && may_relay(event)) return true;  // the relay has checked the sender
  const std::optional<MemberAddress> address = parse_member_address(event.address);
  if (address && received.term != 0) note(*shard, *address, "leads a copy of that shard that was replaced");
  // The map tells it so.
  const bool pulls = received.kind == ShardEnvelope::Kind::kRequest &&
                     received.channel == static_cast<std::uint8_t>(ShardChannel::kMap);
  return pulls || received.kind == ShardEnvelope::Kind::kProbe;
}

void LinkIdentity::note_wrong_secret(std::uint64_t dialled) const {
  const auto target = routes_.target_of(dialled);
  const ShardDescription* const shard = target && !target->is_relay ? map_.find(target->destination) : nullptr;
  if (shard != nullptr) note(*shard, target->address, Mismatches::kOtherSecret);
}

void LinkIdentity::note(const ShardDescription& shard, const MemberAddress& address, std::string_view reason) const {
  peers_.mismatches().note(
      {shard.shard, shard.version.term, host_and_port(address.host, address.port), std::string(reason)});
}

}  // namespace redraft::replica
