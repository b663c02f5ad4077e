#pragma once

#include <time.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string_view>
#include <thread>
#include <vector>

#include "server/net/peer_network.h"
#include "server/net/stall_detector.h"
#include "server/replica/host.h"

namespace redraft::net {

// Sends keepalives to the peers while the event loop is busy with work that does not yield, so that such work causes no
// election. Sends nothing for a loop that is blocked, or that has been stalled for longer than a limit
// (docs/internals/decisions/0020-keepalives.md). The member functions are for the thread that runs the event loop.
class KeepaliveThread {
 public:
  struct Options {
    std::uint64_t interval_us = 0;  // time between two keepalives
    std::uint64_t limit_us = 0;     // keepalives stop when a stall has lasted this long; 0 disables keepalives
    std::uint64_t report_us = 0;    // a stall of at least this length is logged
  };

  // `network` outlives this object.
  KeepaliveThread(PeerNetwork& network, const Options& options) : network_(network), options_(options) {}
  ~KeepaliveThread() { stop(); }
  KeepaliveThread(const KeepaliveThread&) = delete;
  KeepaliveThread& operator=(const KeepaliveThread&) = delete;

  // Replaces the keepalive frames to send. The first non-empty list starts the thread, so a single node runs no
  // keepalive thread.
  void set_keepalives(std::vector<replica::Keepalive> keepalives);
  // Stops the thread permanently.
  void stop();

  // Declares that the calling thread now runs the event loop (LoopRelay moves the loop between two threads).
  void watch_this_thread();
  // Records that the event loop has just handled its peers' messages.
  void note_progress() { progress_.store(progress_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed); }

  // Adds the thread's wakeups. It has almost no work, so a late one shows that the process was kept from running.
  void count_timers(replica::CpuCounters& counters) const {
    counters.late_timers = late_timers_.load();
    counters.timers = timers_.load();
  }

  // Has the keepalive thread, if there is one, send `frame` to the peers that take it, and waits briefly for that. For
  // the handler of a fatal signal, on any thread. `frame` must stay valid until the process ends.
  static void send_last_frame(std::string_view frame);

 private:
  using Clock = std::chrono::steady_clock;

  void run();
  void serve_last_frame();
  // Counts the wakeups that were due by now, and returns the time of the next one.
  [[nodiscard]] Clock::time_point note_wakeup(Clock::time_point due, std::chrono::microseconds period);
  [[nodiscard]] StallDetector::Sample sample() const;

  PeerNetwork& network_;
  const Options options_;
  std::atomic<std::uint64_t> progress_{0};
  std::atomic<std::uint64_t> timers_{0};
  std::atomic<std::uint64_t> late_timers_{0};
  // CPU-time clock of the event loop's thread; set before the keepalive thread starts.
  std::atomic<clockid_t> loop_clock_{0};

  std::mutex mutex_;  // guards keepalives_ and stopped_
  std::condition_variable wake_;
  std::vector<replica::Keepalive> keepalives_;
  bool stopped_ = false;

  std::thread thread_;
};

}  // namespace redraft::net
