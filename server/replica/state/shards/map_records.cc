#include "server/replica/state/shards/map_records.h"

#include <algorithm>
#include <tuple>

#include "base/little_endian.h"
#include "base/random.h"
#include "server/replica/cluster_id.h"
#include "server/replica/node_name.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kAddressTextMax = 1024;

}  // namespace

void ClusterRecord::merge(const ClusterRecord& other) {
  if (std::tie(other.home_epoch, other.home) > std::tie(home_epoch, home)) {
    home = other.home;
    home_epoch = other.home_epoch;
  }
  last_shard = std::max(last_shard, other.last_shard);
  left.insert(other.left.begin(), other.left.end());
}

bool ClusterRecord::well_formed() const {
  const auto is_shard = [](ShardId shard) { return shard != store::kNoShard && shard <= kShardIdMax; };
  return id != 0 && is_shard(home) && std::ranges::all_of(left, is_shard);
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

bool are_ascending(const std::vector<SlotRun>& runs) {
  const auto overlap = [](const SlotRun& one, const SlotRun& next) { return next.range.first <= one.range.last; };
  return std::ranges::adjacent_find(runs, overlap) == runs.end();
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

bool ShardDescription::Member::well_formed() const {
  return node != 0 && is_node_name(name) && is_address_text(address) && is_address_text(hostname);
}

bool ShardDescription::well_formed() const {
  return group.size() == std::tuple_size_v<ClusterId> && find(leader) != nullptr && are_ascending(served);
}

bool MapUpdate::well_formed() const {
  return std::ranges::count(shards, store::kNoShard, &ShardDescription::shard) == 0;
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

std::uint64_t next_epoch_base(std::uint64_t last_term, std::string_view group) {
  constexpr std::uint64_t kTermsPerCopy = 1'000'000;
  const std::uint64_t rank = mix(load_little<std::uint64_t>(group.data())) % (kTermsPerEpoch / kTermsPerCopy);
  return (last_term / kTermsPerEpoch + 1) * kTermsPerEpoch + rank * kTermsPerCopy;
}

std::string_view first_awaited_shard(const store::ShardState& state) {
  const auto record = state.records.lower_bound(map_record::kAwaited);
  if (record == state.records.end() || !record->first.starts_with(map_record::kAwaited)) return {};
  return record->second;
}

ClusterRecord cluster_record(const store::ShardState& state) {
  return store::decode<ClusterRecord>(find_record(state, map_record::kCluster)).value_or(ClusterRecord{});
}

}  // namespace redraft::replica
