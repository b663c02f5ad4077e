#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "server/net/doorbell.h"
#include "server/net/passed_client.h"
#include "server/proxy/relay/relay.h"
#include "server/proxy/socket_host.h"
#include "server/replica/proxy_link.h"

namespace redraft::proxy {

// Runs the relays of a node. They have a thread of their own, so that heartbeats pass while the node applies a long
// command. The thread starts with the first relay. The member functions are for the node's event loop.
class RelayThread {
 public:
  // `settings` must outlive this object.
  explicit RelayThread(const net::SharedSettings& settings);
  ~RelayThread();
  RelayThread(const RelayThread&) = delete;
  RelayThread& operator=(const RelayThread&) = delete;

  void add(std::unique_ptr<net::PassedClient> proxy, const replica::RelayRequest& request);
  // Returns the id of this node's leader if a relay has failed to reach it since the last call, or else 0.
  [[nodiscard]] std::uint64_t take_unreachable_leader() { return unreachable_leader_.exchange(0); }

 private:
  struct Running {
    std::unique_ptr<Relay> relay;
    net::PolledSocket* proxy = nullptr;  // `relay` owns it
    std::uint64_t own_leader = 0;
  };

  void start_added();
  void end_untrusted();
  void end_turn();

  net::Loop loop_;
  // A relay uses TLS toward the leader if the proxy has used it, because the leader's redirects depend on that.
  SocketHost plain_host_;
  SocketHost tls_host_;
  std::list<Running> relays_;
  std::atomic<std::uint64_t> unreachable_leader_ = 0;

  std::mutex mutex_;  // guards `added_`
  std::vector<std::pair<std::unique_ptr<net::PassedClient>, replica::RelayRequest>> added_;

  net::Doorbell added_bell_{loop_.get(), [this] { start_added(); }};
  net::Doorbell stop_bell_{loop_.get(), [this] { uv_stop(loop_.get()); }};
  net::UniqueHandle<uv_timer_t> ticks_;
  net::UniqueHandle<uv_prepare_t> turn_end_;
  std::thread thread_;
};

}  // namespace redraft::proxy
