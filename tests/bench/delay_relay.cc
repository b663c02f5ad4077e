// A TCP relay on loopback that delays the bytes of both directions, for redis-compat/zones.py.
//   delay_relay LISTEN_PORT TARGET_PORT DELAY_MICROSECONDS
// It buffers without limit, so it models the latency of a link and not its bandwidth or TCP's window.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

#include "base/unique_fd.h"

namespace {

using Clock = std::chrono::steady_clock;
using Socket = std::shared_ptr<redraft::UniqueFd>;

sockaddr_in loopback(const char* port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(std::stoi(port)));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

Socket own(int fd) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return std::make_shared<redraft::UniqueFd>(fd);
}

bool send_all(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent < 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(sent));
  }
  return true;
}

// Copies one direction until either socket ends, and then ends both.
void relay(const Socket& from, const Socket& to, std::chrono::microseconds delay) {
  struct Delayed {
    Clock::time_point due;
    std::string bytes;
  };
  std::deque<Delayed> queue;
  std::array<char, 65536> buffer{};
  for (bool open = true; open;) {
    const auto wait = queue.empty() ? std::chrono::nanoseconds(999'000'000) : queue.front().due - Clock::now();
    const timespec timeout{0, std::max<long>(wait.count(), 0)};
    pollfd readable{from->get(), POLLIN, 0};
    if (ppoll(&readable, 1, &timeout, nullptr) > 0) {
      const ssize_t size = recv(from->get(), buffer.data(), buffer.size(), 0);
      if (size <= 0) break;
      queue.push_back({Clock::now() + delay, std::string(buffer.data(), static_cast<std::size_t>(size))});
    }
    for (; open && !queue.empty() && queue.front().due <= Clock::now(); queue.pop_front()) {
      open = send_all(to->get(), queue.front().bytes);
    }
  }
  shutdown(from->get(), SHUT_RDWR);
  shutdown(to->get(), SHUT_RDWR);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::fputs("usage: delay_relay LISTEN_PORT TARGET_PORT DELAY_MICROSECONDS (less than a second)\n", stderr);
    return 2;
  }
  const sockaddr_in front = loopback(argv[1]);
  const sockaddr_in back = loopback(argv[2]);
  const std::chrono::microseconds delay(std::stoi(argv[3]));
  const Socket listener = own(socket(AF_INET, SOCK_STREAM, 0));
  const int on = 1;
  setsockopt(listener->get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (bind(listener->get(), reinterpret_cast<const sockaddr*>(&front), sizeof front) != 0 ||
      listen(listener->get(), 16) != 0) {
    std::perror("delay_relay: cannot listen");
    return 1;
  }
  for (;;) {
    const Socket client = own(accept(listener->get(), nullptr, nullptr));
    const Socket server = own(socket(AF_INET, SOCK_STREAM, 0));
    if (connect(server->get(), reinterpret_cast<const sockaddr*>(&back), sizeof back) != 0) continue;
    std::thread(relay, client, server, delay).detach();
    std::thread(relay, server, client, delay).detach();
  }
}
