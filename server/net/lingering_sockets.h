#pragma once

#include <cstdint>
#include <vector>

#include "base/unique_fd.h"

namespace redraft::net {

// Closes connections without losing their last output. The kernel resets a closed socket that has or gets unread input,
// and a reset can destroy replies that the client has not read. So each socket is half-closed first, and its input is
// discarded until the client has closed its end, or has received everything and stopped sending.
class LingeringSockets {
 public:
  void add(UniqueFd socket);
  // Call it in each event loop iteration, and at least ten times a second.
  void advance();
  [[nodiscard]] bool empty() const { return sockets_.empty(); }

 private:
  struct Socket {
    UniqueFd fd;
    std::uint64_t quiet_at_ms = 0;  // when the client counts as having stopped sending
    std::uint64_t give_up_ms = 0;
  };

  [[nodiscard]] static bool is_finished(Socket& socket, std::uint64_t now_ms);

  std::vector<Socket> sockets_;
  std::uint64_t next_check_ms_ = 0;
};

}  // namespace redraft::net
