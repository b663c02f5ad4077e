#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "server/proxy/client/proxied_connection.h"
#include "server/proxy/memory/client_memory.h"

namespace redraft::proxy {

// Stands between a client and its connections to the leaders: DirectForwarder with one shard, and RequestRouter with
// several.
class Forwarder {
 public:
  explicit Forwarder(ClientSide& side) : side_(side) {}
  virtual ~Forwarder() = default;
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  [[nodiscard]] ClientSide& side() const { return side_; }
  virtual void from_client(std::string_view bytes, std::uint64_t now_ms) = 0;
  // Records that the client has half-closed its connection.
  virtual void hang_up(std::uint64_t now_ms) = 0;
  // Takes the connections' replies, and sends the requests that can go now.
  virtual void advance(std::uint64_t now_ms) = 0;
  // Takes the place of `advance` if the connections have only got messages. Returns false if those must wait.
  [[nodiscard]] virtual bool pass_messages() = 0;

  // Returns true if all requests are answered, and no transaction is open.
  [[nodiscard]] virtual bool is_between_requests() const = 0;
  [[nodiscard]] virtual bool awaits_reply() const = 0;
  // While the proxy dismisses the client, returns true if this connection must send no more requests.
  [[nodiscard]] virtual bool must_stop(const ProxiedConnection& connection, bool client_stops) const = 0;

  // Returns true if more than `bytes_max` bytes of requests are unanswered, so reading from the client has to pause.
  [[nodiscard]] virtual bool full(std::size_t bytes_max, bool knows_leader) const = 0;
  // These do for the forwarder's own buffers what ConnectionMemory does for those of a connection.
  virtual void set_forwards_long_request(bool forwards) = 0;
  virtual void trim_and_count(std::size_t kept, MemoryUse& use) = 0;

 private:
  ClientSide& side_;
};

}  // namespace redraft::proxy
