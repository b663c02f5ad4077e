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
  const std::uint64_t before = host.process_samples;
  EXPECT_NE(host.ask(session, requests).find("used_memory_rss:"), std::string::npos);
  EXPECT_EQ(host.process_samples, before + 1);
  host.ask(session, requests);
  EXPECT_EQ(host.process_samples, before + 2);
}

}  // namespace
}  // namespace redraft::replica
