#include "server/replica/state/map_records.h"

#include <algorithm>
#include <tuple>

#include "server/replica/cluster_id.h"
#include "server/replica/node_name.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kAddressTextMax = 1024;

std::string decode_address_text(store::Decoder& from) {
  const std::string_view text = from.bytes();
  if (!is_address_text(text)) from.fail();
  return std::string(text);
}

ShardDescription::Member decode_described_member(store::Decoder& from) {
  ShardDescription::Member member{.node = from.number(),
                                  .name = std::string(from.bytes()),
                                  .address = decode_address_text(from),
                                  .hostname = decode_address_text(from),
                                  .tls_port = static_cast<std::uint16_t>(from.number(0xffff)),
                                  .reachable = from.flag()};
  if (member.node == 0 || !is_node_name(member.name)) from.fail();
  return member;
}

}  // namespace

void ClusterRecord::merge(const ClusterRecord& other) {
  if (std::tie(other.home_epoch, other.home) > std::tie(home_epoch, home)) {
    home = other.home;
    home_epoch = other.home_epoch;
  }
  last_shard = std::max(last_shard, other.last_shard);
  left.insert(other.left.begin(), other.left.end());
}

void ClusterRecord::encode(store::Encoder& to) const {
  to.number(id).number(home).number(home_epoch).number(last_shard).number(left.size());
  for (const ShardId shard : left) to.number(shard);
}

ClusterRecord ClusterRecord::decode(store::Decoder& from) {
  ClusterRecord record{from.number(), from.number32(kShardIdMax), from.number(), from.number32(kShardIdMax)};
  for (std::size_t count = from.count(); count > 0; --count) record.left.insert(from.number32(kShardIdMax));
  if (record.id == 0 || record.home == store::kNoShard || record.left.contains(store::kNoShard)) from.fail();
  return record;
}

std::vector<SlotRun> slot_runs(const store::ShardState& state, const store::SlotSet& slots) {
  std::vector<SlotRun> runs;
  for (const store::SlotSet::Range& range : slots.ranges()) {
    if (!state.active()) {
      runs.push_back({range, state.self, 0});
      continue;
    }
    for (std::uint32_t slot = range.first; slot <= range.last; ++slot) {
      const store::SlotTable::Slot& known = state.slots.at(slot);
      const ShardId owner = known.served ? state.self : known.owner;
      if (slot != range.first && runs.back().owner == owner && runs.back().epoch == known.epoch) {
        runs.back().range.last = slot;
      } else {
        runs.push_back({{slot, slot}, owner, known.epoch});
      }
    }
  }
  return runs;
}

void encode_runs(const std::vector<SlotRun>& runs, store::Encoder& to) {
  to.number(runs.size());
  for (const SlotRun& run : runs) to.number(run.range.first).number(run.range.last).number(run.owner).number(run.epoch);
}

std::vector<SlotRun> decode_runs(store::Decoder& from) {
  std::vector<SlotRun> runs;
  for (std::size_t count = from.count(); count > 0 && from.ok(); --count) {
    const SlotRun run{{from.number32(store::kSlotCount - 1), from.number32(store::kSlotCount - 1)},
                      from.number32(kShardIdMax),
                      from.number32()};
    if (run.range.first > run.range.last || (!runs.empty() && run.range.first <= runs.back().range.last)) from.fail();
    if (from.ok()) runs.push_back(run);
  }
  return runs;
}

const ShardDescription::Member* ShardDescription::find(std::uint64_t node) const {
  const auto member = std::ranges::find(members, node, &Member::node);
  return member == members.end() ? nullptr : &*member;
}

const ShardDescription::Member* ShardDescription::find(std::string_view name) const {
  const auto member = std::ranges::find(members, name, &Member::name);
  return member == members.end() ? nullptr : &*member;
}

store::SlotSet ShardDescription::served_slots() const {
  store::SlotSet slots;
  for (const SlotRun& run : served) slots.add(run.range);
  return slots;
}

void ShardDescription::encode(store::Encoder& to) const {
  to.number(version.term).number(version.count).number(shard).bytes(group).number(level).number(leader);
  to.number(members.size());
  for (const Member& member : members) {
    to.number(member.node).bytes(member.name).bytes(member.address).bytes(member.hostname);
    to.number(member.tls_port).flag(member.reachable);
  }
  encode_runs(served, to);
  moving.encode(to);
  to.number(last_job);
}

ShardDescription ShardDescription::decode(store::Decoder& from) {
  ShardDescription description;
  description.version = {from.number(), from.number()};
  description.shard = from.number32(kShardIdMax);
  description.group = from.bytes();
  description.level = from.number32();
  description.leader = from.number();
  for (std::size_t count = from.count(); count > 0 && from.ok(); --count) {
    description.members.push_back(decode_described_member(from));
  }
  description.served = decode_runs(from);
  description.moving = store::SlotSet::decode(from);
  description.last_job = from.number();
  if (description.group.size() != std::tuple_size_v<ClusterId> || description.find(description.leader) == nullptr) {
    from.fail();
  }
  return description;
}

ShardDescription::Version ShardDescription::version_of(std::string_view encoded) {
  store::Decoder from(encoded);
  return {from.number(), from.number()};
}

void MapUpdate::encode(store::Encoder& to) const {
  cluster.encode(to);
  to.number(shards.size());
  for (const ShardDescription& description : shards) description.encode(to);
}

MapUpdate MapUpdate::decode(store::Decoder& from) {
  MapUpdate update{ClusterRecord::decode(from)};
  for (std::size_t count = from.count(); count > 0 && from.ok(); --count) {
    update.shards.push_back(ShardDescription::decode(from));
    if (update.shards.back().shard == store::kNoShard) from.fail();
  }
  return update;
}

bool is_node_name(std::string_view text) {
  return text.size() == kNameDigits && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

bool is_address_text(std::string_view text) {
  return text.size() <= kAddressTextMax && std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

std::string_view find_record(const store::ShardState& state, std::string_view name) {
  const auto record = state.records.find(name);
  return record == state.records.end() ? std::string_view() : record->second;
}

std::string numbered_record(std::string_view prefix, std::uint64_t number) {
  return std::string(prefix) + std::to_string(number);
}

std::uint64_t term_base(const store::ShardState& state) {
  return store::Decoder(find_record(state, map_record::kTermBase)).number();
}

std::string_view first_awaited_shard(const store::ShardState& state) {
  const auto record = state.records.lower_bound(map_record::kAwaited);
  if (record == state.records.end() || !record->first.starts_with(map_record::kAwaited)) return {};
  return record->second;
}

ClusterRecord cluster_record(const store::ShardState& state) {
  store::Decoder from(find_record(state, map_record::kCluster));
  ClusterRecord record = ClusterRecord::decode(from);
  return from.done() ? record : ClusterRecord{};
}

}  // namespace redraft::replica
