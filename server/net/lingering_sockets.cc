#include "server/net/lingering_sockets.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "server/net/clock.h"

namespace redraft::net {
namespace {

constexpr std::uint64_t kLingerCheckEvery_ms = 10;
constexpr std::uint64_t kQuietAfter_ms = 1000;  // without a request or a reply
constexpr std::uint64_t kLingerMax_ms = 10'000;
constexpr int kDiscardsPerCheck = 64;

// Returns 0 for a unix socket.
std::uint64_t time_since_data_ms(int fd) {
  tcp_info info{};
  socklen_t size = sizeof(info);
  if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return 0;
  return std::min(info.tcpi_last_data_recv, info.tcpi_last_data_sent);
}

}  // namespace

void LingeringSockets::add(UniqueFd socket) {
  const std::uint64_t now_ms = read_monotonic_us() / 1000;
  const std::uint64_t silent_ms = std::min(time_since_data_ms(socket.get()), kQuietAfter_ms);
  if (::shutdown(socket.get(), SHUT_WR) != 0) return;
  sockets_.push_back({std::move(socket), now_ms + kQuietAfter_ms - silent_ms, now_ms + kLingerMax_ms});
}

void LingeringSockets::advance() {
  if (sockets_.empty()) return;
  const std::uint64_t now_ms = read_monotonic_us() / 1000;
  if (now_ms < next_check_ms_) return;
  for (Socket& socket : sockets_) {
    if (is_finished(socket, now_ms)) socket.fd.reset();
  }
  std::erase_if(sockets_, [](const Socket& socket) { return !socket.fd.valid(); });
  next_check_ms_ = read_monotonic_us() / 1000 + kLingerCheckEvery_ms;
}

bool LingeringSockets::is_finished(Socket& socket, std::uint64_t now_ms) {
  std::array<char, std::size_t{64} << 10> discarded;
  for (int i = 0; i < kDiscardsPerCheck; ++i) {
    const ssize_t size = ::recv(socket.fd.get(), discarded.data(), discarded.size(), MSG_DONTWAIT);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) break;
    if (size <= 0) return true;
    socket.quiet_at_ms = now_ms + kQuietAfter_ms;
  }
  if (now_ms < socket.quiet_at_ms) return now_ms >= socket.give_up_ms;
  int unacknowledged = 0;  // the half-close counts as one byte
  return now_ms >= socket.give_up_ms || ioctl(socket.fd.get(), SIOCOUTQ, &unacknowledged) != 0 || unacknowledged <= 1;
}

}  // namespace redraft::net
