// The first byte chooses whether the rest is a pipeline of FT.AGGREGATE, with `;` between its words, or a shard's
// partial result for one of several fixed pipelines.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "tests/search/aggregate/fuzz_body.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static redraft::search::aggregate::AggregateFuzzer fuzzer;
  if (size == 0) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  if (data[0] < 0x80) {
    fuzzer.run_pipeline(bytes);
  } else {
    fuzzer.run_partial_result(data[0], bytes);
  }
  return 0;
}
