#pragma once

#include <uv.h>

#include <functional>

#include "base/unique_fd.h"
#include "server/net/handle.h"

namespace redraft::net {

// Wakes an event loop from another thread. This class replaces uv_async_t, where before libuv 1.45 the woken loop spins
// until the sender returns from its system call, often on the CPU that the sender needs (libuv/libuv:src/unix/async.c).
class Doorbell {
 public:
  // The callback `rung` runs on the loop's thread, once for any number of `ring` calls since it last ran. The loop
  // starts watching the doorbell in its next iteration.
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
