#include "server/search/definition.h"

#include <array>
#include <cmath>
#include <map>
#include <set>

#include "server/search/field_path.h"
#include "server/search/index/key_rules.h"
#include "server/search/syntax.h"
#include "server/search/vector/vector.h"

namespace redraft::search {
namespace {

constexpr std::size_t kListItemsMax = 4096;  // prefixes, and stop words
constexpr auto kKindNames = std::to_array<std::string_view>({"TEXT", "TAG", "NUMERIC", "GEO", "VECTOR"});
constexpr auto kKeptOptions =
    std::to_array<std::string_view>({"MAXTEXTFIELDS", "NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS"});
constexpr auto kRefusedCreateOptions = std::to_array<std::string_view>({"PAYLOAD_FIELD", "TEMPORARY"});
constexpr auto kPhoneticMatchers = std::to_array<std::string_view>({"dm:en", "dm:fr", "dm:pt", "dm:es"});
constexpr auto kFlatTuning = std::to_array<std::string_view>({"INITIAL_CAP", "BLOCK_SIZE"});
constexpr auto kHnswTuning =
    std::to_array<std::string_view>({"INITIAL_CAP", "BLOCK_SIZE", "M", "EF_CONSTRUCTION", "EF_RUNTIME", "EPSILON"});
constexpr auto kVamanaTuning =
    std::to_array<std::string_view>({"COMPRESSION", "CONSTRUCTION_WINDOW_SIZE", "EPSILON", "GRAPH_MAX_DEGREE", "REDUCE",
                                     "SEARCH_WINDOW_SIZE", "TRAINING_THRESHOLD"});
constexpr auto kCompressions =
    std::to_array<std::string_view>({"LVQ4", "LVQ8", "LVQ4x4", "LVQ4x8", "LeanVec4x8", "LeanVec8x8"});

template <class Words>
Status check_definition_size(const Words& words, std::size_t bytes_max) {
  std::size_t bytes = 0;
  for (const auto& word : words) {
    bytes += word.size() + 8;
    if (bytes > bytes_max) return over_limit("the index definition", kDefinitionBytesMax, "bytes");
  }
  return Done{};
}

class DefinitionParser {
 public:
  DefinitionParser(Arguments arguments, Definition& definition, LanguageOptions language)
      : arguments_(arguments), definition_(definition), language_options_(language) {}

  Status parse_create() {
    while (!accept("SCHEMA")) {
      if (at_end()) return invalid_input("No schema found");
      if (Status status = parse_index_option(); !status) return status;
    }
    if (definition_.prefixes.empty()) definition_.prefixes.emplace_back();
    return parse_fields();
  }

  Status parse_alter() {
    accept("SKIPINITIALSCAN");
    if (!accept("SCHEMA")) return invalid_input("ALTER must be followed by SCHEMA");
    if (!accept("ADD")) return invalid_input("Unknown action passed to ALTER SCHEMA");
    return parse_fields();
  }

 private:
  [[nodiscard]] bool at_end() const { return at_ >= arguments_.size(); }
  // Both functions return an empty word past the end.
  [[nodiscard]] std::string_view peek(std::size_t ahead = 0) const {
    return at_ + ahead < arguments_.size() ? arguments_[at_ + ahead] : std::string_view();
  }
  std::string_view take() { return at_end() ? std::string_view() : arguments_[at_++]; }
  bool accept(std::string_view word) {
    if (!is_word(peek(), word)) return false;
    ++at_;
    return true;
  }

  Status parse_index_option() {
    const std::string_view word = take();
    if (is_word(word, "ON")) {
      if (!is_word(peek(), "HASH") && !is_word(peek(), "JSON")) return bad_arguments_for("ON", "expected HASH or JSON");
      definition_.type = is_word(take(), "JSON") ? store::Type::kJson : store::Type::kHash;
    } else if (is_word(word, "PREFIX")) {
      const Result<Arguments> words = take_counted(arguments_, at_, "PREFIX", kListItemsMax);
      if (!words) return words.error();
      definition_.prefixes.assign(words->begin(), words->end());
    } else if (is_word(word, "STOPWORDS")) {
      const Result<Arguments> words = take_counted(arguments_, at_, "STOPWORDS", kListItemsMax);
      if (!words) return words.error();
      definition_.stop_words.emplace(words->begin(), words->end());
    } else if (is_word(word, "FILTER")) {
      definition_.filter = take();
    } else if (is_word(word, "SCORE_FIELD")) {
      definition_.score_field = take();
    } else if (is_word(word, "LANGUAGE_FIELD")) {
      if (language_options_ == LanguageOptions::kUnsupported) return unsupported_feature("LANGUAGE_FIELD in FT.CREATE");
      definition_.language_field = take();
    } else if (is_word(word, "LANGUAGE")) {
      Result<std::string> language = parse_language(take());
      if (!language) return language.error();
      definition_.language = *std::move(language);
    } else if (is_word(word, "SCORE")) {
      const std::optional<double> score = parse_number(take());
      if (!score || *score < 0 || *score > 1) return bad_arguments_for("SCORE", "expected a number from 0 to 1");
      definition_.score = *score;
    } else if (is_word(word, "SKIPINITIALSCAN")) {
      definition_.skip_initial_scan = true;
    } else if (is_word(word, "INDEXALL")) {
      if (!accept("ENABLE") && !accept("DISABLE")) return bad_arguments_for("INDEXALL", "expected ENABLE or DISABLE");
    } else if (const std::string_view kept = find_word(word, kKeptOptions); !kept.empty()) {
      if (find_word(kept, definition_.options).empty()) definition_.options.emplace_back(kept);
    } else if (const std::string_view refused = find_word(word, kRefusedCreateOptions); !refused.empty()) {
      return unsupported_feature(std::string(refused) + " in FT.CREATE");
    } else {
      return invalid_input("Unknown argument " + quoted_excerpt(word));
    }
    return Done{};
  }

  Status parse_fields() {
    if (at_end()) return invalid_input("Fields arguments are missing");
    std::set<std::string> names;
    std::map<std::string, std::size_t> uses;
    for (const Field& field : definition_.fields) {
      names.insert(field.name);
      ++uses[field.identifier];
    }
    while (!at_end()) {
      if (definition_.fields.size() == kFieldsMax) return over_limit("the schema", kFieldsMax, "fields");
      Field field;
      if (Status status = parse_field(field); !status) return status;
      if (!names.insert(field.name).second) {
        return invalid_input("Duplicate field in schema - " + field.name.substr(0, 128));
      }
      if (++uses[field.identifier] > kUsesOfValueMax) {
        return over_limit(quoted_excerpt(field.identifier), kUsesOfValueMax, "uses in one schema");
      }
      definition_.fields.push_back(std::move(field));
    }
    return Done{};
  }

  Status parse_field(Field& field) {
    field.identifier = take();
    field.name = accept("AS") ? take() : field.identifier;
    if (at_end()) return invalid_input("Field " + quoted_excerpt(field.name) + " does not have a type");
    const std::string_view type = take();
    if (is_word(type, "GEOSHAPE")) return unsupported_feature("GEOSHAPE");
    const auto kind = std::ranges::find(kKindNames, find_word(type, kKindNames));
    if (kind == kKindNames.end()) return invalid_input("Invalid field type for field " + quoted_excerpt(field.name));
    field.kind = static_cast<FieldKind>(kind - kKindNames.begin());
    if (definition_.is_json()) {
      if (const Result<json::Path> path = parse_field_path(field.identifier); !path) {
        return Error{path.error().code,
                     "Invalid JSONPath " + quoted_excerpt(field.identifier) + ": " + path.error().message};
      }
    } else if (field.kind == FieldKind::kTag) {
      field.separator = ',';
    }
    if (field.kind == FieldKind::kVector) {
      if (Status status = parse_vector(field.vector); !status) return status;
    }
    return parse_field_options(field);
  }

  // Stops at the first word that is no option of this kind of field, because that word names the next field.
  Status parse_field_options(Field& field) {
    const bool is_text = field.kind == FieldKind::kText;
    const bool is_tag = field.kind == FieldKind::kTag;
    const bool is_vector = field.kind == FieldKind::kVector;
    for (;;) {
      if (!is_vector && accept("SORTABLE")) {
        field.sortable = true;
        field.unnormalized = accept("UNF");
      } else if (!is_vector && accept("NOINDEX")) {
        field.no_index = true;
      } else if (accept("INDEXMISSING")) {
        field.index_missing = true;
      } else if ((is_text || is_tag) && accept("INDEXEMPTY")) {
        field.index_empty = true;
      } else if ((is_text || is_tag) && accept("WITHSUFFIXTRIE")) {
        field.suffix_trie = true;
      } else if (is_text && accept("NOSTEM")) {
        field.no_stem = true;
      } else if (is_text && is_word(peek(), "PHONETIC") && peek(1).starts_with("dm:")) {
        if (language_options_ == LanguageOptions::kUnsupported) return unsupported_feature("PHONETIC");
        take();
        field.phonetic = take();
        if (std::ranges::count(kPhoneticMatchers, field.phonetic) == 0) {
          return bad_arguments_for("PHONETIC", "expected dm:en, dm:fr, dm:pt or dm:es");
        }
      } else if (is_text && !names_next_field() && accept("WEIGHT")) {
        const std::optional<double> weight = parse_number(take());
        if (!weight || *weight < 0 || *weight > 1e9) return bad_arguments_for("WEIGHT", "expected 0 to 1e9");
        field.weight = *weight;
      } else if (is_tag && accept("CASESENSITIVE")) {
        field.case_sensitive = true;
      } else if (is_tag && !names_next_field() && accept("SEPARATOR")) {
        if (peek().size() != 1 || peek()[0] == 0) return bad_arguments_for("SEPARATOR", "expected one character");
        field.separator = take()[0];
      } else {
        break;
      }
    }
    if (field.no_index && field.index_missing) {
      return invalid_input("Field " + quoted_excerpt(field.name) + " cannot have both NOINDEX and INDEXMISSING");
    }
    if (field.sortable && (definition_.is_json() || field.case_sensitive || field.kind == FieldKind::kNumeric)) {
      field.unnormalized = true;
    }
    return Done{};
  }

  // Tells a field that is named `weight` from the option.
  [[nodiscard]] bool names_next_field() const {
    return is_word(peek(1), "AS") || !find_word(peek(1), kKindNames).empty();
  }

  Status parse_vector(VectorOptions& vector) {
    vector.algorithm = find_word(take(), std::to_array<std::string_view>({"FLAT", "HNSW", "SVS-VAMANA"}));
    if (vector.algorithm.empty())
      return bad_arguments_for("vector similarity algorithm", "expected FLAT, HNSW or SVS-VAMANA");
    const Result<Arguments> words = take_counted(arguments_, at_, "VECTOR", 64);
    if (!words) return words.error();
    if (words->size() % 2 != 0) return bad_arguments_for("VECTOR", "expected pairs of a name and a value");
    for (std::size_t i = 0; i < words->size(); i += 2) {
      if (Status status = set_vector_option(vector, (*words)[i], (*words)[i + 1]); !status) return status;
    }
    if (vector.type.empty() || vector.dimensions == 0 || vector.metric.empty()) {
      return invalid_input("Missing mandatory parameter: a vector field needs TYPE, DIM and DISTANCE_METRIC");
    }
    return Done{};
  }

  static Status set_vector_option(VectorOptions& vector, std::string_view name, std::string_view value) {
    if (is_word(name, "TYPE")) {
      const std::optional<VectorType> type = parse_vector_type(value);
      if (!type) return bad_arguments_for("vector similarity TYPE", "unknown type " + quoted_excerpt(value));
      vector.type = name_of(*type);
    } else if (is_word(name, "DISTANCE_METRIC")) {
      const std::optional<Metric> metric = parse_metric(value);
      if (!metric) return bad_arguments_for("vector similarity DISTANCE_METRIC", "expected L2, IP or COSINE");
      vector.metric = name_of(*metric);
    } else if (is_word(name, "DIM")) {
      vector.dimensions = parse_count(value).value_or(0);
      if (vector.dimensions == 0) return bad_arguments_for("vector similarity DIM", "expected a positive integer");
      if (vector.dimensions > kVectorDimensionMax) return over_limit("DIM", kVectorDimensionMax, "dimensions");
    } else {
      return set_vector_tuning(vector, name, value);
    }
    return Done{};
  }

  static Status set_vector_tuning(VectorOptions& vector, std::string_view name, std::string_view value) {
    const std::string_view known = vector.algorithm == "FLAT"   ? find_word(name, kFlatTuning)
                                   : vector.algorithm == "HNSW" ? find_word(name, kHnswTuning)
                                                                : find_word(name, kVamanaTuning);
    if (known.empty()) return bad_arguments_for("algorithm " + vector.algorithm, quoted_excerpt(name));
    if (known == "COMPRESSION") {
      value = find_word(value, kCompressions);
      if (value.empty()) return bad_arguments_for(known, "expected an LVQ or LeanVec type");
    } else if (known == "EPSILON" ? parse_number(value).value_or(-1) < 0 : !parse_count(value)) {
      return bad_arguments_for(known, "expected a number that is not negative");
    }
    std::erase_if(vector.tuning, [&](const auto& earlier) { return earlier.first == known; });
    vector.tuning.emplace_back(known, value);
    return Done{};
  }

  Arguments arguments_;
  std::size_t at_ = 2;
  Definition& definition_;
  LanguageOptions language_options_;
};

void append_counted(std::vector<std::string>& words, std::string_view name, const std::vector<std::string>& items) {
  words.emplace_back(name);
  words.push_back(std::to_string(items.size()));
  words.insert(words.end(), items.begin(), items.end());
}

void append_field(std::vector<std::string>& words, const Field& field) {
  words.insert(words.end(), {field.identifier, "AS", field.name, std::string(kind_name(field.kind))});
  if (field.kind == FieldKind::kVector) {
    const VectorOptions& vector = field.vector;
    std::vector<std::string> items = {
        "TYPE", vector.type, "DIM", std::to_string(vector.dimensions), "DISTANCE_METRIC", vector.metric};
    for (const auto& [name, value] : vector.tuning) items.insert(items.end(), {name, value});
    append_counted(words, vector.algorithm, items);
  }
  if (field.weight != 1) words.insert(words.end(), {"WEIGHT", number_text(field.weight)});
  if (field.separator != 0) words.insert(words.end(), {"SEPARATOR", std::string(1, field.separator)});
  if (field.no_stem) words.emplace_back("NOSTEM");
  if (!field.phonetic.empty()) words.insert(words.end(), {"PHONETIC", field.phonetic});
  if (field.case_sensitive) words.emplace_back("CASESENSITIVE");
  if (field.suffix_trie) words.emplace_back("WITHSUFFIXTRIE");
  if (field.index_empty) words.emplace_back("INDEXEMPTY");
  if (field.index_missing) words.emplace_back("INDEXMISSING");
  if (field.sortable) words.emplace_back("SORTABLE");
  if (field.unnormalized) words.emplace_back("UNF");
  if (field.no_index) words.emplace_back("NOINDEX");
}

// Refuses a definition whose KeyRules are invalid, or that could not be read back from its stored form.
// That happens if a field is named like an option of the field before it.
Result<Definition> check_storable(Definition definition) {
  if (const Result<KeyRules> rules = KeyRules::make(definition); !rules) return rules.error();
  const std::vector<std::string> words = create_arguments(definition);
  if (Status status = check_definition_size(words, kDefinitionBytesMax); !status) return status.error();
  const std::vector<std::string_view> views(words.begin(), words.end());
  Definition again;
  again.name = definition.name;
  if (!DefinitionParser(views, again, LanguageOptions::kSupported).parse_create() || create_arguments(again) != words) {
    return invalid_input("ERR a field has the name of an option of the field before it");
  }
  return definition;
}

}  // namespace

std::string_view kind_name(FieldKind kind) {
  return kKindNames[static_cast<std::size_t>(kind)];
}

std::size_t VectorOptions::tuning_or(std::string_view name, std::size_t otherwise) const {
  for (const auto& [given, text] : tuning) {
    if (is_word(given, name)) return parse_count(text).value_or(otherwise);
  }
  return otherwise;
}

std::optional<std::size_t> Definition::find_field(std::string_view attribute) const {
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (fields[i].name == attribute) return i;
  }
  return std::nullopt;
}

bool Definition::has_language_options() const {
  return language_field || std::ranges::any_of(fields, [](const Field& field) { return !field.phonetic.empty(); });
}

Result<Definition> parse_create(Arguments arguments, LanguageOptions language) {
  if (arguments.size() < 2) return invalid_input("No schema found");
  if (Status status = check_definition_size(arguments, kDefinitionBytesMax); !status) return status.error();
  Definition definition;
  definition.name = arguments[1];
  if (Status status = DefinitionParser(arguments, definition, language).parse_create(); !status) return status.error();
  return check_storable(std::move(definition));
}

Result<Definition> apply_alter(const Definition& definition, Arguments arguments, LanguageOptions language) {
  if (Status status = check_definition_size(arguments, kDefinitionBytesMax); !status) return status.error();
  Definition altered = definition;
  if (Status status = DefinitionParser(arguments, altered, language).parse_alter(); !status) return status.error();
  return check_storable(std::move(altered));
}

std::vector<std::string> create_arguments(const Definition& definition) {
  std::vector<std::string> words = {"FT.CREATE", definition.name, "ON", definition.is_json() ? "JSON" : "HASH"};
  append_counted(words, "PREFIX", definition.prefixes);
  if (definition.filter) words.insert(words.end(), {"FILTER", *definition.filter});
  if (definition.language != "english") words.insert(words.end(), {"LANGUAGE", definition.language});
  if (definition.language_field) words.insert(words.end(), {"LANGUAGE_FIELD", *definition.language_field});
  if (definition.score != 1) words.insert(words.end(), {"SCORE", number_text(definition.score)});
  if (definition.score_field) words.insert(words.end(), {"SCORE_FIELD", *definition.score_field});
  words.insert(words.end(), definition.options.begin(), definition.options.end());
  if (definition.stop_words) append_counted(words, "STOPWORDS", *definition.stop_words);
  if (definition.skip_initial_scan) words.emplace_back("SKIPINITIALSCAN");
  words.emplace_back("SCHEMA");
  for (const Field& field : definition.fields) append_field(words, field);
  return words;
}

}  // namespace redraft::search
