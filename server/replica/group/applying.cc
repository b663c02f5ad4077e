#include <fmt/core.h>

#include <algorithm>

#include "base/crc32c.h"
#include "base/planted.h"
#include "server/replica/group/group.h"
#include "server/replica/slice.h"

// Passes committed entries to the state machine in log order. This node's private knowledge of its own batches (which
// clients sent the commands) only decides where the replies go.
//
// An event loop iteration applies entries until its time slice is used up. Committed entries may therefore remain
// unapplied between iterations, and only `StateMachine::applied` tells which entries the store reflects.

namespace redraft::replica {

void Group::apply_committed() {
  if (applying_) return;  // re-entered from a yield inside apply: the outer call applies the new entries
  applying_ = true;
  const Slice slice(host_);
  while (!diverged() && (installing_ || may_apply())) {
    if (installing_) {
      swap_in_snapshot();
      continue;
    }
    apply(log_.committed().take());
    if (slice.over()) break;
    if (log_.committed().ready()) host_.pump();
  }
  applying_ = false;
}

bool Group::may_apply() {
  return log_.committed().ready() && !lacks_keys() && !snapshot_iteration_lags() &&
         poison_.admits(log_.committed().front());
}

void Group::recover_from_poison() {
  if (raft() == nullptr || removed_) return;
  const PoisonRecovery::Actions actions = poison_.turn(now_);
  if (actions.propose && !installing_) propose_skip(*actions.propose);
  if (actions.fetch_from != 0) snapshots_.fetch(actions.fetch_from, raft::LogIndex{poison_.halted_at().index});
  if (actions.transfer_to != 0) feed(raft::TransferLeadership{raft::NodeId{actions.transfer_to}});
}

// If Raft refuses the proposal, the next event loop iteration decides again.
void Group::propose_skip(const SkipDecision& decision) {
  raft::Entry entry;
  entry.type = raft::EntryType::kCommand;
  entry.payload = decision.to_payload(own_header());
  feed(raft::Propose{entry.type, crc32c(entry.payload.view()), entry.payload});
  const raft::Proposal& proposal = log_.output().proposal.value();
  if (proposal.status != raft::ProposalStatus::kAccepted) return;
  entry.index = proposal.index;
  entry.term = proposal.term;
  poison_.proposed(entry);
}

void Group::acknowledge() {
  log_.limit_queues(machine_memory_.queue_bytes());
  if (raft() != nullptr && state_.applied() > raft()->applied_index()) feed(raft::Applied{state_.applied()});
  log_.release_held_ack();
  log_.read_backlog();
}

void Group::apply(const raft::Entry& entry) {
  Batch mine;
  const bool own = take_own_batch(entry, mine);
  if (own) timings_.stage(local::LatencyMonitor::Stage::kCommit, now_.monotonic_us - mine.proposed_us, now_.wall_ms);
  const std::uint64_t begin_ns = host_.measure_ns();
  const std::int64_t charged = state_.memory_budget().charged();
  if (own) clients_.batch_begins(mine);
  if (entry.type == raft::EntryType::kConfiguration) {
    state_.apply(entry, nullptr);
    // The change is committed. membership.cc now notifies removed members and replies to the client that requested it.
    raft_changes_.configuration = true;
  } else {
    apply_commands(entry);
  }
  if (own) {
    resolved_batch_ = mine.number;
    memory_.batch_applied(mine.number, state_.memory_budget().charged() - charged);
    clients_.batch_applied(mine);
    pipeline_.recycle(std::move(mine));
  }
  if (has_replayed_log()) clients_.caught_up();
  snapshots_.applied(entry.payload.size());
  timings_.stage(local::LatencyMonitor::Stage::kApply, (host_.measure_ns() - begin_ns) / 1000, now_.wall_ms);
}

void Group::apply_commands(const raft::Entry& entry) {
  Result<Payload> payload = read_payload(entry.payload.view());
  ensure(payload.ok(), "a committed entry has a payload that this version can read");
  note_logged(payload->header);
  if (planted::is(planted::Bug::kLocalClock)) payload->header.clock_ms = now_.wall_ms;
  if (planted::is(planted::Bug::kLocalRandom)) payload->header.seed += self_.node;
  const std::uint64_t changes_before = state_.store()->change_count();
  machine_memory_.note_growth(entry.payload.size());
  StateMachine::Effects& effects = state_.apply(entry, &*payload, poison_.skips_in(entry));
  memory_.data_limit().note_applied(state_.replaying() || payload->header.node != self_.node);
  for (StateMachine::Effects::Skipped& skipped : effects.skipped) poison_.skipped(std::move(skipped));
  statistics_.changes_since_save += state_.store()->change_count() - changes_before;
  statistics_.evicted_scripts += state_.store()->scripts().take_evicted_count();
  statistics_.evicted_keys += effects.evicted_keys;
  if (payload->header.node == self_.node) memory_.evictions_applied(effects.evicted_bytes);
  if (effects.new_settings) adopt_settings();
  for (const StateMachine::Effects::Digest& digest : effects.digests) {
    if (!poison_.distrusts_state()) check_.report_digest(digest, raft_leads(), now_);
  }
  for (const StateMachine::Effects::Verdict& verdict : effects.verdicts) check_.apply_verdict(verdict, now_);
  if (entry.type == raft::EntryType::kTermStart) begin_term(entry);
}

// If `entry` is this node's oldest in-flight batch, moves that batch to `mine` and returns true. A committed entry of
// another term at the batch's index proves that the batch was never executed and never will be (architecture, "Outcome
// of a proposed write"; pitfall B10).
bool Group::take_own_batch(const raft::Entry& entry, Batch& mine) {
  while (!pipeline_.in_flight().empty() && pipeline_.in_flight().front().index <= entry.index) {
    Batch batch = pipeline_.take_oldest();
    if (batch.index == entry.index && batch.term == entry.term) {
      mine = std::move(batch);
      return true;
    }
    lose_batch(std::move(batch), Outcome::kNotExecuted);
  }
  return false;
}

// Replaces the live state with the received snapshot, between two entries. This node's proposals up to the snapshot's
// index have an unknown outcome, because the snapshot does not say whose commands it contains.
void Group::swap_in_snapshot() {
  installing_ = false;
  if (snapshots_.must_load_keys(state_.applied())) return make_way_for_snapshot();
  std::unique_ptr<LoadedSnapshot> loaded = snapshots_.take_installed();
  ensure(loaded != nullptr, "a snapshot that Raft installed was loaded before");
  if (loaded->metadata.index <= state_.applied()) return;
  snapshots_.drop_walk();
  while (!pipeline_.in_flight().empty() && pipeline_.in_flight().front().index <= loaded->metadata.index) {
    lose_batch(pipeline_.take_oldest(), Outcome::kUnknown);
  }
  // Freeing the old state can take seconds, so it is handed to the bulk thread.
  BulkRequest discard{.kind = BulkRequest::Kind::kFreeStore};
  discard.old_store = state_.become(std::move(loaded->store), std::move(loaded->fragments), loaded->metadata.index,
                                    loaded->metadata.term);
  host_.submit(std::move(discard));
  snapshots_.swapped_in(loaded->metadata);
  check_.audit().forget_digests();
  logged_clock_.note(state_.store()->clock_ms());  // `note` ignores the snapshot's clock if it is older
  level_.note(state_.applied_level());
  log_.committed().drop_up_to(state_.applied());
  memory_.data_limit().note_applied(true);
  adopt_settings();
  clients_.state_replaced();
  host_.log(LogLevel::kNotice, fmt::format("Installed the snapshot at index {}", state_.applied().value));
}

// The machine cannot hold the snapshot beside the old data. The snapshot is verified and durable, so the old keys can
// go.
void Group::make_way_for_snapshot() {
  if (lacks_keys()) return;
  host_.log(LogLevel::kNotice,
            "Dropping this node's old keys before it loads the snapshot, since both do not fit into memory");
  snapshots_.await_keys();
  state_.store()->end_walk();
  snapshots_.drop_walk();
  state_.store()->flush_all();
  state_.store()->drop_staged();
  clients_.state_replaced();
}

void Group::adopt_settings() {
  memory_.adopt_settings();
  clients_.settings_changed();
}

}  // namespace redraft::replica
