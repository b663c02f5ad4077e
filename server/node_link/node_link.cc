#include "server/node_link/node_link.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <cstddef>
#include <utility>

#include "base/check.h"
#include "base/unique_fd.h"

namespace redraft::node_link {

UniqueFd connect_to_node(const std::string& name) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (name.empty() || name.size() > sizeof(address.sun_path)) return {};
  name.copy(address.sun_path, name.size());
  UniqueFd fd(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());
  if (fd.valid() && connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), size) != 0) fd.reset();
  return fd;
}

NodeLink::~NodeLink() = default;

bool NodeLink::connect() {
  UniqueFd fd = connect_to_node(name_);
  if (!fd.valid()) return false;
  context_.reset(redisConnectFd(fd.get()));
  if (context_ == nullptr) return false;
  fd.release();  // hiredis owns it now
  context_->flags &= ~REDIS_BLOCK;
  return true;
}

void NodeLink::append(const Words& words) {
  ensure(context_ != nullptr && !words.empty(), "a command has a name and is sent on an open connection");
  std::vector<const char*> texts;
  std::vector<std::size_t> sizes;
  for (const std::string& word : words) {
    texts.push_back(word.data());
    sizes.push_back(word.size());
  }
  redisAppendCommandArgv(context_.get(), static_cast<int>(words.size()), texts.data(), sizes.data());
  unsent_ = true;
}

void NodeLink::ask(const std::vector<Words>& commands, Clock::time_point until, Answered answered) {
  ensure(!commands.empty(), "a question has a command, or it would never be answered");
  if (context_ == nullptr && !connect()) return answered({});
  for (const Words& words : commands) append(words);
  questions_.push_back({commands.size(), until, std::move(answered), {}});
  if (!exchange()) drop();
}

short NodeLink::events() const {
  return static_cast<short>(POLLIN | (unsent_ ? POLLOUT : 0));
}

void NodeLink::serve(Clock::time_point now) {
  ensure(context_ != nullptr || questions_.empty(), "questions wait only on an open connection");
  if (context_ == nullptr) return;
  if (!exchange()) return drop();
  // Drop the connection on a timeout, because a late reply would be mistaken for that of the next request.
  if (!questions_.empty() && questions_.front().until <= now) drop();
}

// Returns false if the connection has failed.
bool NodeLink::exchange() {
  int done = 0;
  if (unsent_ && redisBufferWrite(context_.get(), &done) != REDIS_OK) return false;
  unsent_ = unsent_ && done == 0;
  if (redisBufferRead(context_.get()) != REDIS_OK) return false;
  for (;;) {
    void* reply = nullptr;
    if (redisGetReplyFromReader(context_.get(), &reply) != REDIS_OK) return false;
    if (reply == nullptr) return true;
    take(Reply(static_cast<redisReply*>(reply)));
  }
}

void NodeLink::take(Reply reply) {
  if (questions_.empty()) return;
  Question& question = questions_.front();
  ensure(question.replies.size() < question.count, "a question leaves the queue with its last reply");
  question.replies.push_back(std::move(reply));
  if (question.replies.size() < question.count) return;
  Question answered = std::move(question);
  questions_.pop_front();
  answered.answered(std::move(answered.replies));
}

void NodeLink::drop() {
  context_.reset();
  unsent_ = false;
  for (Question& question : std::exchange(questions_, {})) question.answered({});
}

}  // namespace redraft::node_link
