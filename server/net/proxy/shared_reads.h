#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "server/net/proxy/conversation.h"
#include "server/net/proxy/reply_scanner.h"

namespace redraft::proxy {

// One connection to the leader that carries the short reads of many clients, so that all of a turn cost one write and
// one read (docs/internals/decisions/0018-proxy-connections.md). Bytes in and bytes out, as a Conversation. It copes
// with no trouble: it ends, and the reads go by their clients' own connections.
class SharedReads {
 public:
  // For conversations with the same `opening` as this one.
  explicit SharedReads(const Conversation& first);
  ~SharedReads() { end(); }
  SharedReads(const SharedReads&) = delete;
  SharedReads& operator=(const SharedReads&) = delete;

  // It is logged in, and not too much is under way.
  [[nodiscard]] bool has_room() const { return !over_ && opening_ == 0 && loans_.size() < kLoansMax; }
  // Sends the reads of a conversation that `may_lend`. `done` is called when they are answered or given back.
  void borrow(Conversation& conversation, std::function<void()> done);
  // Its replies are not wanted any more.
  void forget(const Conversation& conversation);

  void from_leader(std::string_view bytes);
  [[nodiscard]] std::string& to_leader() { return to_leader_; }
  [[nodiscard]] bool busy() const { return !loans_.empty(); }

  // Gives back what is not answered.
  void end();
  [[nodiscard]] bool over() const { return over_; }

 private:
  struct Loan {
    Conversation* conversation;  // nullptr: forgotten
    std::size_t replies;         // that are still to come
    std::function<void()> done;
  };

  static constexpr std::size_t kLoansMax = 256;

  void take(std::string_view reply);

  std::size_t opening_;  // replies that are still to come before anything is sent
  std::deque<Loan> loans_;
  ReplyScanner scanner_;
  std::string partial_;
  std::string to_leader_;
  bool over_ = false;
};

}  // namespace redraft::proxy
