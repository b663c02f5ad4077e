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
    lines_.push_back(std::make_unique<Line>(loop, "io-" + std::to_string(i + 1), woken));
  }
}

std::unique_ptr<Socket> Threads::adopt(Client& client, int fd, std::unique_ptr<tls::Codec> tls) {
  auto socket = std::make_unique<Socket>(client, fd, std::move(tls));
  const auto least = std::ranges::min_element(lines_, {}, [](const auto& line) { return line->sockets; });
  ++(*least)->sockets;
  socket->thread = static_cast<std::size_t>(least - lines_.begin());
  order(*socket, Order::Kind::kAdopt);
  return socket;
}

void Threads::order(Socket& socket, Order::Kind kind) {
  if (socket.asked_back) return;
  socket.asked_back = kind == Order::Kind::kGiveBack;
  lines_[socket.thread]->orders.add({.socket = &socket, .kind = kind});
}

void Threads::write(Socket& socket, std::string& reply) {
  Mail<Order>& orders = lines_[socket.thread]->orders;
  if (reply.size() > kCopiedMax) {
    orders.add_text(std::exchange(reply, {}));
    order(socket, Order::Kind::kWriteText);
  } else {
    const auto size = static_cast<std::uint32_t>(reply.size());
    orders.add({.socket = &socket, .kind = Order::Kind::kWrite, .size = size}, reply);
    reply.clear();
  }
}

void Threads::close(std::unique_ptr<Socket> socket, UniqueStream handle) {
  order(*socket, Order::Kind::kClose);
  socket->client = nullptr;
  socket->handle = std::move(handle);
  returned(*socket);
  const Socket* name = socket.get();
  closing_.emplace(name, std::move(socket));
}

void Threads::send() {
  for (const auto& line : lines_) {
    if (!line->orders.empty()) line->thread.orders().post(line->orders);
  }
}

void Threads::fetch() {
  for (const auto& line : lines_) {
    if (line->news.empty()) line->box.take(line->news);
  }
}

bool Threads::next(News& news, std::string_view& bytes) {
  for (const auto& line : lines_) {
    if (line->news.empty()) continue;
    bytes = line->news.take(news);
    return true;
  }
  return false;
}

std::span<const News> Threads::peek(std::span<News> space) const {
  std::size_t count = 0;
  for (const auto& line : lines_) count += line->news.peek(space.subspan(count));
  return space.first(count);
}

void Threads::finish(const News& news) {
  if (news.kind == News::Kind::kClosed || news.kind == News::Kind::kGivenBack) {
    closing_.erase(news.socket);
  } else if (news.kind == News::Kind::kStays) {
    news.socket->asked_back = false;
    order(*news.socket, Order::Kind::kClose);
  }
}

bool Threads::fall_asleep() {
  return std::ranges::all_of(lines_, [](const auto& line) { return line->news.empty() && line->box.fall_asleep(); });
}

}  // namespace redraft::net::io
