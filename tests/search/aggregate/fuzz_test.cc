#include <gtest/gtest.h>

#include "base/random.h"
#include "tests/search/aggregate/fuzz_body.h"

namespace redraft::search::aggregate {
namespace {

// Changes a byte, deletes a few, or inserts a piece of `donor`.
std::string mutated(std::string bytes, std::string_view donor, Random& random) {
  for (int changes = 1 + random.below(2); changes > 0 && !bytes.empty(); --changes) {
    const std::size_t at = random.below(bytes.size());
    const std::size_t size = 1 + random.below(std::size_t{8});
    const int kind = random.below(4);
    if (kind == 0) bytes[at] = static_cast<char>(random.below(256));
    if (kind == 1) bytes[at] = donor[random.below(donor.size())];
    if (kind == 2) bytes.erase(at, size);
    if (kind == 3) bytes.insert(at, donor.substr(random.below(donor.size()), size));
  }
  return bytes;
}

TEST(AggregateFuzzer, MutatedPipelines) {
  AggregateFuzzer fuzzer;
  Random random(1);
  int accepted = 0;
  for (const std::string_view pipeline : AggregateFuzzer::kPipelines) {
    ASSERT_TRUE(fuzzer.run_pipeline(pipeline)) << pipeline;
    for (const std::string_view donor : AggregateFuzzer::kPipelines) {
      for (int i = 0; i < 100; ++i) accepted += fuzzer.run_pipeline(mutated(std::string(pipeline), donor, random));
    }
  }
  EXPECT_GT(accepted, 100);
}

TEST(AggregateFuzzer, MutatedPartialResults) {
  AggregateFuzzer fuzzer;
  Random random(2);
  for (std::size_t pipeline = 0; pipeline < AggregateFuzzer::kPipelines.size(); ++pipeline) {
    const std::string sound = fuzzer.partial_result(pipeline);
    ASSERT_TRUE(fuzzer.run_partial_result(pipeline, sound));
    ASSERT_FALSE(fuzzer.run_partial_result(pipeline, ""));
    int accepted = 0;
    for (int i = 0; i < 500; ++i) accepted += fuzzer.run_partial_result(pipeline, mutated(sound, sound, random));
    EXPECT_GT(accepted, 10);
    EXPECT_LT(accepted, 400);
  }
}

}  // namespace
}  // namespace redraft::search::aggregate
