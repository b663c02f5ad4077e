#include "server/replica/state/shards/map_changes.h"

#include <algorithm>
#include <utility>

#include "server/commands/feature_level.h"
#include "server/replica/state/shards/copy_marks.h"
#include "server/store/store.h"

namespace redraft::replica {
namespace {

// Exceeds the number of log entries that a shard can have lost.
constexpr std::uint64_t kTokensPerEpoch = 1'000'000'000'000;

// Applies one change. Each function checks its conditions before it modifies the state.
class MapChanger {
 public:
  MapChanger(store::Store& store, std::uint64_t index)
      : store_(store), state_(store.shards()), index_(index), cluster_(cluster_record(state_)) {}

  // Applies the change among `Changes` whose number the bytes begin with, if it is well-formed.
  template <class... Changes>
  void apply_one_of(std::string_view bytes) {
    store::Decoder from(bytes);
    const std::uint64_t number = from.number();
    const auto apply_if_named = [&](auto change) {
      if (number == decltype(change)::kNumber && from(change).done()) this->apply(std::move(change));
    };
    (apply_if_named(Changes{}), ...);
  }

  [[nodiscard]] const std::optional<store::SlotSet>& dropped() const { return dropped_; }

 private:
  using Phase = store::ShardState::Phase;

  [[nodiscard]] bool is_home() const { return state_.phase == Phase::kMember && cluster_.home == state_.self; }

  void put(std::string_view name, std::string_view value) {
    state_.records[std::string(name)] = value;
    count_revision();
  }

  void count_revision() {
    std::string& revision = state_.records[std::string(map_record::kRevision)];
    revision = store::encode(store::Decoder(revision).number() + 1);
  }

  void erase_records(std::string_view prefix) {
    std::erase_if(state_.records, [&](const auto& record) { return record.first.starts_with(prefix); });
  }

  void save_cluster() {
    put(map_record::kCluster, store::encode(cluster_));
    const auto other = state_.records.lower_bound(map_record::kShard);
    const bool knows_other = other != state_.records.end() && other->first.starts_with(map_record::kShard);
    state_.several = (knows_other || !first_awaited_shard(state_).empty()) && !cluster_.left.contains(state_.self);
  }

  void apply(map_change::StartWithoutSlots) {
    if (!state_.active() && !store_.has_data()) state_.slots.activate(false);
  }

  void apply(const map_change::Serve& change) {
    const auto& [slots, epoch, home_epoch] = change;
    // A grant of a former home is void: the next home may have given the slots to another shard.
    if (!state_.active() || home_epoch != cluster_.home_epoch) return;
    if (state_.phase != Phase::kAlone && state_.phase != Phase::kMember) return;
    for (const std::uint32_t slot : slots.slots()) {
      if (!state_.slots.serves(slot) && epoch > state_.slots.at(slot).epoch) state_.slots.serve(slot, epoch, index_);
    }
  }

  void apply(const map_change::Learn& change) {
    if (change.update.cluster.id == cluster_.id) merge(change.update);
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
    if (!before.empty() && store::Decoder(before).read<ShardDescription::Version>() >= description.version) return;
    put(name, store::encode(description));
    state_.records.erase(numbered_record(map_record::kAwaited, description.shard));
    for (const SlotRun& run : description.served) {
      for (std::uint32_t slot = run.range.first; slot <= run.range.last; ++slot) {
        if (run.epoch >= state_.slots.at(slot).epoch) state_.slots.set_owner(slot, description.shard, run.epoch);
      }
    }
  }

  void apply(const map_change::NoteMet& change) {
    if (state_.active()) put(std::string(map_record::kMet).append(change.directive), "yes");
  }

  void apply(const map_change::NameMember& change) {
    if (state_.active()) put(numbered_record(map_record::kName, change.incarnation), change.name);
  }

  void apply(const map_change::BeginJoin& change) {
    if (state_.several || store_.has_data() || store_.follows()) return;
    if (!state_.active()) state_.slots.activate(true);
    state_.phase = Phase::kJoining;
    put(map_record::kJoining, change.address);
  }

  void apply(const map_change::Join& change) {
    const auto& [address, self, hash_seed, update] = change;
    const auto own = std::ranges::find(update.shards, self, &ShardDescription::shard);
    if (own == update.shards.end() || state_.phase != Phase::kJoining) return;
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

  void apply(const map_change::Reattach& change) {
    const auto& [group, term_base] = change;
    if (cluster_.id == 0 || group == find_record(state_, map_record::kGroup)) return;
    put(map_record::kGroup, group);
    put(map_record::kTermBase, store::encode(term_base));
  }

  void apply(const map_change::Reconcile& change) {
    const Placement& placement = change.placement;
    if (!has(Feature::kReconciledCopies, store_.feature_level()) || cluster_.id == 0 ||
        change.update.cluster.id != cluster_.id || change.group == find_record(state_, map_record::kGroup)) {
      return;
    }
    const bool is_renumbered = placement.shard != state_.self;
    const store::SlotSet before = state_.slots.served();
    const bool has_same_jobs = placement.last_job == state_.last_job && placement.moving == state_.moving_slots();
    if (!placement.runs.empty()) adopt_table(placement);
    if (is_renumbered) state_.decisions.clear();  // the participants have aborted the attempts of a removed shard
    if (is_renumbered || !has_same_jobs || before != state_.slots.served()) cancel_jobs(change.wall_ms);
    state_.last_job = std::max(state_.last_job, placement.last_job);
    state_.self = placement.shard;
    state_.phase = Phase::kMember;
    erase_records(CopyMarks::kPrefix);
    put(map_record::kGroup, change.group);
    put(map_record::kTermBase, store::encode(change.term_base));
    merge(change.update);
    // An earlier copy may have made the same jump without telling any shard, so each jump is longer than the last.
    const std::uint64_t jump = (change.term_base / kTermsPerEpoch + cluster_.left.size()) * kTokensPerEpoch;
    state_.token_base = std::max(placement.token, index_ + state_.token_base) - index_ + jump;
    // An export without ids only says until when ids are forgotten.
    static_cast<void>(store_.idempotency_table().import_ids(store::encode(change.wall_ms)));
  }

  void adopt_table(const Placement& placement) {
    store::SlotSet owned;
    for (const SlotRun& run : placement.runs) {
      if (run.owner == placement.shard) owned.add(run.range);
    }
    store::SlotSet gone = state_.slots.served();
    gone.remove(owned);
    const bool has_adopted = end_old_locks(placement, owned, gone);
    if (has_adopted || !gone.empty()) dropped_ = gone;
    store_.drop_slots(gone);
    state_.slots.hand_over(gone, store::kNoShard);
    for (const SlotRun& run : placement.runs) {
      for (std::uint32_t slot = run.range.first; slot <= run.range.last; ++slot) {
        const std::uint64_t arrived = state_.slots.serves(slot) ? state_.slots.at(slot).arrived : index_;
        run.owner == placement.shard ? state_.slots.serve(slot, run.epoch, arrived)
                                     : state_.slots.set_owner(slot, run.owner, run.epoch);
      }
    }
  }

  // The other locks stay, because their coordinators may still have a decision for them, and abort them otherwise.
  // Returns true if imported keys were adopted.
  bool end_old_locks(const Placement& placement, const store::SlotSet& owned, const store::SlotSet& gone) {
    const auto is_gone = [&](const std::string& key) { return gone.contains(store::slot_of(key)); };
    bool has_adopted = false;
    for (const auto& [id, lock] : store::LockTable::Locks(state_.locks.all())) {
      const bool is_complete = lock.kind == store::Lock::Kind::kImported;
      const bool stays =
          lock.is_import()
              ? is_complete && placement.silent.contains(id.shard) && !lock.slots.intersects(owned)
              : id.shard != state_.self && !lock.slots.intersects(gone) &&
                    (lock.kind == store::Lock::Kind::kDefinitions || std::ranges::none_of(lock.keys, is_gone));
      if (stays && placement.shard == state_.self) continue;
      state_.locks.remove(id);
      if (!lock.is_import()) continue;
      store::SlotSet unused = lock.slots;
      if (is_complete) unused.remove(owned);
      store::SlotSet adopted = lock.slots;
      adopted.remove(unused);
      store_.drop_staged_slots(unused);
      if (!adopted.empty()) store_.adopt_staged_slots(adopted);
      has_adopted = has_adopted || !adopted.empty();
    }
    for (const auto& [db, key] : std::exchange(state_.postponed_keys, {})) store_.waiters().mark_ready(db, key);
    return has_adopted;
  }

  void cancel_jobs(std::uint64_t wall_ms) {
    for (store::MoveJob& job : state_.jobs) {
      if (job.state != store::MoveJob::State::kRunning) continue;
      job.state = store::MoveJob::State::kCancelled;
      job.updated_ms = wall_ms;
    }
  }

  void apply(map_change::Restore change) {
    auto& [cluster, group, shards] = change;
    if (cluster_.id == 0 || !shards.contains(state_.self)) return;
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

  void apply(map_change::BeginLeave) {
    if (state_.phase != Phase::kMember || !state_.several) return;
    if (state_.slots.served().empty() && state_.locks.empty() && state_.decisions.empty()) {
      state_.phase = Phase::kLeaving;
    }
  }

  void apply(map_change::Resume) {
    if (!state_.active() || state_.several) return;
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

  void apply(map_change::Admit change) {
    auto& [group, epoch, cluster, own_group] = change;
    const bool founds = state_.phase == Phase::kAlone && cluster != 0;
    if (!(founds || is_home()) || cluster_.last_shard == kShardIdMax || store_.follows()) return;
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
      return record.first.starts_with(map_record::kShard) && from.read<ShardDescription>().group == group;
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

  void apply(const map_change::Assign& change) {
    const auto& [shard, slots, epoch] = change;
    if (!is_home() || cluster_.left.contains(shard) || !are_free(slots, shard)) return;
    for (const std::uint32_t slot : slots.slots()) {
      shard == state_.self ? state_.slots.serve(slot, epoch, index_) : state_.slots.set_owner(slot, shard, epoch);
    }
  }

  store::Store& store_;
  store::ShardState& state_;
  const std::uint64_t index_;
  ClusterRecord cluster_;
  std::optional<store::SlotSet> dropped_;
};

}  // namespace

std::optional<store::SlotSet> apply_map_change(store::Store& store, std::uint64_t index,
                                               std::span<const std::string_view> arguments) {
  using namespace map_change;
  if (arguments.size() != 1) return std::nullopt;
  MapChanger changer(store, index);
  changer.apply_one_of<StartWithoutSlots, Serve, Learn, NoteMet, NameMember, BeginJoin, Join, BeginLeave, Resume, Admit,
                       Assign, Reattach, Restore, Reconcile>(arguments[0]);
  return changer.dropped();
}

}  // namespace redraft::replica
