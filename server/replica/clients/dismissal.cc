#include "server/replica/clients/dismissal.h"

#include "server/replica/clients/blocking/unblocking.h"

namespace redraft::replica {
namespace {

// The entry that withdraws a blocking pop may be refused, for example during a leadership transfer that then fails.
constexpr std::uint64_t kWithdrawEvery_us = 100'000;

bool is_proxied(const Session& session) {
  return session.proxy.active || session.address().on_link;
}

bool receives_pushes(const Session& session) {
  return session.subscribed() || session.monitor;
}

}  // namespace

void Dismissal::connected(Session& session) {
  if (cutoff_us_ && session.is_client() && !is_proxied(session)) session.hold(Hold::kLeaving);
}

// Subscribers are closed last, and Redis replicas at the exit, so that they learn of the last writes.
bool Dismissal::advance() {
  const bool withdraws = now_.monotonic_us >= next_withdrawal_us_;
  if (withdraws) next_withdrawal_us_ = now_.monotonic_us + kWithdrawEvery_us;
  bool waits = false;
  for (const bool pushes : {false, true}) {
    sessions_.for_each([&](Session& session) {
      if (receives_pushes(session) == pushes) waits = advance(session, withdraws) || waits;
    });
    if (waits && now_.monotonic_us < *cutoff_us_) break;
  }
  return waits;
}

bool Dismissal::advance(Session& session, bool withdraws) {
  if (!session.is_client() || session.redis_replica || session.last_command == "shutdown") return false;
  if (is_proxied(session)) {
    if (group_.leading()) closer_.dismiss(session);
    return !session.waits() && awaits_reply(session);
  }
  if (!session.held(Hold::kLeaving)) {
    // Some libraries resend a whole pipeline if a part of it is not answered.
    const bool is_idle = session.idle() && session.input.empty() && !session.transaction.open;
    if (!is_idle && !session.waits() && now_.monotonic_us < *cutoff_us_) return true;
    closer_.dismiss(session);
  }
  if (withdraws && session.waits()) withdraw_blocked(group_, self_, session);
  if (awaits_reply(session)) return true;
  session.closing = true;
  closer_.close_now(session);
  return session.traffic.reads() > 0;  // otherwise clients that keep reconnecting would delay the exit
}

// A blocked pop may be served until its withdrawal is applied. Other blocked commands have no effect.
bool Dismissal::awaits_reply(const Session& session) {
  if (session.waits()) return session.awaits_write() && !blocked_.is_withdrawn(session);
  return !session.pending.empty() || session.held(Hold::kBlocked) || session.held(Hold::kShards);
}

}  // namespace redraft::replica
