#pragma once

#include <hiredis/hiredis.h>

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/http/reply.h"

namespace redraft::http {

using Clock = std::chrono::steady_clock;

// A connection of this thread to the node's own door, which never blocks. It connects when there is something to ask,
// and anew after it was closed.
class NodeLink {
 public:
  // One reply for each command; none at all if the node did not answer in time.
  using Answered = std::function<void(std::vector<Reply> replies)>;

  // `name` is that of the node's abstract unix socket.
  explicit NodeLink(std::string name) : name_(std::move(name)) {}
  ~NodeLink();
  NodeLink(const NodeLink&) = delete;
  NodeLink& operator=(const NodeLink&) = delete;

  // Calls `answered` once, from here or from `serve`.
  void ask(const std::vector<Words>& commands, Clock::time_point until, Answered answered);
  // Whatever can be read, written or given up now.
  void serve(Clock::time_point now);

  // For poll(2); -1: not connected.
  [[nodiscard]] int fd() const { return context_ == nullptr ? -1 : context_->fd; }
  [[nodiscard]] short events() const;
  [[nodiscard]] bool waits() const { return !questions_.empty(); }

 private:
  struct Question {
    std::size_t count = 0;  // of commands
    Clock::time_point until;
    Answered answered;
    std::vector<Reply> replies;
  };
  struct FreeContext {
    void operator()(redisContext* context) const noexcept { redisFree(context); }
  };

  [[nodiscard]] bool connect();
  void append(const Words& words);
  [[nodiscard]] bool exchange();
  void take(Reply reply);
  void drop();

  std::string name_;
  std::unique_ptr<redisContext, FreeContext> context_;
  bool unsent_ = false;
  std::deque<Question> questions_;
};

}  // namespace redraft::http
