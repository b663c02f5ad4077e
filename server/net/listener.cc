#include "server/net/listener.h"

#include <fmt/core.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <memory>
#include <utility>

namespace redraft::net {
namespace {

void set_option(int fd, int level, int option, int value) {
  // A socket that its peer has closed already refuses options; the next read tells.
  static_cast<void>(setsockopt(fd, level, option, &value, sizeof(value)));
}

constexpr int kAcceptsMax = 1000;  // in one turn, as in Redis (MAX_ACCEPTS_PER_CALL)
constexpr std::uint64_t kRest_ms = 100;

}  // namespace

UniqueStream make_stream(uv_loop_t* loop, bool unix_socket) {
  return make_handle<StreamHandle>(nullptr, [&](StreamHandle* memory) {
    return unix_socket ? uv_pipe_init(loop, &memory->pipe, 0) : uv_tcp_init(loop, &memory->tcp);
  });
}

void tune_tcp(int fd, std::uint32_t keepalive_s) {
  set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  if (keepalive_s == 0) return;
  const int idle = static_cast<int>(std::min<std::uint32_t>(keepalive_s, 32767));  // the kernel's bound
  set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, idle);
  set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, std::max(idle / 3, 1));
  set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

Listener::Listener(uv_loop_t* loop, UniqueFd fd, bool unix_socket, Accepted accepted)
    : loop_(loop), fd_(std::move(fd)), unix_socket_(unix_socket), accepted_(std::move(accepted)) {
  poll_ = make_handle<uv_poll_t>(this, [this](uv_poll_t* poll) { return uv_poll_init(loop_, poll, fd_.get()); });
  rest_over_ = make_handle<uv_timer_t>(this, [this](uv_timer_t* timer) { return uv_timer_init(loop_, timer); });
  watch();
}

Listener::~Listener() {
  uv_poll_stop(poll_.get());  // the descriptor leaves the loop before it is closed
  poll_.reset();
  if (!path_.empty()) unlink(path_.c_str());
}

Result<std::unique_ptr<Listener>> Listener::open(uv_loop_t* loop, const sockaddr* address, socklen_t size,
                                                 std::uint32_t backlog, Accepted accepted) {
  const auto failed = [] {
    const int error = uv_translate_sys_error(errno);
    return Error{address_is_missing(error) ? ErrorCode::kNotFound : ErrorCode::kInUse, uv_strerror(error)};
  };
  UniqueFd owned(socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!owned.valid()) return failed();
  const int fd = owned.get();
  if (address->sa_family != AF_UNIX) set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  // As in Redis an IPv6 socket never takes IPv4 connections.
  if (address->sa_family == AF_INET6) set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1);
  if (bind(fd, address, size) == 0 && ::listen(fd, static_cast<int>(std::min<std::uint32_t>(backlog, 65535))) == 0) {
    return std::unique_ptr<Listener>(
        new Listener(loop, std::move(owned), address->sa_family == AF_UNIX, std::move(accepted)));
  }
  return failed();
}

Result<std::unique_ptr<Listener>> Listener::tcp(uv_loop_t* loop, const ListenAddress& address, std::uint32_t backlog,
                                                Accepted accepted) {
  const socklen_t size = address.address.ss_family == AF_INET6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in);
  auto listener = open(loop, reinterpret_cast<const sockaddr*>(&address.address), size, backlog, std::move(accepted));
  if (listener.ok()) return listener;
  return Error{listener.error().code, format_address(address.address) + ": " + listener.error().message};
}

Result<std::unique_ptr<Listener>> Listener::unix_socket(uv_loop_t* loop, const std::string& path,
                                                        std::uint32_t permissions, std::uint32_t backlog,
                                                        Accepted accepted) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof(address.sun_path)) {
    return Error{ErrorCode::kInUse, fmt::format("{}: the path of a Unix socket may have at most {} bytes", path,
                                                sizeof(address.sun_path) - 1)};
  }
  path.copy(address.sun_path, path.size());
  unlink(path.c_str());
  auto listener =
      open(loop, reinterpret_cast<const sockaddr*>(&address), sizeof(address), backlog, std::move(accepted));
  if (!listener.ok()) return Error{ErrorCode::kInUse, path + ": " + listener.error().message};
  (*listener)->path_ = path;
  if (permissions != 0 && chmod(path.c_str(), static_cast<mode_t>(permissions)) != 0) {
    return Error{ErrorCode::kInUse,
                 fmt::format("{}: cannot set the permissions: {}", path, uv_strerror(uv_translate_sys_error(errno)))};
  }
  return listener;
}

Result<std::unique_ptr<Listener>> Listener::own_threads(uv_loop_t* loop, std::string& name, Accepted accepted) {
  const auto check = [accepted = std::move(accepted)](UniqueStream socket) {
    uv_os_fd_t fd = -1;
    ucred peer{};
    socklen_t size = sizeof(peer);
    if (uv_fileno(&socket->handle, &fd) != 0 || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return;
    if (peer.pid == getpid()) accepted(std::move(socket));
  };
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  // The kernel chooses the name (man 7 unix, "Autobind feature").
  auto listener = open(loop, reinterpret_cast<const sockaddr*>(&address), sizeof(sa_family_t), SOMAXCONN, check);
  if (!listener.ok())
    return Error{listener.error().code,
                 fmt::format("Cannot open the node's internal socket: {}", listener.error().message)};
  socklen_t size = sizeof(address);
  if (getsockname((*listener)->descriptor(), reinterpret_cast<sockaddr*>(&address), &size) != 0) {
    return Error{ErrorCode::kInUse, fmt::format("Cannot get the name of the node's internal socket: {}",
                                                uv_strerror(uv_translate_sys_error(errno)))};
  }
  name.assign(address.sun_path, size - offsetof(sockaddr_un, sun_path));
  return listener;
}

void Listener::watch() {
  uv_poll_start(poll_.get(), UV_READABLE, [](uv_poll_t* poll, int, int) noexcept {
    if (auto* self = static_cast<Listener*>(poll->data)) self->accept_now();
  });
}

void Listener::rest() {
  uv_poll_stop(poll_.get());
  uv_timer_start(
      rest_over_.get(),
      [](uv_timer_t* timer) noexcept {
        if (auto* self = static_cast<Listener*>(timer->data)) self->watch();
      },
      kRest_ms, 0);
}

void Listener::accept_now() {
  for (int tries = 0; tries < kAcceptsMax; ++tries) {
    UniqueFd fd(accept4(fd_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!fd.valid()) {
      if (errno == EAGAIN) return;
      if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) return rest();
      continue;  // about that one connection, which is gone (man 2 accept, "Error handling")
    }
    UniqueStream connection = make_stream(loop_, unix_socket_);
    const int opened =
        unix_socket_ ? uv_pipe_open(&connection->pipe, fd.get()) : uv_tcp_open(&connection->tcp, fd.get());
    if (opened != 0) continue;
    fd.release();  // libuv owns it now
    accepted_(std::move(connection));
  }
}

}  // namespace redraft::net
