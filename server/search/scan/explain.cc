#include "server/search/scan/explain.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "server/search/query/clause.h"
#include "server/search/scan/search_request.h"
#include "server/search/syntax.h"

namespace redraft::search {
namespace {

constexpr std::size_t kExplanationBytesMax = std::size_t{8} << 20;

// Returns a bound and its comparison. The parser has replaced an exclusive bound by the next double, so the function
// chooses the shorter of the two equivalent forms.
std::pair<std::string, std::string_view> bound_of(double number, double outward) {
  std::string inclusive = number_text(number);
  std::string exclusive = number_text(std::nextafter(number, outward));
  if (exclusive.size() < inclusive.size()) return {std::move(exclusive), " < "};
  return {std::move(inclusive), " <= "};
}

std::string pattern_text(const Pattern& pattern) {
  if (pattern.kind == Pattern::Kind::kExact) return pattern.text.empty() ? "\"\"" : pattern.text;
  if (pattern.kind == Pattern::Kind::kPrefix) return std::string("PREFIX{").append(pattern.text).append("*}");
  if (pattern.kind == Pattern::Kind::kWildcard) return std::string("WILDCARD{").append(pattern.text).append("}");
  const std::string marks(pattern.distance, '%');
  return std::string("FUZZY{").append(marks).append(pattern.text).append(marks).append("}");
}

class QueryExplainer {
 public:
  QueryExplainer(const Definition& definition, const Query& query)
      : definition_(definition),
        query_(query),
        searched_fields_(static_cast<std::size_t>(std::ranges::count_if(
            definition.fields, [](const Field& field) { return field.kind == FieldKind::kText && !field.no_index; }))) {
  }

  Result<std::string> explain() && {
    if (query_.nearest) open("VECTOR");
    write(*query_.root);
    if (query_.nearest) {
      std::string text(" => {K=");
      text.append(std::to_string(query_.nearest->count)).append(" nearest vectors in ");
      text.append(name_of(query_.nearest->field)).append(", AS ").append(quoted_excerpt(query_.distance_names[0]));
      close(text.append("}"));
    }
    if (is_full()) return over_limit("the explanation", kExplanationBytesMax, "bytes");
    return std::move(text_);
  }

 private:
  [[nodiscard]] bool is_full() const { return text_.size() > kExplanationBytesMax; }
  [[nodiscard]] std::string name_of(std::size_t field) const {
    return std::string("@").append(definition_.fields[field].name);
  }

  void line(std::string_view content) {
    if (!is_full()) text_.append(2 * depth_, ' ').append(content).push_back('\n');
  }
  void open(std::string_view title) {
    line(std::string(title).append(" {"));
    ++depth_;
  }
  void close(std::string_view suffix) {
    --depth_;
    line(std::string("}").append(suffix));
  }

  static bool is_phrase(const Clause& clause) { return clause.slop == 0 && clause.in_order; }

  static std::string attributes_of(const Clause& clause) {
    std::string text;
    if (clause.weight != 1) text.append(" $weight: ").append(number_text(clause.weight)).append(";");
    if (clause.kind == Clause::Kind::kAnd && !is_phrase(clause)) {
      if (clause.slop) text.append(" $slop: ").append(std::to_string(*clause.slop)).append(";");
      if (clause.in_order) text.append(" $inorder: true;");
    }
    return text.empty() ? text : std::string(" => {").append(text).append(" }");
  }

  // The parser bounds the depth of this recursion.
  void write(const Clause& clause) {
    using Kind = Clause::Kind;
    if (is_full()) return;
    if (clause.kind == Kind::kText) return write_word(clause);
    const std::string title = title_of(clause);
    if (clause.children.empty() && clause.kind != Kind::kTags && clause.kind != Kind::kKeys) {
      return line(title + attributes_of(clause));
    }
    open(title);
    for (const Clause& child : clause.children) write(child);
    for (const std::string& value : clause.values) line(value.empty() ? "\"\"" : value);
    for (const Pattern& pattern : clause.patterns) line(pattern_text(pattern));
    close(attributes_of(clause));
  }

  void write_word(const Clause& clause) {
    std::string scope;
    if (clause.text_fields->size() != searched_fields_) {
      for (const std::size_t field : *clause.text_fields) {
        scope.append(scope.empty() ? "@" : "|").append(definition_.fields[field].name);
      }
      scope.append(scope.empty() ? "@NULL:" : ":");
    }
    const std::string word = scope + pattern_text(clause.patterns[0]);
    if (clause.stem.empty()) return line(word + attributes_of(clause));
    open(scope + "UNION");
    line(word);
    if (!clause.sound.empty()) line(scope + "<" + clause.sound + "(expanded)");
    line(scope + "+" + clause.stem + "(expanded)");
    close(attributes_of(clause));
  }

  [[nodiscard]] std::string title_of(const Clause& clause) const {
    switch (clause.kind) {
      case Clause::Kind::kAll:
        return "<WILDCARD>";
      case Clause::Kind::kAnd:
        return is_phrase(clause) ? "EXACT" : "INTERSECT";
      case Clause::Kind::kOr:
        return "UNION";
      case Clause::Kind::kNot:
        return "NOT";
      case Clause::Kind::kOptional:
        return "OPTIONAL";
      case Clause::Kind::kTags:
        return std::string("TAG:").append(name_of(clause.field));
      case Clause::Kind::kKeys:
        return "IDS";
      case Clause::Kind::kMissing:
        return std::string("ISMISSING{").append(name_of(clause.field)).append("}");
      case Clause::Kind::kRange:
        return range_title(clause);
      case Clause::Kind::kCircle:
        return circle_title(clause);
      case Clause::Kind::kVectorRange:
        return vector_range_title(clause);
      default:
        return "<empty>";
    }
  }

  [[nodiscard]] std::string range_title(const Clause& clause) const {
    const auto [min, after_min] = bound_of(clause.min, -HUGE_VAL);
    const auto [max, before_max] = bound_of(clause.max, HUGE_VAL);
    std::string text("NUMERIC {");
    return text.append(min).append(after_min).append(name_of(clause.field)).append(before_max).append(max).append("}");
  }

  [[nodiscard]] std::string circle_title(const Clause& clause) const {
    const GeoCircle& circle = clause.circle;
    std::string text("GEO ");
    text.append(name_of(clause.field)).append(":{").append(number_text(circle.center.longitude)).append(",");
    text.append(number_text(circle.center.latitude)).append(" --> ").append(number_text(circle.radius_meters));
    return text.append(" m}");
  }

  [[nodiscard]] std::string vector_range_title(const Clause& clause) const {
    std::string text("VECTOR {distance in ");
    text.append(name_of(clause.field)).append(" <= ").append(number_text(clause.max));
    if (clause.distance_number) {
      text.append(", AS ").append(quoted_excerpt(query_.distance_names[*clause.distance_number]));
    }
    return text.append("}");
  }

  const Definition& definition_;
  const Query& query_;
  std::size_t searched_fields_;  // by a word without a field name
  std::string text_;
  std::size_t depth_ = 0;
};

}  // namespace

Result<std::string> explain_search(const Definition& definition, Arguments arguments) {
  const Result<SearchCommand> command = parse_search_command(definition, arguments);
  if (!command) return command.error();
  return QueryExplainer(definition, command->query).explain();
}

}  // namespace redraft::search
