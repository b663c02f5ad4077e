#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "resp/writer.h"
#include "server/store/waiters.h"

namespace redraft::store {

// Records which requests of each proxied connection have run, with the replies that the proxy has not confirmed yet
// (thesis 6.3; docs/internals/decisions/0031-proxy-sessions.md). This table is replicated state from feature level 4
// on. A session is one connection to the leader of one term, and has a record from its first logged request on.
//
// From level 5 on, each reply is charged to a budget, and the state machine defers requests while that is used up. A
// charge is the same on every node. The text of a reply need not be, so no decision may depend on it.
class SessionTable {
 public:
  struct Key {
    std::uint64_t term = 0;
    std::uint64_t connection = 0;
    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Request {
    Key session;
    std::uint64_t number = 0;  // on the connection
    friend bool operator==(const Request&, const Request&) = default;
    void fields(auto& codec) { codec(session.term, session.connection, number); }
  };
  // The reply to the requests from `first` to `number`. Consecutive requests often have the same, such as +OK.
  struct Reply {
    std::uint64_t first = 0;
    std::uint64_t number = 0;
    std::string text;        // empty until the other shards of a cross-shard command have sent theirs
    std::size_t charge = 0;  // for each of the requests

    [[nodiscard]] std::uint64_t count() const { return number - first + 1; }
  };
  struct Session {
    std::deque<Reply> replies;       // in the order of the requests
    std::size_t bytes = 0;           // of the replies
    std::size_t charge = 0;          // of the replies
    std::uint64_t deferred = 0;      // this request was deferred, and so are all until the proxy has confirmed it
    std::uint64_t last = 0;          // the number of the newest request that has a reply, or had one
    std::uint64_t token = 0;         // the fencing token of the newest write
    std::uint64_t commit_token = 0;  // that of the newest cross-shard write
    std::uint64_t closed_ms = 0;     // when its connection or its term ended; 0 while it is open
  };

  // A closed session is kept for this long, so that its proxy can ask for the replies.
  static constexpr std::uint64_t kClosedKept_ms = 60'000;
  // The keys of this many expired sessions are remembered exactly.
  static constexpr std::size_t kExpiredMax = 65'536;
  // The budget of one session, and that of all. The first kAllowance bytes of each session do not count toward the
  // latter, because an idle session leaves that much unconfirmed.
  static constexpr std::size_t kSessionBudget = std::size_t{1} << 20;
  static constexpr std::size_t kBudget = std::size_t{16} << 20;
  static constexpr std::size_t kAllowance = std::size_t{4} << 10;
  // If kBudget stays used up for this long, the proxies that hold it have failed, and their replies are dropped.
  static constexpr std::uint64_t kExhaustedMax_ms = 3'000;
  // Some replies cannot be deferred: those of blocked clients, of other shards, and of entries below level 5. Once the
  // table holds this many bytes, kReplyLost is stored in their place.
  static constexpr std::size_t kBytesMax = 2 * kBudget;
  // A larger reply exists only on its client's node, and kReplyLost is stored in its place.
  static constexpr std::size_t kReplyMax = kBudget;
  static constexpr std::string_view kReplyLost = "-INDOUBT The command has run, but its reply was lost\r\n";

  [[nodiscard]] const Session* find(const Key& key) const;
  // Returns true if a session without a record may have had one. Otherwise none of its requests has run.
  [[nodiscard]] bool has_expired(const Key& key) const { return key <= forgotten_ || expired_.contains(key); }
  [[nodiscard]] std::size_t size() const { return sessions_.size(); }
  [[nodiscard]] std::size_t reply_bytes() const { return reply_bytes_; }
  // Returns the part of kBudget that is used. One reply can take it beyond kBudget.
  [[nodiscard]] std::size_t charge() const { return charge_; }
  [[nodiscard]] bool has_budget_for(const Session& session) const {
    return session.charge < kSessionBudget && charge_ < kBudget;
  }

  // Returns the session, which is created if it is new, or null if it is closed. Drops its replies up to `confirmed`.
  [[nodiscard]] [[gnu::always_inline]] Session* open(const Key& key, std::uint64_t confirmed) {
    if (recent_ == nullptr || recent_->first != key) return look_up(key, confirmed);
    Session& session = recent_->second;
    if (session.closed_ms != 0) return nullptr;
    if (!session.replies.empty() && session.replies.front().first <= confirmed) confirm(session, confirmed);
    return &session;
  }
  // Stores the reply to the newest request of an open session.
  void add(Session& session, std::uint64_t number, std::string_view reply) {
    store(session, number, reply, charges_ ? kReplyCharge + resp::Writer::nominal_size(reply, kElementCharge) : 0);
  }
  // Stores what `reply` has written since `start`. A reply that is omitted or too large is charged all the same.
  void add(Session& session, std::uint64_t number, const resp::Writer& reply, resp::Writer::Deferred start) {
    store(session, number, reply.text_since(start, kReplyMax).value_or(kReplyLost),
          charges_ ? kReplyCharge + reply.nominal_size(start, kElementCharge) : 0);
  }
  // Fills in a reply that was added empty, unless it has been confirmed.
  void complete(const Request& request, std::string_view reply);

  // ---- Blocking commands. Such a command has not run until it has a reply.
  struct Blocked {
    std::uint64_t term = 0;
    std::uint64_t number = 0;
    bool resp3 = false;
  };
  void block(const Request& request, bool resp3);
  [[nodiscard]] std::optional<Blocked> blocked(std::uint64_t connection) const;
  // Removes the record of the blocked command, and returns it if the waiter belongs to a session.
  std::optional<Blocked> unblock(const WaiterId& waiter);

  // ---- The end of a session
  void close(const Key& key, std::uint64_t now_ms);
  // Removes a session about which its proxy will not ask.
  void end(const Key& key);
  // Closes all sessions.
  void begin_term(std::uint64_t term, std::uint64_t now_ms);
  // Call it for every entry, before its commands.
  void expire(std::uint64_t now_ms);
  // Call it for entries with kSessionReplyBudget. The replies that are stored already stay free.
  void begin_charging() { charges_ = true; }

  // ---- Snapshots hold the table as a setting of the store, unless it is empty.
  static constexpr std::string_view kSetting = "~sessions";
  static constexpr std::string_view kChargedSetting = "~charged-sessions";
  [[nodiscard]] std::string_view setting() const { return charges_ ? kChargedSetting : kSetting; }
  [[nodiscard]] bool empty() const { return sessions_.empty() && expired_.empty() && forgotten_ == Key{}; }
  // Replies may differ between nodes, for example the count of PUBLISH, so the audit leaves them out.
  [[nodiscard]] std::string encode(bool with_replies) const;
  // Returns false if the bytes are malformed. For kChargedSetting, call `begin_charging` first.
  [[nodiscard]] bool decode(std::string_view bytes);

 private:
  static constexpr std::size_t kReplyCharge = 32;
  static constexpr std::size_t kElementCharge = 3;

  using Sessions = std::map<Key, Session>;
  [[nodiscard]] Session* look_up(const Key& key, std::uint64_t confirmed);
  void confirm(Session& session, std::uint64_t confirmed);
  [[nodiscard]] std::string_view text_to_keep(const Session& session, std::string_view reply) const;
  void store(Session& session, std::uint64_t number, std::string_view reply, std::size_t charge);
  void set_totals(Session& session, std::size_t bytes, std::size_t charge);
  void drop_unconfirmed();
  void erase(Sessions::iterator session);

  Sessions sessions_;
  Sessions::value_type* recent_ = nullptr;          // consecutive commands are usually of one session
  std::set<std::pair<std::uint64_t, Key>> closed_;  // by the time of closing
  std::map<std::uint64_t, Blocked> blocked_;        // by connection; all are of the present term
  std::set<Key> expired_;
  Key forgotten_;  // sessions up to this one may have expired
  std::size_t reply_bytes_ = 0;
  bool charges_ = false;
  std::size_t charge_ = 0;
  std::uint64_t exhausted_ms_ = 0;  // since when charge_ has been at least kBudget; 0 if it is not
};

}  // namespace redraft::store
