#pragma once

#include <unistd.h>

#include <cerrno>
#include <utility>

namespace redraft {

// Owns a file descriptor and closes it on destruction. A negative value means that it owns none, so the result of
// open() or socket() can be wrapped before it is checked.
class UniqueFd {
 public:
  UniqueFd() = default;
  explicit UniqueFd(int fd) : fd_(fd) {}
  UniqueFd(UniqueFd&& other) noexcept : fd_(other.release()) {}
  UniqueFd& operator=(UniqueFd&& other) noexcept {
    reset(other.release());
    return *this;
  }
  ~UniqueFd() { reset(); }

  [[nodiscard]] int get() const { return fd_; }
  [[nodiscard]] bool valid() const { return fd_ >= 0; }

  // Closes the current file descriptor and takes ownership of `fd`. Preserves errno, so that cleaning up after a
  // failed system call does not change the reason that is reported.
  void reset(int fd = -1) {
    const int previous = std::exchange(fd_, fd);
    if (previous < 0) return;
    const int saved_errno = errno;
    ::close(previous);
    errno = saved_errno;
  }

  // Gives up ownership without closing.
  int release() { return std::exchange(fd_, -1); }

 private:
  int fd_ = -1;
};

}  // namespace redraft
