#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/search/rig.h"

namespace redraft::search::testing {

// A model of search that shares no code with the index. It generates a schema, values and queries, and evaluates a
// query by looking at a key's values. The fields are t and u (TEXT), g (TAG), n (NUMERIC), p (GEO) and v (VECTOR).

// A value is a text, a tag, a number, "longitude,latitude", or the "x,y" of a vector. Only JSON has several of them.
using ModelValues = std::map<std::string, Words>;

struct ModelQuery {
  std::string text;
  std::function<bool(const ModelValues&)> matches;
};

class Model {
 public:
  explicit Model(Random& random);

  [[nodiscard]] bool is_json() const { return is_json_; }
  [[nodiscard]] std::string create_text() const;

  [[nodiscard]] std::string random_field();
  [[nodiscard]] Words random_values(const std::string& field);
  [[nodiscard]] ModelQuery random_query(int depth);
  // Returns the options that every query needs.
  [[nodiscard]] static Words query_options();

  [[nodiscard]] static std::string hash_value(const std::string& field, const Words& values);
  [[nodiscard]] static std::string json_text(const ModelValues& values);
  [[nodiscard]] static bool is_indexable(const ModelValues& values);
  // Returns the distance from the query vector `$q`.
  [[nodiscard]] static std::optional<double> distance(const ModelValues& values);
  [[nodiscard]] std::string stored_tag(const std::string& tag) const;

 private:
  bool chance(int one_in) { return random_.below(one_in) == 0; }
  std::string pick(const Words& words) { return words[random_.below(words.size())]; }
  std::string random_value(const std::string& field);
  ModelQuery random_word_query();
  ModelQuery random_phrase_query();
  ModelQuery random_tag_query();
  ModelQuery random_range_query();
  ModelQuery random_circle_query();

  Random& random_;
  bool is_json_;
  bool stems_u_;
  bool has_stop_words_;
  bool is_case_sensitive_;
};

}  // namespace redraft::search::testing
