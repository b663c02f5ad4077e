#include "server/net/io/threads.h"

#include <algorithm>
#include <utility>

namespace redraft::net::io {
namespace {

// Longer replies are moved instead of copied, because copying would cost more than allocating a new buffer.
constexpr std::size_t kCopiedMax = std::size_t{64} << 10;

}  // namespace

Threads::Threads(uv_loop_t* loop, std::size_t count, const std::function<void()>& woken) {
  for (std::size_t i = 0; i < count; ++i) {
    threads_.push_back(std::make_unique<PerThread>(loop, "io-" + std::to_string(i + 1), woken));
  }
}

std::unique_ptr<Socket> Threads::adopt(Client& client, int fd, std::unique_ptr<tls::Codec> tls) {
  auto socket = std::make_unique<Socket>(client, fd, std::move(tls));
  const auto least = std::ranges::min_element(threads_, {}, [](const auto& one) { return one->sockets; });
  ++(*least)->sockets;
  socket->thread = static_cast<std::size_t>(least - threads_.begin());
  request(*socket, IoRequest::Kind::kAdopt);
  return socket;
}

void Threads::request(Socket& socket, IoRequest::Kind kind) {
  if (socket.return_requested) return;
  socket.return_requested = kind == IoRequest::Kind::kReturn;
  threads_[socket.thread]->requests.add({.socket = &socket, .kind = kind});
}

void Threads::write(Socket& socket, std::string& reply) {
  Queue<IoRequest>& requests = threads_[socket.thread]->requests;
  if (reply.size() > kCopiedMax) {
    requests.add_string(std::exchange(reply, {}));
    request(socket, IoRequest::Kind::kWriteString);
  } else {
    const auto size = static_cast<std::uint32_t>(reply.size());
    requests.add({.socket = &socket, .kind = IoRequest::Kind::kWrite, .size = size}, reply);
    reply.clear();
  }
}

void Threads::close(std::unique_ptr<Socket> socket, UniqueStream handle) {
  request(*socket, IoRequest::Kind::kClose);
  socket->client = nullptr;
  socket->handle = std::move(handle);
  returned(*socket);
  const Socket* name = socket.get();
  closing_.emplace(name, std::move(socket));
}

void Threads::send() {
  for (const auto& one : threads_) {
    if (!one->requests.empty()) one->thread.requests().post(one->requests);
  }
}

void Threads::fetch() {
  for (const auto& one : threads_) {
    if (one->events.empty()) one->channel.take(one->events);
  }
}

bool Threads::next(IoEvent& event, std::string_view& bytes) {
  for (const auto& one : threads_) {
    if (one->events.empty()) continue;
    bytes = one->events.take(event);
    return true;
  }
  return false;
}

std::span<const IoEvent> Threads::peek(std::span<IoEvent> space) const {
  std::size_t count = 0;
  for (const auto& one : threads_) count += one->events.peek(space.subspan(count));
  return space.first(count);
}

void Threads::finish(const IoEvent& event) {
  if (event.kind == IoEvent::Kind::kClosed || event.kind == IoEvent::Kind::kReturned) {
    closing_.erase(event.socket);
  } else if (event.kind == IoEvent::Kind::kReturnDeclined) {
    event.socket->return_requested = false;
    request(*event.socket, IoRequest::Kind::kClose);
  }
}

bool Threads::fall_asleep() {
  return std::ranges::all_of(threads_,
                             [](const auto& one) { return one->events.empty() && one->channel.fall_asleep(); });
}

}  // namespace redraft::net::io
