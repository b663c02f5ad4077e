#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/json/budget.h"
#include "server/json/pattern.h"

namespace redraft::json {

// The syntax tree of a path. docs/develop/json.md describes the language.

struct Condition;

struct Selector {
  enum class Type : std::uint8_t { kName, kIndex, kSlice, kAll, kFilter };
  Type type = Type::kAll;
  std::string name = {};                  // escaped as in canonical text
  std::int64_t index = 0;                 // also the start of a slice
  std::optional<std::int64_t> stop = {};  // of a slice, exclusive
  std::int64_t step = 1;
  std::shared_ptr<const Condition> filter = {};
};

struct Segment {
  bool descends = false;  // `..`: the selectors apply to the value and to all values in it
  std::vector<Selector> selectors;

  // Returns true for a single name or index.
  [[nodiscard]] bool is_static() const {
    const Selector::Type type = selectors.front().type;
    return !descends && selectors.size() == 1 && (type == Selector::Type::kName || type == Selector::Type::kIndex);
  }
};

struct PathSyntax {
  std::vector<Segment> segments;
};

struct Operand {
  enum class Type : std::uint8_t { kLiteral, kCurrent, kRoot };
  Type type = Type::kLiteral;
  std::string literal;  // canonical text
  PathSyntax path;
};

struct Condition {
  enum class Type : std::uint8_t {
    kOr,
    kAnd,
    kNot,
    kExists,
    kEqual,
    kNotEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
    kMatches
  };
  Type type = Type::kExists;
  std::vector<Condition> parts;  // of kOr, kAnd and kNot
  std::vector<Operand> operands;
  std::optional<Pattern> pattern;  // of kMatches with a literal on the right
};

// Parses the text after a path's `$`. A legacy path may omit its first dot.
[[nodiscard]] Result<PathSyntax> parse_path_syntax(std::string_view text, bool legacy, Budget& budget,
                                                   regex::Engine engine);

}  // namespace redraft::json
