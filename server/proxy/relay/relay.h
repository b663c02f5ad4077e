#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "server/proxy/host.h"

namespace redraft::proxy {

// Copies the bytes between a standalone proxy and a leader, on a third node. It does not look at them, so the proxy and
// the leader prove themselves to each other and exchange heartbeats as on a direct connection.
class Relay {
 public:
  // Connects to the leader at `address`, and sends it `first_bytes` before those of the proxy.
  Relay(Host& host, std::unique_ptr<multiplex::Socket> proxy, const std::string& address, std::string first_bytes);
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  // Call it in each event loop iteration, outside the sockets' callbacks. Returns false if the relay has ended.
  [[nodiscard]] bool step();
  // Returns true if the leader's port has refused the connection, or has not answered the proxy's first request.
  [[nodiscard]] bool is_leader_unreachable() const;

 private:
  struct Side final : multiplex::ByteStream::Owner {
    void on_data(std::string_view bytes) override {
      input.append(bytes);
      has_spoken = true;
    }
    void on_end(multiplex::End) override { has_ended = true; }
    void on_written() override {}
    void adopt(std::unique_ptr<multiplex::Socket> connected);
    // Returns false once this side has ended, and the other side has been sent all its bytes.
    [[nodiscard]] bool forward_to(Side& other);

    std::unique_ptr<multiplex::Socket> socket;
    std::string input;
    bool has_spoken = false;
    bool has_ended = false;
  };

  [[nodiscard]] bool is_late() const;

  Host& host_;
  std::uint64_t awaited_since_ms_ = host_.now_ms();  // the connection to the leader, or its first reply
  Side proxy_;
  Side leader_;
  std::unique_ptr<Host::Attempt> attempt_;
};

}  // namespace redraft::proxy
