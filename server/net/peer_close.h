#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <utility>

#include "base/unique_fd.h"
#include "server/net/handle.h"

// The end of a connection arrives after all of its input, so reading reveals it late if reading is paused. The kernel
// can tell of it earlier.

namespace redraft::net {

// Takes a socket whose peer has closed or half-closed it. Returns true if the peer has waited for a reply before that,
// or cannot read one any more. Returns false if it may be a client like `nc`, which half-closes right after sending.
[[nodiscard]] bool has_given_up(int fd);

// Reports the close of sockets that libuv or an I/O thread does not poll at present.
class CloseWatch {
 public:
  explicit CloseWatch(std::function<void(std::uint64_t id)> on_close) : on_close_(std::move(on_close)) {}
  CloseWatch(const CloseWatch&) = delete;
  CloseWatch& operator=(const CloseWatch&) = delete;

  // Has `on_close` called once, when the peer has closed or half-closed the socket. Closing the socket ends the watch.
  // Returns false if the kernel lacks a file descriptor or memory for it.
  [[nodiscard]] bool add(uv_loop_t* loop, int fd, std::uint64_t id);
  // Ends all watches. Call it before the loop is destroyed.
  void clear();

 private:
  void report();

  std::function<void(std::uint64_t)> on_close_;
  UniqueFd epoll_;
  UniqueHandle<uv_poll_t> poll_;
};

}  // namespace redraft::net
