#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "resp/parser.h"
#include "resp/reply_scanner.h"
#include "server/proxy/client/client_side.h"
#include "server/proxy/client/connection_state.h"
#include "server/proxy/client/handshake.h"
#include "server/proxy/client/id_resends.h"
#include "server/proxy/client/message_gap.h"
#include "server/proxy/client/reply_matcher.h"
#include "server/proxy/client/request_buffer.h"
#include "server/proxy/client/sent_request.h"
#include "server/proxy/client/subscriber_position.h"
#include "server/proxy/client/write_session.h"
#include "server/proxy/memory/client_memory.h"
#include "server/proxy_protocol/notes.h"
#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {

// The protocol logic for one client of the proxy and its connection to the leader. This class only consumes and
// produces bytes, and has no sockets or clock. The leader may change at any time. Requests that the old leader
// certainly did not run go to the next leader, after the connection's state has been restored there. Which writes have
// run, and with which replies, the next leader knows from the connection's session. Without a session they are answered
// with INDOUBT. If the proxy cannot behave as a single Redis would, it closes the client's connection
// (docs/internals/decisions/0018-proxy-connections.md).
class ProxiedConnection {
 public:
  // Without a session, longer replies are passed on as they arrive.
  static constexpr std::size_t kWholeMax = std::size_t{64} << 10;
  // Without a leader, this many bytes of short requests are read ahead, and refused in one call of `refuse_waiting`.
  // Some clients, such as redis-cli --pipe, need quadratic time for a large backlog of replies. Longer requests are
  // read further, so that the proxy notices if their client gives up.
  static constexpr std::size_t kLeaderlessMax = std::size_t{1} << 20;

  explicit ProxiedConnection(ClientOrigin origin) : handshake_(std::move(origin)) {}
  ProxiedConnection(const ProxiedConnection&) = delete;
  ProxiedConnection& operator=(const ProxiedConnection&) = delete;

  // Sets the monotonic time of the calls that follow.
  void set_time(std::uint64_t now_ms) { now_ms_ = now_ms; }
  // Follows proxy-retry-writes.
  void set_retries_writes(bool retries) {
    if (!client_.half_closed()) session_.set_wanted(retries);
  }

  // ---- The client's side
  [[nodiscard]] ClientSide& client() { return client_; }
  [[nodiscard]] const ClientSide& client() const { return client_; }
  void from_client(std::string_view bytes);
  // Records that the client has half-closed its connection. Its requests are no longer resent to another leader,
  // because a client that has given up on a write may have made a newer one elsewhere. They are still resent after a
  // leadership transfer if the client closed right after sending, since that client has not given up on anything.
  void hang_up();
  // Returns true if the client has half-closed and all its requests have been sent, so that the connection to the
  // leader can be half-closed too.
  [[nodiscard]] bool sent_all() const;
  // Tells the leader that the client has gone. Call it before closing that connection, and then send `to_leader`.
  void end_session();
  // Returns true if more than `bytes_max` bytes of requests are unanswered, so reading from the client has to pause.
  [[nodiscard]] bool full(std::size_t bytes_max, bool knows_leader = true) const;
  // Returns true if the client has closed, and its oldest request must not run any more.
  [[nodiscard]] bool is_abandoned_by(const ClientSide& client) const;
  // Returns true if a request has been sent whose reply the client has not got in full.
  [[nodiscard]] bool awaits_reply() const {
    return !queue_.empty() || awaits_outcome() || stream_.long_reply != Stream::LongReply::kNone;
  }
  // Returns the number of -INDOUBT replies since the last call.
  [[nodiscard]] std::uint64_t take_doubts() { return std::exchange(doubts_, 0); }

  // ---- Memory
  struct Limits {
    // In a session a reply is collected up to this size, because a failover must not cut one that the client has begun
    // to get.
    std::size_t whole_reply_max = SIZE_MAX;
    // The beginning of a long request waits for the client's turn. A leader that has it would wait for the rest.
    bool forwards_long_request = true;
    bool has_reply_turn = false;  // the incomplete reply may take all the memory that it has announced
    bool sends_in_steps = false;  // the requests are not copied to `to_leader` all at once
  };
  void set_limits(const Limits& limits);
  // Shrinks the mostly empty buffers that are larger than `kept`, and adds this object's memory to `use`.
  void trim_and_count(std::size_t kept, MemoryUse& use);
  [[nodiscard]] bool collects_long_reply() const { return stream_.partial.size() > kLongMessage; }
  // Returns true if the client could get the beginning of the incomplete reply now.
  [[nodiscard]] bool can_pass_reply() const;
  // Returns true if `send_requests` has more to send once `to_leader` is empty.
  [[nodiscard]] bool is_throttled() const { return stream_.throttled; }

  // ---- Dismissing the client (docs/internals/decisions/0035-orderly-stop.md)
  // Returns true if all requests are answered, and no transaction is open.
  [[nodiscard]] bool is_between_requests() const { return requests_.unanswered().empty() && !answered_.is_prepared(); }
  // Returns true if the oldest request is a blocking command that has waited for a moment.
  [[nodiscard]] bool has_blocked() const;
  // Returns true if the oldest request is SHUTDOWN, which ends with the leader's process.
  [[nodiscard]] bool awaits_shutdown() const;
  // Sends no more requests, and withdraws a blocked one. The client is closed when each request has either got its
  // reply or will never run. Call it again after each event until then.
  void stop();

  // ---- The leader's side
  // Sets the term of the leader that is known when the client arrives, or 0 if none is.
  void expect_term(std::uint64_t term) { expected_term_ = term; }
  // Tells whether the client is not reading its replies. With several shards only the router knows that.
  void set_client_unread(bool unread);
  // Returns true if reading from the leader has to continue all the same, so that the leader can drop stored replies.
  [[nodiscard]] bool awaits_stored_reply() const { return session_.awaits_stored_reply(); }
  // Call this when a connection to the presumed leader has been established.
  void connected();
  [[nodiscard]] const Handshake& handshake() const { return handshake_; }
  // Returns true if the bytes were only logged messages, so that nothing but the output has changed.
  bool from_leader(std::string_view bytes);
  // Call this when the proxy abandons the connection because the node has been silent for too long. Everything
  // that the node had for the client at `complete_ms` has been received.
  void lost(std::uint64_t complete_ms = 0);
  // Call this when the node has closed the connection. If that node turns out to be still the leader, it meant to
  // disconnect the client.
  void closed();
  // Call this when the link was closed or reset, which says nothing about this client.
  void link_broken();
  // Call this when another group has taken the shard's place. Writes in flight get INDOUBT, and the client is closed.
  void shard_replaced();
  // Returns true if the connection has no leader, or waits for a reply for longer than usual.
  [[nodiscard]] bool is_stalled() const;
  // Moves the client's requests to `to_leader`, if they can be sent now.
  void send_requests();
  [[nodiscard]] std::string& to_leader() { return stream_.output; }
  // Returns false if none of the unanswered requests is a read.
  [[nodiscard]] bool may_await_read() const { return may_await_read_ && !queue_.empty(); }
  // Returns true if the proxy must reconnect: to the address `leader()`, or to its own node if that address is empty.
  [[nodiscard]] bool wants_another() const { return phase_ == Phase::kLeft; }
  [[nodiscard]] const std::string& leader() const { return leader_; }
  // `open` returns true if the node has accepted the handshake. `term` returns that leader's term, or 0 if unknown.
  [[nodiscard]] bool open() const { return phase_ == Phase::kOpen; }
  // Returns true while the next leader has yet to say which writes of the previous session have run.
  [[nodiscard]] bool awaits_outcome() const { return !abandoned_.empty(); }
  // Returns true if one of those writes is a blocking pop, so that an element may be lost with its reply.
  [[nodiscard]] bool awaits_outcome_of_pop() const;
  // Answers those writes with INDOUBT, unless a leader has been found.
  void give_up_outcome();
  [[nodiscard]] std::uint64_t waiting_since_ms() const { return waiting_since_ms_; }
  // Returns the time since which the client has waited for its next reply.
  [[nodiscard]] std::uint64_t unanswered_since_ms() const { return std::max(waiting_since_ms_, answered_ms_); }
  [[nodiscard]] std::uint64_t term() const { return open() ? handshake_.term() : 0; }
  // Returns true if the node has said that it is no longer the leader, but has yet to answer some requests.
  [[nodiscard]] bool settling() const { return stream_.settled > 0 || stream_.successor.has_value(); }
  // Returns true if the node has announced a leadership transfer, and so is expected to answer all requests.
  [[nodiscard]] bool transferring() const { return stream_.transferring; }
  // Returns true if the proxy could drop its connection to the leader now without giving the client an error or
  // disconnecting it.
  [[nodiscard]] bool can_move() const;
  // Returns true if the client has had a leader, and waits for no reply or message.
  [[nodiscard]] bool is_idle() const {
    return handshake_.term() != 0 && requests_.unanswered().empty() && !client_.half_closed() &&
           !answered_.subscribed() && answered_.cache_flush().empty() && !answered_.is_watching();
  }
  // Returns true if the client is a Redis replica or a backup tool that is reading a stream from the node.
  [[nodiscard]] bool replicates() const { return stream_.mode == Stream::Mode::kReplicating; }
  // Answers all waiting requests with CLUSTERDOWN, unless a leader has been found. An ECHO after a refused request
  // is answered normally. Returns the number of refusals.
  std::size_t refuse_waiting(std::string_view why);
  // A leader pauses a subscriber's replay for the changes of subscriptions that have waited for it. Call
  // `resume_replay` once those are answered, so that later changes do not overtake messages.
  [[nodiscard]] bool has_paused_replay() const { return stream_.replay_is_paused; }
  void resume_replay();
  // Records that the link to the leader is failing.
  void note_cut_off();
  // Returns true if this connection has left its leader because of a planned transfer.
  [[nodiscard]] bool follows_transfer() const { return searching() && departure_ == Departure::kPlanned; }

  // ---- Several shards. A RequestRouter is then this object's client, and gets `outputs` instead of the output.
  struct Output {
    enum class Kind : std::uint8_t {
      kReply,  // the whole reply to one request
      kPart,   // of a long reply that is passed on as it arrives; its last byte follows as kReply
      kPush,
      kRetryAs,  // the request to send in place of the one whose reply follows
    };
    Kind kind = Kind::kReply;
    std::string bytes;
  };
  struct Handover {
    std::string requests;  // that are unanswered
    std::string replies;   // that the client has not been sent
    ReplyMode reply_mode = ReplyMode::kOn;
  };
  // Returns true for a while after the leader has refused a request for another shard. The proxy's node is then about
  // to report the shards, so the connection is restored at once, and its requests are kept for the router.
  [[nodiscard]] bool awaits_router() const { return now_ms_ < awaits_router_until_ms_; }
  // Returns true if no request is in progress at the leader.
  [[nodiscard]] bool can_hand_over() const;
  [[nodiscard]] Handover hand_over();
  // Makes this new object another connection of the client that has handed `first` over.
  void belong_to(const ProxiedConnection& first);
  // Sets the login that the next leader is given. Requires that the connection is not open.
  void assume_login(const ConnectionState& state);
  // Gives up waiting for a shard that does not answer. The unanswered requests must all copy the state of another
  // connection. Returns true if they now count as done without a reply, so that the next leader is given that state.
  [[nodiscard]] bool defer_state_if_silent();
  // Treats the requests so far as done since that time, because the shard has joined after the client had subscribed.
  void defer_state_since(std::uint64_t subscribed_ms);
  // Returns when the client last sent a command that subscribes.
  [[nodiscard]] std::uint64_t subscribed_ms() const { return subscribed_ms_; }
  // Returns true while the client must get no reply, because the home shard lacks a message that it has published.
  [[nodiscard]] bool awaits_forwarding() const { return session_.awaits_forwarding(); }
  // Records that the shard's last known leader could not be reached.
  void note_unreachable() {
    if (phase_ == Phase::kFirstContact) phase_ = Phase::kSearching;
  }
  // Answers all waiting requests as the shard's leader would, after their first slot has moved to another shard.
  void misroute_waiting(const protocol::Misrouted& hint);
  // Allows kPart for the reply to the oldest request.
  void set_passes_parts(bool passes) { passes_parts_ = passes; }
  void break_watch();
  [[nodiscard]] std::vector<Output>& outputs() { return outputs_; }
  [[nodiscard]] const ConnectionState& state() const { return answered_; }
  [[nodiscard]] bool authenticated() const { return handshake_.needs_no_password() || answered_.logged_in(); }
  [[nodiscard]] bool searching() const { return phase_ == Phase::kLeft || phase_ == Phase::kSearching; }
  // Returns true if the leader has reported that CLIENT PAUSE holds the oldest request.
  [[nodiscard]] bool paused() const { return stream_.paused; }
  // Returns true if the leader has reported that the oldest request has blocked.
  [[nodiscard]] bool blocked() const { return oldest_.blocked; }
  [[nodiscard]] const IdResends& id_resends() const { return ids_; }
  [[nodiscard]] std::size_t unsent() const { return stream_.output.size() + requests_.unsent().size() - stream_.ahead; }

 private:
  using Arguments = std::span<const std::string_view>;
  using Step = ConnectionState::Step;
  using Request = SentRequest;

  enum class Phase : std::uint8_t {
    kFirstContact,  // no node has accepted, refused or failed yet
    kOpen,          // the node has accepted the handshake
    kLeft,          // the proxy has to connect to another node
    kSearching,     // a node has refused or failed, and the proxy tries the next one
  };
  // How the connection to the last leader has ended.
  enum class Departure : std::uint8_t {
    kUnplanned,
    kPlanned,  // the leader had announced a transfer
    kLost,     // it broke, timed out or could not be made, and no leader has the connection's state yet
  };
  // What a shard still lacks of the state that the client has changed while the shard did not answer.
  enum class DeferredState : std::uint8_t {
    kNone,
    kUnsent,    // no leader has accepted the state yet
    kRestored,  // the client has not been told to flush its cache since
  };

  // The state of the oldest unanswered request, which the proxy passes to the next leader.
  struct Oldest {
    std::uint64_t since_ms = 0;  // when all earlier requests had been answered
    bool interrupted = false;    // the request is a blocking command that a change of leader has interrupted
    bool blocked = false;
    std::uint64_t rank = 0;          // the client's position among the previous leader's blocked clients; 0 if unknown
    std::string retry_as;            // if not empty, the request to send to the next leader instead of the original
    std::uint64_t doubted_term = 0;  // the term of the last leader that answered INDOUBT, and when it first did
    std::uint64_t doubted_ms = 0;
  };

  // The state of the stream to one node. It is discarded when the proxy leaves that node.
  struct Stream {
    enum class Mode : std::uint8_t {
      kParsing,
      kAwaitsReplication,  // the newest request is SYNC or PSYNC
      kReplicating,        // the bytes of both sides are passed on unparsed
      kMalformed,          // the client's bytes are passed on unparsed, so that the leader reports the error
    };
    // What becomes of the rest of a reply that is too long to buffer.
    enum class LongReply : std::uint8_t { kNone, kShown, kSuppressed };

    [[nodiscard]] bool is_raw() const { return mode == Mode::kReplicating || mode == Mode::kMalformed; }
    void cancel_replication() {
      if (mode == Mode::kAwaitsReplication) mode = Mode::kParsing;
    }

    Mode mode = Mode::kParsing;
    bool transferring = false;
    bool replay_is_paused = false;
    bool paused = false;                   // CLIENT PAUSE holds the oldest request or step
    std::optional<std::string> successor;  // the next leader, once the node has named it in a note

    resp::RequestParser parser = resp::RequestParser::without_limits();
    std::string output;
    std::deque<Step> steps;  // sent and unanswered requests that restore the connection's state
    std::size_t ahead = 0;   // bytes of the next, incomplete request that have already been sent
    bool held_back = false;  // the session keeps the next complete request from being sent
    std::size_t parsed = 0;  // bytes of that request that the parser has seen
    bool throttled = false;  // more has arrived than that, because of Limits::sends_in_steps

    resp::ReplyScanner scanner;
    std::string partial;  // the beginning of an incomplete reply
    LongReply long_reply = LongReply::kNone;
    // Without a session: the number of requests at the front of `queue_` whose outcome is known. The first was refused.
    std::size_t settled = 0;
  };

  [[nodiscard]] bool may_send() const;
  [[nodiscard]] bool oldest_may_block() const {
    return !queue_.empty() && commands::may_block(*queue_.front().command) && !queue_.front().queued;
  }
  [[nodiscard]] std::string_view next_to_parse();
  [[nodiscard]] std::size_t size_of_long_request() const;
  [[nodiscard]] std::size_t collected_max() const;
  [[nodiscard]] std::size_t expected_reply() const;
  void send_unfinished();
  [[nodiscard]] bool send(Arguments arguments, std::string_view raw);
  [[nodiscard]] Request describe(const commands::Command& command, Arguments arguments, std::size_t size,
                                 bool recorded = false);
  [[nodiscard]] bool begin_reply(char type);
  void begin_passing();
  void pass_part(std::string_view part);
  void show(std::string_view reply);
  void take(std::string_view reply);
  [[nodiscard]] bool is_push(std::string_view reply) const;
  [[nodiscard]] bool refuses(const Request& request, std::string_view reply) const;
  [[nodiscard]] bool answer_front(std::string_view reply);
  void push(std::string_view message);
  void end_output(Output::Kind kind);
  void rewind();
  void check_invariants() const;

  void on_handshake_reply(std::string_view reply);
  void rebuild();
  void resume_messages(ConnectionState::Move& move);
  void send_step(Step step);
  void on_step_reply(std::string_view reply);
  void finish_rebuild();
  void on_note(const protocol::Note& note);
  [[nodiscard]] bool lags_in_messages() const;
  void on_deferral();
  [[nodiscard]] bool must_stay_writable() const;
  void on_refusal(std::string_view reply);
  void note_leader(std::string_view refusal);
  [[nodiscard]] bool too_late() const {
    return client_.half_closed() && (client_.gave_up() || departure_ != Departure::kPlanned);
  }
  [[nodiscard]] std::optional<CloseReason> cost_of_leaving() const;
  void leave_leader();
  void on_outcome(std::string_view reply);
  void answer_abandoned();
  void answer_whole(std::string_view reply);
  void answer_unsent(std::string_view refusal);
  [[nodiscard]] const Request* queue_next_waiting(resp::RequestParser& parser);

  void settle(Request& request, std::string_view reply);
  [[nodiscard]] bool resends_by_id(const Request& request) const;

  std::uint64_t now_ms_ = 0;
  ClientSide client_;

  // The leader, and the search for the next one.
  Phase phase_ = Phase::kFirstContact;
  Departure departure_ = Departure::kUnplanned;
  std::uint64_t expected_term_ = 0;
  Handshake handshake_;
  Stream stream_;
  std::uint64_t last_input_ms_ = 0;
  std::string leader_;
  bool has_refused_ = false;  // `refuse_waiting` has answered a request since the last accepted handshake
  std::size_t read_to_refuse_ =
      0;  // how much `refuse_waiting` wants to have of the incomplete request that it has left
  SubscriberPosition position_;
  MessageGap gap_;

  // The requests.
  RequestBuffer requests_;
  std::deque<Request> queue_;    // those that are sent and unanswered
  bool may_await_read_ = false;  // a read has joined `queue_` since it was last empty
  // The previous leader's queue, until the next one has said which of its requests have run.
  std::deque<Request> abandoned_;
  Oldest oldest_;
  std::uint64_t waiting_since_ms_ = 0;  // when a request last arrived while all earlier ones were answered
  std::uint64_t answered_ms_ = 0;       // when a request was last answered
  WriteSession session_;
  IdResends ids_;
  ReplyMatcher matcher_;
  ConnectionState sent_;      // the connection's state if all sent requests succeed
  ConnectionState answered_;  // the connection's state after the answered requests
  // A request has failed, so `sent_` is wrong. Nothing more is sent until all sent requests are answered.
  bool sent_is_stale_ = false;
  Limits limits_;
  std::string collected_;  // the reply that is being taken, if it has arrived in several parts
  std::uint64_t doubts_ = 0;

  // Several shards.
  bool routed_ = false;
  bool passes_parts_ = false;
  bool misrouted_ = false;  // a request was for another shard, and the router has not resumed the connection since
  DeferredState deferred_state_ = DeferredState::kNone;
  std::uint64_t awaits_router_until_ms_ = 0;
  std::uint64_t subscribed_ms_ = 0;
  std::vector<Output> outputs_;
};

}  // namespace redraft::proxy
