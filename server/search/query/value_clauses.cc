#include "server/search/query/value_clauses.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <utility>

#include "resp/number.h"
#include "server/search/index/field_indexes.h"
#include "server/search/syntax.h"

namespace redraft::search {
namespace {

constexpr double kUnbounded = std::numeric_limits<double>::infinity();

struct RangeBound {
  double number = 0;
  bool exclusive = false;
};

RangeBound take_bound(QueryText& text) {
  text.accept(",");
  const bool exclusive = text.accept("(");
  if (text.peek() != '$') return {text.take_number(), exclusive};
  // A parameter may have the `(` in its value.
  const std::string_view value = text.take_parameter();
  const std::optional<double> number = parse_number(value.substr(value.starts_with('(') ? 1 : 0));
  if (!number) text.fail(invalid_input("Invalid numeric value " + quoted_excerpt(value) + " for a parameter"));
  return {number.value_or(0), exclusive || value.starts_with('(')};
}

Clause range_clause(std::size_t position, RangeBound min, RangeBound max) {
  if ((min.exclusive && min.number == kUnbounded) || (max.exclusive && max.number == -kUnbounded)) return {};
  Clause clause(Clause::Kind::kRange, position);
  clause.min = min.exclusive ? std::nextafter(min.number, kUnbounded) : min.number;
  clause.max = max.exclusive ? std::nextafter(max.number, -kUnbounded) : max.number;
  return clause;
}

// Returns true if the last character of `raw` has no backslash of its own.
bool ends_unescaped(std::string_view raw) {
  const std::string_view before = raw.substr(0, raw.size() - 1);
  const std::size_t other = before.find_last_not_of('\\');
  return (before.size() - (other == std::string_view::npos ? 0 : other + 1)) % 2 == 0;
}

// An apostrophe is part of the tag unless a pair of them encloses all of it.
bool at_quoted_tag(QueryText& text) {
  if (text.peek() != '\'') return text.peek() == '"';
  std::size_t end = text.quoted_size();
  if (end == 0) return false;
  if (text.peek(end) == '*') ++end;
  const char next = text.peek(text.after_spaces(end));
  return next == '|' || next == '}';
}

Pattern take_tag(QueryText& text, const Field& field) {
  text.skip_spaces();
  if (text.at_wildcard()) return parse_wildcard(text, !field.case_sensitive);
  const bool any_before = text.accept("*");
  bool any_after = false;
  std::string literal;
  if (at_quoted_tag(text)) {
    literal = unescape_literal(text.take_quoted());
    any_after = text.accept("*");
  } else if (text.at_parameter()) {
    literal = unescape_literal(text.take_parameter());
    any_after = text.accept("*");
  } else {
    std::string_view raw = text.take_until("|{}");
    while (!raw.empty() && resp::is_space(raw.back()) && ends_unescaped(raw)) raw.remove_suffix(1);
    any_after = raw.ends_with('*') && ends_unescaped(raw);
    if (any_after) raw.remove_suffix(1);
    if (raw.empty()) text.fail_syntax();
    literal = unescape_query_text(raw);
  }
  if (literal.empty() && !field.index_empty) text.fail(empty_value_error());
  return affix_pattern(text, field.case_sensitive ? std::move(literal) : fold_case(literal), any_before, any_after);
}

Pattern checked_wildcard(QueryText& text, std::string pattern) {
  if (pattern.size() > Pattern::kBytesMax) text.fail(over_limit("a wildcard pattern", Pattern::kBytesMax, "bytes"));
  return {Pattern::Kind::kWildcard, std::move(pattern)};
}

}  // namespace

Error empty_value_error() {
  return invalid_input("Use `INDEXEMPTY` in field creation to search a field for empty strings");
}

Pattern parse_wildcard(QueryText& text, bool folds_case) {
  text.take(1);
  std::string_view pattern = text.take_quoted();
  if (pattern.size() > 1 && pattern[0] == '$' && word_size(pattern.substr(1)) == pattern.size() - 1) {
    pattern = text.parameter(pattern.substr(1));
  }
  return checked_wildcard(text, folds_case ? fold_case(pattern) : std::string(pattern));
}

Pattern affix_pattern(QueryText& text, std::string literal, bool any_before, bool any_after) {
  if (!any_before) return {any_after ? Pattern::Kind::kPrefix : Pattern::Kind::kExact, std::move(literal)};
  return checked_wildcard(text, std::string("*").append(escape_wildcards(literal)).append(any_after ? "*" : ""));
}

Clause parse_tags(QueryText& text, const Field& field, std::size_t position, std::size_t& tags_left) {
  Clause clause(Clause::Kind::kTags, position);
  do {
    if (tags_left == 0) text.fail(over_limit("the query", kQueryValuesMax, "tags"));
    charge_steps(tags_left, 1);
    Pattern tag = take_tag(text, field);
    if (tag.kind == Pattern::Kind::kExact) {
      clause.values.push_back(std::move(tag.text));
    } else {
      clause.patterns.push_back(std::move(tag));
    }
  } while (text.accept("|"));
  text.expect("}");
  std::ranges::sort(clause.values);
  clause.values.erase(std::unique(clause.values.begin(), clause.values.end()), clause.values.end());
  return clause;
}

Clause parse_range(QueryText& text, std::size_t position) {
  const RangeBound min = take_bound(text);
  text.skip_spaces();
  if (text.peek() == ']' && !min.exclusive) return range_clause(position, min, min);
  return range_clause(position, min, take_bound(text));
}

Clause parse_comparison(QueryText& text, std::size_t position) {
  const char symbol = text.peek();
  text.take(1);
  const bool has_equals = text.peek() == '=';
  if (has_equals) text.take(1);
  if (!has_equals && (symbol == '=' || symbol == '!')) text.fail_syntax();
  const double number = text.take_number();
  if (symbol == '<') return range_clause(position, {-kUnbounded, false}, {number, !has_equals});
  if (symbol == '>') return range_clause(position, {number, !has_equals}, {kUnbounded, false});
  Clause equal = range_clause(position, {number, false}, {number, false});
  if (symbol == '=') return equal;
  Clause unequal(Clause::Kind::kNot);
  unequal.children.push_back(std::move(equal));
  return unequal;
}

Clause parse_circle(QueryText& text, std::size_t position) {
  static constexpr std::array<std::pair<std::string_view, double>, 4> kUnits = {
      {{"m", 1}, {"km", 1000}, {"mi", 1609.34}, {"ft", 0.3048}}};
  Clause clause(Clause::Kind::kCircle, position);
  clause.circle.center.longitude = text.take_number();
  text.accept(",");
  clause.circle.center.latitude = text.take_number();
  text.accept(",");
  const double radius = text.take_number();
  text.accept(",");
  const std::string_view name = text.take_argument();
  const auto unit = std::ranges::find_if(kUnits, [&](const auto& each) { return is_word(name, each.first); });
  if (unit == kUnits.end()) text.fail(invalid_input("Invalid GeoFilter unit " + quoted_excerpt(name)));
  if (!clause.circle.center.is_valid()) text.fail(invalid_input("Invalid GeoFilter lat/lon"));
  if (radius < 0) text.fail(invalid_input("Invalid GeoFilter radius"));
  if (unit != kUnits.end()) clause.circle.radius_meters = radius * unit->second;
  return clause;
}

Clause parse_vector_range(QueryText& text, const Field& field, std::size_t position) {
  Clause clause(Clause::Kind::kVectorRange, position);
  text.skip_spaces();
  const std::size_t begin = text.offset();
  if (!is_word(text.take_word(), "VECTOR_RANGE")) text.fail_at("Syntax error", begin);
  clause.max = text.take_number();
  if (clause.max < 0) text.fail(invalid_input("Error parsing vector similarity query: the radius is negative"));
  clause.vector = parse_query_vector(text, field);
  return clause;
}

std::shared_ptr<const Vector> parse_query_vector(QueryText& text, const Field& field) {
  const std::string_view blob = text.take_parameter();
  const VectorSpace space = space_of(field);
  if (std::optional<Vector> vector = Vector::from_blob(space, blob)) {
    return std::make_shared<const Vector>(*std::move(vector));
  }
  std::string message = "Error parsing vector similarity query: query vector blob size (";
  message.append(std::to_string(blob.size())).append(") does not match index's expected size (");
  text.fail(invalid_input(message.append(std::to_string(space.blob_size())).append(").")));
  return nullptr;
}

}  // namespace redraft::search
