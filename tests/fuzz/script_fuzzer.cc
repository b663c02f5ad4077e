// Fuzzes Lua scripts and function libraries. ScriptChecker runs each input on two Lua interpreters whose heaps detect
// corruption, and aborts unless both give the same well-formed reply.
//
// The first input byte selects the memory budget. The second byte says how the remaining bytes are used: with 'g' they
// drive the generator of random scripts, and with 'G' that of random libraries. With 'L' they are the source code of a
// library, and with any other value the source code of a script.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "tests/scripting/script_checker.h"
#include "tests/scripting/script_generator.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace redraft::scripting;
  static ScriptChecker checker;
  if (size < 2) return 0;
  const Budget budget{.memory_bytes = 1000 + std::uint64_t{data[0]} * data[0] * data[0] / 4, .steps = 100'000};
  std::string_view rest(reinterpret_cast<const char*>(data) + 2, size - 2);
  const Choose choose = [&rest](std::size_t bound) -> std::size_t {
    if (rest.empty()) return 0;
    const auto byte = static_cast<std::uint8_t>(rest.front());
    rest.remove_prefix(1);
    return byte % bound;
  };
  switch (data[1]) {
    case 'g':
      checker.check_script(generate_script(choose, checker.functions()), budget);
      break;
    case 'G':
      checker.check_library(generate_library(choose, checker.functions()), budget);
      break;
    case 'L':
      checker.check_library(rest, budget);
      break;
    default:
      checker.check_script(rest, budget);
  }
  return 0;
}
