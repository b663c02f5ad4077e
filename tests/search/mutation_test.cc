#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <string>

#include "base/random.h"
#include "tests/base/source_path.h"
#include "tests/search/fuzz_body.h"

namespace redraft::search::testing {
namespace {

// Runs the fuzzer's checks on seeded mutations of its corpus. REDRAFT_MUTATIONS sets their number for each file.
TEST(Mutations, AreAnsweredOrRefused) {
  constexpr std::string_view kSymbols = "\t \\\"'(){}[]|-~*%@$:;=>.09w\xc3\xff";
  const char* setting = std::getenv("REDRAFT_MUTATIONS");
  const int count = setting == nullptr ? 600 : std::stoi(setting);
  Random random(1);
  for (const char* name : {"words", "values", "legacy", "vectors", "json", "filter"}) {
    std::ifstream file(source_path("tests/fuzz/corpus/search_fuzzer/") + name, std::ios::binary);
    const std::string original{std::istreambuf_iterator<char>(file), {}};
    ASSERT_TRUE(check_search_input(original)) << name;
    int valid = 0;
    for (int i = 0; i < count; ++i) {
      std::string input = original;
      const std::size_t first = random.below(4) == 0 ? 0 : original.find('\n');
      for (int edits = 1 + random.below(3); edits > 0 && first < input.size(); --edits) {
        const std::size_t at = first + random.below(input.size() - first);
        const std::size_t size = random.below(std::size_t{12});
        switch (random.below(4)) {
          case 0:
            input.erase(at, size);
            break;
          case 1:
            input.insert(at, original, random.below(original.size()), size);
            break;
          case 2:
            input.insert(at, 1, kSymbols[random.below(kSymbols.size())]);
            break;
          default:
            input.erase(at, input.find('\t', at) - at);
        }
      }
      valid += check_search_input(input) ? 1 : 0;
    }
    EXPECT_GT(valid, count / 100) << name;
  }
}

}  // namespace
}  // namespace redraft::search::testing
