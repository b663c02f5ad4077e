#include <algorithm>
#include <utility>

#include "base/crc32c.h"
#include "server/replica/group/group.h"
#include "server/replica/group/pieces.h"
#include "server/replica/slice.h"
#include "server/replica/state/connection_id.h"
#include "server/replica/state/password_hash.h"

// Turns commands into entries. Every command that a node wants to log passes through `log`, joins the open batch, and
// is proposed when that batch is closed.

namespace redraft::replica {

std::uint64_t Group::log(const CommandHeader& header, Arguments arguments, SessionId writer) {
  if (header.id == commands::CommandId::kSetSetting) return log_settings(header, arguments, writer);
  return log_unchanged(header, arguments, writer);
}

// Keeps the password of requirepass out of the log.
std::uint64_t Group::log_settings(const CommandHeader& header, Arguments arguments, SessionId writer) {
  std::vector<std::string> words(arguments.begin(), arguments.end());
  for (std::size_t i = 1; i + 1 < words.size(); i += 2) {
    if (words[i] == "requirepass") words[i + 1] = local::hashed_requirepass(words[i + 1]);
  }
  return log_unchanged(header, std::vector<std::string_view>(words.begin(), words.end()), writer);
}

std::uint64_t Group::log_unchanged(const CommandHeader& header, Arguments arguments, SessionId writer) {
  const std::size_t size = encoded_size(header, arguments);
  if (writer != kNoSession || Pipeline::fits(size)) return pipeline_.add(writer, header, arguments, size);
  // An internal command has no client to apply backpressure to, so all of its fragments are added at once. The batch
  // number identifies the command, because no two fragmented internal commands begin in the same batch.
  const std::uint64_t connection = ConnectionId{static_cast<std::uint32_t>(self_.boot), 0}.in_log();
  Pieces pieces(host_, connection, pipeline_.open_number(), header, arguments);
  std::uint64_t batch = 0;
  while (!pieces.empty()) {
    const Pieces::Piece piece = pieces.take();
    batch = pipeline_.add(kNoSession, piece.header, piece.arguments, encoded_size(piece.header, piece.arguments));
  }
  return batch;
}

std::uint64_t Group::log(commands::CommandId id, const std::vector<std::string>& words) {
  const std::vector<std::string_view> arguments(words.begin(), words.end());
  return log({.id = id}, arguments);
}

void Group::log_deferred(const CommandHeader& header, Arguments arguments, std::uint64_t delay_us) {
  if (const std::size_t size = encoded_size(header, arguments); Pipeline::fits(size)) {
    pipeline_.add(kNoSession, header, arguments, size, delay_us == 0 ? 0 : now_.monotonic_us + delay_us);
  } else {
    log(header, arguments);
  }
}

// Returns true if a snapshot's disk is too slow and the old data that it needs have piled up. No changes are applied
// meanwhile.
bool Group::snapshot_iteration_lags() const {
  if (!snapshots_.taking()) return false;
  const store::Store& store = *state_.store();
  return store.walked_ahead() > machine_memory_.buffer_bytes() ||
         store.abandoned_bytes() > machine_memory_.budget() / 8 ||
         (store.walking() && !serving_leader_ &&
          (machine_memory_.free_budget() == 0 || machine_memory_.is_exhausted()));
}

// Returns true if a write of `size` bytes fits within the limit on uncommitted bytes. With nothing uncommitted, a write
// of any size is admitted (pitfall B8). Uncommitted entries of earlier leaders count too, so Raft never refuses an
// admitted batch because of its own limit. No write is admitted while a snapshot needs the memory or the log's space.
bool Group::room_for(std::size_t size) const {
  if (snapshots_.taking() && (snapshot_iteration_lags() || snapshots_.holds_writes(unapplied_bytes()))) return false;
  const std::size_t raft_bytes = raft() == nullptr ? 0 : raft()->uncommitted_bytes();
  const std::size_t uncommitted = std::max(pipeline_.in_flight_bytes(), raft_bytes);
  if (uncommitted == 0 && !pipeline_.any_full()) return true;
  return pipeline_.open_size() + uncommitted + size <= log_.queued_bytes_max();
}

// Raft accepts no proposals during a leadership transfer, so the open batch waits. If the transfer succeeds, its
// commands are redirected; if the transfer fails, it is proposed.
bool Group::may_close() const {
  return leading() && raft()->transfer_target().value == 0;
}

// Returns true if Raft's limit on uncommitted bytes allows the next batch. Client writes always fit, because room_for
// bounds them. Internal commands bypass room_for and may have to wait.
bool Group::raft_has_room() const {
  const std::size_t uncommitted = raft()->uncommitted_bytes();
  return uncommitted == 0 || uncommitted + pipeline_.next_bytes() <= raft()->config().uncommitted_bytes_max;
}

// Closes the full batches or, if there are none, the open one.
void Group::close_batches() {
  close_batch();
  while (pipeline_.any_full() && may_close() && raft_has_room()) {
    host_.pump();
    close_batch();
  }
}

void Group::close_batch() {
  // Refresh the time: if this process was paused during the event loop iteration, the TTLs of the commands that it read
  // after the pause must not count from before the pause.
  now_.monotonic_us = std::max(now_.monotonic_us, host_.monotonic_us());
  PayloadHeader header;
  header.feature_level = feature_level();
  header.clock_ms = leading() ? clock_.read_ms(now_) : logged_clock_.newest_ms();
  header.seed = next_seed();
  header.node = self_.node;
  Batch batch = pipeline_.close(header, now_.monotonic_us);
  const std::uint32_t crc = crc32c(batch.payload.view());
  feed(raft::Propose{raft::EntryType::kCommand, crc, batch.payload});
  ensure(log_.output().proposal.has_value(), "Raft accepts or refuses a proposal in the same step");
  if (log_.output().proposal->status != raft::ProposalStatus::kAccepted) {
    // The batch never entered any log, so it was definitely not executed.
    lose_batch(std::move(batch), Outcome::kNotExecuted);
    return;
  }
  ++statistics_.batches.total;
  statistics_.batched_commands.total += batch.writers.size();
  note_logged(header);
  batch.index = log_.output().proposal->index;
  batch.term = log_.output().proposal->term;
  // In-flight batches at or after this index are from an earlier term and were truncated by another leader. Their
  // outcome is unknown: this batch replaces them here, but another node may still have them and become the leader.
  while (!pipeline_.in_flight().empty() && pipeline_.in_flight().back().index >= batch.index) {
    lose_batch(pipeline_.take_newest(), Outcome::kUnknown);
  }
  pipeline_.proposed(std::move(batch));
}

void Group::close_due_batches() {
  // A ReadIndex round piggybacks on the AppendEntries if one is about to be sent; otherwise it is sent alone.
  const bool closing = may_close() && raft_has_room() && pipeline_.should_close(now_.monotonic_us);
  const bool round = begin_read_round(closing);
  if (closing) close_batches();
  if (closing && round) feed(raft::Flush{});
}

bool Group::begin_read_round(bool hold) {
  if (raft() == nullptr) return false;
  const std::uint64_t round = reads_.begin(now_.monotonic_us);
  if (round == 0) return false;
  // Read the clock now, after all of the round's requests have arrived, instead of using the time at which the
  // iteration began (pitfall C4).
  const bool leases = raft()->config().lease_us != 0 && settings_.values().read_mode == ReadMode::kLease;
  feed(raft::ReadIndex{.id = raft::ReadId{round}, .hold = hold, .now_us = leases ? host_.monotonic_us() : 0});
  if (!log_.output().reads.empty() && log_.output().reads.front().by_lease) return false;
  ++statistics_.read_rounds.total;
  return true;
}

// Returns true if the batches that this node collected while it was the leader should be refused now. Their clients are
// to be redirected, so the batches wait until a new leader is known, for at most leaderless-wait. After a leadership
// transfer, the new leader is known almost at once.
bool Group::batches_are_refused() const {
  if (raft_leads() || pipeline_.empty()) return false;
  const bool may_follow = raft() != nullptr && !removed_ && !diverged();
  const std::uint64_t wait_us = std::uint64_t{settings_.values().leaderless_wait_ms} * 1000;
  return !may_follow || leader_known() || now_.monotonic_us >= stepped_down_us_ + wait_us;
}

void Group::refuse_batches() {
  const Slice slice(host_);
  while (batches_are_refused() && !slice.over()) {
    close_batch();  // Raft refuses the proposal, so the batch is reported as not executed
    host_.pump();
  }
}

// Gives up a batch that will not be applied as this node's own. Each writer gets its reply in the order of its
// commands.
void Group::lose_batch(Batch batch, Outcome outcome) {
  // A batch that Raft refused may be newer than others still in flight, which must not be marked as resolved.
  const bool oldest = pipeline_.in_flight().empty() || pipeline_.in_flight().front().number > batch.number;
  if (oldest) resolved_batch_ = batch.number;
  clients_.batch_lost(batch, outcome);
  pipeline_.recycle(std::move(batch));
}

// After a step-down, batches that are not resolved within kDoubtAfter_us are reported as in doubt and forgotten. If
// such an entry commits after all, it is applied like an entry from another node.
void Group::time_out_batches() {
  log_.watch_progress(leading(), now_);
  // A leader that takes no writes (its disk is full, for example) also times out its batches: it still serves reads,
  // but cannot tell when its proposals will commit.
  if (leading() && log_.takes_writes()) return;
  const std::uint64_t since_us = leading() ? log_.refusing_writes_since_us() : stepped_down_us_;
  if (now_.monotonic_us < since_us + kDoubtAfter_us) return;
  const Slice slice(host_);
  while (!pipeline_.in_flight().empty() && !slice.over()) {
    if (pipeline_.in_flight().front().index <= raft()->commit_index()) return;  // about to be applied
    lose_batch(pipeline_.take_oldest(), Outcome::kUnknown);
    host_.pump();
  }
}

}  // namespace redraft::replica
