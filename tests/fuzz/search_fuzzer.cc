#include <cstddef>
#include <cstdint>

#include "tests/search/fuzz_body.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  redraft::search::testing::check_search_input({reinterpret_cast<const char*>(data), size});
  return 0;
}
