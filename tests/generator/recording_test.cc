// Replays generated commands whose answers were recorded from Redis 8.8 and Valkey 9.1 (docs/internals/generator.md).

#include <gtest/gtest.h>
#include <zlib.h>

#include <array>
#include <cstddef>
#include <optional>
#include <string>

#include "tests/base/source_path.h"
#include "tests/generator/equivalence.h"
#include "tests/generator/step_runner.h"

namespace redraft::generator {
namespace {

std::string read_recording(const std::string& name) {
  gzFile file = gzopen(source_path("tests/generator/recordings/" + name).c_str(), "rb");
  std::string bytes;
  std::array<char, 65536> buffer;
  for (int size = 0; (size = gzread(file, buffer.data(), buffer.size())) > 0;) {
    bytes.append(buffer.data(), static_cast<std::size_t>(size));
  }
  EXPECT_EQ(gzclose(file), Z_OK) << name;
  return bytes;
}

void expect_recorded_answers(const std::string& name, Dialect dialect, std::size_t exchanges_min) {
  const std::string recording = read_recording(name);
  std::string_view rest = recording;
  std::optional<StepRunner> runner;
  std::size_t exchanges = 0;
  for (std::optional<Exchange> exchange; (exchange = take_exchange(rest)); ++exchanges) {
    const Step& step = exchange->step;
    if (step.kind == Step::Kind::kUnchecked && step.commands[0][0] == "flushall") runner.emplace();  // a new seed
    ASSERT_EQ(difference(step, runner.value().run(step), exchange->answer, dialect), "") << "exchange " << exchanges;
  }
  EXPECT_GT(exchanges, exchanges_min);
}

TEST(RecordedAnswers, MatchRedis88) {
  expect_recorded_answers("redis-8.8.gz", Dialect::kRedis, 30'000);
}

TEST(RecordedAnswers, MatchValkey91) {
  expect_recorded_answers("valkey-9.1.gz", Dialect::kValkey, 10'000);
}

}  // namespace
}  // namespace redraft::generator
