#pragma once

#include <sys/types.h>

#include <cstdint>
#include <future>
#include <optional>
#include <set>

#include "server/replica/host.h"

namespace redraft::net {

// Measures how much CPU time the event loop gets, and how much the process could get. The member functions are for the
// thread that runs the event loop, and have the same meaning as in replica::Host.
class CpuMonitor {
 public:
  // Leaves out the timers, which KeepaliveThread counts.
  [[nodiscard]] replica::CpuCounters read_counters();
  void start_trial();
  [[nodiscard]] std::optional<std::uint64_t> take_trial();

 private:
  std::set<pid_t> loop_threads_;  // LoopRelay moves the event loop between two threads
  std::future<std::uint64_t> trial_;
};

}  // namespace redraft::net
