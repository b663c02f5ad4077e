#include <algorithm>
#include <array>
#include <iterator>
#include <numeric>
#include <utility>

#include "server/search/phonetic.h"
#include "server/search/query/clause.h"
#include "server/search/query/query.h"
#include "server/search/query/query_text.h"
#include "server/search/query/query_weights.h"
#include "server/search/query/value_clauses.h"
#include "server/search/syntax.h"

namespace redraft::search {
namespace {

// An exact scan has no use for these attributes of vector clauses, and a graph uses only two of them.
constexpr auto kIgnoredVectorAttributes =
    std::to_array<std::string_view>({"EF_RUNTIME", "EPSILON", "HYBRID_POLICY", "BATCH_SIZE", "SHARD_K_RATIO",
                                     "SEARCH_WINDOW_SIZE", "SEARCH_BUFFER_CAPACITY", "USE_SEARCH_HISTORY"});

// A recursive descent parser for the grammar in README.md. A function returns no clause for text that has only stop
// words, and such text does not restrict the clauses around it.
class QueryParser {
 public:
  QueryParser(const Definition& definition, const QueryOptions& options)
      : definition_(definition), options_(options), text_(options) {}

  Result<Query> parse(std::string_view text) {
    std::vector<std::size_t> searched;
    for (std::size_t i = 0; i < definition_.fields.size(); ++i) {
      const std::string& name = definition_.fields[i].name;
      if (!options_.text_fields || std::ranges::count(*options_.text_fields, name) > 0) searched.push_back(i);
    }
    const Scope everywhere = make_scope(std::move(searched), 0, nullptr);
    searched_ = everywhere.text_fields;
    std::vector<Clause> required;
    text_.start(text);
    required.push_back(parse_expression(everywhere).value_or(Clause()));
    place_weights(required[0]);
    if (text_.accept("=>")) parse_nearest();
    expect_end();
    for (const std::string& filter : options_.filters) {
      text_.start(filter);
      required.push_back(parse_expression(everywhere).value_or(Clause()));
      expect_end();
    }
    if (text_.error()) return *text_.error();
    if (options_.keys) {
      std::vector<std::string>& keys = required.emplace_back(Clause::Kind::kKeys).values = *options_.keys;
      std::ranges::sort(keys);
      keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    }
    Clause root = *combine(Clause::Kind::kAnd, std::move(required));
    if (query_.nearest) shift_distances(root);
    query_.root = std::make_shared<const Clause>(std::move(root));
    query_.scorer = options_.scorer;
    query_.tanh_factor = options_.tanh_factor;
    return std::move(query_);
  }

 private:
  using Parsed = std::optional<Clause>;

  // The fields to which a part of the query applies.
  struct Scope {
    std::vector<std::size_t> fields;
    std::shared_ptr<const std::vector<std::size_t>> text_fields;  // those that words can match
    std::shared_ptr<const std::vector<std::size_t>> stem_fields;  // those that stems can match
    std::size_t offset = 0;
    bool is_named = false;
  };

  // Words can match only the fields that are also `within`, which is null for the whole query.
  [[nodiscard]] Scope make_scope(std::vector<std::size_t> fields, std::size_t offset,
                                 const std::vector<std::size_t>* within) const {
    auto text_fields = std::make_shared<std::vector<std::size_t>>();
    auto stem_fields = std::make_shared<std::vector<std::size_t>>();
    for (const std::size_t i : fields) {
      const Field& field = definition_.fields[i];
      if (field.kind != FieldKind::kText || field.no_index) continue;
      if (within != nullptr && !std::ranges::binary_search(*within, i)) continue;
      text_fields->push_back(i);
      if (!field.no_stem || within == nullptr) stem_fields->push_back(i);
    }
    return {std::move(fields), std::move(text_fields), std::move(stem_fields), offset, within != nullptr};
  }

  [[nodiscard]] bool is_legacy() const { return options_.dialect == 1; }

  void expect_end() {
    text_.skip_spaces();
    if (!text_.at_end()) text_.fail_syntax();
  }

  void count_clauses(std::size_t count) {
    clauses_ += count;
    if (clauses_ > kQueryClausesMax) text_.fail(over_limit("the query", kQueryClausesMax, "clauses"));
  }

  static void collect(std::vector<Clause>& clauses, Parsed clause) {
    if (clause) clauses.push_back(*std::move(clause));
  }

  static Parsed combine(Clause::Kind kind, std::vector<Clause> children) {
    if (children.empty()) return std::nullopt;
    if (children.size() == 1) return std::move(children.front());
    Clause clause(kind);
    clause.children = std::move(children);
    return clause;
  }

  [[nodiscard]] Parsed intersect(std::vector<Clause> children) const {
    const bool is_new = children.size() > 1;
    Parsed clause = combine(Clause::Kind::kAnd, std::move(children));
    if (is_new) {
      clause->slop = options_.slop;
      clause->in_order = options_.in_order;
    }
    return clause;
  }

  // In dialect 1, `|` binds more tightly than the space between two operands. In later dialects it binds less tightly.
  Parsed parse_expression(const Scope& scope) {
    if (!text_.find_operand()) return std::nullopt;
    return is_legacy() ? parse_sequence(scope) : parse_union(scope);
  }

  // As in Redis, a field ends a run of three or more alternatives that name no field: `a|b|c @f:{x}` needs the tag in
  // any case, whereas `a|b @f:{x}` needs it only with `b`. The second alternative never begins a run.
  Parsed parse_union(const Scope& scope) {
    std::vector<Clause> alternatives;
    std::vector<Clause> run;
    std::size_t before_run = 0;  // both counts include the alternatives that have only stop words
    std::size_t in_run = 0;
    do {
      if (!text_.find_operand()) text_.fail_syntax();
      const std::size_t fields_before = fields_named_;
      collect(run, parse_sequence(scope, ++in_run > 2));
      if (text_.find_operand()) {
        std::vector<Clause> operands;
        collect(operands, combine(Clause::Kind::kOr, std::exchange(run, {})));
        collect(operands, parse_sequence(scope));
        collect(run, intersect(std::move(operands)));
        in_run = 1;
      }
      if (fields_named_ == fields_before && before_run != 1) continue;
      std::ranges::move(std::exchange(run, {}), std::back_inserter(alternatives));
      before_run += std::exchange(in_run, 0);
    } while (text_.accept("|"));
    std::ranges::move(run, std::back_inserter(alternatives));
    return combine(Clause::Kind::kOr, std::move(alternatives));
  }

  // Requires an operand. With `ends_at_field`, it stops before any later operand that begins with a field.
  Parsed parse_sequence(const Scope& scope, bool ends_at_field = false) {
    std::vector<Clause> operands;
    do {
      collect(operands, parse_item(scope));
    } while (text_.find_operand() && !(ends_at_field && (text_.peek() == '@' || text_.at_missing())));
    return intersect(std::move(operands));
  }

  // Parses one item of a sequence, which in dialect 1 can be a union.
  Parsed parse_item(const Scope& scope) {
    if (!is_legacy()) return parse_operand(scope);
    std::vector<Clause> alternatives;
    collect(alternatives, parse_operand(scope));
    while (!text_.find_operand() && text_.peek() == '|') {
      text_.take(1);
      collect(alternatives, parse_operand(scope));
    }
    return combine(Clause::Kind::kOr, std::move(alternatives));
  }

  // Parses all items to which a `-`, a `~` or the `:` after a text field applies.
  Parsed parse_after(char prefix, const Scope& scope) {
    std::vector<Clause> items;
    do {
      collect(items, parse_item(scope));
    } while (text_.find_operand() && text_.reaches_next_item(prefix));
    return intersect(std::move(items));
  }

  // Every recursion of the parser passes through this function.
  Parsed parse_operand(const Scope& scope) {
    if (!text_.find_operand()) text_.fail_syntax();
    if (depth_ == kQueryDepthMax) text_.fail(over_limit("the query", kQueryDepthMax, "levels of nesting"));
    count_clauses(1);
    if (text_.error()) return std::nullopt;
    ++depth_;
    Parsed clause = parse_primary(scope);
    --depth_;
    while (accept_attributes()) {
      Clause unused;
      parse_attributes([&](std::string_view name, std::string_view value) {
        return set_attribute(clause ? *clause : unused, name, value);
      });
    }
    return clause;
  }

  Parsed parse_primary(const Scope& scope) {
    const char c = text_.peek();
    if (c == '-' || c == '~') {
      text_.take(1);
      Parsed operand = parse_after(c, scope);
      if (!operand) return std::nullopt;
      Clause clause(c == '-' ? Clause::Kind::kNot : Clause::Kind::kOptional);
      clause.children.push_back(*std::move(operand));
      return clause;
    }
    if (text_.accept("(")) {
      Parsed clause = parse_expression(scope);
      text_.expect(")");
      return clause;
    }
    if (c == '@') return parse_field_clause(scope);
    if (c == '{' && scope.is_named) return parse_braces(scope);
    if (c == '[' && scope.is_named) return parse_brackets(scope);
    if (c == '*' && !text_.at_suffix()) {
      text_.take(1);
      return Clause(Clause::Kind::kAll);
    }
    if (text_.at_missing()) return parse_missing();
    if (scope.is_named && std::ranges::any_of(scope.fields, [&](std::size_t i) {
          return definition_.fields[i].kind != FieldKind::kText;
        })) {
      reject_field("Expected a TEXT field", scope.offset);
    }
    const bool is_quoted_prefix = !is_legacy() && text_.quoted_size() > 0 && text_.peek(text_.quoted_size()) == '*';
    if ((c == '"' || c == '\'') && !is_quoted_prefix) return parse_phrase(scope);
    if (c == '%') return parse_fuzzy(scope);
    if (!is_legacy()) return parse_word(scope);
    // In dialect 1 a run of plain words is one operand, so a field name or a `|` applies to all of them. A stop word or
    // a pattern ends the run, and a number can be only its first or second word.
    const bool begins_run = at_plain_word();
    std::vector<Clause> words;
    collect(words, parse_word(scope));
    while (begins_run && text_.find_operand() && at_plain_word() && (words.size() == 1 || !text_.at_number())) {
      count_clauses(1);
      collect(words, parse_word(scope));
    }
    return intersect(std::move(words));
  }

  bool at_plain_word() {
    const std::string_view word = text_.peek_word();
    return !word.empty() && text_.peek(word.size()) != '*' && !text_.at_missing() && !is_stop_word(fold_case(word));
  }

  // ---- Fields

  // In dialect 1, a clause for a field of another kind matches nothing, and so do words in an unknown field. Tags and
  // ranges of an unknown field are left out of the query.
  void reject_field(std::string_view problem, std::size_t offset) {
    if (!is_legacy()) text_.fail_at(problem, offset);
  }

  Parsed parse_field_clause(const Scope& outer) {
    const std::size_t offset = text_.offset();
    text_.take(1);
    ++fields_named_;
    std::vector<std::size_t> fields;
    do {
      text_.accept("@");
      const std::optional<std::size_t> field = definition_.find_field(text_.take_name());
      if (!field) reject_field("Unknown field", offset);
      if (field && std::ranges::count(fields, *field) == 0) fields.push_back(*field);
      count_clauses(text_.peek() == '|' ? 1 : 0);
    } while (text_.peek() == '|' && text_.accept("|"));
    std::ranges::sort(fields);
    const Scope scope = make_scope(std::move(fields), offset, (is_legacy() ? outer.text_fields : searched_).get());
    if (text_.accept(":")) {
      charge_steps(clauses_, 1);  // the field name and its operand count as one clause
      text_.skip_spaces();
      const bool is_text = text_.peek() != '{' && text_.peek() != '[';
      Parsed clause = is_text ? parse_after(':', scope) : parse_operand(scope);
      if (clause) clause->names_field = true;
      return scope.fields.empty() && !is_text ? std::nullopt : std::move(clause);
    }
    if (std::string_view("=!<>").find(text_.peek()) == std::string_view::npos) text_.fail_syntax();
    const std::optional<std::size_t> field = only_field(scope, FieldKind::kNumeric);
    Clause clause = parse_comparison(text_, field.value_or(0));
    return field ? std::move(clause) : Clause();
  }

  // Returns the scope's field, if it has exactly one, which is of this kind and is indexed.
  std::optional<std::size_t> only_field(const Scope& scope, FieldKind kind) {
    if (scope.fields.size() != 1 || definition_.fields[scope.fields[0]].kind != kind) {
      reject_field(std::string("Expected a ").append(kind_name(kind)).append(" field"), scope.offset);
      return std::nullopt;
    }
    return definition_.fields[scope.fields[0]].no_index ? std::nullopt : std::optional(scope.fields[0]);
  }

  Clause parse_braces(const Scope& scope) {
    text_.take(1);
    const std::optional<std::size_t> field = only_field(scope, FieldKind::kTag);
    if (!field) return skip_clause("}");
    Clause clause = parse_tags(text_, definition_.fields[*field], *field, tags_left_);
    count_clauses(clause.patterns.size());
    return clause;
  }

  Clause parse_brackets(const Scope& scope) {
    text_.take(1);
    FieldKind kind = scope.fields.empty() ? FieldKind::kNumeric : definition_.fields[scope.fields[0]].kind;
    if (kind != FieldKind::kGeo && kind != FieldKind::kVector) kind = FieldKind::kNumeric;
    const std::optional<std::size_t> field = only_field(scope, kind);
    if (!field) return skip_clause("]");
    Clause clause = kind == FieldKind::kNumeric ? parse_range(text_, *field)
                    : kind == FieldKind::kGeo   ? parse_circle(text_, *field)
                                                : parse_vector_range(text_, definition_.fields[*field], *field);
    text_.expect("]");
    return clause;
  }

  Clause skip_clause(std::string_view closing) {
    text_.take_until(closing);
    text_.expect(closing);
    return {};
  }

  Clause parse_missing() {
    text_.take(10);
    ++fields_named_;
    const std::optional<std::size_t> field = take_known_field();
    text_.expect(")");
    if (field && !definition_.fields[*field].index_missing) {
      text_.fail(invalid_input("ERR ismissing() needs a field with INDEXMISSING, which " +
                               quoted_excerpt(definition_.fields[*field].name) + " is not"));
    }
    return Clause(Clause::Kind::kMissing, field.value_or(0));
  }

  std::optional<std::size_t> take_known_field() {
    text_.skip_spaces();
    const std::size_t offset = text_.offset();
    text_.expect("@");
    const std::optional<std::size_t> field = definition_.find_field(text_.take_name());
    if (!field) text_.fail_at("Unknown field", offset);
    return field;
  }

  // ---- Words

  Clause text_clause(const Scope& scope, Pattern pattern) {
    Clause clause(Clause::Kind::kText);
    clause.patterns.push_back(std::move(pattern));
    clause.text_fields = scope.text_fields;
    clause.word_number = words_++;
    return clause;
  }

  Clause empty_text_clause(const Scope& scope) {
    const auto indexes_empty = [&](std::size_t i) { return definition_.fields[i].index_empty; };
    if (scope.is_named && !scope.fields.empty() && std::ranges::none_of(scope.fields, indexes_empty)) {
      text_.fail(empty_value_error());
    }
    return text_clause(scope, {});
  }

  bool is_stop_word(std::string_view word) {
    if (options_.keep_stop_words) return false;
    if (!stop_words_) stop_words_.emplace(definition_);
    return stop_words_->contains(word);
  }

  std::string take_folded_word() {
    if (text_.at_parameter()) return fold_case(unescape_literal(text_.take_parameter()));
    if (!is_legacy() && text_.quoted_size() > 0) return fold_case(unescape_literal(text_.take_quoted()));
    std::string scratch;
    store::Steps steps(nullptr);
    std::string word(Tokenizer(text_.take_word(), scratch, steps).next());
    if (word.empty()) text_.fail_syntax();
    return word;
  }

  Parsed parse_word(const Scope& scope) {
    if (text_.at_wildcard()) return text_clause(scope, parse_wildcard(text_, true));
    const bool any_before = text_.accept("*");
    std::string word = take_folded_word();
    const bool any_after = text_.peek() == '*' && text_.accept("*");
    if (any_before || any_after)
      return text_clause(scope, affix_pattern(text_, std::move(word), any_before, any_after));
    if (word.empty()) return empty_text_clause(scope);
    if (is_stop_word(word)) return std::nullopt;
    Clause clause = text_clause(scope, {Pattern::Kind::kExact, word});
    if (!options_.verbatim && !scope.stem_fields->empty()) {
      if (!stemmer_) stemmer_.emplace(options_.language.empty() ? definition_.language : options_.language);
      clause.stem = stemmer_->stem(word);
      clause.stem_fields = scope.stem_fields;
      if (has_phonetic_field(clause)) clause.sound = double_metaphone(word);
    }
    return clause;
  }

  [[nodiscard]] bool has_phonetic_field(const Clause& word) const {
    return std::ranges::any_of(*word.text_fields,
                               [&](std::size_t i) { return !definition_.fields[i].phonetic.empty(); });
  }

  Parsed parse_phrase(const Scope& scope) {
    if (text_.rest().starts_with("\"w'")) {
      text_.take(1);
      Clause clause = text_clause(scope, parse_wildcard(text_, true));
      text_.expect("\"");
      return clause;
    }
    const std::string_view inside = text_.take_quoted();
    if (inside.empty()) return empty_text_clause(scope);
    std::string scratch;
    store::Steps steps(nullptr);
    Tokenizer tokenizer(inside, scratch, steps);
    std::vector<Clause> words;
    for (std::string_view word = tokenizer.next(); !word.empty() && !text_.error(); word = tokenizer.next()) {
      count_clauses(1);
      if (!is_stop_word(word)) words.push_back(text_clause(scope, {Pattern::Kind::kExact, std::string(word)}));
    }
    Parsed phrase = combine(Clause::Kind::kAnd, std::move(words));
    if (phrase) {
      phrase->slop = 0;
      phrase->in_order = true;
    }
    return phrase;
  }

  Clause parse_fuzzy(const Scope& scope) {
    std::size_t distance = 0;
    for (; distance < 3 && text_.peek() == '%'; ++distance) text_.take(1);
    text_.skip_spaces();
    std::string word = take_folded_word();
    if (word.size() > Pattern::kBytesMax) text_.fail(over_limit("a fuzzy word", Pattern::kBytesMax, "bytes"));
    text_.expect(std::string(distance, '%'));
    return text_clause(scope, {Pattern::Kind::kFuzzy, std::move(word), distance});
  }

  // ---- Attributes and KNN

  // Reads `=>{`, and leaves a `=>` alone that something else follows.
  bool accept_attributes() {
    text_.skip_spaces();
    if (!text_.rest().starts_with("=>") || text_.peek(text_.after_spaces(2)) != '{') return false;
    text_.take(text_.after_spaces(2) + 1);
    return true;
  }

  template <class Set>
  void parse_attributes(Set set) {
    while (!text_.accept("}") && !text_.error()) {
      text_.expect("$");
      const std::string_view name = text_.take_word();
      text_.expect(":");
      const std::string_view value = text_.take_argument();
      if (!text_.error() && !set(name, value)) fail_attribute(name, value);
      if (!text_.accept(";") && text_.peek() != '}') text_.fail_syntax();
    }
  }

  void fail_attribute(std::string_view name, std::string_view value) {
    text_.fail(invalid_input("Invalid attribute " + quoted_excerpt(name) + " with value " + quoted_excerpt(value)));
  }

  bool set_attribute(Clause& clause, std::string_view name, std::string_view value) {
    const bool is_true = is_word(value, "true") || value == "1";
    const bool is_false = is_word(value, "false") || value == "0";
    if (is_word(name, "weight")) {
      clause.weight = parse_number(value).value_or(-1);
      return clause.weight >= 0 && clause.weight <= 1e9;
    }
    if (is_word(name, "slop")) {
      clause.slop = parse_count(value);
      return clause.slop || value == "-1";
    }
    if (is_word(name, "inorder")) {
      clause.in_order = is_true;
      return is_true || is_false;
    }
    if (is_word(name, "phonetic")) {
      if (!clause.stem.empty() && !has_phonetic_field(clause)) {
        text_.fail(invalid_input("field does not support phonetics"));
      }
      if (is_false) clause.sound.clear();
      return is_true || is_false;
    }
    if (clause.kind != Clause::Kind::kVectorRange) return false;
    if (!is_word(name, "yield_distance_as")) return !find_word(name, kIgnoredVectorAttributes).empty();
    if (clause.distance_number) return false;
    clause.distance_number = query_.distance_names.size();
    query_.distance_names.push_back(checked_distance_name(unescape_query_text(value)));
    return true;
  }

  std::string checked_distance_name(std::string name) {
    constexpr std::size_t kDistancesMax = 64;
    if (query_.distance_names.size() == kDistancesMax) text_.fail(over_limit("the query", kDistancesMax, "distances"));
    if (definition_.find_field(name)) {
      text_.fail(invalid_input("Property " + quoted_excerpt(name) + " already exists in schema"));
    }
    if (std::ranges::count(query_.distance_names, name) > 0) {
      text_.fail(invalid_input("Property " + quoted_excerpt(name) + " specified more than once"));
    }
    return name;
  }

  void parse_nearest() {
    text_.expect("[");
    text_.skip_spaces();
    const std::size_t offset = text_.offset();
    if (!is_word(text_.take_word(), "KNN")) text_.fail_at("Syntax error", offset);
    const std::optional<std::size_t> count = parse_count(text_.take_argument());
    if (!count) text_.fail_at("Syntax error: expected a count", offset);
    if (count > kResultsMax) text_.fail(over_limit("KNN", kResultsMax, "results"));
    const std::optional<std::size_t> position = take_known_field();
    if (!count || !position) return;
    const Field& field = definition_.fields[*position];
    if (field.kind != FieldKind::kVector) return text_.fail_at("Expected a VECTOR field", offset);
    query_.nearest = {*count, *position, parse_query_vector(text_, field)};
    std::string distance_name = std::string("__").append(field.name).append("_score");
    const auto set = [&](std::string_view name, std::string_view value) {
      if (!is_word(name, "AS") && !is_word(name, "yield_distance_as")) return set_search_effort(field, name, value);
      distance_name = unescape_query_text(value);
      return true;
    };
    while (!text_.accept("]") && !text_.error()) {
      if (!text_.at_word()) text_.fail_syntax();
      const std::string_view name = text_.take_word();
      const std::string_view value = text_.take_argument();
      if (!set(name, value)) fail_attribute(name, value);
    }
    if (accept_attributes()) parse_attributes(set);
    query_.distance_names.insert(query_.distance_names.begin(), checked_distance_name(std::move(distance_name)));
  }

  bool set_search_effort(const Field& field, std::string_view name, std::string_view value) {
    if (definition_.has_graph(field) && is_word(name, "EF_RUNTIME")) {
      query_.nearest->width = parse_count(value).value_or(0);
      return parse_count(value).has_value();
    }
    if (definition_.has_graph(field) && is_word(name, "HYBRID_POLICY")) {
      query_.nearest->policy = is_word(value, "BATCHES") ? Nearest::Policy::kGraph : Nearest::Policy::kScan;
      return is_word(value, "BATCHES") || is_word(value, "ADHOC_BF");
    }
    return !find_word(name, kIgnoredVectorAttributes).empty();
  }

  // Makes room for the distance of KNN, which comes first.
  static void shift_distances(Clause& clause) {
    if (clause.distance_number) ++*clause.distance_number;
    for (Clause& child : clause.children) shift_distances(child);
  }

  const Definition& definition_;
  const QueryOptions& options_;
  QueryText text_;
  Query query_;
  std::shared_ptr<const std::vector<std::size_t>> searched_;  // the text fields that INFIELDS allows
  std::optional<StopWords> stop_words_;
  std::optional<Stemmer> stemmer_;
  std::size_t depth_ = 0;
  std::size_t clauses_ = 0;
  std::size_t words_ = 0;
  std::size_t fields_named_ = 0;
  std::size_t tags_left_ = kQueryValuesMax;
};

}  // namespace

Result<Query> parse_query(const Definition& definition, std::string_view text, const QueryOptions& options) {
  std::size_t bytes = text.size();
  for (const std::string& filter : options.filters) bytes += filter.size();
  if (bytes > kQueryBytesMax) return over_limit("the query", kQueryBytesMax, "bytes");
  return QueryParser(definition, options).parse(text);
}

}  // namespace redraft::search
