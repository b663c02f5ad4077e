#include "server/replica/state/map_changes.h"

#include <algorithm>

#include "server/store/store.h"

namespace redraft::replica {
namespace {

// Stored in the log: never renumber.
enum class MapChangeKind : std::uint8_t {
  kStartWithoutSlots = 1,
  kServe = 2,
  kLearn = 3,
  kNoteMet = 4,
  kNameMember = 5,
  kBeginJoin = 6,
  kJoin = 7,
  kBeginLeave = 8,
  kResume = 9,
  kAdmit = 10,
  kAssign = 11,
  kReattach = 12,
  kRestore = 13,
};

store::Encoder begin_map_change(MapChangeKind kind) {
  store::Encoder to;
  to.number(static_cast<std::uint64_t>(kind));
  return to;
}

// Applies one change. Each function decodes all of its input and checks its conditions before it modifies the state.
class MapChanger {
 public:
  MapChanger(store::Store& store, std::uint64_t index, std::string_view change)
      : store_(store), state_(store.shards()), index_(index), from_(change), cluster_(cluster_record(state_)) {}

  void apply() {
    switch (from_.enumerator(MapChangeKind::kRestore)) {
      case MapChangeKind::kStartWithoutSlots:
        if (from_.done() && !state_.active() && !store_.has_data()) state_.slots.activate(false);
        return;
      case MapChangeKind::kServe:
        return serve();
      case MapChangeKind::kLearn:
        return learn();
      case MapChangeKind::kNoteMet:
        return note_met();
      case MapChangeKind::kNameMember:
        return name_member();
      case MapChangeKind::kBeginJoin:
        return begin_join();
      case MapChangeKind::kJoin:
        return join();
      case MapChangeKind::kBeginLeave:
        return begin_leave();
      case MapChangeKind::kResume:
        return resume();
      case MapChangeKind::kAdmit:
        return admit();
      case MapChangeKind::kAssign:
        return assign();
      case MapChangeKind::kReattach:
        return reattach();
      case MapChangeKind::kRestore:
        return restore();
    }
  }

 private:
  using Phase = store::ShardState::Phase;

  [[nodiscard]] bool is_home() const { return state_.phase == Phase::kMember && cluster_.home == state_.self; }

  void put(std::string_view name, std::string_view value) {
    state_.records[std::string(name)] = value;
    count_revision();
  }

  void count_revision() {
    std::string& revision = state_.records[std::string(map_record::kRevision)];
    revision = store::Encoder().number(store::Decoder(revision).number() + 1).take();
  }

  void erase_records(std::string_view prefix) {
    std::erase_if(state_.records, [&](const auto& record) { return record.first.starts_with(prefix); });
  }

  void save_cluster() {
    store::Encoder to;
    cluster_.encode(to);
    put(map_record::kCluster, to.take());
    const auto other = state_.records.lower_bound(map_record::kShard);
    const bool knows_other = other != state_.records.end() && other->first.starts_with(map_record::kShard);
    state_.several = (knows_other || !first_awaited_shard(state_).empty()) && !cluster_.left.contains(state_.self);
  }

  void serve() {
    const store::SlotSet slots = store::SlotSet::decode(from_);
    const std::uint32_t epoch = from_.number32();
    const std::uint64_t home_epoch = from_.number();
    // A grant of a former home is void: the next home may have given the slots to another shard.
    if (!from_.done() || !state_.active() || home_epoch != cluster_.home_epoch) return;
    if (state_.phase != Phase::kAlone && state_.phase != Phase::kMember) return;
    for (const std::uint32_t slot : slots.slots()) {
      if (!state_.slots.serves(slot) && epoch > state_.slots.at(slot).epoch) state_.slots.serve(slot, epoch, index_);
    }
  }

  void learn() {
    const MapUpdate update = MapUpdate::decode(from_);
    if (from_.done() && update.cluster.id == cluster_.id) merge(update);
  }

  void merge(const MapUpdate& update) {
    const std::size_t left_before = cluster_.left.size();
    cluster_.merge(update.cluster);
    if (cluster_.left.size() != left_before) forget_left_shards();
    for (const ShardDescription& description : update.shards) merge(description);
    save_cluster();
  }

  void forget_left_shards() {
    for (const ShardId shard : cluster_.left) {
      state_.records.erase(numbered_record(map_record::kShard, shard));
      state_.records.erase(numbered_record(map_record::kAwaited, shard));
    }
    for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
      const store::SlotTable::Slot known = state_.slots.at(slot);
      if (cluster_.left.contains(known.owner)) state_.slots.set_owner(slot, store::kNoShard, known.epoch);
    }
  }

  void merge(const ShardDescription& description) {
    if (description.shard == state_.self || cluster_.left.contains(description.shard)) return;
    const std::string name = numbered_record(map_record::kShard, description.shard);
    const std::string_view before = find_record(state_, name);
    if (!before.empty() && ShardDescription::version_of(before) >= description.version) return;
    store::Encoder to;
    description.encode(to);
    put(name, to.take());
    state_.records.erase(numbered_record(map_record::kAwaited, description.shard));
    for (const SlotRun& run : description.served) {
      for (std::uint32_t slot = run.range.first; slot <= run.range.last; ++slot) {
        if (run.epoch >= state_.slots.at(slot).epoch) state_.slots.set_owner(slot, description.shard, run.epoch);
      }
    }
  }

  void note_met() {
    const std::string_view directive = from_.bytes();
    if (from_.done() && state_.active()) put(std::string(map_record::kMet).append(directive), "yes");
  }

  void name_member() {
    const std::uint64_t incarnation = from_.number();
    const std::string_view name = from_.bytes();
    if (!from_.done() || !state_.active() || !is_node_name(name)) return;
    put(numbered_record(map_record::kName, incarnation), name);
  }

  void begin_join() {
    const std::string_view address = from_.bytes();
    if (!from_.done() || state_.several || store_.has_data() || store_.follows()) return;
    if (!state_.active()) state_.slots.activate(true);
    state_.phase = Phase::kJoining;
    put(map_record::kJoining, address);
  }

  void join() {
    const std::string_view address = from_.bytes();
    const ShardId self = from_.number32(kShardIdMax);
    const std::uint64_t hash_seed = from_.number();
    const MapUpdate update = MapUpdate::decode(from_);
    const auto own = std::ranges::find(update.shards, self, &ShardDescription::shard);
    if (!from_.done() || own == update.shards.end() || state_.phase != Phase::kJoining) return;
    if (address != find_record(state_, map_record::kJoining) || store_.has_data()) return;
    // A snapshot must have one seed throughout. Snapshots notices that its iteration has ended, and starts again.
    if (store_.walking()) store_.end_walk();
    store_.adopt_hash_seed(hash_seed);
    state_.slots.activate(false);
    for (const SlotRun& run : own->served) {
      for (std::uint32_t slot = run.range.first; slot <= run.range.last; ++slot) {
        state_.slots.serve(slot, run.epoch, index_);
      }
    }
    state_.phase = Phase::kMember;
    state_.self = self;
    state_.jobs.clear();  // they name shards of an earlier cluster
    erase_records(map_record::kJoining);
    erase_records(map_record::kShard);
    put(map_record::kGroup, own->group);
    cluster_ = update.cluster;
    merge(update);
  }

  void reattach() {
    const std::string_view group = from_.bytes();
    const std::uint64_t term_base = from_.number();
    if (!from_.done() || cluster_.id == 0 || group == find_record(state_, map_record::kGroup)) return;
    put(map_record::kGroup, group);
    put(map_record::kTermBase, store::Encoder().number(term_base).take());
  }

  void restore() {
    const std::uint64_t cluster = from_.number();
    const std::string_view group = from_.bytes();
    std::map<ShardId, store::SlotSet> shards;
    for (std::size_t left = from_.count(); left > 0; --left) {
      const ShardId shard = from_.number32(kShardIdMax);
      shards[shard] = store::SlotSet::decode(from_);
    }
    if (!from_.done() || cluster == 0 || cluster_.id == 0 || !shards.contains(state_.self)) return;
    drop_attempts();
    for (const std::string_view prefix : {map_record::kShard, map_record::kMet, map_record::kName}) {
      erase_records(prefix);
    }
    put(map_record::kGroup, group);
    cluster_.id = cluster;
    cluster_.last_shard = std::max(cluster_.last_shard, shards.rbegin()->first);
    for (ShardId shard = 1; shard <= cluster_.last_shard; ++shard) {
      if (!shards.contains(shard)) cluster_.left.insert(shard);
    }
    forget_left_shards();
    shards.erase(state_.self);
    for (const auto& [shard, slots] : shards) {
      put(numbered_record(map_record::kAwaited, shard), std::to_string(shard));
      for (const std::uint32_t slot : slots.slots()) state_.slots.set_owner(slot, shard, state_.slots.at(slot).epoch);
    }
    save_cluster();
  }

  // All shards were locked as a whole at the instant of the backup. Every decision had therefore been carried out, and
  // any other lock belongs to a copy of slots that was not decided.
  void drop_attempts() {
    while (!state_.locks.empty()) {
      const store::AttemptId id = state_.locks.all().begin()->first;
      const store::Lock lock = state_.locks.remove(id);
      if (lock.is_import()) store_.drop_staged_slots(lock.slots);
    }
    state_.decisions.clear();
    state_.postponed_keys.clear();
  }

  void begin_leave() {
    if (!from_.done() || state_.phase != Phase::kMember || !state_.several) return;
    if (state_.slots.served().empty() && state_.locks.empty() && state_.decisions.empty()) {
      state_.phase = Phase::kLeaving;
    }
  }

  void resume() {
    if (!from_.done() || !state_.active() || state_.several) return;
    erase_records(map_record::kJoining);
    count_revision();
    if (state_.self != store::kNoShard) {
      state_.phase = cluster_.left.contains(state_.self) ? Phase::kLeaving : Phase::kMember;
      return;
    }
    state_.phase = Phase::kAlone;
    // A group that was not sharded before it asked to join is not sharded afterwards either.
    if (state_.slots.serves(0) && state_.slots.at(0).epoch == 0) state_ = {};
  }

  void admit() {
    ShardDescription group = ShardDescription::decode(from_);
    const std::uint32_t epoch = from_.number32();
    const std::uint64_t cluster = from_.number();
    const std::string_view own_group = from_.bytes();
    const bool founds = state_.phase == Phase::kAlone && cluster != 0;
    if (!from_.done() || !(founds || is_home()) || cluster_.last_shard == kShardIdMax || store_.follows()) return;
    if (!are_free(group.served_slots(), store::kNoShard) || is_admitted(group.group)) return;
    if (founds) found(cluster, own_group);
    group.shard = ++cluster_.last_shard;
    group.version = {};
    for (SlotRun& run : group.served) run = {run.range, group.shard, epoch};
    merge(group);
    save_cluster();
  }

  void found(std::uint64_t cluster, std::string_view own_group) {
    if (!state_.active()) state_.slots.activate(true);
    // Epoch 0 is reserved for slots that were never assigned.
    for (const std::uint32_t slot : state_.slots.served().slots()) {
      state_.slots.serve(slot, 1, state_.slots.at(slot).arrived);
    }
    state_.phase = Phase::kMember;
    state_.self = 1;
    cluster_ = {.id = cluster, .home = 1, .home_epoch = 1, .last_shard = 1};
    put(map_record::kGroup, own_group);
  }

  [[nodiscard]] bool is_admitted(std::string_view group) const {
    return std::ranges::any_of(state_.records, [&](const auto& record) {
      store::Decoder from(record.second);
      return record.first.starts_with(map_record::kShard) && ShardDescription::decode(from).group == group;
    });
  }

  // Returns true if no shard other than `shard` owns any of the slots.
  [[nodiscard]] bool are_free(const store::SlotSet& slots, ShardId shard) const {
    return std::ranges::none_of(slots.slots(), [&](std::uint32_t slot) {
      if (state_.slots.serves(slot)) return true;
      const ShardId owner = state_.slots.at(slot).owner;
      return owner != store::kNoShard && owner != shard;
    });
  }

  void assign() {
    const ShardId shard = from_.number32(kShardIdMax);
    const store::SlotSet slots = store::SlotSet::decode(from_);
    const std::uint32_t epoch = from_.number32();
    if (!from_.done() || !is_home() || cluster_.left.contains(shard) || !are_free(slots, shard)) return;
    for (const std::uint32_t slot : slots.slots()) {
      shard == state_.self ? state_.slots.serve(slot, epoch, index_) : state_.slots.set_owner(slot, shard, epoch);
    }
  }

  store::Store& store_;
  store::ShardState& state_;
  const std::uint64_t index_;
  store::Decoder from_;
  ClusterRecord cluster_;
};

}  // namespace

namespace map_change {

std::string start_without_slots() {
  return begin_map_change(MapChangeKind::kStartWithoutSlots).take();
}

std::string serve(const store::SlotSet& slots, std::uint32_t epoch, std::uint64_t home_epoch) {
  store::Encoder to = begin_map_change(MapChangeKind::kServe);
  slots.encode(to);
  return to.number(epoch).number(home_epoch).take();
}

std::string learn(const MapUpdate& update) {
  store::Encoder to = begin_map_change(MapChangeKind::kLearn);
  update.encode(to);
  return to.take();
}

std::string note_met(std::string_view directive) {
  return begin_map_change(MapChangeKind::kNoteMet).bytes(directive).take();
}

std::string name_member(std::uint64_t incarnation, std::string_view name) {
  return begin_map_change(MapChangeKind::kNameMember).number(incarnation).bytes(name).take();
}

std::string begin_join(std::string_view address) {
  return begin_map_change(MapChangeKind::kBeginJoin).bytes(address).take();
}

std::string join(std::string_view address, ShardId self, std::uint64_t hash_seed, const MapUpdate& update) {
  store::Encoder to = begin_map_change(MapChangeKind::kJoin);
  to.bytes(address).number(self).number(hash_seed);
  update.encode(to);
  return to.take();
}

std::string reattach(std::string_view group, std::uint64_t term_base) {
  return begin_map_change(MapChangeKind::kReattach).bytes(group).number(term_base).take();
}

std::string restore(std::uint64_t cluster, std::string_view group, const std::map<ShardId, store::SlotSet>& shards) {
  store::Encoder to = begin_map_change(MapChangeKind::kRestore);
  to.number(cluster).bytes(group).number(shards.size());
  for (const auto& [shard, slots] : shards) slots.encode(to.number(shard));
  return to.take();
}

std::string begin_leave() {
  return begin_map_change(MapChangeKind::kBeginLeave).take();
}

std::string resume() {
  return begin_map_change(MapChangeKind::kResume).take();
}

std::string admit(const ShardDescription& group, std::uint32_t epoch, std::uint64_t cluster,
                  std::string_view own_group) {
  store::Encoder to = begin_map_change(MapChangeKind::kAdmit);
  group.encode(to);
  return to.number(epoch).number(cluster).bytes(own_group).take();
}

std::string assign(ShardId shard, const store::SlotSet& slots, std::uint32_t epoch) {
  store::Encoder to = begin_map_change(MapChangeKind::kAssign);
  slots.encode(to.number(shard));
  return to.number(epoch).take();
}

}  // namespace map_change

void apply_map_change(store::Store& store, std::uint64_t index, std::span<const std::string_view> arguments) {
  if (arguments.size() == 1) MapChanger(store, index, arguments[0]).apply();
}

}  // namespace redraft::replica
