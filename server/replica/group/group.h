#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "raft/raft.h"
#include "server/replica/disk/storage.h"
#include "server/replica/group/archive_link.h"
#include "server/replica/group/cluster_level.h"
#include "server/replica/group/consistency_check.h"
#include "server/replica/group/logged_clock.h"
#include "server/replica/group/logical_clock.h"
#include "server/replica/group/machine_memory.h"
#include "server/replica/group/memory_limiter.h"
#include "server/replica/group/pipeline.h"
#include "server/replica/group/poison/poison_recovery.h"
#include "server/replica/group/read_marks.h"
#include "server/replica/group/read_rounds.h"
#include "server/replica/group/replicated_log.h"
#include "server/replica/group/snapshots.h"
#include "server/replica/group/ticket_key.h"
#include "server/replica/host.h"
#include "server/replica/metrics/timings.h"
#include "server/replica/peers/peers.h"
#include "server/replica/pump.h"
#include "server/replica/state/replies.h"
#include "server/replica/state/state_machine.h"
#include "server/replica/statistics.h"

namespace redraft::replica {

// This node's identity in the Raft log. Both fields are 0 while the node loads and while it has no cluster.
struct Self {
  std::uint64_t node = 0;
  std::uint64_t boot = 0;
};

// Returns how long a group may take to replace a silent leader, including one election that fails.
[[nodiscard]] std::uint64_t failover_us(const Settings& settings);

// The callbacks through which a group reports to this node's client layer. All except the snapshot callbacks are called
// between two commands, from `Group::apply_committed` or from code that proposes entries.
class GroupClients : public Replies {
 public:
  enum class Outcome : std::uint8_t { kNotExecuted, kUnknown };

  // Called before the entry that holds this node's `batch` is applied. `open` is then called for each of its commands.
  virtual void batch_begins(const Batch& batch) = 0;
  virtual void batch_applied(const Batch& batch) = 0;
  // Called when this node gives up on one of its proposed batches. `outcome` says whether it may still be executed.
  virtual void batch_lost(const Batch& batch, Outcome outcome) = 0;
  // The first entry of a new term was applied, which removed all blocked clients from the state.
  virtual void term_began() = 0;
  virtual void settings_changed() = 0;
  // This leader is about to log a command that may run a script.
  virtual void log_script_inputs() = 0;
  // All entries that were in the log when this node started are applied. Called again after each later entry.
  virtual void caught_up() = 0;
  // A snapshot has replaced the state. No replies or events were produced for the entries that it covers.
  virtual void state_replaced() = 0;
  virtual void snapshot_over(const std::optional<Error>& error) = 0;
  // A piece of an RDB file is ready.
  virtual void dumped(const BulkDone& done) = 0;
};

// One Raft group on this node: the Raft log, the state machine, and the mechanisms between them, which are group
// commit, ReadIndex rounds, the expiry clock, snapshots, the audit and eviction. It sees its clients only through
// GroupClients.
class Group final : public Snapshots::Node, public MemoryLimiter::Owner {
 public:
  using Arguments = std::span<const std::string_view>;
  using Outcome = GroupClients::Outcome;

  static constexpr std::uint64_t kDoubtAfter_us = 2'000'000;

  // All references must outlive the group. The node's driver keeps `now` up to date.
  Group(const Settings& settings, Host& host, Peers& peers, GroupClients& clients, Statistics& statistics,
        Timings& timings, const Self& self, Time& now, std::uint64_t seed);

  // `restore` takes the state recovered from the data directory. `start` creates Raft, once the cluster is known.
  void restore(Recovered& recovered);
  void start(const wal::Identity& identity);
  // Passes an input to Raft and acts on the output at once, except for work that must wait until the running command
  // ends. It is not reentrant: inputs that arise meanwhile are queued with `queue_raft_input`, and `feed_later` passes
  // them on in the same event loop iteration.
  void feed(raft::Input input);
  void feed_later();
  void advance();
  void disk_done(DiskDone done);
  void bulk_done(BulkDone done);
  void bulk_frame(std::uint64_t from, const SharedBytes& frame);
  void receive(raft::Envelope envelope);
  // Frees expired keys and detached values, one slice per call.
  void expire();
  // Frees the expired keys that reads have found, so that the client's next command sees the result.
  void expire_lazily();
  void take_snapshots(bool hurry);
  void serve_archive();
  [[nodiscard]] const ClusterLevel& level() const { return level_; }
  // Returns the feature level for the next entry.
  [[nodiscard]] std::uint8_t feature_level() const;
  [[nodiscard]] bool supports(NewFeature feature) const { return feature.is_in(feature_level()); }
  // Returns the status that this node sends to its peers. Memory and disk usage are from the last sample.
  [[nodiscard]] PeerStatus status();
  [[nodiscard]] MachineMemory& machine_memory() override { return machine_memory_; }
  [[nodiscard]] std::uint16_t public_http_port() const { return machine_memory_.process().public_http_port; }
  // Serves peers and the disk for the given time, without applying any entries.
  void sleep(std::uint64_t microseconds);
  // `next_step_us` returns the time at which the group next has work. `work_is_left` returns true if it has work now.
  [[nodiscard]] std::uint64_t next_step_us() const;
  [[nodiscard]] bool work_is_left();
  // Returns true if everything that this node proposed has been applied.
  [[nodiscard]] bool settled() const override;

  // Leadership

  // Changes of role and configuration that Raft has reported. The node's driver acts on them between two entries.
  struct RaftChanges {
    bool role = false;
    bool leads = false;
    bool configuration = false;
  };
  [[nodiscard]] RaftChanges& raft_changes() { return raft_changes_; }
  // Called when another node or no node is the leader. Returns true if this node was the leader until now.
  bool follow();
  // Called when this node becomes the leader. Proposes the first entry of its term.
  void lead();
  // Marks this node as the one that bootstraps the cluster. Its settings and users become the cluster's initial ones.
  void mark_bootstrapping() { bootstrapping_ = true; }
  [[nodiscard]] bool bootstrapping() const { return bootstrapping_; }
  void seed_if_bootstrapping();
  // Returns true if this node proposed the cluster's initial settings and users during its latest term as the leader.
  [[nodiscard]] bool seeded() const { return seeding_; }
  // Marks this node as removed from the cluster. From now on the node only tells clients that it was removed.
  void leave() { removed_ = true; }
  // Discards the log and the state after `leave`, because this node becomes a member of another group under `identity`.
  // Requires that the group is settled and that no snapshot is being taken or transferred. `start` follows.
  void start_over(const wal::Identity& identity);
  [[nodiscard]] bool removed() const { return removed_; }
  // A node that is shutting down does not ask for leadership.
  void set_stopping(bool stopping) { stopping_ = stopping; }
  // Lets the node add what the group does not know to each result of `status`.
  void complete_status_with(std::function<void(PeerStatus&)> complete) { complete_status_ = std::move(complete); }
  // A drained node leads only if no other node can (raft::Drained). Both functions need Raft to be running.
  void set_drained(bool drained) { feed(raft::Drained{raft()->id(), drained}); }
  [[nodiscard]] bool drained() const { return raft()->is_drained(raft()->id()); }
  [[nodiscard]] std::size_t voters() const;
  [[nodiscard]] bool raft_leads() const;
  // Returns true if commands may be proposed: this node is the Raft leader and has proposed its term's first entry.
  [[nodiscard]] bool leading() const override;
  // Returns true if another node is known to be the leader.
  [[nodiscard]] bool leader_known() const;
  // Returns true once the node has applied the log that it found at its start.
  [[nodiscard]] bool has_replayed_log() const;
  [[nodiscard]] std::optional<MemberAddress> leader_address() const;
  [[nodiscard]] std::uint64_t stepped_down_us() const { return stepped_down_us_; }

  // proposing.cc
  // The only way for a command to enter the log. Adds it to the open batch and returns that batch's number. An internal
  // command that is too large for one entry is split into fragments. A command with a `writer` must fit into one entry,
  // and that client gets the reply.
  std::uint64_t log(const CommandHeader& header, Arguments arguments, SessionId writer = kNoSession);
  std::uint64_t log(commands::CommandId id, const std::vector<std::string>& words) override;
  // Like `log`, for a client's data command whose encoded size is known.
  std::uint64_t log_write(SessionId writer, const CommandHeader& header, Arguments arguments, std::size_t size) {
    return pipeline_.add(writer, header, arguments, size);
  }
  // Logs an internal command that may wait for up to `delay_us` to share an entry with another command. `end_deferral`
  // ends that wait. The order of the commands is kept.
  void log_deferred(const CommandHeader& header, Arguments arguments, std::uint64_t delay_us);
  void end_deferral() { pipeline_.end_deferral(); }
  // Call it before logging a command that may run a script.
  void log_script_inputs() { clients_.log_script_inputs(); }
  // Records how long a command took to apply, which determines how many commands of its kind fit into an entry.
  void command_took(commands::CommandId id, std::uint64_t ns) { pipeline_.applied(id, ns); }
  [[nodiscard]] std::uint64_t open_batch() const { return pipeline_.open_number(); }
  // Requests an entry, even an empty one, that advances the log's clock, because the read of `reader` waits for that.
  std::uint64_t want_entry(SessionId reader) { return pipeline_.want_entry(reader); }
  // Returns the batch number up to which all of this node's batches are applied or lost.
  [[nodiscard]] std::uint64_t resolved_batch() const { return resolved_batch_; }
  [[nodiscard]] std::size_t unapplied_bytes() const { return pipeline_.open_size() + pipeline_.in_flight_bytes(); }
  [[nodiscard]] bool room_for(std::size_t size) const;
  [[nodiscard]] bool may_close() const override;
  [[nodiscard]] bool takes_writes() const { return log_.takes_writes(); }
  [[nodiscard]] bool quorum_has_space() const { return log_.quorum_has_space(); }
  [[nodiscard]] bool disk_full() const override { return log_.disk_full(); }
  // Proposes the batches that are due, and asks Raft for the next ReadIndex round.
  void close_due_batches();
  void refuse_batches();
  void time_out_batches();

  // applying.cc
  void apply_committed();
  // Reports the applied index to Raft. If this follower has caught up, also sends the acknowledgement that flow control
  // held back.
  void acknowledge();
  [[nodiscard]] bool applying() const override { return applying_; }
  // Advances the recovery from a committed command that crashes this node. Call it once per event loop iteration.
  void recover_from_poison();
  [[nodiscard]] PoisonRecovery& poison() { return poison_; }
  [[nodiscard]] const PoisonRecovery& poison() const { return poison_; }
  // Returns true if this node has stopped applying entries and serving data, because the next entry crashes it.
  [[nodiscard]] bool halted() const { return poison_.halted(); }
  // Returns true while this node has dropped its keys to load a snapshot. No read may run then.
  [[nodiscard]] bool lacks_keys() const { return snapshots_.awaits_keys(); }
  // Returns true while a Raft step is in progress.
  [[nodiscard]] bool feeding() const { return feeding_; }

  // Reads
  [[nodiscard]] ReadRounds& reads() { return reads_; }
  [[nodiscard]] const ReadRounds& reads() const { return reads_; }
  [[nodiscard]] ReadMarks& marks() { return marks_; }
  // Returns the leader's clock if this node is the leader, and otherwise the clock of the newest applied entry.
  [[nodiscard]] std::uint64_t clock_ms() { return leading() ? clock_.read_ms(now_) : state_.store()->clock_ms(); }
  // Returns this node's estimate of the cluster's time since 1970, which does not depend on its own system clock.
  [[nodiscard]] std::int64_t wall_ms() {
    return state_.store()->to_wall_ms(std::max(clock_ms(), clock_.known_ms(now_)));
  }
  // Returns the time since the beginning of this event loop iteration, at which `clock_ms` was read.
  [[nodiscard]] std::uint64_t turn_age_ms() const {
    return (std::max(host_.monotonic_us(), now_.monotonic_us) - now_.monotonic_us) / 1000;
  }
  [[nodiscard]] std::uint64_t next_seed() { return random_.next(); }

  // Makes the replicated settings in the state take effect on this node.
  void adopt_settings();

  // The following functions limit the data. They forward to MemoryLimiter, which documents them.
  using Admission = MemoryLimiter::Admission;
  void adopt_memory_settings() { memory_.adopt_settings(); }
  void make_room(std::uint64_t wanted = 0) { memory_.make_room(wanted); }
  void pause_writes(bool paused) { memory_.pause_writes(paused); }
  [[nodiscard]] const commands::MemoryLimit& memory_limit() const { return memory_.limit(); }
  [[nodiscard]] [[gnu::always_inline]] bool limits_memory() const {
    return memory_.has_limit(unapplied_bytes()) && leading();
  }
  [[nodiscard]] bool evicting() const { return memory_.evicting(); }
  [[nodiscard]] bool lacks_memory() const { return memory_.lacks_memory(); }
  [[nodiscard]] bool has_memory_for(const commands::MemoryDemand& demand, std::uint64_t unproposed) const {
    return memory_.has_memory_for(demand, unproposed);
  }
  [[nodiscard]] Admission admit(std::uint64_t bytes, std::uint64_t unproposed) {
    return memory_.admit(bytes, unproposed);
  }
  void grant_memory(std::uint64_t uncharged) { memory_.grant(uncharged); }
  void grant_machine_memory() { memory_.grant_for_machines(); }
  [[nodiscard]] const DataLimit& data_limit() { return memory_.data_limit(); }
  [[nodiscard]] bool exceeds_data_limit(std::uint64_t bytes = 0) const { return memory_.exceeds_data_limit(bytes); }
  void reserve_memory(std::uint64_t batch, const commands::MemoryDemand& demand) { memory_.reserve(batch, demand); }

  // Runs the leader's side of the consistency check. Call it once per event loop iteration.
  void audit();
  void audit_reported(std::uint64_t node, std::uint64_t index, std::string digest);
  [[nodiscard]] Audit& audits() { return check_.audit(); }
  // Returns true if this node's state has diverged from the majority's. It then applies nothing and serves no clients.
  [[nodiscard]] bool diverged() const { return check_.diverged(); }
  // Returns true once the divergence is also recorded on disk, so that the next start knows about it.
  [[nodiscard]] bool diverged_durably() const { return check_.diverged_durably(); }

  // Notes the clocks in a peer's status.
  void peer_status(std::uint64_t node, const PeerStatus& status);
  void forget_clock(std::uint64_t node) { clock_.forget_peer(node); }
  void follow_wall_clocks();
  void update_defaults();
  // Logs the ticket key when the cluster needs one, and when the leader's secrets have changed.
  void update_ticket_key();
  [[nodiscard]] TicketKey& ticket_key() { return ticket_key_; }

  [[nodiscard]] const raft::Raft* raft() const { return log_.raft(); }  // null until the cluster is bootstrapped
  [[nodiscard]] StateMachine& state() { return state_; }
  [[nodiscard]] ReplicatedLog& replicated_log() { return log_; }
  [[nodiscard]] const ReplicatedLog& replicated_log() const { return log_; }
  [[nodiscard]] Snapshots& snapshots() { return snapshots_; }
  // Whether expired keys may stay for a while, because active expiry is turned off or has a backlog.
  [[nodiscard]] bool expiry_lags() const { return more_is_due_ || !active_expire_; }
  // As in Redis, a leader frees no expired keys during CLIENT PAUSE, so that its Redis replicas can catch up.
  [[nodiscard]] bool pause_holds_expiry() const { return memory_.writes_paused() && leading(); }
  [[nodiscard]] bool expires_actively() const { return active_expire_ && !pause_holds_expiry(); }
  void set_active_expire(bool on) { active_expire_ = on; }
  // Returns true until the keys that had already expired at startup are freed. Their expiry sends no notifications.
  [[nodiscard]] bool expires_quietly() const { return expiry_is_quiet_; }

  // Snapshots::Node
  [[nodiscard]] store::Store& live_store() override { return *state_.store(); }
  [[nodiscard]] const Fragments& live_fragments() const override { return state_.fragments(); }
  [[nodiscard]] raft::SnapshotMetadata present_state() const override;
  void queue_raft_input(raft::Input input) override { later_.push_back(std::move(input)); }
  bool send_bulk(std::uint64_t to, std::string header, SharedBytes bytes) override {
    return peers_.send_bulk(to, std::move(header), std::move(bytes));
  }
  void snapshot_over(const std::optional<Error>& error) override;
  [[nodiscard]] bool may_fetch(raft::LogIndex index, raft::Term term) override {
    return poison_.accepts_snapshot(index, term);
  }
  [[nodiscard]] bool may_serve_fetch() const override { return !diverged() && !poison_.distrusts_state(); }

 private:
  std::uint64_t log_settings(const CommandHeader& header, Arguments arguments, SessionId writer);
  std::uint64_t log_unchanged(const CommandHeader& header, Arguments arguments, SessionId writer);
  void handle_output(const raft::Output& output);
  void send(const raft::Envelope& envelope);
  void loaded(DiskDone done);
  void adapt_to_distance();
  [[nodiscard]] bool fit_to_lead() const;
  [[nodiscard]] bool impaired() const;

  void seed_users();
  [[nodiscard]] PayloadHeader own_header();
  void note_logged(const PayloadHeader& header);
  void note_logged(const raft::Entry& entry);
  [[nodiscard]] bool holds_term() const { return serving_leader_ && raft_leads() && !diverged(); }
  [[nodiscard]] bool leader_can_serve() const;
  void begin_term(const raft::Entry& entry);

  [[nodiscard]] bool snapshot_iteration_lags() const;
  [[nodiscard]] bool raft_has_room() const;
  [[nodiscard]] bool batches_are_refused() const;
  void close_batches();
  void close_batch();
  void lose_batch(Batch batch, Outcome outcome);
  void refuse_overwritten(const raft::Envelope& envelope);
  bool begin_read_round(bool hold);

  [[nodiscard]] bool may_apply();
  void apply(const raft::Entry& entry);
  void propose_skip(const SkipDecision& decision);
  void apply_commands(const raft::Entry& entry);
  bool take_own_batch(const raft::Entry& entry, Batch& mine);
  void swap_in_snapshot();
  void make_way_for_snapshot();

  const Settings& settings_;
  Host& host_;
  Peers& peers_;
  GroupClients& clients_;
  Statistics& statistics_;
  Timings& timings_;
  const Self& self_;
  Time& now_;
  Random random_;
  Pump pump_;
  StateMachine state_;
  MachineMemory machine_memory_{host_, settings_, state_};
  // A yield inside a long command may add committed entries to log_; only apply_committed removes them.
  ReplicatedLog log_;
  Pipeline pipeline_;
  ReadRounds reads_;
  ReadMarks marks_;
  LogicalClock clock_;
  LoggedClock logged_clock_;
  ClusterLevel level_;
  Snapshots snapshots_;
  ArchiveLink archive_link_{reads_, snapshots_};
  TicketKey ticket_key_{host_, settings_};
  MemoryLimiter memory_{host_, settings_, state_, machine_memory_, *this};
  ConsistencyCheck check_{host_, settings_, peers_, state_, log_};
  PoisonRecovery poison_{host_, peers_, state_, log_};
  local::RecentPercentiles recent_commits_;

  bool feeding_ = false;
  std::vector<raft::Input> later_;  // inputs that arose while Raft's output was being handled
  RaftChanges raft_changes_;
  bool serving_leader_ = false;  // this node is the leader as far as clients are concerned
  std::uint64_t stepped_down_us_ = 0;
  bool bootstrapping_ = false;  // this node bootstraps the cluster and has not been the leader yet
  bool seeding_ = false;        // this leader has proposed the cluster's initial settings and users
  bool removed_ = false;        // this node was removed from its cluster
  bool stopping_ = false;
  std::function<void(PeerStatus&)> complete_status_ = [](PeerStatus&) {};

  bool applying_ = false;
  bool installing_ = false;           // a received snapshot is to be swapped in between two entries
  std::uint64_t resolved_batch_ = 0;  // this node's batches up to this number are applied or lost
  bool active_expire_ = true;
  bool expiry_is_quiet_ = true;
  bool more_is_due_ = false;  // more expired keys remain to be freed in the next event loop iteration
  std::uint64_t last_expiry_entry_us_ = 0;
  std::uint64_t wall_clocks_checked_us_ = 0;
  std::uint64_t defaults_checked_us_ = 0;
};

}  // namespace redraft::replica
