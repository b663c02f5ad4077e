#include "server/redis_link/node_door.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <tuple>
#include <utility>

namespace redraft::net {
namespace {

constexpr std::size_t kReplySize = std::size_t{256} << 10;
constexpr int kLookInterval_ms = 1000;

}  // namespace

Status NodeDoor::connect() {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  name_.copy(address.sun_path, sizeof(address.sun_path));
  socket_ = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name_.size());
  if (socket_ >= 0 && ::connect(socket_, reinterpret_cast<const sockaddr*>(&address), size) == 0) return Done{};
  return broken();
}

void NodeDoor::close() {
  if (socket_ >= 0) ::close(socket_);
  socket_ = -1;
  input_.clear();
}

Error NodeDoor::broken() {
  close();
  return {ErrorCode::kIo, "this node takes nothing now"};
}

Result<std::vector<resp::Reply>> NodeDoor::ask(std::string_view request, std::size_t replies, const Beside& beside) {
  if (socket_ < 0) {
    if (Status connected = connect(); !connected) return connected.error();
  }
  std::vector<resp::Reply> read;
  while (read.size() < replies) {
    const short events = static_cast<short>(POLLIN | (request.empty() ? 0 : POLLOUT));
    std::array<pollfd, 3> polled{
        {{socket_, events, 0}, {interrupt_, POLLIN, 0}, {beside.fd ? beside.fd() : -1, POLLIN, 0}}};
    const int ready = poll(polled.data(), polled.size(), kLookInterval_ms);
    if (polled[1].revents != 0) return broken();
    if (beside.look && (ready == 0 || polled[2].revents != 0)) beside.look();
    if (ready <= 0 || polled[0].revents == 0) continue;
    if (Status exchanged = exchange(request, replies, read); !exchanged) return exchanged.error();
  }
  return read;
}

// Sends and receives as much as is possible without blocking.
Status NodeDoor::exchange(std::string_view& request, std::size_t count, std::vector<resp::Reply>& replies) {
  if (!request.empty()) {
    const ssize_t sent = send(socket_, request.data(), request.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent < 0 && errno != EAGAIN && errno != EINTR) return broken();
    if (sent > 0) request.remove_prefix(static_cast<std::size_t>(sent));
  }
  const std::size_t before = input_.size();
  input_.resize(before + kReplySize);
  const ssize_t got = recv(socket_, input_.data() + before, kReplySize, MSG_DONTWAIT);
  const int error = errno;
  input_.resize(before + (got > 0 ? static_cast<std::size_t>(got) : 0));
  if (got == 0 || (got < 0 && error != EAGAIN && error != EINTR)) return broken();
  std::string_view rest = input_;
  while (replies.size() < count) {
    resp::ReplyRead read = resp::read_reply(rest);
    if (read.outcome == resp::ReplyRead::Outcome::kError) return broken();
    if (read.outcome == resp::ReplyRead::Outcome::kIncomplete) break;
    rest.remove_prefix(read.consumed);
    replies.push_back(std::move(read.reply));
  }
  input_.erase(0, input_.size() - rest.size());
  return Done{};
}

}  // namespace redraft::net
