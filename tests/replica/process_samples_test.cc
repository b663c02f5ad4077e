// INFO shares the measurements of the process, which take many system calls.

#include <gtest/gtest.h>

#include <string>

#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

TEST(ProcessSamples, InfoMeasuresOnceForManyRequestsAndAgainLater) {
  LoneHost host;
  host.settle();
  Session& session = host.connect();
  std::string requests;
  for (int i = 0; i < 100; ++i) requests += "INFO memory\r\n";
  const auto samples_for = [&](const std::string& input) {
    const std::uint64_t before = host.process_samples;
    EXPECT_NE(host.ask(session, input).find("used_memory_rss:"), std::string::npos);
    return host.process_samples - before;
  };
  const std::uint64_t for_one = samples_for("INFO memory\r\n");
  EXPECT_GT(for_one, 0U);
  EXPECT_EQ(samples_for(requests), for_one);
}

}  // namespace
}  // namespace redraft::replica
