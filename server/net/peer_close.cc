#include "server/net/peer_close.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <span>

#include "server/proxy_protocol/requests.h"

namespace redraft::net {

// A FIN counts as an acknowledgement, so the two times tell how long after the last data it has arrived, however late
// this process asks.
bool has_given_up(int fd) {
  pollfd polled{.fd = fd, .events = 0, .revents = 0};
  if (poll(&polled, 1, 0) > 0) return true;  // a reset, or the close of both directions of a Unix socket
  tcp_info info{};
  socklen_t size = sizeof(info);
  return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         info.tcpi_last_data_recv > info.tcpi_last_ack_recv + protocol::kImmediateClose_ms;
}

bool CloseWatch::add(uv_loop_t* loop, int fd, std::uint64_t id) {
  if (poll_ == nullptr) {
    epoll_.reset(epoll_create1(EPOLL_CLOEXEC));
    if (!epoll_.valid()) return false;
    poll_ = make_handle<uv_poll_t>(this, [&](uv_poll_t* poll) { return uv_poll_init(loop, poll, epoll_.get()); });
    uv_poll_start(poll_.get(), UV_READABLE, [](uv_poll_t* poll, int, int) noexcept {
      if (auto* const self = static_cast<CloseWatch*>(poll->data)) self->report();
    });
  }
  epoll_event event{.events = EPOLLRDHUP | EPOLLONESHOT, .data = {.u64 = id}};
  return epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event) == 0;
}

void CloseWatch::clear() {
  poll_.reset();
  epoll_ = UniqueFd();
}

void CloseWatch::report() {
  std::array<epoll_event, 128> events{};
  const int count = epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()), 0);
  for (const epoll_event& event : std::span(events).first(static_cast<std::size_t>(std::max(count, 0)))) {
    on_close_(event.data.u64);
  }
}

}  // namespace redraft::net
