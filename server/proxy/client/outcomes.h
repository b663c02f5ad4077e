#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>

#include "server/proxy/client/id_resends.h"
#include "server/proxy/client/sent_request.h"
#include "server/proxy/client/write_session.h"

namespace redraft::proxy {

// Decides what becomes of the requests that are in flight when a leader refuses one or fails. A request is sent again
// only if neither it nor a later one can have changed anything. With a session, the next leader tells what has run
// (docs/internals/decisions/0031-proxy-sessions.md). Without one, only the old leader's replies can.
//
//     kNone --settle--> kSettling --abandon--> kDecided --take_decided--> kNone
//     kNone --abandon--> kAwaited --learn--> kDecided
class Outcomes {
 public:
  using Requests = std::deque<SentRequest>;

  static constexpr std::string_view kInDoubt =
      "-INDOUBT outcome unknown: the connection to the leader was lost, and the write may or may not take effect\r\n";

  explicit Outcomes(const WriteSession& session) : session_(session) {}

  // ---- At the old leader, whose term is `term`
  // Returns true if a request that has got -INDOUBT is a matter for the next leader, rather than for the client.
  [[nodiscard]] bool may_resolve_doubt(const SentRequest& request, std::uint64_t term, std::uint64_t now_ms) const;
  // Call it when the oldest request has its reply, or is passed to the router.
  void forget_doubt() { doubted_term_ = 0; }
  // With a session: takes the refusal of the oldest request, after which the leader is left at once.
  void refuse(Requests& in_flight, std::string_view refusal, std::uint64_t term);
  // Without a session: these take the reply to the request at the position `settled`. The first reply is a refusal.
  void settle_refusal(Requests& in_flight, std::string_view refusal, std::uint64_t term, std::uint64_t now_ms);
  void settle_reply(Requests& in_flight, std::string_view reply);
  // Call it when the stream has broken. With `is_state_stale`, a MULTI in flight may have failed.
  void lose(Requests& in_flight, bool is_state_stale) const;
  // Returns true if the client would get an error for this request if the stream broke now.
  [[nodiscard]] bool would_fail(const SentRequest& request) const;

  // ---- Between leaders
  // Keeps the requests that were in flight. Call it before the session is left.
  void abandon(Requests requests);
  // Takes the next leader's reply to WriteSession::outcome_request. Returns true if that lists any request.
  bool learn(std::string_view reply);
  // Returns the requests up to the last one that may have changed data, which must be answered now. Those without a
  // `reply` get an error. The later ones are to be sent again. If the outcome is still awaited, it is given up.
  [[nodiscard]] Requests take_decided();

  [[nodiscard]] bool is_settling() const { return state_ == State::kSettling; }
  [[nodiscard]] std::size_t settled() const { return settled_; }
  // Returns true while the next leader has yet to say which writes have run.
  [[nodiscard]] bool is_awaited() const { return state_ == State::kAwaited; }
  // Returns true if one of those writes is a blocking pop, so that an element may be lost with its reply.
  [[nodiscard]] bool awaits_pop() const;
  [[nodiscard]] const IdResends& id_resends() const { return ids_; }

 private:
  enum class State : std::uint8_t { kNone, kSettling, kAwaited, kDecided };

  [[nodiscard]] SentRequest& settle_next(Requests& in_flight);

  const WriteSession& session_;
  State state_ = State::kNone;
  std::size_t settled_ = 0;  // the requests in flight whose outcome is known
  Requests abandoned_;
  IdResends ids_;
  // The term of the last leader that answered the oldest request with -INDOUBT, and when it first did.
  std::uint64_t doubted_term_ = 0;
  std::uint64_t doubted_ms_ = 0;
};

}  // namespace redraft::proxy
