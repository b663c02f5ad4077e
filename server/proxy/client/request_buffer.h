#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "base/check.h"
#include "server/proxy/memory/buffers.h"

namespace redraft::proxy {

// The bytes of a client's requests. A request is kept until it is answered, because the next leader may need it.
class RequestBuffer {
 public:
  void append(std::string_view bytes) { append_to(bytes_, bytes); }
  [[nodiscard]] std::string_view unanswered() const { return std::string_view(bytes_).substr(answered_); }
  // Returns the end of `unanswered`: the bytes after the last complete request that was sent.
  [[nodiscard]] std::string_view unsent() const { return std::string_view(bytes_).substr(sent_); }
  [[nodiscard]] bool any_in_flight() const { return sent_ != answered_; }
  [[nodiscard]] std::size_t size() const { return bytes_.size(); }

  void mark_sent(std::size_t size) {
    sent_ += size;
    ensure(sent_ <= bytes_.size(), "a request is received before it is sent");
  }
  // The requests need not have been sent.
  void mark_answered(std::size_t size) {
    answered_ += size;
    sent_ = std::max(sent_, answered_);
    ensure(answered_ <= bytes_.size(), "a request is received before it is answered");
  }
  // Makes the unanswered requests unsent.
  void rewind() { sent_ = answered_; }
  // Erases the answered requests in bulk, so that each byte is moved only a few times.
  void compact() {
    if (answered_ < bytes_.size() - answered_) return;
    bytes_.erase(0, answered_);
    sent_ -= answered_;
    answered_ = 0;
  }
  [[nodiscard]] std::size_t trim(std::size_t kept) { return trim_buffer(bytes_, kept); }

 private:
  std::string bytes_;
  std::size_t answered_ = 0;
  std::size_t sent_ = 0;
};

}  // namespace redraft::proxy
