#pragma once

#include <hiredis/hiredis.h>

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/unique_fd.h"

namespace redraft::node_link {

using Clock = std::chrono::steady_clock;

struct FreeReply {
  void operator()(redisReply* reply) const noexcept { freeReplyObject(reply); }
};
using Reply = std::unique_ptr<redisReply, FreeReply>;
using Words = std::vector<std::string>;

// Opens a non-blocking connection to the node's abstract unix socket of that name. The result is invalid on failure.
[[nodiscard]] UniqueFd connect_to_node(const std::string& name);

// A non-blocking connection from this thread to the node's internal socket. It connects on the first request, and again
// after the connection was closed.
class NodeLink {
 public:
  // Receives one reply per command, or no replies if the node did not answer in time.
  using Answered = std::function<void(std::vector<Reply> replies)>;

  // `name` is the name of the node's abstract unix socket.
  explicit NodeLink(std::string name) : name_(std::move(name)) {}
  ~NodeLink();
  NodeLink(const NodeLink&) = delete;
  NodeLink& operator=(const NodeLink&) = delete;

  // Sends the commands. `answered` is called exactly once, from this call or from `serve`.
  void ask(const std::vector<Words>& commands, Clock::time_point until, Answered answered);
  // Does all pending reads and writes, and handles timeouts.
  void serve(Clock::time_point now);

  // Closes the connection. Requests in flight get no replies.
  void drop();

  // Returns the file descriptor for poll(2), or -1 if there is no connection.
  [[nodiscard]] int fd() const { return context_ == nullptr ? -1 : context_->fd; }
  [[nodiscard]] short events() const;
  [[nodiscard]] bool waits() const { return !questions_.empty(); }

 private:
  struct Question {
    std::size_t count = 0;  // number of commands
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

  std::string name_;
  std::unique_ptr<redisContext, FreeContext> context_;
  bool unsent_ = false;
  std::deque<Question> questions_;
};

}  // namespace redraft::node_link
