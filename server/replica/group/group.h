#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "raft/raft.h"
#include "server/replica/disk/storage.h"
#include "server/replica/group/archive_link.h"
#include "server/replica/group/audit.h"
#include "server/replica/group/eviction.h"
#include "server/replica/group/logical_clock.h"
#include "server/replica/group/pipeline.h"
#include "server/replica/group/poison_recovery.h"
#include "server/replica/group/read_rounds.h"
#include "server/replica/group/replicated_log.h"
#include "server/replica/group/reservations.h"
#include "server/replica/group/snapshots.h"
#include "server/replica/host.h"
#include "server/replica/metrics/timings.h"
#include "server/replica/peers/peers.h"
#include "server/replica/pump.h"
#include "server/replica/state/replies.h"
#include "server/replica/state/state_machine.h"
#include "server/replica/statistics.h"

namespace redraft::replica {

// How this node is called in the log. 0 while it loads, and while it has no cluster.
struct Self {
  std::uint64_t node = 0;
  std::uint64_t boot = 0;
};

// What a group tells those on this node for whom it works. All but what is about snapshots comes between two commands,
// from inside `Group::apply_committed` or whatever proposes.
class GroupClients : public Replies {
 public:
  enum class Outcome : std::uint8_t { kNotExecuted, kUnknown };

  // The entry that is applied next is this batch: `open` comes for each of its commands.
  virtual void batch_begins(const Batch& batch) = 0;
  virtual void batch_applied(const Batch& batch) = 0;
  // It will not be applied as this node's own.
  virtual void batch_lost(const Batch& batch, Outcome outcome) = 0;
  // Another term's first entry was applied: nobody waits in the state any more.
  virtual void term_began() = 0;
  virtual void settings_changed() = 0;
  // What the log had when this node started is applied. Said again at each entry.
  virtual void caught_up() = 0;
  // By a snapshot. What happened up to there was told to nobody.
  virtual void state_replaced() = 0;
  // True if more is to be saved than the snapshot: then `Group::saved` follows.
  [[nodiscard]] virtual bool snapshot_taken(const std::optional<Error>& error) = 0;
  virtual void saved(const std::optional<Error>& error) = 0;
  // A piece of an RDB file is made.
  virtual void dumped(const BulkDone& done) = 0;
};

// One Raft group on this node: the log, the state, and what joins them: group commit, read rounds, the clock that
// decides expiry, snapshots, the audit, eviction. It knows its clients by GroupClients only.
class Group final : public Snapshots::Node {
 public:
  using Arguments = std::span<const std::string_view>;
  using Outcome = GroupClients::Outcome;

  static constexpr std::uint64_t kDoubtAfter_us = 2'000'000;

  // All outlive this. `now` is set by whoever drives the node.
  Group(const Settings& settings, Host& host, Peers& peers, GroupClients& clients, Statistics& statistics,
        Timings& timings, const Self& self, Time& now, std::uint64_t seed);

  // group.cc
  // What the directory had; then, once the cluster is known, Raft.
  void restore(Recovered& recovered);
  void start(const wal::Identity& identity);
  // An input for Raft, and at once all that follows from it but what has to wait for the end of a command. For what
  // comes up while that is done there is `tell_raft`, and `feed_later` in the same turn.
  void feed(raft::Input input);
  void feed_later();
  void advance();
  void disk_done(DiskDone done);
  void bulk_done(BulkDone done);
  void bulk_frame(std::uint64_t from, const SharedBytes& frame);
  // What SAVE promises is on the disk, or failed.
  void saved(const std::optional<Error>& error);
  void receive(raft::Envelope envelope);
  // Memory of expired keys and detached values, in slices.
  void expire();
  void take_snapshots(bool hurry);
  void serve_archive();
  // What every member understands, for the next entry.
  [[nodiscard]] std::uint8_t feature_level() const;
  // What this node tells the others of itself; of its memory and disk, as they were when they were looked at last.
  [[nodiscard]] PeerStatus status();
  void look_at_process() { process_ = host_.process(); }
  // Serves peers and the disk for so long, and applies nothing.
  void sleep(std::uint64_t microseconds);
  // When there is something to do again, and whether there is now.
  [[nodiscard]] std::uint64_t next_step_us() const;
  [[nodiscard]] bool work_is_left();
  // Everything that was proposed here is applied.
  [[nodiscard]] bool settled() const;

  // leading.cc
  // What Raft said about roles since then, for whoever drives the node to act upon between two entries.
  struct News {
    bool role = false;
    bool leads = false;
    bool configuration = false;
  };
  [[nodiscard]] News& news() { return news_; }
  // Another node leads, or none. True if this one did until now.
  bool follow();
  // The first entry of this node's term.
  void lead();
  // This node founds the cluster: its settings and users are the first.
  void found() { founding_ = true; }
  [[nodiscard]] bool founding() const { return founding_; }
  void seed_if_founding();
  // This node has proposed the cluster's first settings and users, in the last term in which it led.
  [[nodiscard]] bool seeded() const { return seeding_; }
  // This node was removed, and only says so from now on.
  void leave() { removed_ = true; }
  [[nodiscard]] bool removed() const { return removed_; }
  [[nodiscard]] bool raft_leads() const;
  // Raft leads and the term's first entry is on its way: commands may be proposed.
  [[nodiscard]] bool leading() const;
  // Another node leads.
  [[nodiscard]] bool leader_known() const;
  [[nodiscard]] std::optional<MemberAddress> leader_address() const;
  [[nodiscard]] std::uint64_t stepped_down_us() const { return stepped_down_us_; }

  // proposing.cc
  // The one way into the log. The command joins the open batch, whose number is returned; a larger one of the node's
  // own goes in pieces. With a `writer` it fits into an entry, and that client gets the reply.
  std::uint64_t log(const CommandHeader& header, Arguments arguments, SessionId writer = kNoSession);
  std::uint64_t log(commands::CommandId id, const std::vector<std::string>& words);
  // For how many of its kind fit into an entry.
  void command_took(commands::CommandId id, std::uint64_t ns) { pipeline_.applied(id, ns); }
  [[nodiscard]] std::uint64_t open_batch() const { return pipeline_.open_number(); }
  // An entry for its clock alone, for which this client's read waits.
  std::uint64_t want_entry(SessionId reader) { return pipeline_.want_entry(reader); }
  // Own batches up to this one are applied or lost.
  [[nodiscard]] std::uint64_t resolved_batch() const { return resolved_batch_; }
  [[nodiscard]] bool room_for(std::size_t size) const;
  [[nodiscard]] bool may_close() const;
  [[nodiscard]] bool takes_writes() const { return log_.takes_writes(); }
  [[nodiscard]] bool disk_full() const { return log_.disk_full(); }
  // Closes what is due, and asks Raft for the next round of reads.
  void close_due_batches();
  void refuse_batches();
  void doubt_old_batches();

  // applying.cc
  void apply_committed();
  // Tells Raft and the leader how far this node has come.
  void acknowledge();
  [[nodiscard]] bool applying() const { return applying_; }
  // Gets this node past a command that crashes it. Call it once in each turn.
  void recover_from_poison();
  [[nodiscard]] PoisonRecovery& poison() { return poison_; }
  [[nodiscard]] const PoisonRecovery& poison() const { return poison_; }
  // This node applies nothing further and serves no data, because the next entry crashes it.
  [[nodiscard]] bool halted() const { return poison_.halted(); }
  // Inside a step of Raft.
  [[nodiscard]] bool feeding() const { return feeding_; }

  // Reads
  [[nodiscard]] ReadRounds& reads() { return reads_; }
  [[nodiscard]] const ReadRounds& reads() const { return reads_; }
  // Of the leader's clock where this node leads, else of the newest entry.
  [[nodiscard]] std::uint64_t clock_ms() { return leading() ? clock_.read_ms(now_) : state_.store()->clock_ms(); }
  [[nodiscard]] std::uint64_t next_seed() { return random_.next(); }

  // What follows from the settings that the state has.
  void adopt_settings();

  // memory_limit.cc
  void adopt_memory_settings();
  void make_room(std::uint64_t wanted = 0);
  // Nothing is evicted during CLIENT PAUSE.
  void pause_writes(bool paused) { writes_paused_ = paused; }
  [[nodiscard]] const commands::MemoryLimit& memory_limit() const { return eviction_.limit(); }
  [[nodiscard]] bool limits_memory() const { return eviction_.limits() && leading(); }
  [[nodiscard]] bool lacks_memory() const;
  // Whether a write fits beside those in flight. `unproposed`: the bytes of admitted writes that are in no batch yet.
  [[nodiscard]] bool has_memory_for(const commands::MemoryDemand& demand, std::uint64_t unproposed) const;
  // Evicts for a write of `bytes` that does not fit, and decides what happens to the write.
  enum class Admission : std::uint8_t { kPropose, kWait, kRefuse };
  [[nodiscard]] Admission admit(std::uint64_t bytes, std::uint64_t unproposed);
  // Call it before an open-ended write is logged. `uncharged`: the bytes of ordinary writes in the same transaction.
  void grant_memory(std::uint64_t uncharged);
  void reserve_memory(std::uint64_t batch, const commands::MemoryDemand& demand) { reservations_.add(batch, demand); }

  // comparing.cc
  void audit();
  void audit_reported(std::uint64_t node, std::uint64_t index, std::string digest);
  [[nodiscard]] Audit& audits() { return audit_; }
  // This node's state is not the majority's: nothing is applied and nobody served any more.
  [[nodiscard]] bool condemned() const { return condemned_; }
  [[nodiscard]] bool condemned_durably() const { return condemned_durably_; }  // and its next start knows

  // timekeeping.cc, changed_defaults.cc
  void heard(std::uint64_t node, const PeerStatus& status);
  void forget_clock(std::uint64_t node) { clock_.forget_peer(node); }
  void follow_wall_clocks();
  void renew_defaults();

  [[nodiscard]] const raft::Raft* raft() const { return log_.raft(); }  // none before the cluster is formed
  [[nodiscard]] StateMachine& state() { return state_; }
  [[nodiscard]] ReplicatedLog& replicated_log() { return log_; }
  [[nodiscard]] const ReplicatedLog& replicated_log() const { return log_; }
  [[nodiscard]] Snapshots& snapshots() { return snapshots_; }
  void set_active_expire(bool on) { active_expire_ = on; }
  // What was due when this node started is not freed yet: nobody is told of it.
  [[nodiscard]] bool expires_quietly() const { return expiry_is_quiet_; }

  // Snapshots::Node
  [[nodiscard]] store::Store& live_store() override { return *state_.store(); }
  [[nodiscard]] const Fragments& live_fragments() const override { return state_.fragments(); }
  [[nodiscard]] raft::SnapshotMetadata present_state() const override;
  void tell_raft(raft::Input input) override { later_.push_back(std::move(input)); }
  bool send_bulk(std::uint64_t to, std::string header, SharedBytes bytes) override {
    return peers_.send_bulk(to, std::move(header), std::move(bytes));
  }
  void snapshot_over(const std::optional<Error>& error) override;
  [[nodiscard]] bool may_fetch(raft::LogIndex index, raft::Term term) const override;

 private:
  void act_upon(const raft::Output& said);
  void send(const raft::Envelope& envelope);
  void loaded(DiskDone done);

  void seed_users();
  [[nodiscard]] PayloadHeader own_header();
  [[nodiscard]] bool holds_term() const { return serving_leader_ && raft_leads() && !condemned_; }
  [[nodiscard]] bool leader_serves() const;
  void begin_term(const raft::Entry& entry);
  [[nodiscard]] std::size_t voters() const;

  void forget_memory_plans();
  [[nodiscard]] bool eviction_is_suspended() const { return writes_paused_ || !may_close(); }

  [[nodiscard]] bool walk_lags() const;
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

  void report_digest(const StateMachine::Effects::Digest& found);
  void follow_verdict(const StateMachine::Effects::Verdict& decided);
  void start_anew(const std::string& why);

  void recall_clocks(const std::vector<raft::Entry>& entries);
  void note_clock(const raft::Entry& entry);
  void note_clock(std::uint64_t clock_ms) { last_clock_ms_ = std::max(last_clock_ms_, clock_ms); }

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
  ReplicatedLog log_;  // a pump inside a long command adds to what is committed; only apply_committed takes from it
  Pipeline pipeline_;
  ReadRounds reads_;
  LogicalClock clock_;
  Snapshots snapshots_;
  ArchiveLink archive_link_{reads_, snapshots_};
  Eviction eviction_;
  Reservations reservations_;
  std::optional<std::int64_t> granted_ceiling_;  // of the memory budget, as this leader logged it last
  bool writes_paused_ = false;
  Audit audit_;
  PoisonRecovery poison_{host_, peers_, state_, log_};
  local::ProcessView process_;  // as it was looked at last

  bool feeding_ = false;
  std::vector<raft::Input> later_;  // what came up while an output was carried out
  News news_;
  bool serving_leader_ = false;  // leads as far as clients are concerned
  std::uint64_t stepped_down_us_ = 0;
  bool founding_ = false;  // this node founds the cluster and has not led yet
  bool seeding_ = false;   // leading, it has proposed the settings and users that the cluster begins with
  bool removed_ = false;   // from its cluster
  bool condemned_ = false;
  bool condemned_durably_ = false;

  bool applying_ = false;
  bool installing_ = false;           // a received snapshot is to be swapped in between two entries
  std::uint64_t resolved_batch_ = 0;  // own batches up to this one are applied or lost
  std::uint64_t last_clock_ms_ = 0;   // newest clock in an entry that was proposed here or applied
  bool active_expire_ = true;
  bool expiry_is_quiet_ = true;
  bool more_is_due_ = false;  // keys whose deadline has passed are left for the next turn
  std::uint64_t last_expiry_entry_us_ = 0;
  std::uint64_t wall_clocks_asked_us_ = 0;
  std::uint64_t defaults_seen_us_ = 0;
};

}  // namespace redraft::replica
