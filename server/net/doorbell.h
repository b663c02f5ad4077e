#pragma once

#include <uv.h>

#include <functional>

#include "server/net/handle.h"

namespace redraft::net {

// Wakes a loop from another thread. Before libuv 1.45 a loop that uv_async_t has woken spins until the sender is back
// from its system call, and often it has just taken the sender's processor (libuv/libuv:src/unix/async.c).
class Doorbell {
 public:
  // `rung` runs on the loop's thread, once for all rings so far. The loop listens from its next run on.
  Doorbell(uv_loop_t* loop, std::function<void()> rung);
  ~Doorbell();
  Doorbell(const Doorbell&) = delete;
  Doorbell& operator=(const Doorbell&) = delete;

  // From any thread; each ring is a system call.
  void ring() const;

 private:
  int fd_;
  std::function<void()> rung_;
  UniqueHandle<uv_poll_t> poll_;
};

}  // namespace redraft::net
