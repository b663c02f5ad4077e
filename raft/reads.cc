// Linearizable reads without log entries: thesis 6.4 and 6.4.1.
#include <algorithm>
#include <iterator>
#include <limits>

#include "base/check.h"
#include "base/planted.h"
#include "raft/quorum.h"
#include "raft/raft.h"

namespace redraft::raft {

void Raft::on(ReadIndex& read) {
  if (is_leader() && read.now_us != 0 && lease_holds(read.now_us)) {
    // Nobody else has led up to that moment, so nobody has committed more than we know of.
    out_->reads.push_back({read.id, commit_index_, true});
  } else if (is_leader()) {
    waiting_reads_.push_back({NodeId{}, read.id});
    start_round();
    round_held_ = read.hold;
  } else if (leader_.value != 0) {
    waiting_reads_.push_back({NodeId{}, read.id});
    if (!read.hold) forward_reads();
  } else {
    out_->lost_reads.push_back(read.id);
  }
}

void Raft::on(ConfirmMark& confirm) {
  if (is_leader() || leader_.value == 0 || confirm.mark == 0 || !may_confirm_leader()) return;
  send(leader_, ReadIndexRequest{hard_state_.term, ReadId{}, true, confirm.mark});
  if (!planted::is(planted::Bug::kMarkConfirmedInOldTerm)) return;
  for (const Member& member : configuration().members()) {
    if (member.id == config_.id || member.id == leader_) continue;
    send(member.id, ReadIndexRequest{Term{hard_state_.term.value - 1}, ReadId{}, true, confirm.mark});
  }
}

void Raft::on(OverlapReads& overlap) {
  overlap_reads_ = overlap.allowed;
}

// Makes the waiting reads part of a round that begins now.
void Raft::begin_reads(std::uint64_t round, LogIndex index) {
  for (const WaitingRead& read : waiting_reads_) round_reads_.push_back({read.from, read.id, round, index});
  waiting_reads_.clear();
}

// Reads that cannot begin a round now share the next one. The index is the commit index when the round starts, which is
// not before any of its reads arrived and not before an entry of this term is committed: before that, the leader does
// not know what its predecessors committed (pitfalls C1, C6).
void Raft::start_round() {
  if (waiting_reads_.empty() || !may_begin_round() || !has_committed_in_term()) return;
  begin_reads(planted::is(planted::Bug::kReadRoundReused) ? round_ : ++round_, commit_index_);
  round_waits_ = true;
  check_round();  // the only voter needs nobody's answer
}

// Those who got the newest round with an append in this turn need no message of their own.
void Raft::flush_round() {
  round_waits_ = false;
  for (Progress& progress : progress_) {
    if (progress.needed && progress.round_sent < round_ && configuration().is_voter(progress.node)) {
      send_empty_append(progress);
    }
  }
}

// Rounds are counted within a term and a reply of another term was refused before it came here, so only voters' answers
// to this very leadership count, and only for this round or a later one (pitfall C3).
void Raft::check_round() {
  if (!is_leader() || round_reads_.empty()) return;
  const std::uint64_t reached = quorum_value(configuration(), [this](NodeId id) {
    if (id == config_.id) return round_;
    const Progress* progress = find_progress(id);
    return progress == nullptr ? std::uint64_t{0} : progress->acked_round;
  });
  const auto unconfirmed = std::ranges::find_if(round_reads_, [reached](const WaitingRead& read) {
    return read.round > reached && !planted::is(planted::Bug::kReadWithoutQuorum);
  });
  if (unconfirmed == round_reads_.begin()) return;
  for (auto read = round_reads_.begin(); read != unconfirmed; ++read) finish_read(*read, read->index);
  round_reads_.erase(round_reads_.begin(), unconfirmed);
  start_round();
}

void Raft::finish_read(const WaitingRead& read, LogIndex index) {
  if (read.from.value == 0) {
    out_->reads.push_back({read.id, index, false});
  } else {
    send(read.from, ReadIndexReply{hard_state_.term, read.id, true, index});
  }
}

// Called before role, term or leader change. Nobody waits for an answer that will not come (pitfall C8).
void Raft::lose_reads() {
  for (const auto* reads : {&round_reads_, &waiting_reads_}) {
    for (const WaitingRead& read : *reads) {
      if (read.from.value == 0) {
        out_->lost_reads.push_back(read.id);
      } else {
        send(read.from, ReadIndexReply{hard_state_.term, read.id, false, LogIndex{}});
      }
    }
  }
  round_reads_.clear();
  waiting_reads_.clear();
  round_waits_ = false;
}

// A follower asks the leader once for all reads that wait, and once more for those that came meanwhile.
void Raft::forward_reads() {
  if (waiting_reads_.empty() || !may_begin_round() || leader_.value == 0) return;
  if (round_reads_.empty()) forwarded_elapsed_ = 0;
  begin_reads(++next_forwarded_id_, LogIndex{});
  send(leader_, ReadIndexRequest{hard_state_.term, ReadId{next_forwarded_id_}, may_confirm_leader()});
}

// The asker was in this term after the request's reads began, and this node still is. If the two are a quorum, no later
// leader existed at that time, and a round would prove nothing more.
bool Raft::is_confirmed_by(const Envelope& envelope, const ReadIndexRequest& request) {
  if (!request.confirms_leader || !has_committed_in_term()) return false;
  const Progress* asker = find_progress(envelope.from);
  if (asker == nullptr || !asker->vouches || !configuration().is_recorded(asker->node, envelope.incarnation)) {
    return false;
  }
  return is_quorum(configuration(), [&](NodeId id) { return id == config_.id || id == asker->node; }) ||
         planted::is(planted::Bug::kAskerWithoutQuorum);
}

void Raft::receive(const Envelope& envelope, ReadIndexRequest& request) {
  if (request.mark != 0) {
    if (is_confirmed_by(envelope, request)) out_->confirmed_marks.push_back({request.mark, commit_index_});
    return;
  }
  if (!is_leader()) {
    send_when_term_is_durable(envelope.from, ReadIndexReply{hard_state_.term, request.id, false, LogIndex{}});
    return;
  }
  const WaitingRead read{envelope.from, request.id};
  if (Progress* asker = find_progress(envelope.from); asker != nullptr) {
    // Send held-back entries before the reply: the asker's reads wait until it has applied their index.
    asker->needed = true;
    replicate(*asker);
  }
  if (is_confirmed_by(envelope, request)) return finish_read(read, commit_index_);
  waiting_reads_.push_back(read);
  start_round();
}

// A reply also answers the reads of earlier requests, whose replies may be lost: they arrived before this request was
// sent. It never answers the reads of a later request (pitfall C2).
void Raft::receive(const Envelope& envelope, ReadIndexReply& reply) {
  if (is_leader() || envelope.from != leader_) return;
  const auto later = std::ranges::upper_bound(round_reads_, reply.id.value, {}, &WaitingRead::round);
  if (later == round_reads_.begin() || std::prev(later)->round != reply.id.value) return;
  for (auto read = round_reads_.begin(); read != later; ++read) {
    if (reply.ok) {
      out_->reads.push_back({read->id, reply.index, false});
    } else {
      out_->lost_reads.push_back(read->id);
    }
  }
  round_reads_.erase(round_reads_.begin(), later);
  forwarded_elapsed_ = 0;
  // The leader has committed up to there, and what we have of its log we have from itself.
  if (reply.ok) set_commit_index(std::min(reply.index, verified_index_));
  forward_reads();
}

// A leader whose place in the configuration is about to change counts on nobody's promise, so that the only voter need
// not keep one towards itself (is_lease_promised).
bool Raft::lease_holds(std::uint64_t now_us) const {
  if (config_.lease_us <= config_.lease_drift_us || !has_committed_in_term()) return false;
  if (timeout_now_sent_ && !planted::is(planted::Bug::kLeaseAfterTimeoutNow)) return false;
  if (configurations_.newest_index() > commit_index_ || !configuration().is_voter(config_.id)) return false;
  constexpr std::uint64_t kOurselves = std::numeric_limits<std::uint64_t>::max() - 1;
  const std::uint64_t promised_at = quorum_value(configuration(), [this](NodeId id) {
    if (id == config_.id) return kOurselves;  // a leader votes for nobody else, and asks here whether it still is one
    for (const Progress& progress : progress_) {
      if (progress.node == id) return progress.lease_sent_at_us;
    }
    return std::uint64_t{0};
  });
  if (promised_at == kOurselves) return true;
  return promised_at != 0 && now_us < promised_at + (config_.lease_us - config_.lease_drift_us);
}

}  // namespace redraft::raft
