#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "resp/parser.h"
#include "server/net/proxy/connection_state.h"
#include "server/net/proxy/reply_scanner.h"

namespace redraft::proxy {

class SharedReads;

// One client of a proxy port and its connection to the leader, as bytes in and bytes out: no sockets, no clock. The
// leader may change at any time. What it certainly did not run goes to the next one; what may have run there is
// answered INDOUBT, and the next connection is brought to where the last one was. Replies keep the order of the
// requests.
class Conversation {
 public:
  // `local`: the client is on this machine, for protected-mode.
  explicit Conversation(bool local) : local_(local) {}
  ~Conversation() { leave_borrower(); }
  Conversation(const Conversation&) = delete;
  Conversation& operator=(const Conversation&) = delete;

  // ---- The client's side
  void from_client(std::string_view bytes);
  // It will send no more. What has to wait for another leader is not sent any more then: who gave up on a write may
  // have made a newer one elsewhere.
  void hang_up();
  [[nodiscard]] bool hung_up() const { return hung_up_; }
  // All that it sent is with the leader, which is to know that nothing follows: it ends waits of such clients.
  [[nodiscard]] bool sent_all() const { return hung_up_ && may_send() && to_leader_.empty(); }
  [[nodiscard]] std::string& to_client() { return to_client_; }
  // The client's next bytes have to wait: more than so many are not answered yet.
  [[nodiscard]] bool full(std::size_t bytes_max) const;
  // Bytes that this object holds.
  [[nodiscard]] std::size_t held() const { return requests_.size() + to_leader_.size() + to_client_.size(); }
  // Nothing more will come: the client's connection ends when it has `to_client`.
  [[nodiscard]] bool over() const { return over_; }

  // ---- The leader's side
  // Its next bytes have to wait: the client does not read what it asks for. Who has sent as much as it is answered is
  // no such client, since libraries write a pipeline of any length before they read.
  [[nodiscard]] bool unread() const;
  // A new connection to whom this node takes for the leader.
  void connected();
  void from_leader(std::string_view bytes);
  // The connection was given up, since it was silent for too long.
  void lost();
  // The other end has closed it. If that node turns out to lead still, it meant the client: for idling, or for its
  // buffers.
  void closed();
  [[nodiscard]] std::string& to_leader() { return to_leader_; }
  // It said that another node leads: close it and connect there. Empty: where the last one was, or to whoever knows.
  [[nodiscard]] bool wants_another() const { return wants_another_; }
  [[nodiscard]] const std::string& leader() const { return leader_; }
  // It has said that it leads.
  [[nodiscard]] bool open() const { return open_; }
  // Refused something, and the rest of what was sent there is not answered yet. That takes no time.
  [[nodiscard]] bool settling() const { return settled_ > 0; }
  // Nobody has led for long: whatever waits is answered so.
  void give_up(std::string_view why);

  // ---- Reads by a shared connection, in lending.cc
  static constexpr std::size_t kShortReplyMax = std::size_t{4} << 10;
  // All that is unanswered is a few quick reads, and they are still in `to_leader`.
  [[nodiscard]] bool may_lend() const;
  // Then: the requests after which a new connection answers reads as this one does.
  [[nodiscard]] const ConnectionState::Step& opening() const { return opening_; }
  // Returns how many they are. Each gets `answer_lent`, or the rest `take_back`; then `send_requests` is due.
  [[nodiscard]] std::size_t lend(SharedReads& borrower);
  void answer_lent(std::string_view reply);
  void take_back();
  // What has come from the client goes to `to_leader`, if it may.
  void send_requests();
  // The next reads go by its own connection, so that the leader does not take the client for idle.
  void show_life() { proven_ = false; }

 private:
  enum class Part : std::uint8_t {
    kClients,   // the client's own
    kGreeting,  // says who the client is, and that the other end leads
    kRebuild,   // brings the connection to where the last one was
    kReplay,    // the same for its open transaction, where an error is for EXEC to tell
    kBroken,    // DISCARD in place of an EXEC whose WATCH was lost
  };
  enum class Fate : std::uint8_t { kOpen, kRefused, kAnswered };
  struct Request {
    const commands::Command* command = nullptr;  // nullptr: not the client's
    std::size_t size = 0;                        // in requests_
    std::size_t replies = 1;                     // that are still to come
    Part part = Part::kClients;
    Fate fate = Fate::kOpen;
    bool stateful = false;    // what it does to the connection is remembered
    bool quick_read = false;  // any connection of its user and database could answer it
    bool queued = false;      // in a transaction
    bool has_id = false;      // and so may be sent again
    bool in_doubt = true;     // if the leader goes before it has answered: it may have changed something
    std::string reply = {};   // while an earlier one was refused
  };

  static constexpr std::size_t kWholeMax = std::size_t{64} << 10;  // of longer replies the beginning tells enough

  [[nodiscard]] bool may_send() const;
  [[nodiscard]] std::string greeting() const;
  void send_unfinished();
  [[nodiscard]] bool send(std::span<const std::string_view> arguments, std::string_view raw);
  [[nodiscard]] Request describe(std::span<const std::string_view> arguments, std::size_t size);
  void send_own(Part part, const std::string& request, std::size_t replies);
  void pass_on();
  void end_passing();
  void take(std::string_view reply);
  [[nodiscard]] bool refuses(const Request& request, std::string_view reply) const;
  [[nodiscard]] bool is_unasked(std::string_view reply) const;
  void take_greeting(std::string_view reply);
  void note_leader(std::string_view moved);
  [[nodiscard]] std::string_view for_client(const Request& request, std::string_view reply) const;
  void answer(Request& request, std::string_view reply);
  void finish_front(std::string_view reply);
  void finish(const Request& request, std::string_view reply);
  void remember(const Request& request, std::string_view reply);
  void drop_silent();
  void drop_answered();

  // lending.cc
  void note_own_answer(const Request& request, std::string_view reply);
  void leave_borrower();

  // failover.cc
  void rebuild();
  [[nodiscard]] bool ends_with_leader() const;
  void doubt_what_would_be_overtaken();
  void start_over();
  void answer_unsent(const Request& request, std::string_view refusal);

  bool local_;
  bool hung_up_ = false;
  bool over_ = false;
  bool open_ = false;     // the leader has said that it leads
  bool old_ = false;      // it is of a release that knows no ids
  bool raw_ = false;      // what the client sends is passed on as it is: it broke the protocol, or follows as a replica
  bool streams_ = false;  // so is what it gets: a replica's stream has no replies
  bool wants_another_ = false;
  bool searching_ = false;  // the last leader refused or went, and no other has said yet that it leads
  std::string leader_;
  std::string term_;     // in which the last leader greeted
  bool closed_ = false;  // by that one

  std::string requests_;    // those sent and not answered, then what is not parsed yet
  std::size_t done_ = 0;    // bytes in front that are answered
  std::size_t parsed_ = 0;  // up to there they are sent
  std::size_t ahead_ = 0;   // and so much of the next one, which has not come whole
  std::deque<Request> queue_;
  std::size_t settled_ = 0;  // so many in front have a fate, and the first was refused
  resp::RequestParser parser_ = resp::RequestParser::without_limits();
  ConnectionState sent_;      // with all that was sent
  ConnectionState answered_;  // with all that was answered
  bool mistaken_ = false;     // sent_ has something that failed: nothing is sent until all is answered

  SharedReads* borrower_ = nullptr;  // has all that is in queue_
  bool proven_ = false;              // see note_own_answer
  bool sent_unknown_ = false;        // which may have been AUTH or SELECT by another name
  ConnectionState::Step opening_;

  ReplyScanner scanner_;
  std::string partial_;   // of a reply that has not come whole
  bool passing_ = false;  // that reply is long, and its beginning is on its way
  bool passing_unasked_ = false;

  std::uint64_t bytes_in_ = 0;
  std::uint64_t bytes_in_when_read_ = 0;
  std::string to_client_;
  std::string to_leader_;
};

}  // namespace redraft::proxy
