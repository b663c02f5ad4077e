#include "server/replica/group/logical_clock.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <vector>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kWall_ms = 1'700'000'000'000;
constexpr std::uint32_t kDrift_ppm = 500;
constexpr std::int64_t kDay_ms = 86'400'000;

// Real time `at_ms` on a machine whose monotonic clock began `boot_ms` earlier and whose wall clock is off by that
// much.
Time time_at(std::uint64_t at_ms, std::uint64_t boot_ms = 0, std::int64_t off_ms = 0) {
  return {.monotonic_us = (at_ms + boot_ms) * 1000,
          .wall_ms = static_cast<std::uint64_t>(static_cast<std::int64_t>(kWall_ms + at_ms) + off_ms)};
}

// The peer's status has travelled without a delay.
void hear_wall(LogicalClock& clock, std::uint64_t peer, std::uint64_t wall_ms, Time now) {
  clock.peer_wall(peer, wall_ms, now.monotonic_us, now);
}

TEST(LogicalClock, AnEmptyLogTakesTheWallClockAndGoesOnWithMonotonicTime) {
  LogicalClock clock(kDrift_ppm);
  clock.lead(0, time_at(1000), 1);
  EXPECT_EQ(clock.read_ms(time_at(1000)), kWall_ms + 1000);
  EXPECT_EQ(clock.read_ms(time_at(3000)), kWall_ms + 3000);
  // A wall clock that jumps changes nothing, one that is a little off slews it (pitfall I2).
  EXPECT_EQ(clock.read_ms(time_at(4000, 0, -60'000)), kWall_ms + 4000);
  EXPECT_EQ(clock.read_ms(time_at(5000, 0, kDay_ms)), kWall_ms + 5000);
  EXPECT_EQ(clock.read_ms(time_at(9000, 0, 150)), kWall_ms + 9002);
}

TEST(LogicalClock, ShortIntervalsAreSlewedToo) {
  LogicalClock clock(kDrift_ppm);
  clock.lead(kWall_ms, time_at(0), 1);
  for (std::uint64_t at_us = 0; at_us <= 10'000'000; at_us += 100) {
    static_cast<void>(clock.read_ms({.monotonic_us = at_us, .wall_ms = kWall_ms + at_us / 1000 + 100}));
  }
  EXPECT_EQ(clock.read_ms(time_at(10'000, 0, 100)), kWall_ms + 10'005);
}

// Otherwise PTTL would exceed the time that a client has just given with PXAT.
TEST(LogicalClock, SlewingConvergesOnTheWallClocksMillisecond) {
  const auto at = [](std::uint64_t us) { return Time{.monotonic_us = us, .wall_ms = kWall_ms + (us + 700) / 1000}; };
  LogicalClock clock(kDrift_ppm);
  clock.lead(0, at(0), 1);
  int wrong = 0;
  for (std::uint64_t us = 0; us < 21'000'000; us += 137) {
    if (clock.read_ms(at(us)) != at(us).wall_ms && us >= 20'000'000) ++wrong;
  }
  EXPECT_LT(wrong, 73) << "1 % of the readings in the last second";
}

TEST(LogicalClock, TheTimeWithoutALeaderCountsForEveryDeadline) {
  LogicalClock clock(kDrift_ppm);
  clock.heard(kWall_ms - 50'000, time_at(1000, 7000));  // the leader's clock is far behind every wall clock
  hear_wall(clock, 2, kWall_ms + 6000, time_at(6000, 7000));
  clock.lead(kWall_ms - 50'000, time_at(6000, 7000), 3);
  EXPECT_NEAR(static_cast<double>(clock.read_ms(time_at(6000, 7000))), kWall_ms - 45'000, 8);
}

// What comes late shows less than the clock is; what was heard in time before still tells.
TEST(LogicalClock, WhatIsHeardLateDoesNotHoldItBack) {
  LogicalClock clock(kDrift_ppm);
  clock.heard(kWall_ms + 1000, time_at(1000));
  clock.heard(kWall_ms + 2000, time_at(8000));
  clock.lead(kWall_ms + 2000, time_at(8000), 3);
  const std::uint64_t now = clock.read_ms(time_at(8000));
  EXPECT_LE(now, kWall_ms + 8000);
  EXPECT_GE(now, kWall_ms + 7985);
}

TEST(LogicalClock, AnOldWordLosesWhatTheClocksMayHaveDriftedApart) {
  LogicalClock clock(kDrift_ppm);
  clock.heard(kWall_ms, time_at(0));
  EXPECT_EQ(clock.known_ms(time_at(1'000'000)), kWall_ms + 998'500);
  clock.lead(kWall_ms, time_at(1'000'000), 3);
  EXPECT_EQ(clock.read_ms(time_at(1'000'000)), kWall_ms + 998'500);
}

// All wall clocks are a day ahead when a term begins, and no deadline notices.
TEST(LogicalClock, WhoHeardTheLastLeaderAsksNoWallClock) {
  LogicalClock clock(kDrift_ppm);
  clock.heard(kWall_ms + 1000, time_at(1000));
  const Time off = time_at(2000, 0, kDay_ms);
  hear_wall(clock, 2, off.wall_ms, off);
  clock.lead(kWall_ms + 1000, off, 3);
  EXPECT_NEAR(static_cast<double>(clock.read_ms(off)), kWall_ms + 2000, 2);
}

TEST(LogicalClock, AfterARestartOfAllOnlyWallClocksOnWhichAMajorityAgreesTell) {
  LogicalClock alone(kDrift_ppm);
  alone.lead(kWall_ms, time_at(60'000), 3);
  EXPECT_EQ(alone.read_ms(time_at(60'000)), kWall_ms) << "one of three is no majority";

  LogicalClock two(kDrift_ppm);
  hear_wall(two, 2, kWall_ms + 59'500, time_at(60'000));
  two.lead(kWall_ms, time_at(60'000), 3);
  EXPECT_EQ(two.read_ms(time_at(60'000)), kWall_ms + 59'500) << "the earliest of those that agree";

  // This node's own clock is the one that is wrong.
  LogicalClock wrong(kDrift_ppm);
  const Time off = time_at(60'000, 0, 90'000);
  hear_wall(wrong, 2, kWall_ms + 60'000, off);
  hear_wall(wrong, 3, kWall_ms + 60'100, off);
  wrong.lead(kWall_ms, off, 3);
  EXPECT_EQ(wrong.read_ms(off), kWall_ms + 60'000);

  // The log's clock is a day ahead since the cluster was founded, and the log says so.
  LogicalClock ahead(kDrift_ppm);
  ahead.set_wall_offset(-kDay_ms);
  ahead.lead(kWall_ms + kDay_ms, time_at(60'000), 1);
  EXPECT_EQ(ahead.read_ms(time_at(60'000)), kWall_ms + kDay_ms + 60'000);
}

// Asks once a second, as a leader does.
std::optional<std::int64_t> better_after(LogicalClock& clock, std::uint64_t from_ms, std::uint64_t for_ms,
                                         std::int64_t off_ms) {
  std::optional<std::int64_t> better;
  for (std::uint64_t at = from_ms; at <= from_ms + for_ms && !better; at += 1000) {
    hear_wall(clock, 2, time_at(at, 0, off_ms).wall_ms, time_at(at));
    better = clock.better_wall_offset(time_at(at, 0, off_ms), 3);
  }
  return better;
}

TEST(LogicalClock, TheOffsetFollowsAMajorityThatIsOfOneMindForSomeSeconds) {
  LogicalClock clock(kDrift_ppm);
  clock.lead(kWall_ms, time_at(0), 3);
  EXPECT_EQ(better_after(clock, 0, 60'000, 20), std::nullopt) << "slewing removes so small an error";
  EXPECT_EQ(better_after(clock, 61'000, 2000, kDay_ms), std::nullopt) << "wrong for two seconds";
  EXPECT_EQ(better_after(clock, 64'000, 60'000, 0), std::nullopt);
  const auto better = better_after(clock, 130'000, 10'000, -kDay_ms);
  ASSERT_TRUE(better.has_value());
  EXPECT_NEAR(static_cast<double>(*better), -kDay_ms, 100);
  clock.set_wall_offset(*better);
  EXPECT_EQ(better_after(clock, 141'000, 60'000, -kDay_ms), std::nullopt);

  LogicalClock alone(kDrift_ppm);  // whom the others contradict
  alone.lead(kWall_ms, time_at(0), 3);
  for (std::uint64_t at = 0; at < 20'000; at += 1000) {
    for (const std::uint64_t peer : {2, 3}) hear_wall(alone, peer, time_at(at).wall_ms, time_at(at));
    EXPECT_EQ(alone.better_wall_offset(time_at(at, 0, kDay_ms), 3), std::nullopt);
  }
}

// The leader of a group whose wall clocks are wrong by `errors_ms`, its own first.
struct Leader {
  explicit Leader(std::size_t voters) : errors_ms(voters) { clock.lead(0, time_at(0), voters); }

  // Passes some seconds. Each status takes up to `delay_ms` in each direction.
  void run(int seconds, std::uint64_t delay_ms) {
    for (int second = 0; second < seconds; ++second) {
      at_ms += 1000;
      for (std::size_t peer = 1; peer < errors_ms.size(); ++peer) {
        const std::uint64_t read_ms = at_ms - random() % (delay_ms + 1);
        const std::uint64_t echo_ms = read_ms - random() % (delay_ms + 1);
        clock.peer_wall(peer, time_at(read_ms, 0, errors_ms[peer]).wall_ms, echo_ms * 1000, now());
      }
      const std::optional<std::int64_t> better = clock.better_wall_offset(now(), errors_ms.size());
      if (!better) continue;
      offset_ms = *better;
      clock.set_wall_offset(offset_ms);
      ++changes;
    }
  }
  [[nodiscard]] Time now() const { return time_at(at_ms, 0, errors_ms[0]); }
  // Returns how much too early a key expires for a client whose wall clock is wrong by `error_ms`.
  [[nodiscard]] std::int64_t early_ms(std::int64_t error_ms) {
    return static_cast<std::int64_t>(clock.read_ms(now()) - time_at(at_ms, 0, error_ms).wall_ms) + offset_ms;
  }

  LogicalClock clock{kDrift_ppm};
  std::vector<std::int64_t> errors_ms;
  std::mt19937_64 random{1};
  std::uint64_t at_ms = 0;
  std::int64_t offset_ms = 0;
  int changes = 0;
};

TEST(LogicalClock, ACorrectionOfAnySizeIsFollowedWithinSeconds) {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    Leader leader(1 + seed % 5);
    leader.random.seed(seed);
    std::int64_t error_ms = 0;
    for (int correction = 0; correction < 10; ++correction) {
      const auto step_ms = static_cast<std::int64_t>(leader.random() % (std::uint64_t{16} << leader.random() % 20));
      error_ms += leader.random() % 2 == 0 ? step_ms : -step_ms;
      std::ranges::fill(leader.errors_ms, error_ms);
      leader.run(6, seed % 2 * 400);
      ASSERT_LE(leader.early_ms(error_ms), 50) << "seed " << seed;
      ASSERT_GE(leader.early_ms(error_ms), -200) << "seed " << seed;
    }
  }
}

TEST(LogicalClock, TheOffsetFollowsAMajorityWithoutTheLeader) {
  for (const std::int64_t error_ms : {-2500, -300, 300, 2500}) {
    Leader leader(3);
    leader.errors_ms = {0, error_ms, error_ms};
    leader.run(6, 1);
    EXPECT_LE(std::abs(leader.early_ms(error_ms)), 5);
  }
}

TEST(LogicalClock, NeitherOneWrongClockNorDelaysChangeTheOffset) {
  for (const std::int64_t error_ms : {-2500, -150, 150, 2500}) {
    for (std::size_t wrong = 0; wrong < 3; ++wrong) {
      Leader leader(3);
      leader.errors_ms[wrong] = error_ms;
      leader.run(7200, wrong == 0 ? 1 : 400);
      EXPECT_EQ(leader.changes, 0) << "node " << wrong << " is wrong by " << error_ms;
      EXPECT_LE(std::abs(leader.early_ms(0)), 5);
    }
  }
}

TEST(LogicalClock, NeverGoesBackOrStandsStill) {
  LogicalClock clock(kDrift_ppm);
  clock.lead(kWall_ms, time_at(0), 1);
  std::uint64_t last = clock.read_ms(time_at(0));
  for (std::uint64_t at = 10; at < 10'000; at += 10) {
    const std::uint64_t now = clock.read_ms(time_at(at, 0, at % 3 == 0 ? -40 : 40));
    EXPECT_GE(now, last + 9);
    last = now;
  }
}

}  // namespace
}  // namespace redraft::replica
