#pragma once

#include <sys/socket.h>
#include <unistd.h>

#include <utility>

namespace redraft::http {

// Owns a file descriptor, or none if it is -1.
class Socket {
 public:
  explicit Socket(int fd) : fd_(fd) {}
  ~Socket() {
    if (fd_ >= 0) close(fd_);
  }
  Socket(Socket&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Socket& operator=(Socket&&) = delete;
  [[nodiscard]] int fd() const { return fd_; }

 private:
  int fd_;
};

// Opens a listening socket. On failure the result has no file descriptor, and errno is set.
[[nodiscard]] Socket listen_at(const sockaddr_storage& address);

}  // namespace redraft::http
