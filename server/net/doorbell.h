#pragma once

#include <uv.h>

#include <functional>

#include "base/unique_fd.h"
#include "server/net/handle.h"

namespace redraft::net {

// Wakes an event loop from another thread. It replaces uv_async_t: before libuv 1.45, the woken loop spins until the
// sender returns from its system call, and often it has just taken the sender's CPU (libuv/libuv:src/unix/async.c).
class Doorbell {
 public:
  // `rung` runs on the loop's thread, once for all rings since its last call. The loop listens from its next run on.
  Doorbell(uv_loop_t* loop, std::function<void()> rung);
  ~Doorbell();
  Doorbell(const Doorbell&) = delete;
  Doorbell& operator=(const Doorbell&) = delete;

  // May be called from any thread. Each call is a system call.
  void ring() const;

 private:
  UniqueFd fd_;
  std::function<void()> rung_;
  UniqueHandle<uv_poll_t> poll_;
};

}  // namespace redraft::net
