// Runs seeded random scripts and libraries through ScriptChecker, which requires the same well-formed reply from two
// Lua interpreters whose heaps detect corruption.
// REDRAFT_SEED sets the first seed and REDRAFT_SCRIPT_COUNT the number of scripts.

#include <gtest/gtest.h>

#include <cinttypes>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <string>

#include "base/random.h"
#include "tests/scripting/script_checker.h"
#include "tests/scripting/script_generator.h"

namespace redraft::scripting {
namespace {

std::uint64_t number_from_environment(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text != nullptr ? std::stoull(text) : otherwise;
}

std::uint64_t current_seed = 0;

// Prints the current seed if the process dies of a signal, as it does when ScriptChecker fails or the heap is corrupt.
class SeedReport {
 public:
  SeedReport() : on_abort_(std::signal(SIGABRT, report)), on_fault_(std::signal(SIGSEGV, report)) {}
  ~SeedReport() {
    std::signal(SIGABRT, on_abort_);
    std::signal(SIGSEGV, on_fault_);
  }

 private:
  static void report(int number) {
    std::fprintf(stderr, "repeat with REDRAFT_SEED=%" PRIu64 " REDRAFT_SCRIPT_COUNT=1\n", current_seed);
    std::signal(number, SIG_DFL);
    std::raise(number);
  }

  void (*on_abort_)(int);
  void (*on_fault_)(int);
};

TEST(GeneratedScripts, CorruptNoMemoryAndAreDeterministic_G1) {
  const std::uint64_t first = number_from_environment("REDRAFT_SEED", 1);
  const std::uint64_t count = number_from_environment("REDRAFT_SCRIPT_COUNT", 1000);
  const SeedReport report;
  ScriptChecker checker;
  std::map<Ending, std::uint64_t> endings;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    Random random(seed);
    const Choose choose = [&random](std::size_t bound) { return random.below(bound); };
    // Small budgets make allocations fail at many different places.
    const std::uint64_t memory = seed % 3 == 0 ? 2000 + random.below(30'000U) : 2'000'000;
    const Budget budget{.memory_bytes = memory, .steps = 100'000};
    const bool library = seed % 10 == 0;
    const std::string source = (library ? generate_library : generate_script)(choose, checker.functions());
    current_seed = seed;
    if (count == 1) std::fprintf(stderr, "%s\n", source.c_str());
    const ScriptResult result = library ? checker.check_library(source, budget) : checker.check_script(source, budget);
    if (result.compiled) ++endings[result.ending];
    if (!library) {
      ASSERT_TRUE(result.compiled) << "seed " << seed << ": " << result.reply;
    }
  }
  if (count < 1000) return;
  EXPECT_GT(endings[Ending::kNone], count / 2);
  EXPECT_GT(endings[Ending::kMemory], 0U);
  EXPECT_GT(endings[Ending::kSteps], 0U);
}

}  // namespace
}  // namespace redraft::scripting
