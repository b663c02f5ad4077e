#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "server/proxy/host.h"
#include "server/proxy/memory/message_turns.h"

namespace redraft::proxy {

// The bytes that one client holds, by what they wait for.
struct MemoryUse {
  std::size_t partial_request = 0;   // a long request of which the rest is still to come from the client
  std::size_t expected_request = 0;  // the least that this request will need
  std::size_t requests = 0;          // all others, until they are answered
  std::size_t partial_replies = 0;   // until the rest has come from the leaders
  std::size_t expected_replies = 0;  // the least that they will need
  std::size_t replies = 0;           // until the client has read them
  std::size_t state = 0;             // the open transaction and the watched keys
  // These are not part of `held`.
  std::size_t idle = 0;     // the capacity of empty buffers
  std::size_t missing = 0;  // the least that the client has yet to send of the long request
  std::size_t to_copy = 0;  // what may have to be copied at once, as when the leader changes

  [[nodiscard]] std::size_t held() const { return partial_request + requests + partial_replies + replies + state; }
};

// Keeps the buffers of all clients of a proxy within the memory that its process may use
// (docs/internals/decisions/0038-memory-budget.md#proxies).
class ClientMemory {
 public:
  // One client's part.
  class Account {
   public:
    // `wake` is called when the client's turn has come.
    Account(ClientMemory& memory, const std::function<void()>& wake);
    ~Account();
    Account(const Account&) = delete;
    Account& operator=(const Account&) = delete;

    // Returns false if the client must be closed, because it holds too much of a memory that has run out.
    [[nodiscard]] bool set(const MemoryUse& use);
    // Returns how many bytes may be read from the client at once.
    [[nodiscard]] std::size_t read_size_max() const;
    [[nodiscard]] const MessageTurns::Share& requests() const { return requests_; }
    [[nodiscard]] const MessageTurns::Share& replies() const { return replies_; }

   private:
    ClientMemory& memory_;
    MessageTurns::Share requests_;
    MessageTurns::Share replies_;
    std::size_t held_ = 0;
    std::size_t idle_ = 0;
    std::size_t missing_ = 0;     // of the long request
    bool has_collected_ = false;  // the unread replies may include a long one
  };

  // A proxy port `shares_process` with a node, which needs the memory more.
  ClientMemory(Host& host, bool shares_process) : host_(host), shares_process_(shares_process) { measure(); }

  // Call it every Proxy::kTick_ms.
  void tick();
  // Wakes the clients whose turn has come. Call it in each event loop iteration.
  void advance() {
    requests_.advance();
    replies_.advance();
  }

  [[nodiscard]] std::size_t held() const { return held_; }
  // Returns true if the clients hold a large part of what is left. They then keep no empty buffers, get no reply before
  // they have read the previous one, and are closed if they stall.
  [[nodiscard]] bool is_short() const { return is_short_; }
  [[nodiscard]] bool is_exhausted() const { return free_ == 0; }
  [[nodiscard]] bool any_request_waits() const { return requests_.any_waits(); }
  // Returns how many bytes of requests a client may have unanswered.
  [[nodiscard]] std::size_t unanswered_max() const;
  // Returns the capacity that an empty buffer of an active client may keep.
  [[nodiscard]] std::size_t idle_buffer_max() const;
  // Returns true if long replies are passed on as they arrive, because clients do not read the complete ones.
  [[nodiscard]] bool passes_replies() const;
  // Returns the size up to which a reply is collected before its client gets any of it.
  [[nodiscard]] std::size_t whole_reply_max() const;
  // Returns the credit that the streams of a link may have together, beyond their first.
  [[nodiscard]] std::size_t extra_credit_max() const;

 private:
  void measure();
  void note_change(std::size_t bytes);
  [[nodiscard]] bool requests_are_plenty() const {
    return requests_.complete() > requests_.budget() / 2 || requests_.any_waits();
  }

  Host& host_;
  const bool shares_process_;
  MessageTurns requests_;
  MessageTurns replies_;
  std::size_t clients_ = 0;
  std::size_t held_ = 0;
  std::size_t idle_ = 0;
  std::size_t unmeasured_ = 0;  // the bytes by which the buffers have changed since the last measurement
  std::uint64_t free_ = 0;      // at that measurement
  std::uint64_t capacity_ = 0;  // the free memory and the buffers together
  bool is_short_ = false;
};

}  // namespace redraft::proxy
