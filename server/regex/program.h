#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "server/regex/code_set.h"

namespace redraft::regex {

// Both dialects have RE2's syntax without \p, \P, \C, \Q and named groups.
enum class Dialect : std::uint8_t {
  kUtf8,   // The pattern and the text are UTF-8.
  kBytes,  // Each byte is a character. As in Redis, \< and \> match where a word starts and ends, and \B at neither
           // end.
};

// The kind of character on one side of a position in the text.
enum class Neighbor : std::uint8_t { kEdge, kNewline, kWord, kOther };

// Returns the bit of an assertion's operand that lets it hold between these neighbors.
constexpr std::int32_t position_bit(Neighbor before, Neighbor after) {
  return 1 << (static_cast<int>(before) * 4 + static_cast<int>(after));
}

struct Instruction {
  enum class Type : std::uint8_t {
    kConsume,  // consumes a character of the set with the index `operand`
    kAssert,   // continues if `operand` has the bit of the current position
    kFork,     // continues both at the next instruction and `operand` instructions away
    kJump,     // continues `operand` instructions away
    kMatch,
  };
  Type type = Type::kMatch;
  std::int32_t operand = 0;
};

// A compiled regular expression: a nondeterministic automaton that starts at its first instruction.
struct Program {
  static constexpr std::size_t kInstructionsMax = 400'000;

  // Returns nothing if the pattern is malformed or too large. It neither recurses nor yields, and its time is bounded
  // by the size of the program times the nesting of the pattern, so callers limit the pattern's length.
  [[nodiscard]] static std::optional<Program> compile(std::string_view pattern, Dialect dialect);

  Dialect dialect = Dialect::kUtf8;
  std::vector<Instruction> instructions;
  std::vector<CodeSet> sets;
  bool is_anchored = false;   // a match can begin only at the start of the text
  bool looks_behind = false;  // an assertion depends on the character before it
  // Characters that no instruction tells apart form a class. This is the first code of each, in ascending order.
  std::vector<std::uint32_t> class_starts;
  std::array<std::uint8_t, 256> class_of_small_code{};
};

}  // namespace redraft::regex
