#include <algorithm>
#include <utility>

#include "base/crc32c.h"
#include "server/replica/group/group.h"
#include "server/replica/group/pieces.h"
#include "server/replica/slice.h"
#include "server/replica/state/connection_id.h"

// From commands to entries: everything that a node wants in the log comes through `log`, gathers in the open batch, and
// leaves when that is closed.

namespace redraft::replica {
namespace {

constexpr std::size_t kWalkedAheadMax = std::size_t{64} << 20;

}  // namespace

std::uint64_t Group::log(const CommandHeader& header, Arguments arguments, SessionId writer) {
  if (writer != kNoSession || Pipeline::fits(encoded_size(header, arguments))) {
    return pipeline_.add(writer, header, arguments);
  }
  // Nobody could hold it back, so all of it joins the batches at once; no two such commands begin in the same one.
  const std::uint64_t connection = ConnectionId{static_cast<std::uint32_t>(self_.boot), 0}.in_log();
  Pieces pieces(host_, connection, pipeline_.open_number(), header, arguments);
  std::uint64_t batch = 0;
  while (!pieces.empty()) {
    const Pieces::Piece piece = pieces.take();
    batch = pipeline_.add(kNoSession, piece.header, piece.arguments);
  }
  return batch;
}

std::uint64_t Group::log(commands::CommandId id, const std::vector<std::string>& words) {
  const std::vector<std::string_view> arguments(words.begin(), words.end());
  return log({.id = id}, arguments);
}

// A snapshot whose disk lags must not pile up copies of what changes: nothing is changed meanwhile.
bool Group::walk_lags() const {
  return state_.store() != nullptr && state_.store()->walked_ahead() > kWalkedAheadMax;
}

// The first is admitted whatever its size (pitfall B8). What earlier leaders left uncommitted counts too: within this
// bound Raft never refuses a batch for its own.
bool Group::room_for(std::size_t size) const {
  if (walk_lags()) return false;
  const std::size_t raft_bytes = raft() == nullptr ? 0 : raft()->uncommitted_bytes();
  const std::size_t uncommitted = std::max(pipeline_.in_flight_bytes(), raft_bytes);
  if (uncommitted == 0 && !pipeline_.any_full()) return true;
  return pipeline_.open_size() + uncommitted + size <= settings_.values().client_memory_max;
}

// While leadership is being handed over Raft takes no proposals: the open batch waits until that has succeeded, and its
// commands are redirected, or has failed, and it goes on.
bool Group::may_close() const {
  return leading() && raft()->transfer_target().value == 0;
}

// Within the bound that clients keep (room_for) it always has. What nobody could hold back waits for it here.
bool Group::raft_has_room() const {
  const std::size_t uncommitted = raft()->uncommitted_bytes();
  return uncommitted == 0 || uncommitted + pipeline_.next_bytes() <= raft()->config().uncommitted_bytes_max;
}

// The full ones, or else the open one.
void Group::close_batches() {
  close_batch();
  while (pipeline_.any_full() && may_close() && raft_has_room()) {
    host_.pump();
    close_batch();
  }
}

void Group::close_batch() {
  // Commands that were read after this process had been stopped in mid-turn live from now on.
  now_.monotonic_us = std::max(now_.monotonic_us, host_.monotonic_us());
  PayloadHeader header;
  header.feature_level = feature_level();
  header.clock_ms = leading() ? clock_.read_ms(now_) : last_clock_ms_;
  header.seed = next_seed();
  header.node = self_.node;
  Batch batch = pipeline_.close(header, now_.monotonic_us);
  const std::uint32_t crc = crc32c(batch.payload.view());
  feed(raft::Propose{raft::EntryType::kCommand, crc, batch.payload});
  ensure(log_.said().proposal.has_value(), "a proposal is answered in its own step");
  if (log_.said().proposal->status != raft::ProposalStatus::kAccepted) {
    // Never in any log: a definite answer.
    lose_batch(std::move(batch), Outcome::kNotExecuted);
    return;
  }
  ++statistics_.batches.total;
  statistics_.batched_commands.total += batch.writers.size();
  note_clock(header.clock_ms);
  batch.index = log_.said().proposal->index;
  batch.term = log_.said().proposal->term;
  // What this node proposed in an earlier term, and another leader's log cut off again since: this batch takes its
  // place here, but another node may still have it and lead with it.
  while (!pipeline_.in_flight().empty() && pipeline_.in_flight().back().index >= batch.index) {
    lose_batch(pipeline_.take_newest(), Outcome::kUnknown);
  }
  pipeline_.proposed(std::move(batch));
}

void Group::close_due_batches() {
  // A read round rides on the append that leaves anyway, else it goes alone.
  const bool closing = may_close() && raft_has_room() && pipeline_.should_close(now_.monotonic_us);
  const bool round = begin_read_round(closing);
  if (closing) close_batches();
  if (closing && round) feed(raft::Flush{});
}

bool Group::begin_read_round(bool hold) {
  if (raft() == nullptr) return false;
  const std::uint64_t round = reads_.begin();
  if (round == 0) return false;
  // All its requests have come, so the clock is read now and not taken from the turn's begin (pitfall C4).
  const bool leases = raft()->config().lease_us != 0 && settings_.values().read_mode == ReadMode::kLease;
  feed(raft::ReadIndex{.id = raft::ReadId{round}, .hold = hold, .now_us = leases ? host_.monotonic_us() : 0});
  if (!log_.said().reads.empty() && log_.said().reads.front().by_lease) return false;
  ++statistics_.read_rounds.total;
  return true;
}

// What gathered while this node led. Its clients are told who leads now, so it waits for that as long as new commands
// do: after a hand-over it is a moment.
bool Group::batches_are_refused() const {
  if (raft_leads() || pipeline_.empty()) return false;
  const bool may_follow = raft() != nullptr && !removed_ && !condemned_;
  const std::uint64_t wait_us = std::uint64_t{settings_.values().leaderless_wait_ms} * 1000;
  return !may_follow || leader_known() || now_.monotonic_us >= stepped_down_us_ + wait_us;
}

void Group::refuse_batches() {
  const Slice slice(host_);
  while (batches_are_refused() && !slice.over()) {
    close_batch();  // Raft refuses it
    host_.pump();
  }
}

// The batch will not be applied here as this node's own. Every writer gets its answer in its turn.
void Group::lose_batch(Batch batch, Outcome outcome) {
  // One that Raft refused may have older ones in flight, which are not resolved by this.
  const bool oldest = pipeline_.in_flight().empty() || pipeline_.in_flight().front().number > batch.number;
  if (oldest) resolved_batch_ = batch.number;
  clients_.batch_lost(batch, outcome);
  pipeline_.recycle(std::move(batch));
}

// After a step-down: what is not resolved within the bound is in doubt. Its batch is forgotten; should the entry commit
// after all, it is applied like anybody's.
void Group::doubt_old_batches() {
  log_.watch_progress(leading(), now_);
  // A leader whose disk is full goes on answering reads, and cannot say either when what it proposed will commit.
  if (leading() && log_.takes_writes()) return;
  const std::uint64_t since_us = leading() ? log_.refuses_since_us() : stepped_down_us_;
  if (now_.monotonic_us < since_us + kDoubtAfter_us) return;
  const Slice slice(host_);
  while (!pipeline_.in_flight().empty() && !slice.over()) {
    if (pipeline_.in_flight().front().index <= raft()->commit_index()) return;  // about to be applied
    lose_batch(pipeline_.take_oldest(), Outcome::kUnknown);
    host_.pump();
  }
}

}  // namespace redraft::replica
