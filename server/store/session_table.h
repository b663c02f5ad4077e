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

#include "server/store/waiters.h"

namespace redraft::store {

// Records which requests of each proxied connection have run, with the replies that the proxy has not confirmed yet
// (thesis 6.3; docs/internals/decisions/0031-proxy-sessions.md). This table is replicated state from feature level 4
// on. A session is one connection to the leader of one term, and has a record from its first logged request on.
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
    std::string text;  // empty until the other shards of a cross-shard command have sent theirs
  };
  struct Session {
    std::deque<Reply> replies;       // in the order of the requests
    std::size_t bytes = 0;           // of the replies
    std::uint64_t last = 0;          // the number of the newest request that has a reply, or had one
    std::uint64_t token = 0;         // the fencing token of the newest write
    std::uint64_t commit_token = 0;  // that of the newest cross-shard write
    std::uint64_t closed_ms = 0;     // when its connection or its term ended; 0 while it is open
  };

  // A closed session is kept for this long, so that its proxy can ask for the replies.
  static constexpr std::uint64_t kClosedKept_ms = 60'000;
  // The keys of this many expired sessions are remembered exactly.
  static constexpr std::size_t kExpiredMax = 65'536;
  static constexpr std::string_view kReplyLost = "-INDOUBT The command has run, but its reply was lost\r\n";

  [[nodiscard]] const Session* find(const Key& key) const;
  // Returns true if a session without a record may have had one. Otherwise none of its requests has run.
  [[nodiscard]] bool has_expired(const Key& key) const { return key <= forgotten_ || expired_.contains(key); }
  [[nodiscard]] std::size_t size() const { return sessions_.size(); }
  [[nodiscard]] std::size_t reply_bytes() const { return reply_bytes_; }

  // Returns the session, which is created if it is new, or null if it is closed. Drops its replies up to `confirmed`.
  [[nodiscard]] [[gnu::always_inline]] Session* open(const Key& key, std::uint64_t confirmed) {
    if (recent_ == nullptr || recent_->first != key) return look_up(key, confirmed);
    Session& session = recent_->second;
    if (session.closed_ms != 0) return nullptr;
    if (!session.replies.empty() && session.replies.front().first <= confirmed) confirm(session, confirmed);
    return &session;
  }
  // Stores the reply to the newest request of an open session.
  [[gnu::always_inline]] void add(Session& session, std::uint64_t number, std::string_view reply) {
    Reply* const newest = session.replies.empty() ? nullptr : &session.replies.back();
    if (newest != nullptr && newest->number + 1 == number && !reply.empty() && newest->text == reply) {
      newest->number = number;
    } else {
      append(session, number, reply);
    }
    session.last = number;
    session.bytes += reply.size();
    reply_bytes_ += reply.size();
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

  // ---- Snapshots hold the table as a setting of the store, unless it is empty.
  static constexpr std::string_view kSetting = "~sessions";
  [[nodiscard]] bool empty() const { return sessions_.empty() && expired_.empty() && forgotten_ == Key{}; }
  // Replies may differ between nodes, for example the count of PUBLISH, so the audit leaves them out.
  [[nodiscard]] std::string encode(bool with_replies) const;
  // Returns false if the bytes are malformed.
  [[nodiscard]] bool decode(std::string_view bytes);

 private:
  using Sessions = std::map<Key, Session>;
  [[nodiscard]] Session* look_up(const Key& key, std::uint64_t confirmed);
  void confirm(Session& session, std::uint64_t confirmed);
  static void append(Session& session, std::uint64_t number, std::string_view reply);
  void erase(Sessions::iterator session);

  Sessions sessions_;
  Sessions::value_type* recent_ = nullptr;          // consecutive commands are usually of one session
  std::set<std::pair<std::uint64_t, Key>> closed_;  // by the time of closing
  std::map<std::uint64_t, Blocked> blocked_;        // by connection; all are of the present term
  std::set<Key> expired_;
  Key forgotten_;  // sessions up to this one may have expired
  std::size_t reply_bytes_ = 0;
};

}  // namespace redraft::store
