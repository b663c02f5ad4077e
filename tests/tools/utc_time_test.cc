#include "server/tools/utc_time.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <random>

#include "base/format_utc.h"

namespace redraft::tools {
namespace {

constexpr std::uint64_t kNoon_ms = 1'769'860'800'000;  // 2026-01-31T12:00:00Z

TEST(UtcTime, ParsesCommonSpellings) {
  for (const char* text :
       {"2026-01-31T12:00:00Z", "2026-01-31T12:00:00.000Z", "2026-01-31T12:00:00+00:00", "2026-01-31t12:00:00z",
        "2026-01-31 13:00:00+01", "2026-01-31T06:30:00-0530", "2026-02-01T01:45+13:45", "2026-01-31 12:00:00 UTC",
        "2026-01-31 12:00:00 +0000", "2026-01-31T12:00:00,000999999+00:00"}) {
    EXPECT_EQ(parse_time_with_zone(text), kNoon_ms) << text;
  }
  EXPECT_EQ(parse_time_with_zone("2026-01-31T12:00:00.5Z"), kNoon_ms + 500);
  EXPECT_EQ(parse_time_with_zone("2026-01-31T12:00:00.123999Z"), kNoon_ms + 123);
}

TEST(UtcTime, RejectsAmbiguousAndImpossibleTimes) {
  for (const char* text :
       {"", "yesterday", "2026-01-31", "2026-01-31T12:00:00", "2026-01-31T12:00:00 CET", "2026-02-29T12:00:00Z",
        "2026-00-10T12:00:00Z", "2026-01-31T24:00:00Z", "2026-01-31T12:00:00.Z",
        "2026-01-31T12:00:00+01:", "2026-01-31T12:00:00+24:00", "2026-01-31T12:00:00Z1", "1970-01-01T00:00:00+01:00"}) {
    EXPECT_FALSE(parse_time_with_zone(text).has_value()) << text;
  }
}

TEST(UtcTime, RejectsNumbersWithMissingOrExtraDigits) {
  for (const char* text :
       {"2026-1-31T12:00:00Z", "2026-01-3T12:00:00Z", "2026-01-31T 2:00:00Z", "2026-01-31T12:3Z", "2026-01-31T12:00:6Z",
        "2026-01-31T12:00:61Z", " 2026-01-31T12:00:00Z", "2026-01-31T12:00.5Z", "2026-01-31T12:00:00+1",
        "2026-01-31T12:00:00+010", "2026-01-31T12:00:00  Z"}) {
    EXPECT_FALSE(parse_time_with_zone(text).has_value()) << text;
  }
}

TEST(UtcTime, HandlesTheEdgesOfTheCalendar) {
  EXPECT_EQ(parse_time_with_zone("1969-12-31T23:00-01"), 0U);
  EXPECT_EQ(parse_time_with_zone("2026-01-30T23:59:60Z"), kNoon_ms - 12 * 3'600'000);
  EXPECT_EQ(format_utc(parse_time_with_zone("2000-02-29T00:00Z").value()), "2000-02-29T00:00:00.000Z");
  EXPECT_EQ(format_utc(~std::uint64_t{0}), "584556019-04-03T14:25:51.615Z");
}

TEST(UtcTime, ParsesItsOwnOutput) {
  EXPECT_EQ(format_utc(kNoon_ms + 7), "2026-01-31T12:00:00.007Z");
  std::mt19937_64 random(1);
  for (int i = 0; i < 1000; ++i) {
    const std::uint64_t time_ms = random() % (4 * kNoon_ms);
    ASSERT_EQ(parse_time_with_zone(format_utc(time_ms)), time_ms);
  }
}

}  // namespace
}  // namespace redraft::tools
