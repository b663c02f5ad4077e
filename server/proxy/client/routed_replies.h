#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace redraft::proxy {

// Takes the place of the client's output when a connection is one of several. The router needs each reply by itself.
class RoutedReplies {
 public:
  enum class Kind : std::uint8_t {
    kReply,  // the whole reply to one request
    kPart,   // of a long reply that is passed on as it arrives; its last byte follows as kReply
    kPush,
    kRetryAs,  // the request to send in place of the one whose reply follows
  };
  struct Output {
    Kind kind = Kind::kReply;
    std::string bytes;
  };

  void add(Kind kind, std::string bytes) { outputs_.push_back({kind, std::move(bytes)}); }
  [[nodiscard]] std::vector<Output> take() { return std::exchange(outputs_, {}); }
  [[nodiscard]] bool empty() const { return outputs_.empty(); }
  // Says whether kPart is allowed for the reply to the oldest request.
  void allow_parts(bool allows) { allows_parts_ = allows; }
  [[nodiscard]] bool allows_parts() const { return allows_parts_; }

 private:
  std::vector<Output> outputs_;
  bool allows_parts_ = false;
};

}  // namespace redraft::proxy
