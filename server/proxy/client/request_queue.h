#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "server/proxy/client/sent_request.h"
#include "server/proxy/memory/buffers.h"
#include "server/proxy_protocol/notes.h"

namespace redraft::proxy {

// A client's requests in their order. Each is kept until it is answered, because the next leader may need it. The
// bytes that are in flight are exactly those of the requests in `in_flight`.
//
//     | answered | in flight | unsent |
//                |<--- unanswered --->|
class RequestQueue {
 public:
  // The next leader gets these facts about the oldest unanswered request.
  struct Oldest {
    std::uint64_t since_ms = 0;  // when all earlier requests had been answered
    bool interrupted = false;    // the request is a blocking command that a change of leader has interrupted
    bool blocked = false;        // a leader has reported that it has blocked
    std::uint64_t rank = 0;      // the client's position among the previous leader's blocked clients; 0 if unknown
    std::string retry_as;        // if not empty, the request to send instead of the original
  };

  void append(std::string_view bytes, std::uint64_t now_ms);
  // Puts the first unsent request in flight.
  void push(SentRequest&& request, std::uint64_t now_ms);
  // Passes over unsent bytes that get no reply, such as empty lines.
  void skip(std::size_t size);
  // Drops the oldest request, which is answered.
  void pop(std::uint64_t now_ms);
  // Takes a note about the oldest request.
  void on_note(const protocol::Note& note);

  // Makes all unanswered requests unsent.
  void rewind();
  // Does the same when the leader is left, and returns the requests that were in flight.
  [[nodiscard]] std::deque<SentRequest> withdraw();
  // Puts the first few of the withdrawn requests in flight again, so that they can be answered.
  void reinstate(std::deque<SentRequest> requests);
  // Empties the queue. Returns the unsent requests, for someone else to send.
  [[nodiscard]] std::string take_unsent();

  // Erases the answered requests in bulk, so that each byte is moved only a few times.
  void compact();
  [[nodiscard]] std::size_t trim(std::size_t kept) { return trim_buffer(bytes_, kept); }
  [[nodiscard]] std::size_t buffer_size() const { return bytes_.size(); }

  [[nodiscard]] std::string_view unanswered() const { return std::string_view(bytes_).substr(answered_); }
  [[nodiscard]] std::string_view unsent() const { return std::string_view(bytes_).substr(sent_); }
  // The caller may record outcomes in the requests, but must not add, remove or resize any.
  [[nodiscard]] auto& in_flight(this auto& self) { return self.in_flight_; }
  [[nodiscard]] bool any_in_flight() const { return !in_flight_.empty(); }
  [[nodiscard]] const Oldest& oldest() const { return oldest_; }
  [[nodiscard]] bool oldest_may_block() const;
  // Returns false if none of the requests in flight is a read.
  [[nodiscard]] bool may_await_read() const { return may_await_read_ && any_in_flight(); }
  // Returns when a request last arrived while all earlier ones were answered.
  [[nodiscard]] std::uint64_t waiting_since_ms() const { return waiting_since_ms_; }
  // Returns the time since which the client has waited for its next reply.
  [[nodiscard]] std::uint64_t unanswered_since_ms() const { return std::max(waiting_since_ms_, answered_ms_); }

 private:
  void mark_sent(std::size_t size);

  std::string bytes_;
  std::size_t answered_ = 0;
  std::size_t sent_ = 0;
  std::deque<SentRequest> in_flight_;
  Oldest oldest_;
  bool may_await_read_ = false;  // a read was sent since nothing was last in flight
  std::uint64_t waiting_since_ms_ = 0;
  std::uint64_t answered_ms_ = 0;
};

}  // namespace redraft::proxy
