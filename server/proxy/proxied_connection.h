#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "resp/parser.h"
#include "server/proxy/connection_state.h"
#include "server/proxy/handshake.h"
#include "server/proxy/reply_matcher.h"
#include "server/proxy/reply_scanner.h"

namespace redraft::proxy {

class Note;
class ProxiedConnection;

// A connection to the leader that carries the reads of several clients. SharedReads implements it.
class ReadCarrier {
 public:
  virtual ~ReadCarrier() = default;
  // Discards the outstanding replies for this client.
  virtual void forget(const ProxiedConnection& proxied) = 0;
};

// One proxied connection: a client and its connection to the leader, as bytes in and bytes out, without sockets or a
// clock of its own. The leader may change at any time. Requests that it certainly did not run go to the next leader,
// after the connection's state has been restored there. Requests that may have run are answered with INDOUBT. If the
// client cannot be served as by one Redis, its connection is closed
// (docs/internals/decisions/0018-proxy-connections.md).
class ProxiedConnection {
 public:
  // `local`: the client is on this machine, for protected-mode.
  explicit ProxiedConnection(bool local, bool by_tls = false) : handshake_(local, by_tls) {}
  ~ProxiedConnection() { leave_shared_reads(); }
  ProxiedConnection(const ProxiedConnection&) = delete;
  ProxiedConnection& operator=(const ProxiedConnection&) = delete;

  // Sets the monotonic time of the calls that follow.
  void set_time(std::uint64_t now_ms) { now_ms_ = now_ms; }

  // ---- The client's side
  void from_client(std::string_view bytes);
  // The client has half-closed its connection. Its requests no longer go to another leader, because a client that has
  // given up on a write may have made a newer one elsewhere. The exception is a planned transfer, for a client that
  // closed right after sending and so has not given up on anything.
  void hang_up();
  [[nodiscard]] bool half_closed() const { return half_closed_; }
  // The client has hung up and the leader has all its requests, so the leader's connection can be half-closed too.
  [[nodiscard]] bool sent_all() const;
  [[nodiscard]] std::string& to_client() { return to_client_; }
  // More than `bytes_max` of requests are unanswered, so reading from the client has to pause.
  [[nodiscard]] bool full(std::size_t bytes_max) const;
  // Bytes that this object holds.
  [[nodiscard]] std::size_t held() const {
    return requests_.size() + to_leader_.size() + to_client_.size() + sent_.memory() + answered_.memory();
  }
  // The client's connection is to be closed once `to_client` is written.
  [[nodiscard]] bool over() const { return over_; }

  // ---- The leader's side
  // Returns true if the client does not read its replies, so that reading from the leader has to pause. This is false
  // for a client that has sent as much as it is answered, since libraries write a whole pipeline before they read.
  [[nodiscard]] bool unread() const;
  // A connection to the presumed leader was made.
  void connected();
  void from_leader(std::string_view bytes);
  // The connection was given up because the node was silent for too long.
  void lost();
  // The node has closed the connection. If it turns out to lead still, it meant to close the client.
  void closed();
  [[nodiscard]] std::string& to_leader() { return to_leader_; }
  // The connection has to be replaced by one to `leader`, or to the proxy's own node if that is empty.
  [[nodiscard]] bool wants_another() const { return wants_another_; }
  [[nodiscard]] const std::string& leader() const { return leader_; }
  // The node has accepted the handshake, as the leader of `term`. The term is 0 if it is not known.
  [[nodiscard]] bool open() const { return open_; }
  [[nodiscard]] std::uint64_t term() const { return open_ ? handshake_.term() : 0; }
  // The node has said that it no longer leads, and has yet to answer some requests.
  [[nodiscard]] bool settling() const { return settled_ > 0 || successor_.has_value(); }
  // The node has announced a leadership transfer, so it is expected to answer all requests.
  [[nodiscard]] bool transferring() const { return transferring_; }
  // Giving up the connection now would cost the client neither an error nor its own connection.
  [[nodiscard]] bool can_move() const;
  // The client is a Redis replica or a backup tool, and is reading a stream from the node.
  [[nodiscard]] bool streams() const { return streams_; }
  // Answers all waiting requests with CLUSTERDOWN, unless a leader has been found.
  void give_up(std::string_view why);

  // ---- Reads over a shared connection
  static constexpr std::size_t kShortReplyMax = std::size_t{4} << 10;
  // The only unanswered requests are a few quick reads, and they are still in `to_leader`.
  [[nodiscard]] bool may_share_reads() const;
  // After `may_share_reads`: the requests after which a new connection answers reads as this one does.
  [[nodiscard]] const ConnectionState::Step& login_step() const { return login_; }
  // Hands the reads to `shared_reads` and returns their number. Call `answer_shared_read` for each, or `unshare_reads`
  // for the rest, and then `send_requests`.
  [[nodiscard]] std::size_t share_reads(ReadCarrier& shared_reads);
  void answer_shared_read(std::string_view reply);
  void unshare_reads();
  // Moves the client's requests to `to_leader`, if they can be sent now.
  void send_requests();
  // The next reads use the client's own connection, so that the leader does not close it as idle.
  void use_own_connection() { may_share_ = false; }

 private:
  using Arguments = std::span<const std::string_view>;
  using Step = ConnectionState::Step;

  enum class Outcome : std::uint8_t {
    kOpen,
    kRefused,     // it has not run, or may be sent again
    kHarmless,    // it was answered, and has changed no data
    kMayHaveRun,  // it has changed data, or may have
  };
  // One request of the client that was sent to the leader.
  struct Request {
    const commands::Command* command = nullptr;
    std::size_t size = 0;  // its size in requests_
    Outcome outcome = Outcome::kOpen;
    bool quick_read = false;  // any connection of its user and database could answer it
    bool queued = false;      // it is expected to be queued in a transaction
    bool discards = false;    // an EXEC whose watch is broken; DISCARD was sent in its place
    bool has_parts = false;   // its reply may have several parts (ReplyMatcher)
    bool has_id = false;      // CLIENT ONCE allows it to be sent again
    bool in_doubt = true;     // without a reply, it is unknown whether the request has changed something
    std::string reply = {};   // kept while an earlier request's outcome is kRefused
  };
  // The oldest unanswered request, as far as the next leader needs to know it.
  struct Oldest {
    std::uint64_t since_ms = 0;  // when all earlier requests had been answered
    bool interrupted = false;    // it is a blocking command, and the leader has changed
    std::uint64_t rank = 0;      // among the previous leader's blocked clients; 0: unknown
    std::string retry_as;        // the request to send again in its place
  };

  static constexpr std::size_t kWholeMax = std::size_t{64} << 10;  // longer replies are passed on as they arrive

  [[nodiscard]] bool may_send() const;
  [[nodiscard]] bool is_unsupported_id(const Request& request) const;
  void send_unfinished();
  void send(Arguments arguments, std::string_view raw);
  [[nodiscard]] Request describe(Arguments arguments, std::size_t size);
  [[nodiscard]] bool begin_reply(char type);
  void begin_passing();
  void take(std::string_view reply);
  [[nodiscard]] bool is_push(std::string_view reply) const;
  [[nodiscard]] bool refuses(const Request& request, std::string_view reply) const;
  [[nodiscard]] bool answer_front(std::string_view reply);
  void drop_answered();
  void check_invariants() const;

  void note_own_reply(const Request& request, std::string_view reply);
  void leave_shared_reads();

  void on_handshake_reply(std::string_view reply);
  void rebuild();
  void on_step_reply(std::string_view reply);
  void finish_rebuild();
  void on_note(const Note& note);
  void settle(Request& request, std::string_view reply);
  void note_leader(std::string_view refusal);
  [[nodiscard]] bool too_late() const { return half_closed_ && (gave_up_ || !planned_); }
  [[nodiscard]] bool ends_with_leader() const;
  void doubt_overtaken_writes();
  void leave_leader();
  void answer_unsent(std::string_view refusal);

  std::uint64_t now_ms_ = 0;
  std::uint64_t input_ms_ = 0;  // when the client last sent something
  bool half_closed_ = false;
  bool gave_up_ = false;  // the client waited for a reply before it half-closed
  bool over_ = false;
  bool raw_ = false;      // the client's bytes are passed on unparsed: after a protocol error, and for a replica
  bool streams_ = false;  // so are the node's

  // The connection to a node.
  Handshake handshake_;
  bool open_ = false;
  std::deque<Step> steps_;  // the rebuild's steps that are sent and unanswered
  bool transferring_ = false;
  std::optional<std::string> successor_;  // the next leader, once the node has named it in a note
  std::uint64_t last_input_ms_ = 0;

  // The search for the next leader.
  bool wants_another_ = false;
  bool searching_ = false;  // the last leader has refused or failed, and no other has accepted the handshake yet
  bool planned_ = false;    // the last leader was left after it had announced a transfer
  std::string leader_;
  bool lost_ = false;                          // the connection to the last leader was lost, not left
  std::optional<std::uint64_t> gap_began_ms_;  // since then no published message could reach the client

  std::string requests_;    // those that are sent and unanswered, then those that are not parsed yet
  std::size_t done_ = 0;    // bytes at the front that are answered
  std::size_t parsed_ = 0;  // bytes at the front that are sent as whole requests
  std::size_t ahead_ = 0;   // bytes of the next, incomplete request that are sent too
  std::deque<Request> queue_;
  std::size_t settled_ = 0;  // the number of requests at the front that have an outcome; the first one was refused
  Oldest oldest_;
  resp::RequestParser parser_ = resp::RequestParser::without_limits();
  ConnectionState sent_;        // as it will be if all requests that were sent succeed
  ConnectionState answered_;    // after the requests that were answered
  bool sent_is_stale_ = false;  // a request has failed, so nothing is sent until all are answered
  bool awaits_stream_ = false;  // the newest request is SYNC or PSYNC

  ReadCarrier* shared_reads_ = nullptr;  // the shared connection that currently has all requests of queue_
  bool may_share_ = false;               // see note_own_reply
  Step login_;

  ReplyScanner scanner_;
  ReplyMatcher matcher_;
  std::string partial_;   // the beginning of an incomplete reply
  bool passing_ = false;  // a long reply has been dealt with, and its rest is still arriving
  bool passing_shown_ = false;

  std::uint64_t bytes_in_ = 0;
  std::uint64_t bytes_in_when_read_ = 0;
  std::string to_client_;
  std::string to_leader_;
};

}  // namespace redraft::proxy
