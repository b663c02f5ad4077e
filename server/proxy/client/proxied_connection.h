#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "server/proxy/client/attachment.h"
#include "server/proxy/client/client_side.h"
#include "server/proxy/client/message_gap.h"
#include "server/proxy/client/outcomes.h"
#include "server/proxy/client/replier.h"
#include "server/proxy/client/reply_reader.h"
#include "server/proxy/client/request_queue.h"
#include "server/proxy/client/request_writer.h"
#include "server/proxy/client/restorable_state.h"
#include "server/proxy/client/subscriber_position.h"
#include "server/proxy/client/write_session.h"

namespace redraft::proxy {

// The protocol logic for one client of the proxy at one shard. This class only consumes and produces bytes, and has no
// sockets or clock. The leader may change at any time. Requests that the old leader certainly did not run go to the
// next leader, after the connection's state has been restored there. Which writes have run, and with which replies, the
// next leader knows from the connection's session. Without a session they are answered with INDOUBT. If the proxy
// cannot behave as a single Redis would, it closes the client's connection
// (docs/internals/decisions/0018-proxy-connections.md).
//
// Each part keeps its own invariants. This class passes the events through them, and keeps the invariants between them.
//
//     client --> RequestQueue --> WriteSession --> RequestWriter --> leader (Attachment)
//     client <-- Replier <-- RestorableState <-- ReplyReader <-- leader, or Outcomes after its failure
class ProxiedConnection {
 public:
  static constexpr std::uint64_t kUsualReplyMax_ms = 100;

  explicit ProxiedConnection(ClientOrigin origin) : attachment_(std::move(origin)) {}
  ProxiedConnection(const ProxiedConnection&) = delete;
  ProxiedConnection& operator=(const ProxiedConnection&) = delete;

  // Sets the monotonic time of the calls that follow.
  void set_time(std::uint64_t now_ms) { now_ms_ = now_ms; }
  // Follows proxy-retry-writes.
  void set_retries_writes(bool retries) {
    if (!client_.half_closed()) session_.set_wanted(retries);
  }

  // ---- Events of the client
  void from_client(std::string_view bytes);
  // Tells whether the client is not reading its replies. With several shards only the router knows that.
  void set_client_unread(bool unread);
  // Records that the client has half-closed its connection.
  void hang_up();
  // Tells the leader that the client has gone. Call it before closing the stream, and then send `to_leader`.
  void end_session();
  // Sends no more requests, and withdraws a blocked one. The client is closed when each request has either got its
  // reply or will never run. Call it again after each event until then (docs/internals/decisions/0035-orderly-stop.md).
  void stop();

  // ---- Events of the leader
  // Call this when a stream to the presumed leader has been opened.
  void connected();
  // Returns true if the bytes were only logged messages, so that nothing but the output has changed.
  bool from_leader(std::string_view bytes);
  // Call this when the link has ended, or the proxy abandons a silent node. Everything that the node had for the client
  // at `complete_ms` has been received.
  void lost(std::uint64_t complete_ms = 0);
  // Call this when the node has closed the stream. If that node turns out to be still the leader, it meant to
  // disconnect the client.
  void closed();
  // Records that the link to the leader is failing.
  void note_cut_off();
  // Call this when another group has taken the shard's place. Writes in flight get INDOUBT, and the client is closed.
  void shard_replaced();

  // ---- Sending
  // Moves the client's requests to `to_leader`, if they can be sent now.
  void send_requests();
  // A leader pauses a subscriber's replay for the changes of subscriptions that have waited for it. Call this once
  // those are answered, so that later changes do not overtake messages.
  void resume_replay();
  [[nodiscard]] std::string& to_leader() { return writer_.output(); }

  // ---- Answering without a leader. These do nothing if one has been found.
  // Answers the writes whose outcome is awaited with INDOUBT.
  void give_up_outcome();
  // Answers all waiting requests with CLUSTERDOWN, except an ECHO after a refused one. Returns the number of refusals.
  std::size_t refuse_waiting(std::string_view why);

  // ---- The parts
  [[nodiscard]] auto& client(this auto& self) { return self.client_; }
  [[nodiscard]] auto& attachment(this auto& self) { return self.attachment_; }
  [[nodiscard]] auto& requests(this auto& self) { return self.requests_; }
  [[nodiscard]] auto& writer(this auto& self) { return self.writer_; }
  [[nodiscard]] auto& reader(this auto& self) { return self.reader_; }
  [[nodiscard]] auto& session(this auto& self) { return self.session_; }
  [[nodiscard]] auto& outcomes(this auto& self) { return self.outcomes_; }
  [[nodiscard]] auto& state(this auto& self) { return self.state_; }
  [[nodiscard]] auto& replier(this auto& self) { return self.replier_; }
  [[nodiscard]] auto& position(this auto& self) { return self.position_; }
  [[nodiscard]] std::uint64_t now_ms() const { return now_ms_; }

  // ---- Questions that concern several parts
  [[nodiscard]] bool may_send() const;
  // Returns true if the client has half-closed and all its requests are sent, so that the stream can be half-closed.
  [[nodiscard]] bool sent_all() const;
  // Returns true if a request has been sent whose reply the client has not got in full.
  [[nodiscard]] bool awaits_reply() const {
    return requests_.any_in_flight() || outcomes_.is_awaited() || reader_.is_passing();
  }
  // Returns true if the oldest request is a blocking command that has waited for a moment.
  [[nodiscard]] bool has_blocked() const;
  // Returns true if the node has said that it is no longer the leader, but has yet to answer some requests.
  [[nodiscard]] bool settling() const { return outcomes_.is_settling() || attachment_.has_successor(); }
  // Returns true if the proxy could drop the stream now without giving the client an error or disconnecting it.
  [[nodiscard]] bool can_move() const;
  [[nodiscard]] bool authenticated() const {
    return attachment_.handshake().needs_no_password() || answered().logged_in();
  }
  // Returns the size above which the client gets a reply as it arrives.
  [[nodiscard]] std::size_t collected_max() const;
  // Returns true if the client could get the beginning of the incomplete reply now.
  [[nodiscard]] bool can_pass_reply() const;

 private:
  using Step = ConnectionState::Step;

  [[nodiscard]] const ConnectionState& answered() const { return state_.answered(); }
  [[nodiscard]] bool is_routed() const { return replier_.routed() != nullptr; }
  [[nodiscard]] bool must_stay_writable() const;
  [[nodiscard]] bool send_next();
  [[nodiscard]] bool send(std::span<const std::string_view> arguments, std::string_view raw);
  [[nodiscard]] bool sends_only_whole() const;
  void send_unfinished();

  [[nodiscard]] bool begin_reply(char type);
  void begin_passing();
  void take(std::string_view reply);
  [[nodiscard]] bool is_push(std::string_view reply) const;
  void on_note(const protocol::Note& note);
  bool answer(std::string_view reply);
  void push(std::string_view message);
  void rewind();
  void check_invariants() const;

  void on_handshake_reply(std::string_view reply);
  void restore();
  void resume_messages(ConnectionState::Move& move);
  void on_step_reply(std::string_view reply);
  void on_outcome(std::string_view reply);
  void finish_restoring();
  void on_deferral();

  [[nodiscard]] bool refuses(const SentRequest& request, std::string_view reply) const;
  void on_refusal(std::string_view reply);
  void settle(std::string_view reply);
  void note_refusal(std::string_view refusal);
  [[nodiscard]] bool lags_in_messages() const;
  [[nodiscard]] std::optional<CloseReason> cost_of_leaving() const;
  void leave_leader();

  std::uint64_t now_ms_ = 0;
  ClientSide client_;
  Attachment attachment_;
  RequestQueue requests_;
  RequestWriter writer_;
  ReplyReader reader_;
  WriteSession session_;
  Outcomes outcomes_{session_};
  RestorableState state_;
  Replier replier_{now_ms_, client_, requests_, reader_, session_, outcomes_, state_};
  SubscriberPosition position_;
  MessageGap gap_;
};

}  // namespace redraft::proxy
