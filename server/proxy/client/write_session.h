#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "server/commands/command.h"
#include "server/proxy/client/connection_state.h"
#include "server/proxy_protocol/notes.h"

namespace redraft::proxy {

// The proxy's side of a session (docs/internals/decisions/0031-proxy-sessions.md). It numbers the requests of one
// connection as the leader does, confirms their replies, and holds a write back while an earlier reply could not be
// recovered after a failover. That only saves a round trip: the leader decides what it logs, and defers a write that
// comes too early. In all functions, `in_flight` is the number of requests that are sent and unanswered.
class WriteSession {
 public:
  enum class Kind : std::uint8_t {
    kLogged,       // it may write, and the session has its reply before a later write runs
    kUndecided,    // as kLogged, but it may only read, and is then logged only if a write follows
    kRead,         // a read, which the leader may log if it is told that a write follows
    kPredictable,  // the reply is +OK or +QUEUED, unless the session has another
    kRepeatable,   // its reply cannot be recovered, but it can run again if no later write has run
    kUnrecorded,   // it has an effect of which the session knows nothing, or there is no session
  };

  static constexpr std::size_t kInFlightMax = 2048;

  // ---- Beginning and ending
  // Call it when the connection's state has been sent to a leader.
  void connected();
  // Call it when the leader has announced a new term, or has numbered a request that the session does not know.
  void renew();
  void set_wanted(bool wanted) {
    if (std::exchange(wanted_, wanted) != wanted) renew();
  }
  [[nodiscard]] bool needs_begin() const { return state_ == State::kDue || state_ == State::kRenewalDue; }
  // Returns the request that begins a session at the current leader, and ends the previous one.
  [[nodiscard]] std::string begin_request();
  // Takes the reply to `begin_request`, and ignores other replies.
  void on_step_reply(std::string_view reply);
  // Returns true if the leader keeps a session. It may then answer a request with -DEFERRED.
  [[nodiscard]] bool active() const { return state_ == State::kActive || state_ == State::kRenewalDue; }
  // Call it for -DEFERRED, with the oldest unanswered request. The session begins again, which confirms all replies.
  void deferred(const commands::Command& oldest);
  void on_note(const protocol::Note& note);
  // Call it when the connection to the leader ends.
  void leave() { state_ = State::kDetached; }
  // Returns the request that asks the next leader for the replies that the last one has not delivered.
  [[nodiscard]] std::string outcome_request() const;
  // Gives the session up, because the client has gone. Returns true if the leader is to be told so.
  [[nodiscard]] bool end();

  // ---- Requests
  // `state` is the connection's state before the request. `routed` is true with several shards.
  [[nodiscard]] Kind kind_of(const commands::Command& command, std::span<const std::string_view> arguments,
                             const ConnectionState& state, bool routed) const;
  // Returns false if the next request must wait for replies, and otherwise counts it as sent. `is_begun` is true if the
  // leader has the beginning of the request already, so that no preface can precede it.
  [[nodiscard]] bool admit(const commands::Command& command, Kind kind, std::size_t in_flight, bool is_begun);
  void answered(const commands::Command& command, std::string_view reply);
  void pushed(std::string_view message) { bytes_since_write_ += message.size(); }
  // Returns what the leader must get before the requests that were admitted since the last call, or an empty string.
  // With `confirms_all`, it confirms even a few short replies.
  [[nodiscard]] std::string take_preface(bool confirms_all = false);

  // ---- With shards. Each new leader is told these two facts.
  // A request was for another shard, so the leader refuses requests for data until the router resumes.
  void set_misrouted(bool misrouted) { misrouted_ = misrouted; }
  [[nodiscard]] bool is_misrouted() const { return misrouted_; }
  // The home shard may lack a message of this session.
  void set_awaits_forwarding(bool awaits) { awaits_forwarding_ = awaits; }
  [[nodiscard]] bool awaits_forwarding() const { return awaits_forwarding_; }

  // ---- A client that does not read. Its stored replies use the budget of all sessions, so the proxy reads and
  // confirms them, and sends no further write.
  void set_paused(bool paused) { paused_ = paused; }
  [[nodiscard]] bool paused() const { return paused_; }
  [[nodiscard]] bool awaits_stored_reply() const;

 private:
  enum class State : std::uint8_t {
    kDetached,    // no leader has the connection's state, or the session was given up
    kInactive,    // the leader has not answered `begin_request` yet, or keeps no session
    kDue,         // `begin_request` is to be sent
    kRenewalDue,  // the same, and the present session lasts until then
    kActive,
  };
  // A request of some command was deferred, perhaps as a read that is too long for the log. No write is announced after
  // the command's next requests, so the leader runs them alone. Their number grows while it keeps being deferred.
  struct LongRead {
    std::size_t requests = 0;
    std::size_t requests_left = 0;
  };

  [[nodiscard]] bool window_is_full(std::size_t in_flight) const;

  State state_ = State::kDetached;
  bool wanted_ = true;
  bool leader_renames_ = false;
  bool leader_logs_publish_ = false;
  bool misrouted_ = false;
  bool awaits_forwarding_ = false;
  bool paused_ = false;
  std::uint64_t term_ = 0;  // of the active session, or else of the last one
  std::uint64_t connection_ = 0;
  std::optional<std::uint64_t> ticket_;  // for that session; only a standalone proxy gets one

  // The numbers of requests.
  std::uint64_t began_ = 0;  // the last one before the session
  std::uint64_t answered_ = 0;
  std::uint64_t unrecoverable_ = 0;   // the newest whose reply the session would lack
  std::uint64_t new_read_ = 0;        // the newest read since the last preface
  std::uint64_t write_ = 0;           // the newest logged request, or the one that is expected next
  std::uint64_t sure_write_ = 0;      // the newest kLogged request
  std::uint64_t sent_write_ = 0;      // the same without one that is held back
  std::uint64_t prefaced_write_ = 0;  // `write_` at the last preface
  std::uint64_t recorded_ = 0;        // the newest that is not kUnrecorded

  bool has_new_script_ = false;  // a kUndecided request was admitted since the last preface
  std::map<commands::CommandId, LongRead> long_reads_;

  std::size_t mean_reply_bytes_ = 0;   // a moving average; a reply that is not stored counts as empty
  std::size_t unconfirmed_bytes_ = 0;  // an estimate of what the leader holds until the next preface
  std::size_t bytes_since_write_ = 0;  // of the replies that have arrived since a logged request was sent
  // A write is held back while this many requests are in flight. The window shrinks when a request is deferred, so that
  // a long pipeline is not sent again and again.
  std::size_t window_ = kInFlightMax;
};

}  // namespace redraft::proxy
