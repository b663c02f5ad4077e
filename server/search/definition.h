#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/search/request.h"
#include "server/store/object.h"

namespace redraft::search {

inline constexpr std::size_t kFieldsMax = 1024;
// How often an index may hold the same value of a key. This keeps a document's memory proportional to its key's.
inline constexpr std::size_t kUsesOfValueMax = 8;
inline constexpr std::size_t kDefinitionBytesMax = std::size_t{1} << 20;

enum class FieldKind : std::uint8_t { kText, kTag, kNumeric, kGeo, kVector };
// Returns the word of FT.CREATE, such as "TAG".
[[nodiscard]] std::string_view kind_name(FieldKind kind);

// The words are those of FT.CREATE, in capitals.
struct VectorOptions {
  std::string algorithm;
  std::string type;
  std::size_t dimensions = 0;
  std::string metric;
  // The optional parameters. Only M, EF_CONSTRUCTION and EF_RUNTIME have an effect, and the rest is kept for FT.INFO.
  std::vector<std::pair<std::string, std::string>> tuning;

  // Returns the value of an integer parameter, whose name may have any case.
  [[nodiscard]] std::size_t tuning_or(std::string_view name, std::size_t otherwise) const;
};

struct Field {
  std::string identifier;  // a hash field or a JSON path
  std::string name;        // the attribute name that queries use
  FieldKind kind = FieldKind::kText;
  bool sortable = false;
  bool unnormalized = false;  // UNF
  bool no_index = false;
  bool index_empty = false;
  bool index_missing = false;
  bool no_stem = false;
  bool case_sensitive = false;
  bool suffix_trie = false;  // kept for FT.INFO; suffix queries work without it
  char separator = 0;        // of a TAG; 0 means that a value is one tag
  double weight = 1;
  std::string phonetic;  // the matcher, such as "dm:en", or empty
  VectorOptions vector;
};

// What FT.CREATE and FT.ALTER declare. Definitions are replicated, so parsing depends on the arguments alone.
struct Definition {
  std::string name;
  store::Type type = store::Type::kHash;  // or kJson
  std::vector<std::string> prefixes;      // never empty; "" matches every key
  std::optional<std::string> filter;      // see key_rules.h, also for `language_field` and `score_field`
  std::string language = "english";
  std::optional<std::string> language_field;
  double score = 1;
  std::optional<std::string> score_field;
  std::optional<std::vector<std::string>> stop_words;  // without a value, the default list applies
  std::vector<std::string> options;                    // such as NOOFFSETS; kept for FT.INFO
  bool skip_initial_scan = false;
  std::vector<Field> fields;
  // The HNSW fields have graphs. The registry sets this, and it is no part of FT.CREATE.
  bool has_graphs = false;

  [[nodiscard]] bool has_graph(const Field& field) const { return has_graphs && field.vector.algorithm == "HNSW"; }
  [[nodiscard]] bool is_json() const { return type == store::Type::kJson; }
  [[nodiscard]] bool covers_name(std::string_view key_name) const {
    for (const std::string& prefix : prefixes) {
      if (key_name.starts_with(prefix)) return true;
    }
    return false;
  }
  [[nodiscard]] bool covers(std::string_view key_name, store::Type key_type) const {
    return key_type == type && covers_name(key_name);
  }
  // Returns the position in `fields` of the field with this attribute name.
  [[nodiscard]] std::optional<std::size_t> find_field(std::string_view attribute) const;
  // Returns true if the definition uses LANGUAGE_FIELD or PHONETIC.
  [[nodiscard]] bool has_language_options() const;
};

// Whether LANGUAGE_FIELD and PHONETIC are accepted (Feature::kLanguageOptions).
enum class LanguageOptions : bool { kUnsupported, kSupported };

// `arguments` are the whole command, beginning with FT.CREATE or FT.ALTER. Errors are complete error lines.
[[nodiscard]] Result<Definition> parse_create(Arguments arguments,
                                              LanguageOptions language = LanguageOptions::kSupported);
[[nodiscard]] Result<Definition> apply_alter(const Definition& definition, Arguments arguments,
                                             LanguageOptions language = LanguageOptions::kSupported);

// Returns the canonical FT.CREATE command, which is the stored form. `parse_create` turns it into an equal definition.
[[nodiscard]] std::vector<std::string> create_arguments(const Definition& definition);

}  // namespace redraft::search
