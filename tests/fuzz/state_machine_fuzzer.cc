// Fuzzes the state machine with generated commands: the input bytes replace the command generator's random numbers.
// Every property listed in tests/generator/episode.h must hold. REDRAFT_TRACE=1 prints the commands of an input.
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>

#include "base/check.h"
#include "tests/generator/checked_node.h"
#include "tests/generator/episode.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace redraft::generator;
  EpisodeOptions options;
  options.trace = std::getenv("REDRAFT_TRACE") != nullptr;
  if (options.trace) {
    options.listener = [](std::span<const std::string_view> words, bool internal) {
      std::fprintf(stderr, "%s%s\n", internal ? "  # " : "", quote_words(words).c_str());
    };
  }
  Choices choices({data, size});
  const EpisodeResult result = run_episode(choices, options);
  redraft::ensure(result.failure.empty(), result.failure);
  return 0;
}
