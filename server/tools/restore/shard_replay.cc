#include "server/tools/restore/shard_replay.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "server/commands/feature_level.h"
#include "server/replica/disk/snapshot_files.h"
#include "server/replica/state/shards/catalog.h"
#include "server/replica/state/shards/map_records.h"
#include "server/replica/state/state_machine.h"

namespace redraft::tools {
namespace {

// The cluster decides to skip a command that crashes its nodes within this time.
constexpr std::uint64_t kSkipDecisionDelay_ms = 600'000;

using SkipsByIndex = std::map<std::uint64_t, std::map<std::uint64_t, replica::SkipDecision>>;  // and by position

std::uint64_t described_term(const store::ShardState& state, store::ShardId shard) {
  const std::string_view record =
      replica::find_record(state, replica::numbered_record(replica::map_record::kShard, shard));
  return store::Decoder(record).read<replica::ShardDescription::Version>().term;
}

// A state machine without clients, which records a ShardTrace.
class TracingMachine final : private replica::Replies, private replica::ShardStepListener {
 public:
  // The trace begins at entry `since` if that lies after `loaded`.
  TracingMachine(replica::LoadedSnapshot loaded, std::uint64_t since) : since_(since) {
    const raft::SnapshotMetadata& at = loaded.metadata;
    clock_ms_ = loaded.store->clock_ms();
    machine_.start(std::move(loaded.store), std::move(loaded.fragments), at.index, at.term,
                   raft::LogIndex{kNeverLogged});
    machine_.shard_entries().set_listener(*this);
    begin_trace();
  }

  Status apply(const raft::Entry& entry, std::span<const replica::SkipDecision> skips) {
    if (entry.type == raft::EntryType::kConfiguration) {
      machine_.apply(entry, nullptr);
    } else {
      const Result<replica::Payload> payload = replica::read_payload(entry.payload.view());
      if (!payload)
        return Error{ErrorCode::kUnsupported, "an archived entry is unreadable: " + payload.error().message};
      if (payload->header.feature_level > commands::kNewestLevel) {
        return Error{ErrorCode::kUnsupported, "the archive has entries that only a later release can read"};
      }
      machine_.apply(entry, &*payload, skips);
      clock_ms_ = payload->header.clock_ms;
      free_expired_keys();
    }
    if (since_ != 0 && trace_.base == since_ && entry.type == raft::EntryType::kTermStart) {
      trace_.revived = std::min(trace_.revived, index());
    }
    trace_.clocks.push_back(std::max(clock_ms_, trace_.clocks.back()));
    if (index() == since_) begin_trace();
    return Done{};
  }

  ReplayedShard finish() { return {std::move(trace_), state(), machine_.applied_level()}; }

 private:
  using Words = std::span<const std::string_view>;

  [[nodiscard]] const store::ShardState& state() const { return machine_.store()->shards(); }
  [[nodiscard]] std::uint64_t index() const { return machine_.applied().value; }

  // Without this, a long replay would need more memory than a node.
  void free_expired_keys() {
    constexpr std::size_t kKeysPerEntry = 1000;
    machine_.store()->expire_due(kKeysPerEntry);
    machine_.store()->free_some(kKeysPerEntry);
  }

  void begin_trace() {
    trace_ = {};
    trace_.base = index();
    trace_.base_token = machine_.token();
    trace_.clocks = {clock_ms_};
    held_.clear();
    slots_ = state().slots;
    for (const auto& [id, decision] : state().decisions) note_commit(id);
    for (const auto& [id, lock] : state().locks.all()) note_lock(id);
    note_map();
    note_catalog();
  }

  void note_commit(const store::AttemptId& id) {
    const auto decision = state().decisions.find(id);
    if (decision == state().decisions.end()) return;
    ShardTrace::Commit& commit = trace_.commits[id] = {.index = index()};
    for (const auto& [shard, part] : decision->second.parts) {
      commit.parts[shard] = {part.lock_index, described_term(state(), shard)};
    }
  }

  void note_lock(const store::AttemptId& id) {
    const store::Lock* const lock = state().locks.find(id);
    if (lock == nullptr || id.shard == state().self) return;
    held_[id] = *lock;
    ShardTrace::Lock& traced = trace_.locks[{id, lock->index}];
    if (lock->kind != store::Lock::Kind::kImporting) traced.ready = std::min(traced.ready, index());
  }

  void note_release(const replica::ShardStep& step) {
    if (state().locks.find(step.id) != nullptr) return;
    const auto held = held_.extract(step.id);
    if (held.empty()) return;
    const store::Lock& lock = held.mapped();
    const bool ran = step.type == replica::ShardStep::Type::kUnlock;
    ShardTrace::Lock& traced = trace_.locks[{step.id, lock.index}];
    traced = {traced.ready, index(), ran, step.token};
    if (!ran || !lock.is_import()) return;
    for (const std::uint32_t slot : lock.slots.slots()) trace_.arrivals[{slot, state().slots.at(slot).epoch}] = index();
  }

  void note_map() {
    const replica::ClusterRecord cluster = replica::cluster_record(state());
    if (cluster.id == 0) return;
    trace_.joined = std::min(trace_.joined, index());
    for (const store::ShardId shard : cluster.left) trace_.left.try_emplace(shard, index());
    for (store::ShardId shard = 1; shard <= cluster.last_shard; ++shard) {
      if (described_term(state(), shard) != 0) trace_.met.try_emplace(shard, index());
    }
    // One slot stands for a run of slots that have changed alike.
    std::pair<store::ShardId, std::uint32_t> run;
    for (std::uint32_t slot = 0; slots_.active() && slot < store::kSlotCount; ++slot) {
      const store::SlotTable::Slot& now = state().slots.at(slot);
      const store::SlotTable::Slot& before = slots_.at(slot);
      // This shard has not merely heard of a slot that it has handed over itself.
      const bool is_news = !now.served && now.epoch > before.epoch + (before.served ? 1 : 0);
      const std::pair change(is_news ? now.owner : store::kNoShard, now.epoch);
      if (std::exchange(run, change) == change || !is_news) continue;
      trace_.rumors.push_back({index(), now.owner, {slot, now.epoch}});
    }
    slots_ = state().slots;
  }

  void note_catalog() {
    const replica::CatalogVersion version = replica::CatalogVersion::adopted(*machine_.store());
    if (version.home.empty()) return;
    const ShardTrace::CatalogCopy* const last = trace_.catalogs.empty() ? nullptr : &trace_.catalogs.back();
    if (last != nullptr && last->home == version.home && last->home_index == version.index) return;
    trace_.catalogs.push_back({index(), version.home, version.index});
  }

  // replica::ShardStepListener
  void step_applied(const replica::ShardStep& step, replica::StepOutcome outcome, std::string_view) override {
    using Type = replica::ShardStep::Type;
    if (step.type == Type::kLock || step.type == Type::kImport) note_lock(step.id);
    note_release(step);
    if (step.type == Type::kHandOver && outcome == replica::StepOutcome::kOk) {
      note_commit(step.id);
      slots_ = state().slots;
    }
    const auto commit = step.type == Type::kDone ? trace_.commits.find(step.id) : trace_.commits.end();
    if (commit != trace_.commits.end()) commit->second.done = std::min(commit->second.done, index());
  }
  void committed(const store::AttemptId& id, std::string_view) override { note_commit(id); }

  // replica::Replies
  resp::Writer& open(const replica::Applied&) override { return writer_; }
  void close(const replica::Applied& command, const replica::Ran& ran) override {
    output_.clear();
    if (command.header.id == commands::CommandId::kShardMap || !ran.whole.empty()) note_map();
    if (command.header.id == commands::CommandId::kCatalog || !ran.whole.empty()) note_catalog();
  }
  void queued_ran(const commands::Context&, const commands::Command&, Words, std::string_view) override {}
  void run_on_node(const commands::Command&, Words, resp::Writer& reply) override { reply.null(); }
  void denied(std::uint32_t, const commands::Command&, Words, std::string_view) override {}
  void user_changed(std::string_view) override {}
  void users_replaced(const std::set<std::string>&) override {}
  void change_applied(const commands::Context&, std::string_view) override {}
  resp::Writer* waiting_client(const commands::Origin&) override { return nullptr; }
  void notify(commands::Event, std::string_view, std::string_view, std::uint32_t) override {}
  commands::ScriptHost* script_host() override { return &machine_.scripts(); }
  [[nodiscard]] std::string refusal(std::uint32_t user, std::uint32_t db, const commands::Command& command,
                                    Words arguments) const override {
    return machine_.refusal(user, db, command, arguments);
  }
  [[nodiscard]] bool reads_every_key(std::uint32_t user, std::uint32_t db, const commands::Command& command,
                                     Words arguments) const override {
    return machine_.reads_every_key(user, db, command, arguments);
  }

  std::uint64_t since_;
  std::uint64_t clock_ms_ = 0;
  std::string output_;
  resp::Writer writer_{output_, resp::Writer::Protocol::kResp2};
  store::NoBreather breather_;
  replica::StateMachine machine_{*this, breather_};
  ShardTrace trace_;
  std::map<store::AttemptId, store::Lock> held_;
  store::SlotTable slots_;  // before the last change of the map
};

Result<replica::LoadedSnapshot> load_replay_base(FileSystem& files, ArchivedNode& node,
                                                 const replica::ArchivedSnapshot* base) {
  if (base == nullptr) return replica::LoadedSnapshot{{}, std::make_unique<store::Store>(store::Options{}), {}};
  const auto reader = snapshot::SnapshotReader::open(files, base->path);
  Result<replica::LoadedSnapshot> loaded =
      reader ? replica::load_snapshot(**reader, [](std::uint64_t, std::uint64_t) {}) : reader.error();
  if (!loaded) return node.discard(base->path, loaded.error());
  return loaded;
}

// A decision lies after the command that it skips, so the decisions are collected before the replay.
Result<SkipsByIndex> find_skip_decisions(FileSystem& files, ArchivedNode& node, std::uint64_t after,
                                         std::uint64_t last_index, std::uint64_t last_ms) {
  SkipsByIndex skips;
  std::uint64_t replayed_ms = 0;
  const Status read = node.read_log(files, after, [&](const raft::Entry& entry) {
    if (const std::optional<replica::SkipDecision> decision = replica::SkipDecision::in_entry(entry)) {
      skips[decision->place.index].emplace(decision->place.position, *decision);
    }
    const std::uint64_t clock_ms = replica::clock_of(entry, replayed_ms);
    if (entry.index.value <= last_index && clock_ms <= last_ms) replayed_ms = clock_ms;
    return clock_ms <= replayed_ms + kSkipDecisionDelay_ms;
  });
  if (!read) return read.error();
  return skips;
}

}  // namespace

Result<ReplayedShard> replay_shard(FileSystem& files, ArchivedNode& node, const replica::ArchivedSnapshot* base,
                                   std::uint64_t last_index, std::uint64_t last_ms) {
  Result<replica::LoadedSnapshot> loaded = load_replay_base(files, node, base);
  if (!loaded) return loaded.error();
  const std::uint64_t after = loaded->metadata.index.value;
  Result<SkipsByIndex> skips = find_skip_decisions(files, node, after, last_index, last_ms);
  if (!skips) return skips.error();
  const auto machine = std::make_unique<TracingMachine>(std::move(*loaded), node.since_index);
  Status applied = Done{};
  const Status read = node.read_log(files, after, [&](const raft::Entry& entry) {
    if (entry.index.value > last_index || replica::clock_of(entry) > last_ms) return false;
    std::vector<replica::SkipDecision> skipped;
    if (const auto found = skips->find(entry.index.value); found != skips->end()) {
      for (const auto& [position, decision] : found->second) skipped.push_back(decision);
    }
    applied = machine->apply(entry, skipped);
    return applied.ok();
  });
  if (!read || !applied) return read ? applied.error() : read.error();
  ReplayedShard replayed = machine->finish();
  replayed.trace.group = node.group;
  replayed.trace.term_base = node.term_base;
  return replayed;
}

}  // namespace redraft::tools
