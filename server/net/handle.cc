#include "server/net/handle.h"

namespace redraft::net {

Loop::Loop() {
  ensure(uv_loop_init(&loop_) == 0, "libuv could create a loop");
}

Loop::~Loop() {
  uv_walk(
      &loop_,
      [](uv_handle_t* handle, void*) {
        ensure(uv_is_closing(handle) != 0, "every libuv handle is closed before its event loop");
      },
      nullptr);
  uv_run(&loop_, UV_RUN_DEFAULT);  // close callbacks, and requests that close with their handles
  ensure(uv_loop_close(&loop_) == 0, "an event loop has no handles or requests when it is closed");
}

}  // namespace redraft::net
