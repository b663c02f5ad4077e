#pragma once

#include <time.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>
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
    std::uint64_t interval_us = 0;  // between keepalives
    std::uint64_t limit_us = 0;     // of one stall; 0: never send
    std::uint64_t report_us = 0;    // a stall of at least this length is logged
  };

  // `network` outlives this object.
  KeepaliveThread(PeerNetwork& network, const Options& options) : network_(network), options_(options) {}
  ~KeepaliveThread() { stop(); }
  KeepaliveThread(const KeepaliveThread&) = delete;
  KeepaliveThread& operator=(const KeepaliveThread&) = delete;

  // Replaces the frames to send. The thread starts with the first ones, so a single node has none.
  void set_keepalives(std::vector<replica::Keepalive> keepalives);
  // Ends the thread for good.
  void stop();

  // The calling thread runs the event loop from now on (LoopRelay moves the loop between two threads).
  void watch_this_thread();
  // The loop has just served its peers.
  void note_progress() { progress_.store(progress_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed); }

 private:
  void run();
  [[nodiscard]] StallDetector::Sample sample() const;

  PeerNetwork& network_;
  const Options options_;
  std::atomic<std::uint64_t> progress_{0};
  std::atomic<clockid_t> loop_clock_{0};  // CPU-time clock of the loop's thread; set before the thread starts

  std::mutex mutex_;  // guards keepalives_ and stopped_
  std::condition_variable wake_;
  std::vector<replica::Keepalive> keepalives_;
  bool stopped_ = false;

  std::thread thread_;
};

}  // namespace redraft::net
