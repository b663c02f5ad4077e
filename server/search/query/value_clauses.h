#pragma once

#include <cstddef>
#include <memory>

#include "server/search/definition.h"
#include "server/search/query/clause.h"
#include "server/search/query/query_text.h"

namespace redraft::search {

// Parsers for the parts of a query that do not nest. `position` is that of `field` in the schema. They report errors
// through `text`.

// Reads the tags after `{`, and the `}`. `tags_left` counts down the query's limit.
[[nodiscard]] Clause parse_tags(QueryText& text, const Field& field, std::size_t position, std::size_t& tags_left);
// These three functions read what lies between `[` and `]`.
[[nodiscard]] Clause parse_range(QueryText& text, std::size_t position);
[[nodiscard]] Clause parse_circle(QueryText& text, std::size_t position);
[[nodiscard]] Clause parse_vector_range(QueryText& text, const Field& field, std::size_t position);
// Reads an operator such as `>=` and a number.
[[nodiscard]] Clause parse_comparison(QueryText& text, std::size_t position);
// Reads the parameter that holds a vector.
[[nodiscard]] std::shared_ptr<const Vector> parse_query_vector(QueryText& text, const Field& field);
// Reads `w'...'`.
[[nodiscard]] Pattern parse_wildcard(QueryText& text, bool folds_case);
// Returns the pattern for a word or a tag that may have a `*` before it or after it.
[[nodiscard]] Pattern affix_pattern(QueryText& text, std::string literal, bool any_before, bool any_after);

[[nodiscard]] Error empty_value_error();

}  // namespace redraft::search
