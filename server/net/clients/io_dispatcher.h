#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "server/net/clients/client.h"
#include "server/net/io/threads.h"

namespace redraft::net {

// Owns the I/O threads, decides when client sockets belong on them, and delivers their events to the clients
// (docs/internals/decisions/0015-io-threads.md). Until `start` has created threads, the other methods do nothing. Use
// it only on the main loop's thread.
class IoDispatcher {
 public:
  // Closes a client after an exception was thrown while one of its events was handled.
  using Failed = std::function<void(Client& client, std::string_view reason)>;

  explicit IoDispatcher(Failed failed) : failed_(std::move(failed)) {}

  // Starts `count` threads. Sockets move to them only while an average event loop iteration serves at least
  // `active_min` clients, so that a single client pays for no thread switch; with 0 they always do. `woken` runs when
  // events arrive while the loop sleeps.
  void start(uv_loop_t* loop, std::size_t count, std::uint64_t active_min, const std::function<void()>& woken);
  void stop() { threads_.reset(); }
  // Requires that threads are running.
  [[nodiscard]] io::Threads& threads() { return *threads_; }

  // Whether the sockets of active clients currently belong on I/O threads instead of the main loop.
  [[nodiscard]] bool offloading() const { return offloading_; }
  // Records how many clients had output in this event loop iteration.
  void count_served(std::size_t clients) {
    if (clients > 0) ++turns_;
    served_ += clients;
  }
  // Updates `offloading` from the numbers that `count_served` has recorded. Call it once a second.
  void update_offloading();

  // Delivers all waiting events. Call it at the start of an event loop iteration.
  void deliver_events();
  // For use while a script runs: delivers the events of idle clients, and calls `flush` after each. The events of other
  // clients are deferred until `deliver_events`.
  void serve_idle_clients(const std::function<void(Client&)>& flush);
  // Sends the queued requests to the threads.
  void send_requests() {
    if (threads_ != nullptr) threads_->send();
  }
  // Returns true if no events are waiting. The next event then wakes the loop.
  [[nodiscard]] bool fall_asleep() { return threads_ == nullptr || threads_->fall_asleep(); }

 private:
  void deliver(const io::IoEvent& event, std::string_view bytes);
  void defer(const io::IoEvent& event, std::string_view bytes);

  Failed failed_;
  std::unique_ptr<io::Threads> threads_;
  std::uint64_t active_min_ = 0;
  bool offloading_ = false;
  std::uint64_t turns_ = 0;          // event loop iterations with output in this second
  std::uint64_t served_ = 0;         // clients served in this second, summed over the event loop iterations
  io::Queue<io::IoEvent> deferred_;  // events that arrived for busy clients while a script ran
};

}  // namespace redraft::net
