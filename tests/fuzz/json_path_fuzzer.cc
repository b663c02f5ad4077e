#include <cstddef>
#include <cstdint>

#include "tests/json/fuzz_bodies.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  redraft::json::fuzz_path({reinterpret_cast<const char*>(data), size});
  return 0;
}
