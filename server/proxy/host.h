#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/result.h"
#include "server/multiplex/byte_stream.h"

namespace redraft::proxy {

enum class LogLevel : std::uint8_t { kVerbose, kNotice, kWarning };

// What a proxy needs of its process. ProxyPort implements it with libuv, and the simulator with virtual time.
class Host {
 public:
  struct Settings {
    static constexpr std::uint64_t kInDoubtTimeoutDefault_ms = 9000;

    // 0 if the proxy connects without TLS. Otherwise it changes whenever the certificates or the TLS settings do.
    std::uint64_t tls_version = 0;
    bool retries_writes = true;
    std::uint64_t in_doubt_timeout_ms = kInDoubtTimeoutDefault_ms;
  };
  // A connection that is being made. Destroying it cancels the attempt.
  class Attempt {
   public:
    virtual ~Attempt() = default;
    // Returns the system's reason if the attempt has failed.
    [[nodiscard]] virtual std::string error() const { return "no route to host"; }
    // Says that the node has not answered as it should, so that the next attempt begins with another address of its
    // name.
    virtual void avoid_address() {}
  };
  // Gets null if the attempt has failed. It may destroy the Attempt.
  using Connected = std::function<void(std::unique_ptr<multiplex::Socket>)>;

  virtual ~Host() = default;

  [[nodiscard]] virtual Settings settings() const = 0;
  // Returns the monotonic time of this event loop iteration.
  [[nodiscard]] virtual std::uint64_t now_ms() const = 0;
  // Reads the monotonic clock.
  [[nodiscard]] virtual std::uint64_t now_us() const = 0;
  [[nodiscard]] virtual std::uint64_t random_number() = 0;
  // Returns the memory that the process has left for clients.
  [[nodiscard]] virtual std::uint64_t free_memory() = 0;
  virtual void log(LogLevel level, const std::string& line) = 0;

  // Returns null if it fails.
  [[nodiscard]] virtual std::unique_ptr<multiplex::Socket> connect_to_own_node() = 0;
  // `address` is host:port, and `connected` is called from the event loop.
  [[nodiscard]] virtual Result<std::unique_ptr<Attempt>> connect(const std::string& address, Connected connected) = 0;
};

}  // namespace redraft::proxy
