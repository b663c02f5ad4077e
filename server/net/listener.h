#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <string>

#include "base/result.h"
#include "base/unique_fd.h"
#include "server/net/handle.h"
#include "server/net/listen_address.h"

namespace redraft::net {

// One listening socket. `accepted` gets every connection as a stream of its own, ready for reading; it may throw
// nothing. While the process has no descriptor or memory for another one, connections wait in the backlog, and it is
// looked after them ten times a second.
class Listener {
 public:
  using Accepted = std::function<void(UniqueStream)>;

  static Result<std::unique_ptr<Listener>> tcp(uv_loop_t* loop, const ListenAddress& address, std::uint32_t backlog,
                                               Accepted accepted);
  // Replaces a socket left behind at `path`. `permissions` 0: as the umask makes it.
  static Result<std::unique_ptr<Listener>> unix_socket(uv_loop_t* loop, const std::string& path,
                                                       std::uint32_t permissions, std::uint32_t backlog,
                                                       Accepted accepted);
  // For threads of this process alone: others are closed at once. `name` becomes what they connect to, an address
  // without a file.
  static Result<std::unique_ptr<Listener>> own_threads(uv_loop_t* loop, std::string& name, Accepted accepted);
  ~Listener();
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  // What waits in the backlog, up to a bound: the rest is for the next turn. Also called outside the loop's run
  // (busy_clients.h).
  void accept_now();
  [[nodiscard]] int descriptor() const { return fd_.get(); }

 private:
  Listener(uv_loop_t* loop, UniqueFd fd, bool unix_socket, Accepted accepted);
  static Result<std::unique_ptr<Listener>> open(uv_loop_t* loop, const sockaddr* address, socklen_t size,
                                                std::uint32_t backlog, Accepted accepted);
  void watch();
  void rest();

  uv_loop_t* loop_;
  UniqueFd fd_;
  bool unix_socket_;
  Accepted accepted_;
  UniqueHandle<uv_poll_t> poll_;
  UniqueHandle<uv_timer_t> rest_over_;
  std::string path_;  // to be removed at the end
};

// An unconnected stream of the loop.
[[nodiscard]] UniqueStream make_stream(uv_loop_t* loop, bool unix_socket);

// What every TCP connection of the server gets: no delay, and probes after `keepalive_s` (0: none) as Redis sends them.
void tune_tcp(int fd, std::uint32_t keepalive_s);

}  // namespace redraft::net
