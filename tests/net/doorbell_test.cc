#include "server/net/doorbell.h"

#include <gtest/gtest.h>
#include <sched.h>

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <thread>
#include <vector>

namespace redraft::net {
namespace {

TEST(Doorbell, CoalescesRingsIntoOneCallback) {
  Loop loop;
  int heard = 0;
  const Doorbell bell(loop.get(), [&] { ++heard; });
  bell.ring();
  bell.ring();
  uv_run(loop.get(), UV_RUN_NOWAIT);
  uv_run(loop.get(), UV_RUN_NOWAIT);
  EXPECT_EQ(heard, 1);
  std::thread([&] { bell.ring(); }).join();
  uv_run(loop.get(), UV_RUN_ONCE);
  EXPECT_EQ(heard, 2);
}

// Returns the median CPU time of several runs.
template <class Work>
std::int64_t usual_ns(Work work) {
  const auto used_ns = [] {
    timespec used{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return std::int64_t{used.tv_sec} * 1'000'000'000 + used.tv_nsec;
  };
  std::vector<std::int64_t> times;
  for (int run = 0; run < 20; ++run) {
    const std::int64_t before = used_ns();
    work();
    times.push_back(used_ns() - before);
  }
  std::ranges::sort(times);
  return times[times.size() / 2];
}

// Both threads share one CPU. The thread that rings the doorbell is preempted at once, so it is still in its system
// call when the event loop runs.
TEST(Doorbell, TheLoopDoesNotSpinWhileTheSenderWaitsForTheCpu) {
  std::thread([] {
    cpu_set_t one{};
    CPU_SET(static_cast<std::size_t>(sched_getcpu()), &one);
    ASSERT_EQ(sched_setaffinity(0, sizeof(one), &one), 0);
    Loop loop;
    Loop others;
    const Doorbell bell(loop.get(), [] {});
    const Doorbell others_bell(others.get(), [] {});
    std::int64_t others_ns = 0;
    std::thread other([&] {
      const sched_param none{};
      EXPECT_EQ(sched_setscheduler(0, SCHED_IDLE, &none), 0);
      others_ns = usual_ns([&] {
        uv_run(others.get(), UV_RUN_ONCE);
        bell.ring();
      });
    });
    const std::int64_t loops_ns = usual_ns([&] {
      others_bell.ring();
      uv_run(loop.get(), UV_RUN_ONCE);
    });
    other.join();
    EXPECT_LT(loops_ns, 5 * others_ns);
  }).join();
}

}  // namespace
}  // namespace redraft::net
