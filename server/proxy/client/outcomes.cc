#include "server/proxy/client/outcomes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/planted.h"
#include "resp/reply_reader.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {

// A read that goes through the log can get -INDOUBT too. With a session, a second one in a term is final.
bool Outcomes::may_resolve_doubt(const SentRequest& request, std::uint64_t term, std::uint64_t now_ms) const {
  constexpr std::uint64_t kDoubtMax_ms = 5000;  // for how long a request is resent under its id in one term
  const bool session_tells = session_.active() && (request.recorded || (!request.in_doubt && !request.queued));
  if (session_tells) return doubted_term_ != term;
  const bool is_final = !is_settling() && doubted_term_ == term && now_ms > doubted_ms_ + kDoubtMax_ms;
  return request.has_id && !is_final;
}

// A node that has redirected a request runs no later one.
void Outcomes::refuse(Requests& in_flight, std::string_view refusal, std::uint64_t term) {
  ensure(state_ == State::kNone && !in_flight.empty(), "a session's leader is left at its first refusal");
  const bool in_doubt = protocol::is_in_doubt(refusal);
  if (in_doubt) doubted_term_ = term;
  const std::size_t not_run = in_doubt ? 0 : protocol::is_misrouted(refusal) ? 1 : in_flight.size();
  for (std::size_t i = 0; i < not_run; ++i) in_flight[i].in_doubt = false;
}

SentRequest& Outcomes::settle_next(Requests& in_flight) {
  ensure(abandoned_.empty() && settled_ < in_flight.size(), "each request in flight is settled once");
  state_ = State::kSettling;
  return in_flight[settled_++];
}

void Outcomes::settle_refusal(Requests& in_flight, std::string_view refusal, std::uint64_t term, std::uint64_t now_ms) {
  const bool in_doubt = protocol::is_in_doubt(refusal);
  if (in_doubt && !is_settling() && std::exchange(doubted_term_, term) != term) doubted_ms_ = now_ms;
  SentRequest& request = settle_next(in_flight);
  request.in_doubt = request.in_doubt && in_doubt;
}

void Outcomes::settle_reply(Requests& in_flight, std::string_view reply) {
  ensure(is_settling(), "a reply is kept only after an earlier request was refused");
  SentRequest& request = settle_next(in_flight);
  request.in_doubt = (request.queued ? reply != "+QUEUED\r\n" : request.in_doubt) &&
                     !is_error_without_effect(*request.command, protocol::without_mark(reply)) &&
                     !protocol::is_misrouted(reply);
  request.reply = reply;
}

void Outcomes::lose(Requests& in_flight, bool is_state_stale) const {
  for (SentRequest& request : in_flight) {
    // A request that seemed queued may have run, if its MULTI has failed.
    if (is_state_stale && request.queued) request.in_doubt = request.recorded = true;
    // The session has no record of a relayed PUBLISH, which may have been delivered.
    const bool is_relayed = request.command->where == commands::Where::kForward && !request.queued && !request.recorded;
    if (session_.active() && is_relayed) request.reply = kInDoubt;
  }
}

bool Outcomes::would_fail(const SentRequest& request) const {
  return request.in_doubt && (!request.recorded || request.has_local_reply || !session_.active());
}

void Outcomes::abandon(Requests requests) {
  ensure(abandoned_.empty(), "no request is sent before the earlier ones have an outcome");
  abandoned_ = std::move(requests);
  settled_ = 0;
  ids_.choose(abandoned_);
  const auto is_recorded_write = [](const SentRequest& request) { return request.recorded && request.in_doubt; };
  state_ = session_.active() && std::ranges::any_of(abandoned_, is_recorded_write) ? State::kAwaited : State::kDecided;
}

// The reply has the stored reply of each request up to the last one that has run. An error leaves them in doubt.
bool Outcomes::learn(std::string_view reply) {
  ensure(is_awaited(), "a leader is asked only for an outcome that is awaited");
  state_ = State::kDecided;
  std::vector<resp::Reply> stored = resp::read_reply(reply).reply.elements;
  if (reply.starts_with('*') && stored.size() <= abandoned_.size()) abandoned_.resize(stored.size());
  for (std::size_t i = 0; stored.size() == abandoned_.size() && i < stored.size(); ++i) {
    abandoned_[i].in_doubt = !stored[i].text.empty();
    abandoned_[i].reply = std::move(stored[i].text);
    if (planted::is(planted::Bug::kReadResentAfterWrite) && abandoned_[i].command->is(commands::kReadonly)) {
      abandoned_.resize(i);
    }
  }
  return !stored.empty();
}

Outcomes::Requests Outcomes::take_decided() {
  ensure(!is_settling(), "requests are decided only after their leader was left");
  state_ = State::kNone;
  while (!abandoned_.empty() && !abandoned_.back().in_doubt) abandoned_.pop_back();
  return std::exchange(abandoned_, {});
}

bool Outcomes::awaits_pop() const {
  return std::ranges::any_of(abandoned_, [](const SentRequest& request) {
    return request.in_doubt && request.recorded && !request.queued && commands::may_block(*request.command);
  });
}

}  // namespace redraft::proxy
