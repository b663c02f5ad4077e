#include "server/net/keepalive_thread.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"
#include "server/net/clock.h"
#include "server/net/say.h"

namespace redraft::net {
namespace {

// The upper bound on the time between two samples of the event loop. A stall is noticed after two samples. Shorter
// stalls need no keepalives: Raft's clock advances by up to 30 ms in each event loop iteration, so Raft's own
// heartbeats are hardly late. The odd number spreads the samples over the round periods at which machines throttle.
constexpr std::uint64_t kSamplePeriodMax_us = 23'607;
constexpr std::chrono::milliseconds kTimerIsLate{4};

// A crashing process waits this long for its last frame to be sent.
constexpr int kLastFrameWait_ms = 250;

std::atomic<int> keepalive_threads{0};
std::string_view last_frame;
std::atomic<bool> last_frame_is_due{false};

clockid_t cpu_clock_of_this_thread() {
  clockid_t clock = 0;
  ensure(pthread_getcpuclockid(pthread_self(), &clock) == 0, "a running thread has a CPU-time clock");
  return clock;
}

}  // namespace

void KeepaliveThread::set_keepalives(std::vector<replica::Keepalive> keepalives) {
  const std::lock_guard lock(mutex_);
  keepalives_ = std::move(keepalives);
  if (thread_.joinable() || stopped_ || keepalives_.empty()) return;
  watch_this_thread();
  thread_ = std::thread([this] {
    ++keepalive_threads;
    run();
    --keepalive_threads;
  });
  pthread_setname_np(thread_.native_handle(), "keepalive");
}

void KeepaliveThread::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  wake_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void KeepaliveThread::watch_this_thread() {
  thread_local const clockid_t clock = cpu_clock_of_this_thread();
  loop_clock_.store(clock, std::memory_order_relaxed);
}

StallDetector::Sample KeepaliveThread::sample() const {
  timespec cpu{};  // stays zero if the loop's thread has ended, which then counts as blocked
  clock_gettime(loop_clock_.load(std::memory_order_relaxed), &cpu);
  return {.now_us = read_monotonic_us(),
          .progress = progress_.load(std::memory_order_relaxed),
          .cpu_ns = static_cast<std::uint64_t>(cpu.tv_sec) * 1'000'000'000 + static_cast<std::uint64_t>(cpu.tv_nsec)};
}

void KeepaliveThread::send_last_frame(std::string_view frame) {
  last_frame = frame;
  last_frame_is_due = true;
  const timespec millisecond{.tv_sec = 0, .tv_nsec = 1'000'000};
  for (int waited_ms = 0; waited_ms < kLastFrameWait_ms && last_frame_is_due && keepalive_threads != 0; ++waited_ms) {
    nanosleep(&millisecond, nullptr);
  }
}

void KeepaliveThread::serve_last_frame() {
  std::vector<replica::Keepalive> frames;
  frames.reserve(keepalives_.size());
  for (const replica::Keepalive& keepalive : keepalives_) {
    frames.push_back({keepalive.link, std::string(last_frame)});
  }
  if (network_.try_send_keepalives(frames)) last_frame_is_due = false;
}

// The times are fixed in advance, so the share of late wakeups estimates the share of time in which nothing could run.
KeepaliveThread::Clock::time_point KeepaliveThread::note_wakeup(Clock::time_point due,
                                                                std::chrono::microseconds period) {
  for (const Clock::time_point now = Clock::now(); due <= now; due += period) {
    ++timers_;
    if (now - due > kTimerIsLate) ++late_timers_;
  }
  return due;
}

void KeepaliveThread::run() {
  using State = StallDetector::State;
  const std::chrono::microseconds period(std::min(options_.interval_us / 2, kSamplePeriodMax_us));
  StallDetector detector(options_.limit_us);
  std::uint64_t next_send_us = 0;
  bool covering = false;  // keepalives were sent during the current stall, and the log does not say so yet

  std::unique_lock lock(mutex_);
  Clock::time_point due = Clock::now() + period;
  while (!wake_.wait_until(lock, due, [this] { return stopped_; })) {
    due = note_wakeup(due, period);
    if (last_frame_is_due) serve_last_frame();
    if (options_.limit_us == 0) continue;
    const std::uint64_t stalled_us = detector.stalled_us();
    const StallDetector::Sample now = sample();
    const State state = detector.observe(now);
    if (state == State::kBusy && now.now_us >= next_send_us && network_.try_send_keepalives(keepalives_)) {
      next_send_us = now.now_us + options_.interval_us;
      covering = true;
    } else if (state == State::kServing && std::exchange(covering, false) && stalled_us >= options_.report_us) {
      say::notice(
          "The event loop was busy for {} ms without handling Raft messages; keepalives were sent meanwhile to prevent "
          "an election",
          stalled_us / 1000);
    } else if (state == State::kOverLimit && std::exchange(covering, false)) {
      say::warning(
          "The event loop has not handled Raft messages for {} ms (busy-keepalive-limit): no more keepalives are sent, "
          "and the other nodes will treat this node as failed",
          options_.limit_us / 1000);
    }
  }
}

}  // namespace redraft::net
