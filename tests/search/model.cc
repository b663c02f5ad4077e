#include "tests/search/model.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numbers>

namespace redraft::search::testing {
namespace {

// Each word with its stem.
const std::map<std::string, std::string> kVocabulary = {
    {"run", "run"},    {"runs", "run"},    {"running", "run"}, {"jumped", "jump"}, {"jumping", "jump"},
    {"apple", "appl"}, {"apples", "appl"}, {"red", "red"},     {"rod", "rod"},     {"x_1", "x_1"},
    {"42", "42"},      {"the", "the"},     {"rare", "rare"}};
const Words kTagPool = {"a", "A", "ab", "b-c", "New York", "new york", "x|y", "{z}"};

std::string lowered(std::string text) {
  for (char& c : text) c = static_cast<char>(std::tolower(c));
  return text;
}

const Words& values_in(const ModelValues& values, const std::string& field) {
  static const Words kNone;
  const auto found = values.find(field);
  return found == values.end() ? kNone : found->second;
}

Words words_in(std::string text, bool has_stop_words) {
  std::ranges::replace(text, ',', ' ');
  Words words = split(lowered(text));
  std::erase_if(words, [&](const std::string& word) { return word.empty() || (has_stop_words && word == "the"); });
  return words;
}

std::array<double, 2> pair_in(const std::string& value) {
  return {std::stod(value), std::stod(value.substr(value.find(',') + 1))};
}

std::size_t edits_between(std::string_view a, std::string_view b, std::size_t limit) {
  if (a.empty() || b.empty()) return a.size() + b.size();
  if (a[0] == b[0]) return edits_between(a.substr(1), b.substr(1), limit);
  if (limit == 0) return 1;
  return 1 + std::min({edits_between(a.substr(1), b, limit - 1), edits_between(a, b.substr(1), limit - 1),
                       edits_between(a.substr(1), b.substr(1), limit - 1)});
}

// Uses the chord through the sphere, unlike the index.
double kilometers_between(std::array<double, 2> a, std::array<double, 2> b) {
  const auto in_space = [](std::array<double, 2> point) {
    const double east = point[0] * std::numbers::pi / 180;
    const double north = point[1] * std::numbers::pi / 180;
    return std::array{std::cos(north) * std::cos(east), std::cos(north) * std::sin(east), std::sin(north)};
  };
  const auto [p, q] = std::pair(in_space(a), in_space(b));
  return 2 * 6372.797560856 * std::asin(std::min(1.0, std::hypot(p[0] - q[0], p[1] - q[1], p[2] - q[2]) / 2));
}

template <class Test>
ModelQuery any_value(std::string text, const std::string& field, Test test) {
  return {std::move(text),
          [=](const ModelValues& values) { return std::ranges::any_of(values_in(values, field), test); }};
}

Words vocabulary(bool with_stop_word) {
  Words words;
  for (const auto& [word, stem] : kVocabulary) {
    if (with_stop_word || word != "the") words.push_back(word);
  }
  return words;
}

}  // namespace

Model::Model(Random& random)
    : random_(random),
      is_json_(chance(2)),
      stems_u_(chance(2)),
      has_stop_words_(chance(2)),
      is_case_sensitive_(chance(2)) {}

std::string Model::create_text() const {
  std::string text = is_json_ ? "ON JSON PREFIX 1 k" : "PREFIX 1 k";
  text += has_stop_words_ ? " SCHEMA" : " STOPWORDS 0 SCHEMA";
  const Fields fields = {{"t", "TEXT WEIGHT 2"},
                         {"u", stems_u_ ? "TEXT" : "TEXT NOSTEM"},
                         {"g", is_case_sensitive_ ? "TAG CASESENSITIVE" : "TAG"},
                         {"n", "NUMERIC"},
                         {"p", "GEO"},
                         {"v", "VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"}};
  for (const auto& [name, kind] : fields) {
    text.append(is_json_ ? " $." : " ").append(name).append(is_json_ && name == "v" ? "[*] AS " : " AS ");
    text.append(name).append(" ").append(kind).append(" INDEXMISSING");
  }
  return text;
}

std::string Model::random_field() {
  return pick({"t", "u", "g", "n", "p", "v"});
}

std::string Model::random_value(const std::string& field) {
  const auto whole = [&](int below) { return std::to_string(random_.below(below)); };
  if (field == "g") return chance(4) ? "a" + whole(300) : pick(kTagPool);
  if (field == "n") return chance(40) ? "bad" : std::to_string((random_.below(41) - 20) * 0.5);
  if (field == "v") return whole(12).append(",").append(whole(12));
  if (field == "p") {
    const std::string longitude = pick({"179.", "-179.", "0.", "-0."}).append(whole(10));
    return longitude + pick({",0.", ",-0.", ",84."}).append(whole(10));
  }
  std::string text;
  for (int count = random_.below(7); count > 0; --count) {
    std::string word = pick(vocabulary(true));
    if (word == "rare" && !chance(4)) continue;
    if (chance(4)) word[0] = static_cast<char>(std::toupper(word[0]));
    text.append(word).append(pick({" ", ", "}));
  }
  return text;
}

Words Model::random_values(const std::string& field) {
  Words values = {random_value(field)};
  while ((is_json_ || field == "g") && chance(3)) values.push_back(random_value(field));
  return values;
}

Words Model::query_options() {
  return {"PARAMS", "2", "q", blob_of({3, 4}), "DIALECT", "2"};
}

std::string Model::hash_value(const std::string& field, const Words& values) {
  if (field == "v")
    return blob_of({static_cast<float>(pair_in(values[0])[0]), static_cast<float>(pair_in(values[0])[1])});
  std::string text = values[0];
  for (std::size_t i = 1; i < values.size(); ++i) text.append(", ").append(values[i]);
  return text;
}

std::string Model::json_text(const ModelValues& values) {
  std::string text = "{\"other\":1";
  for (const auto& [field, list] : values) {
    const bool is_array = field == "v" || list.size() > 1;
    text.append(",\"").append(field).append(is_array ? "\":[" : "\":");
    for (const std::string& value : list) {
      const std::string_view marks = field == "v" ? "[]" : field == "n" && value != "bad" ? "  " : "\"\"";
      text.append(&value == list.data() ? "" : ",").append(1, marks[0]).append(value).append(1, marks[1]);
    }
    if (is_array) text += "]";
  }
  return text + "}";
}

bool Model::is_indexable(const ModelValues& values) {
  return std::ranges::count(values_in(values, "n"), "bad") == 0;
}

std::optional<double> Model::distance(const ModelValues& values) {
  std::optional<double> nearest;
  for (const std::string& value : values_in(values, "v")) {
    const auto [x, y] = pair_in(value);
    nearest = std::min(nearest.value_or(1e9), (x - 3) * (x - 3) + (y - 4) * (y - 4));
  }
  return nearest;
}

std::string Model::stored_tag(const std::string& tag) const {
  return is_case_sensitive_ ? tag : lowered(tag);
}

ModelQuery Model::random_word_query() {
  const Words fields = split(pick({"t", "u", "t u"}));
  const std::string word = pick(vocabulary(!has_stop_words_));
  const std::string part = word.substr(0, 2);
  const std::string end = word.substr(word.size() - 2);
  const std::size_t form = random_.below(std::size_t{8});
  const Words texts = {part + "*", std::string("*").append(end), std::string("%").append(word).append("%"),
                       std::string("\"").append(word).append("\"")};
  const std::string scope = fields.size() == 1 ? std::string("@").append(fields[0]).append(":") : pick({"", "@t|u:"});
  // `found` is a word, or a stem with a plus sign in front, which patterns match as they do in Redis.
  const auto accepts = [=, this](const std::string& field, const std::string& found) {
    if (form == 0) return found.starts_with(part);
    if (form == 1) return found.ends_with(end);
    if (form == 2) return edits_between(word, found, 1) <= 1;
    const std::string& stem = kVocabulary.at(word);
    const bool matches_stems = form > 3 && (field == "t" || stems_u_ || scope.empty());
    return found == word || (matches_stems && (found == stem || found == "+" + stem));
  };
  return {scope + (form < texts.size() ? texts[form] : word), [=, this](const ModelValues& values) {
            for (const std::string& field : fields) {
              for (const std::string& text : values_in(values, field)) {
                for (const std::string& found : words_in(text, has_stop_words_)) {
                  const std::string& stem = kVocabulary.at(found);
                  const bool has_stem = (field == "t" || stems_u_) && stem != found;
                  if (accepts(field, found) || (has_stem && accepts(field, "+" + stem))) return true;
                }
              }
            }
            return false;
          }};
}

ModelQuery Model::random_phrase_query() {
  const std::string first = pick(vocabulary(false));
  const std::string second = pick(vocabulary(false));
  const int slop = random_.below(3);
  const bool in_order = chance(2);
  std::string text = "@t:(\"";
  if (slop == 0 && in_order) {
    text.append(first).append(" ").append(second).append("\")");
  } else {
    text.append(first).append("\" \"").append(second).append("\")=>{$slop:").append(std::to_string(slop));
    text.append(in_order ? "; $inorder:true}" : "}");
  }
  return any_value(text, "t", [=, this](const std::string& value) {
    const Words words = words_in(value, has_stop_words_);
    for (std::size_t i = 0; i < words.size(); ++i) {
      for (std::size_t j = 0; j < words.size(); ++j) {
        const int ahead = static_cast<int>(j) - static_cast<int>(i);
        if (words[i] == first && words[j] == second && std::abs(ahead) <= slop + 1 && (ahead > 0 || !in_order))
          return true;
      }
    }
    return false;
  });
}

ModelQuery Model::random_tag_query() {
  if (chance(4)) {
    const std::string start = pick({"a", "a1", "N"});
    return any_value(std::string("@g:{").append(start).append("*}"), "g",
                     [=, this](const std::string& tag) { return stored_tag(tag).starts_with(stored_tag(start)); });
  }
  Words wanted;
  std::string text = "@g:{";
  do {
    const std::string tag = random_value("g");
    if (!wanted.empty()) text += " | ";
    for (const char c : tag) text.append(std::isalnum(c) != 0 ? "" : "\\").push_back(c);
    wanted.push_back(stored_tag(tag));
  } while (chance(3));
  return any_value(text + "}", "g",
                   [=, this](const std::string& tag) { return std::ranges::count(wanted, stored_tag(tag)) > 0; });
}

ModelQuery Model::random_range_query() {
  const int min = random_.below(24) - 12;
  const int max = chance(5) ? 99 : min + random_.below(6);
  const bool above = chance(2);
  const bool below = chance(2);
  std::string text = above ? "@n:[(" : "@n:[";
  text.append(std::to_string(min)).append(below ? " (" : " ").append(max == 99 ? "+inf" : std::to_string(max));
  return any_value(text + "]", "n", [=](const std::string& value) {
    const double number = std::stod(value);
    return (above ? number > min : number >= min) && (below ? number < max : number <= max);
  });
}

ModelQuery Model::random_circle_query() {
  const std::string center = random_value("p");
  const std::string radius = pick({"7", "37", "97", "503", "12001"});
  std::string text = "@p:[" + center;
  std::ranges::replace(text, ',', ' ');
  return any_value(text.append(" ").append(radius).append(" km]"), "p", [=](const std::string& value) {
    return kilometers_between(pair_in(center), pair_in(value)) <= std::stod(radius);
  });
}

ModelQuery Model::random_query(int depth) {
  const int kind = random_.below(depth == 0 ? 10 : 22);
  if (kind < 2) return random_word_query();
  if (kind < 4) return random_tag_query();
  if (kind == 4) return random_phrase_query();
  if (kind == 5) return random_range_query();
  if (kind == 6) return random_circle_query();
  if (kind == 7) return {"*", [](const ModelValues& /*values*/) { return true; }};
  if (kind == 8) {
    const std::string field = random_field();
    return {std::string("ismissing(@").append(field).append(")"),
            [=](const ModelValues& values) { return !values.contains(field); }};
  }
  if (kind == 9) {
    const int radius = random_.below(30);
    return {std::string("@v:[VECTOR_RANGE ").append(std::to_string(radius)).append(" $q]"),
            [=](const ModelValues& values) { return distance(values).value_or(1e9) <= radius; }};
  }
  const ModelQuery a = random_query(depth - 1);
  const std::string first = std::string("(").append(a.text).append(")");
  if (kind < 12) return {"-" + first, [=](const ModelValues& values) { return !a.matches(values); }};
  const ModelQuery b = random_query(depth - 1);
  const std::string second = std::string("(").append(b.text).append(")");
  if (kind == 12) return {first + " ~" + second, a.matches};
  if (kind < 17) return {first + " " + second, [=](const ModelValues& v) { return a.matches(v) && b.matches(v); }};
  return {first + " | " + second, [=](const ModelValues& v) { return a.matches(v) || b.matches(v); }};
}

}  // namespace redraft::search::testing
