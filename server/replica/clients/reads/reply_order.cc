#include "server/replica/clients/reads/reply_order.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <set>
#include <utility>

#include "server/replica/clients/reads/prefetching.h"
#include "server/replica/slice.h"

namespace redraft::replica {
namespace {

// Yield to Raft after this many replies or reply bytes, because one megabyte of pipelined input can request tens of
// thousands of values.
constexpr std::size_t kReadsPerPump = 128;
constexpr std::size_t kBytesPerPump = std::size_t{1} << 20;

// After a large pipeline, a connection's buffers are shrunk if their capacity exceeds these limits.
constexpr std::size_t kArenaKept = std::size_t{64} << 10;
constexpr std::size_t kPendingKept = 1024;  // requests

}  // namespace

ReplyOrder::ReplyOrder(const ClientServices& services, Closer& closer, ReadyQueue& ready, Backpressure& backpressure,
                       Reads& reads)
    : ClientComponent(services), closer_(closer), ready_(ready), backpressure_(backpressure), reads_(reads) {}

void ReplyOrder::drain(Session& session) {
  std::size_t pumped_at = session.output().size();
  for (std::size_t served = 0; !session.pending.empty(); ++served) {
    if (served >= kReadsPerPump || session.output().size() >= pumped_at + kBytesPerPump) {
      host_.pump();
      pumped_at = session.output().size();
      served = 0;
    }
    Pending& head = session.pending.front();
    if (head.kind == Pending::Kind::kWrite) return;
    if (head.kind == Pending::Kind::kRead) {
      const bool passed =
          head.batch != 0 ? head.batch <= group_.resolved_batch() : head.round <= group_.reads().passed();
      if (head.cancelled && read_awaits_write(session)) return;
      if (head.blocked || (!head.cancelled && (!passed || backpressure_.hold_slow_reader(session)))) return;
      if (!head.cancelled && reads_.must_wait(session, head)) return;
      if (!head.prefetched && !head.cancelled && session.pending.size() > 1) {
        reads_.prefetch(std::array{session.id()});
      }
      if (const std::optional<std::size_t> answered = reads_.run_simple(session)) {
        if (*answered == 0) return;
        served += *answered - 1;
        continue;
      }
      if (!reads_.run(session)) return;
      session.end_blocked_read();
    } else {
      const ClientOutput::Reply written(output_, session, head.silent);
      session.output().append(session.arena, head.offset, head.size);
    }
    session.pending.pop_front();
  }
  session.arena.clear();
  if (session.arena.capacity() > kArenaKept) session.arena.shrink_to_fit();
  session.pending.trim(kPendingKept);
  if (session.held(Hold::kOrder)) ready_.resume(session, Hold::kOrder);
  if (session.closing) closer_.close_now(session);
}

void ReplyOrder::drain_all(std::span<const SessionId> sessions) {
  SessionId previous = kNoSession;
  for (const SessionId id : sessions) {
    Session* const session = id == std::exchange(previous, id) ? nullptr : sessions_.find(id);
    if (session != nullptr) drain(*session);
  }
}

// A confirmed mark proves what a quorum's replies to a round would, so its reads move to a round that has passed in
// that way. The reads after a write have to wait for a round trip anyway.
void ReplyOrder::pass_marked_reads() {
  ReadRounds& rounds = group_.reads();
  while (const std::optional<ReadMarks::Reader> reader = group_.marks().take_passed(group_.state().applied())) {
    Session* const session = sessions_.find(reader->session);
    if (session == nullptr) continue;
    session->proxy.marked_bytes = std::max(session->proxy.marked_bytes, reader->input_bytes);
    std::uint64_t passed = 0;
    for (Pending& pending : session->pending) {
      if (pending.kind == Pending::Kind::kWrite || pending.number > reader->last_request) break;
      if (pending.cancelled || pending.round <= rounds.passed()) continue;
      pending.round = rounds.passed_by_quorum();
      ++passed;
    }
    statistics_.marked_reads += passed;
    if (passed != 0) rounds.add_ready(session->id());
  }
}

void ReplyOrder::serve_passed_rounds() {
  pass_marked_reads();
  const Slice slice(host_);
  std::size_t prefetched = 0;
  std::size_t served = 0;
  for (auto sessions = group_.reads().ready(group_.state().applied()); !sessions.empty();
       sessions = group_.reads().ready(group_.state().applied())) {
    if (served++ % kSessionsPrefetched == 0) prefetch_for_replies(sessions_, sessions);
    if (prefetched == 0) prefetched = reads_.prefetch(sessions);
    --prefetched;
    Session* const session = sessions_.find(sessions.front());
    group_.reads().served();
    if (session != nullptr) drain(*session);
    if (slice.over()) return;
  }
}

// The ReadIndex rounds list a session once for each of its reads, so `cancelled` makes sure that each session is
// scanned only once.
void ReplyOrder::cancel_reads() {
  const std::uint64_t passed = group_.reads().passed();
  std::set<SessionId> cancelled;
  for (const ReadRounds::Round& round : group_.reads().take_all()) {
    for (const SessionId id : round.sessions) {
      Session* const session = sessions_.find(id);
      if (session == nullptr || !cancelled.insert(id).second) continue;
      for (Pending& pending : session->pending) {
        if (pending.kind == Pending::Kind::kRead && pending.round > passed) pending.cancelled = true;
      }
      drain(*session);
    }
  }
}

void ReplyOrder::answer_before_write(Session& session) {
  while (!session.pending.empty() && session.pending.front().kind != Pending::Kind::kWrite) {
    Pending& head = session.pending.front();
    if (head.kind == Pending::Kind::kRead) {
      head.batch = 0;
      head.round = 0;
      head.settled = true;
      head.cancelled = head.cancelled && !session.proxy.active;
      if (reads_.run_simple(session).value_or(0) > 0) continue;
      if (!reads_.run(session)) fail("a read that its own connection's write overtakes needs no later clock");
    } else {
      const ClientOutput::Reply written(output_, session, head.silent);
      session.output().append(session.arena, head.offset, head.size);
    }
    session.pending.pop_front();
  }
}

bool ReplyOrder::read_awaits_write(const Session& session) {
  return session.proxy.active && session.writes.pending > 0 && session.pending.front().kind == Pending::Kind::kRead;
}

}  // namespace redraft::replica
