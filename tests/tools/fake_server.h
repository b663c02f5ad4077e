#pragma once

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cstddef>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/unique_fd.h"
#include "server/client/blocking_client.h"

namespace redraft::client {

// A listening socket with one blocking connection, through which a test plays the server.
class FakeServer {
 public:
  // `family` is AF_INET for a free port on the loopback interface, or AF_UNIX for a free abstract name.
  explicit FakeServer(sa_family_t family) : listener_(socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in wanted{};
    wanted.sin_family = family;
    wanted.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const socklen_t size = family == AF_UNIX ? sizeof family : sizeof wanted;
    ensure(bind(listener_.get(), reinterpret_cast<sockaddr*>(&wanted), size) == 0 && listen(listener_.get(), 1) == 0,
           "the fake server listens");
  }

  [[nodiscard]] ServerAddress address() const {
    sockaddr_in bound{};
    local_address(bound);
    return {"127.0.0.1", std::to_string(ntohs(bound.sin_port))};
  }
  [[nodiscard]] std::string socket_name() const {
    sockaddr_un bound{};
    const std::size_t size = local_address(bound);
    return {bound.sun_path, size - offsetof(sockaddr_un, sun_path)};
  }

  void accept() { connection_.reset(::accept(listener_.get(), nullptr, nullptr)); }
  void close() { connection_.reset(); }
  void send(std::string_view bytes) const {
    ensure(::send(connection_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes),
           "the fake server sends everything");
  }
  [[nodiscard]] std::string receive(std::size_t size) const {
    std::string bytes(size, '\0');
    ensure(recv(connection_.get(), bytes.data(), size, MSG_WAITALL) == std::ssize(bytes),
           "the fake server receives everything");
    return bytes;
  }

 private:
  template <class Address>
  std::size_t local_address(Address& bound) const {
    socklen_t size = sizeof bound;
    ensure(getsockname(listener_.get(), reinterpret_cast<sockaddr*>(&bound), &size) == 0, "the listener is bound");
    return size;
  }

  UniqueFd listener_;
  UniqueFd connection_;
};

}  // namespace redraft::client
