#pragma once

#include <uv.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/net/name_lookup.h"
#include "server/net/polled_socket.h"
#include "server/net/shared_settings.h"
#include "server/proxy/host.h"

namespace redraft::proxy {

// The Host of a proxy that runs on a libuv loop.
class SocketHost final : public Host {
 public:
  // `node` is the name of the node's socket for its proxy (net::Listener::own_threads), and empty without a node.
  // If `uses_tls` is set, it takes the place of the setting for the connections to nodes.
  SocketHost(uv_loop_t* loop, const net::SharedSettings& settings, std::string node, std::optional<bool> uses_tls = {})
      : loop_(loop), settings_(settings), node_(std::move(node)), uses_tls_(uses_tls) {}

  [[nodiscard]] std::unique_ptr<net::PolledSocket> make_socket(UniqueFd fd, std::unique_ptr<net::tls::Codec> codec) {
    return std::make_unique<net::PolledSocket>(sockets_, loop_, std::move(fd), std::move(codec));
  }

  [[nodiscard]] net::LingeringSockets& lingering() { return sockets_.lingering; }
  // Returns null if the process has no certificates.
  [[nodiscard]] std::shared_ptr<const net::tls::Context> certificates() const { return settings_.get().tls; }
  void end_untrusted_links() {
    if (const auto context = certificates()) sockets_.end_untrusted_links(*context);
  }

  [[nodiscard]] Settings settings() const override;
  [[nodiscard]] std::uint64_t now_ms() const override { return uv_now(loop_); }
  [[nodiscard]] std::uint64_t now_us() const override;
  [[nodiscard]] std::uint64_t random_number() override;
  [[nodiscard]] std::uint64_t free_memory() override;
  void log(LogLevel level, const std::string& line) override;
  [[nodiscard]] std::unique_ptr<multiplex::Socket> connect_to_own_node() override;
  [[nodiscard]] Result<std::unique_ptr<Attempt>> connect(const std::string& address, Connected connected) override;

 private:
  struct Name {
    net::Addresses found;  // by the last lookup that has succeeded
    std::optional<net::NameLookup> lookup;
    std::uint64_t next_lookup_ms = 0;
    std::string lookup_error = "its host name is being resolved";
    net::LastAddress last;
  };

  [[nodiscard]] net::Addresses addresses_of(Name& name, const std::string& host, std::uint16_t port);
  [[nodiscard]] std::unique_ptr<multiplex::Socket> adopt(net::UniqueStream socket, const std::string& host);

  uv_loop_t* loop_;
  const net::SharedSettings& settings_;
  const std::string node_;
  const std::optional<bool> uses_tls_;
  net::SocketGroup sockets_;
  std::map<std::pair<std::string, std::uint16_t>, Name> names_;
};

}  // namespace redraft::proxy
