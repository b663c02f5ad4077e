#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "server/proxy/client/close_reason.h"
#include "server/proxy/client/connection_state.h"
#include "server/proxy/client/reply_matcher.h"
#include "server/proxy/client/sent_request.h"
#include "server/proxy_protocol/notes.h"

namespace redraft::proxy {

// Follows the state of one client's connection, and restores it at each new leader. The state is kept twice: as the
// answered requests have left it, which is what a leader is given, and as it will be if all sent requests succeed.
class RestorableState {
 public:
  using Step = ConnectionState::Step;

  // ---- Following the requests
  // Classifies the next request on the assumption that all earlier ones succeed, and applies it to `sent`.
  [[nodiscard]] SentRequest describe(const commands::Command& command, ConnectionState::Arguments arguments,
                                     bool recorded, std::uint64_t now_ms);
  // Takes the next part of the reply to the oldest request, and applies that request to `answered`.
  [[nodiscard]] ReplyMatcher::Verdict take_reply(const commands::Command& command, std::string_view request,
                                                 std::string_view part);
  // Returns true if the client must now be told to flush its cache.
  [[nodiscard]] bool on_note(const protocol::Note& note);
  // Makes the next EXEC run nothing.
  void break_watch();
  // Makes `sent` equal to `answered`. Call it when no request is in flight.
  void rewind();

  [[nodiscard]] const ConnectionState& sent() const { return sent_; }
  [[nodiscard]] auto& answered(this auto& self) { return self.answered_; }
  // Returns true if a request has failed, so that `sent` is wrong until `rewind`.
  [[nodiscard]] bool is_stale() const { return forecast_ == Forecast::kStale; }
  // Returns true if more parts of the oldest request's reply follow.
  [[nodiscard]] bool is_inside_reply() const { return matcher_.incomplete(); }
  // Returns when the client last sent a command that subscribes.
  [[nodiscard]] std::uint64_t subscribed_ms() const { return subscribed_ms_; }

  // ---- Restoring. A step is a request of the proxy, and is appended to `output`.
  void restore(const ConnectionState::Move& move, std::string& output);
  // Restores what the leader forgets after -DEFERRED.
  void restore_after_deferral(std::string& output);
  void send_step(Step step, std::string& output);
  // Returns why the client must be closed, if the step has failed.
  [[nodiscard]] std::optional<CloseReason> on_step_reply(std::string_view reply);
  // Call it when the stream has ended.
  void drop_steps() { steps_.clear(); }
  [[nodiscard]] bool is_restoring() const { return !steps_.empty(); }

  // ---- State that no leader has seen, because the shard did not answer when the client changed it
  // Applies the complete ones of these requests as if they had succeeded. Returns their size.
  [[nodiscard]] std::size_t assume(std::string_view requests);
  // Call it when a leader has accepted the client.
  void note_accepted();
  [[nodiscard]] bool has_unsent_assumption() const { return assumption_ == Assumption::kUnsent; }
  // Returns true if the client may have missed invalidations because of that.
  [[nodiscard]] bool has_assumption() const { return assumption_ != Assumption::kNone; }

 private:
  enum class Forecast : std::uint8_t { kValid, kStale };
  enum class Assumption : std::uint8_t {
    kNone,
    kUnsent,    // no leader has accepted the client since
    kRestored,  // the client has not been told to flush its cache since
  };

  ConnectionState sent_;
  ConnectionState answered_;
  Forecast forecast_ = Forecast::kValid;
  Assumption assumption_ = Assumption::kNone;
  ReplyMatcher matcher_;
  std::deque<Step> steps_;  // sent and unanswered
  std::uint64_t subscribed_ms_ = 0;
};

}  // namespace redraft::proxy
