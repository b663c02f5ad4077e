#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/search/geo.h"
#include "server/search/text.h"
#include "server/search/vector/vector.h"

namespace redraft::search {

// One node of a parsed query. The parser bounds the depth of the tree.
struct Clause {
  enum class Kind : std::uint8_t {
    kNothing,
    kAll,
    kAnd,
    kOr,
    kNot,
    kOptional,
    kText,
    kTags,
    kRange,
    kCircle,
    kMissing,
    kVectorRange,
    kKeys,
  };

  Clause() = default;
  explicit Clause(Kind of_kind, std::size_t of_field = 0) : kind(of_kind), field(of_field) {}

  [[nodiscard]] bool is_word() const { return kind == Kind::kText && patterns[0].kind == Pattern::Kind::kExact; }

  Kind kind = Kind::kNothing;
  std::size_t field = 0;
  double weight = 1;
  std::vector<Clause> children;
  bool names_field = false;  // it is all that follows an `@field:`

  // kAnd: how many other words may lie between the children's words, and whether those must be in order.
  std::optional<std::size_t> slop;
  bool in_order = false;

  // kText has one pattern. A word also matches the words with this `stem` or this phonetic code, if they are set.
  std::vector<Pattern> patterns;
  std::string stem;
  std::string sound;
  std::shared_ptr<const std::vector<std::size_t>> text_fields;  // sorted
  std::shared_ptr<const std::vector<std::size_t>> stem_fields;  // the part of them in which the stem matches
  std::size_t word_number = 0;                                  // counts the kText clauses of a query from 0

  // kTags and kKeys: sorted and distinct. kTags may have `patterns` as well.
  std::vector<std::string> values;

  // kRange: inclusive bounds. kVectorRange uses `max` for its radius.
  double min = 0;
  double max = 0;
  GeoCircle circle;
  std::shared_ptr<const Vector> vector;
  std::optional<std::size_t> distance_number;  // its position in Query::distance_names
};

}  // namespace redraft::search
