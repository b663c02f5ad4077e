#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "server/multiplex/byte_stream.h"

namespace redraft::proxy {

// What a proxy needs of its process. ProxyPort implements it with libuv, and the simulator with virtual time.
class Host {
 public:
  struct Settings {
    // 0 if the proxy connects without TLS. Otherwise it changes whenever the certificates or the TLS settings do.
    std::uint64_t tls_version = 0;
    bool retries_writes = true;
  };
  // A connection that is being made. Destroying it cancels the attempt.
  class Attempt {
   public:
    virtual ~Attempt() = default;
  };
  // Gets null if the attempt has failed. It may destroy the Attempt.
  using Connected = std::function<void(std::unique_ptr<multiplex::Socket>)>;

  virtual ~Host() = default;

  [[nodiscard]] virtual Settings settings() const = 0;
  // Returns the monotonic time of this event loop iteration.
  [[nodiscard]] virtual std::uint64_t now_ms() const = 0;
  [[nodiscard]] virtual std::uint64_t wall_ms() const = 0;
  [[nodiscard]] virtual std::uint64_t random_number() = 0;
  // Returns the memory that the machine has left for clients. With `is_fresh` false, the last result will do.
  [[nodiscard]] virtual std::uint64_t free_memory(bool is_fresh) = 0;
  virtual void warn(const std::string& line) = 0;

  // These return null if they fail at once. `address` is host:port, and `connected` is called from the event loop.
  [[nodiscard]] virtual std::unique_ptr<multiplex::Socket> connect_to_own_node() = 0;
  [[nodiscard]] virtual std::unique_ptr<Attempt> connect(const std::string& address, Connected connected) = 0;
};

}  // namespace redraft::proxy
