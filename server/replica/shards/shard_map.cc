#include "server/replica/shards/shard_map.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "server/replica/group/group.h"
#include "server/replica/node_name.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kRemovalRemembered_us = 60'000'000;

const store::ShardState kNoShardState;

}  // namespace

const store::ShardState& ShardMap::state() const {
  if (carried_) return carried_->state;
  const store::Store* const store = group_.state().store();
  return store == nullptr ? kNoShardState : store->shards();
}

std::string_view ShardMap::group_id() const {
  return {reinterpret_cast<const char*>(group_id_.data()), group_id_.size()};
}

bool ShardMap::leads() const {
  return group_.leading() && !carried_ && group_.state().applied_term() == group_.raft()->term();
}

bool ShardMap::fenced() const {
  return peers_.fence().raised();
}

std::uint64_t ShardMap::term() const {
  return term_base_ + group_.raft()->term().value;
}

void ShardMap::refresh() {
  if (!sharded() || group_.raft() == nullptr || carried_) return;
  if (configuration_index_ != group_.raft()->configuration_index()) follow_own_members();
  if (std::exchange(refreshed_at_, group_.state().applied()) == group_.state().applied()) return;
  const std::string_view revision = find_record(state(), map_record::kRevision);
  if (revision == revision_) return;
  revision_ = revision;
  read_records();
  follow_own_members();
}

void ShardMap::carry_to(const ShardDescription& target) {
  Carried carried{.state = {}, .own = target};
  carried.state.slots = state().slots;
  carried.state.records = state().records;
  carried.state.phase = store::ShardState::Phase::kMember;
  carried.state.self = target.shard;
  carried.state.several = true;
  for (const SlotRun& run : target.served) {
    for (std::uint32_t slot = run.range.first; slot <= run.range.last; ++slot) {
      carried.state.slots.serve(slot, run.epoch, 0);
    }
  }
  carried_ = std::move(carried);
  others_.erase(target.shard);
  own_members_.clear();
  own_ = {};
  left_ = false;
  ++changes_;
}

void ShardMap::end_carrying() {
  carried_.reset();
  refreshed_at_ = configuration_index_ = {};
  revision_.clear();
  refresh();
}

void ShardMap::read_records() {
  ClusterRecord cluster = cluster_record(state());
  if (cluster.id != cluster_.id || (left_ && !cluster.left.contains(self()))) others_.clear();
  cluster_ = std::move(cluster);
  left_ = has_left(self());
  term_base_ = term_base(state());
  copied_ = cluster_.id != 0 && find_record(state(), map_record::kGroup) != group_id();
  ++changes_;
  std::erase_if(others_, [this](const auto& other) {
    if (has_left(other.first)) note_removed(other.second.members, {});
    return has_left(other.first);
  });
  for (auto record = state().records.lower_bound(map_record::kShard);
       record != state().records.end() && record->first.starts_with(map_record::kShard); ++record) {
    store::Decoder head(record->second);
    const auto version = head.read<ShardDescription::Version>();
    const ShardDescription* const known = find(head.number32());
    if (known != nullptr && known->version >= version) continue;
    if (const auto description = store::decode<ShardDescription>(record->second)) hear(*description);
  }
}

bool ShardMap::hear(const ShardDescription& description) {
  const bool is_rival = description.shard == self() && description.group != group_id() && attached() && !carried_;
  if (is_rival && description.version.term > term() && !planted::is(planted::Bug::kOldCopyKeepsServing)) {
    peers_.fence().raise({Fence::Cause::kSuperseded, cluster_.id, self()});
  }
  if (description.shard == self() || has_left(description.shard)) return false;
  const auto [known, is_new] = others_.try_emplace(description.shard);
  if (!is_new && known->second.version >= description.version) return false;
  note_removed(known->second.members, description.members);
  known->second = description;
  ++changes_;
  return true;
}

bool ShardMap::is_logged(const ShardDescription& description) const {
  const std::string_view record = find_record(state(), numbered_record(map_record::kShard, description.shard));
  return !record.empty() && store::Decoder(record).read<ShardDescription::Version>() >= description.version;
}

void ShardMap::note_removed(const std::vector<ShardDescription::Member>& before,
                            const std::vector<ShardDescription::Member>& after) {
  for (const ShardDescription::Member& member : before) {
    if (std::ranges::count(after, member.name, &ShardDescription::Member::name) != 0) continue;
    std::erase_if(removed_us_, [this](const auto& removed) { return !removed_recently(removed.first); });
    removed_us_[member.name] = now_.monotonic_us;
  }
}

bool ShardMap::removed_recently(std::string_view name) const {
  const auto removed = removed_us_.find(name);
  return removed != removed_us_.end() && now_.monotonic_us < removed->second + kRemovalRemembered_us;
}

// ---- This shard

void ShardMap::follow_own_members() {
  configuration_index_ = group_.raft()->configuration_index();
  std::vector<ShardDescription::Member> members = describe_members();
  note_removed(own_members_, members);
  own_is_stale_ = own_is_stale_ || members != own_members_;
  own_members_ = std::move(members);
}

std::string ShardMap::name_of(const raft::Member& member) const {
  const ShardDescription::Member* const described = carried_ ? carried_->own.find(member.id.value) : nullptr;
  if (described != nullptr) return described->name;
  const std::string_view kept = find_record(state(), numbered_record(map_record::kName, member.incarnation.value));
  return kept.empty() ? forty_digits("node", group_id(), member.id.value) : std::string(kept);
}

std::map<std::uint64_t, std::string> ShardMap::kept_names() const {
  std::map<std::uint64_t, std::string> names;
  if (carried_) {
    for (const ShardDescription::Member& member : carried_->own.members) names[member.node] = member.name;
    return names;
  }
  if (!sharded() || group_.raft() == nullptr) return names;
  // A removed node is no longer in the configuration, but keeps its name.
  raft::Member own;
  own.id = group_.raft()->id();
  own.incarnation = group_.raft()->config().incarnation;
  names[own.id.value] = name_of(own);
  for (const ShardDescription::Member& member : own_members_) names[member.node] = member.name;
  return names;
}

const raft::Member* ShardMap::own_member(std::string_view name) const {
  if (group_.raft() == nullptr) return nullptr;
  for (const raft::Member& member : group_.raft()->configuration().members()) {
    if (name_of(member) == name) return &member;
  }
  return nullptr;
}

std::vector<ShardDescription::Member> ShardMap::describe_members() const {
  std::vector<ShardDescription::Member> members;
  for (const raft::Member& member : group_.raft()->configuration().members()) {
    const bool reachable = member.id == group_.raft()->id() || peers_.view(member.id.value).up;
    members.push_back({member.id.value, name_of(member), member.address,
                       is_address_text(member.hostname) ? member.hostname : std::string(),
                       peers_.tls_port_of(member.id.value), reachable});
  }
  return members;
}

const ShardDescription& ShardMap::describe(bool thorough) {
  store::SlotSet all_slots;
  if (!sharded()) all_slots.add({0, store::kSlotCount - 1});
  const store::SlotSet& served = sharded() ? state().slots.served() : all_slots;
  store::SlotSet moving = state().moving_slots();
  const bool slots_changed = served != own_slots_ || own_.version.term != term() || own_.shard != self();
  if (!thorough && !slots_changed && !own_is_stale_ && moving == own_.moving && own_.last_job == state().last_job) {
    return own_;
  }
  own_is_stale_ = false;
  own_slots_ = served;
  ShardDescription next{.version = {term(), own_.version.count},
                        .shard = self(),
                        .group = std::string(group_id()),
                        .level = group_.feature_level(),
                        .leader = group_.raft()->id().value,
                        .members = describe_members(),
                        .served = slot_runs(state(), served),
                        .moving = std::move(moving),
                        .last_job = state().last_job};
  // A leader that is removing itself is about to be replaced. Until then another member stands in for it.
  if (next.find(next.leader) == nullptr) next.leader = next.members.front().node;
  if (next != own_) {
    own_ = std::move(next);
    ++own_.version.count;
  }
  return own_;
}

// ---- The cluster

const ShardDescription* ShardMap::find(ShardId shard) const {
  const auto other = others_.find(shard);
  return other == others_.end() ? nullptr : &other->second;
}

const ShardDescription* ShardMap::find_group(std::string_view group) const {
  const auto other = std::ranges::find_if(others_, [&](const auto& one) { return one.second.group == group; });
  return other == others_.end() ? nullptr : &other->second;
}

// A node that has changed shards may be in the outdated description of its old shard too, which has no slots.
const ShardDescription* ShardMap::find_node(std::string_view name) const {
  const ShardDescription* found = nullptr;
  for (const auto& [shard, description] : others_) {
    if (description.find(name) != nullptr && (found == nullptr || found->served.empty())) found = &description;
  }
  return found;
}

std::map<ShardId, store::SlotSet> ShardMap::slots_by_owner() const {
  store::SlotSet all_slots;
  all_slots.add({0, store::kSlotCount - 1});
  if (!sharded()) return {{self(), all_slots}};
  std::map<ShardId, store::SlotSet> owned{{self(), state().slots.served()}};
  // Descriptions that are not logged yet matter on a node whose shard has no leader.
  const bool may_be_outdated = !group_.leading() && !group_.leader_known();
  store::SlotSet claimed;
  for (const auto& [shard, description] : others_) {
    if (is_logged(description)) continue;
    for (const SlotRun& run : description.served) {
      for (std::uint32_t slot = run.range.first; slot <= run.range.last; ++slot) {
        const store::SlotTable::Slot& known = state().slots.at(slot);
        if (known.served && !(may_be_outdated && run.epoch > known.epoch)) continue;
        if (run.epoch < known.epoch || known.owner == shard || claimed.contains(slot)) continue;
        claimed.add(slot);
        owned[shard].add(slot);
      }
    }
  }
  owned[self()].remove(claimed);
  for (const SlotRun& run : slot_runs(state(), all_slots)) {
    if (find(run.owner) == nullptr) continue;
    store::SlotSet slots;
    slots.add(run.range);
    slots.remove(claimed);
    owned[run.owner].add(slots);
  }
  return owned;
}

std::uint32_t ShardMap::slots_moving() const {
  store::SlotSet moving = state().moving_slots();
  for (auto& [shard, slots] : slots_by_owner()) {
    const ShardDescription* const description = find(shard);
    if (description == nullptr) continue;
    slots.remove(description->served_slots());
    moving.add(slots);
  }
  for (const auto& [shard, description] : others_) moving.add(description.moving);
  return moving.count();
}

MapUpdate ShardMap::whole() {
  MapUpdate update{cluster_, {describe(false)}};
  for (const auto& [shard, description] : others_) update.shards.push_back(description);
  return update;
}

}  // namespace redraft::replica
