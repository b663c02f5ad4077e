#include "server/net/cpu_monitor.h"

#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <string>

#include "server/net/clock.h"

namespace redraft::net {
namespace {

// Three periods of a control group's CPU quota, so that the quota shows.
constexpr std::uint64_t kTrial_us = 300'000;

std::uint64_t read_process_cpu_us() {
  timespec time{};
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
  return static_cast<std::uint64_t>(time.tv_sec) * 1'000'000 + static_cast<std::uint64_t>(time.tv_nsec) / 1000;
}

std::uint64_t spin_and_measure() {
  const std::uint64_t began_us = read_monotonic_us();
  const std::uint64_t cpu_before_us = read_process_cpu_us();
  std::uint64_t elapsed_us = 0;
  while (elapsed_us < kTrial_us) elapsed_us = read_monotonic_us() - began_us;
  return std::min<std::uint64_t>(100 * (read_process_cpu_us() - cpu_before_us) / elapsed_us, 100);
}

}  // namespace

// A kernel without scheduler statistics reports no waiting.
replica::CpuCounters CpuMonitor::read_counters() {
  loop_threads_.insert(gettid());
  replica::CpuCounters counters{.process_us = read_process_cpu_us()};
  for (const pid_t thread : loop_threads_) {
    std::uint64_t running_ns = 0;
    std::uint64_t waiting_ns = 0;
    std::ifstream("/proc/self/task/" + std::to_string(thread) + "/schedstat") >> running_ns >> waiting_ns;
    counters.running_us += running_ns / 1000;
    counters.waiting_us += waiting_ns / 1000;
  }
  return counters;
}

// If the system has no thread to spare, the trial is deferred, and `take_trial` drops it.
void CpuMonitor::start_trial() {
  if (!trial_.valid()) trial_ = std::async(std::launch::async | std::launch::deferred, spin_and_measure);
}

std::optional<std::uint64_t> CpuMonitor::take_trial() {
  const auto status = trial_.valid() ? trial_.wait_for(std::chrono::seconds(0)) : std::future_status::timeout;
  if (status == std::future_status::deferred) trial_ = {};
  return status == std::future_status::ready ? std::optional(trial_.get()) : std::nullopt;
}

}  // namespace redraft::net
