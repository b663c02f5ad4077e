#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>

#include "server/net/name_lookup.h"
#include "server/net/tls/context.h"
#include "server/replica/settings/secrets.h"

namespace redraft::net {

// The settings and certificates that other threads need for a new connection, and that can change at run time.
struct ConnectionSettings {
  std::shared_ptr<const tls::Context> tls = {};  // null if the node has no certificates
  tls::ClientAuth client_auth = tls::ClientAuth::kRequired;
  bool leaders_by_tls = false;  // the proxy connects to the leader's tls-port
  bool proxy_retries_writes = true;
  std::uint64_t proxy_in_doubt_timeout_ms = 0;
  std::uint32_t maxclients = 0;
  std::uint32_t tcp_keepalive_s = 0;
  std::shared_ptr<const HostAddresses> peer_addresses = {};  // at which this node has reached its peers
  replica::Secrets secrets = {};                             // with which the proxy of this process proves itself
};

// Passes the node's current settings from the main loop to other threads. Those threads call `get` for each new
// connection and keep no copy, so a change is in force everywhere when CONFIG SET replies. Thread-safe.
class SharedSettings {
 public:
  [[nodiscard]] ConnectionSettings get() const {
    const std::lock_guard lock(mutex_);
    return current_;
  }
  void set(ConnectionSettings settings) {
    const std::lock_guard lock(mutex_);
    std::swap(current_, settings);  // the old context is freed after the lock is released
  }

 private:
  mutable std::mutex mutex_;
  ConnectionSettings current_;
};

}  // namespace redraft::net
