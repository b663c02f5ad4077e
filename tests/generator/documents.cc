#include "tests/generator/documents.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <utility>

namespace redraft::generator {
namespace {

// Replaces each `%` and a letter in `pattern` by `expand` of that letter, from left to right.
template <class Expand>
std::string fill_pattern(std::string_view pattern, Expand expand) {
  std::string text;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    const bool is_slot = pattern[i] == '%' && i + 1 < pattern.size() && pattern[i + 1] >= 'A' && pattern[i + 1] <= 'Z';
    is_slot ? text.append(expand(pattern[++i])) : text.append(1, pattern[i]);
  }
  return text;
}

std::string json_value(Choices& choices, int depth) {
  if (depth == 0 || choices.one_in(3)) {
    if (!choices.one_in(6)) return choices.pick({"0", "1", "2", "-3", "1.5", R"("a")", R"("b c")", "true", "null"});
    return choices.pick({"9223372036854775807", "-9223372036854775808", "18446744073709551615", "1e308", "-0.0",
                         "5e-324", "1.0", "false", R"("")", R"("\u00e9\n\"\ud83d\ude00")", "[]", "{ }"});
  }
  const char* const pattern = choices.pick({"[%V]", "[%V,%V,%V]", "[%V, %V]", R"({"a":%V})", R"({"b":%V,"a":%V})",
                                            R"({"a":%V,"b":%V,"c":%V})", R"({"c":%V,"c":%V,"\"":%V})"});
  return fill_pattern(pattern, [&](char) { return json_value(choices, depth - 1); });
}

std::string search_query(Choices& choices, int depth) {
  if (depth == 0 || choices.one_in(2)) {
    return choices.pick({"a", "runs", "@a:(b c)", "\"b c\"", "ru*", "*ing", "%runing%", "the", "@b:{a}",
                         "@b:{a|b\\ c|1}", "@b:{\"\"}", "@c:[0 2]", "@c:[(0 +inf]", "@c:[$n $n]", "@g:[13 38 500 km]",
                         "ismissing(@b)", "@v:[VECTOR_RANGE 2 $v]", "@unknown:a"});
  }
  const char* const pattern = choices.pick({"%Q %Q", "(%Q)|(%Q)", "-(%Q)", "%Q ~(%Q)", "(%Q)=>{$weight: 2}"});
  return fill_pattern(pattern, [&](char) { return search_query(choices, depth - 1); });
}

class SearchWords {
 public:
  explicit SearchWords(Choices& choices) : choices_(choices) {}

  std::vector<std::string> of(std::string_view command) && {
    if (command == "ft.create") add_definition();
    if (command == "ft.alter")
      add({"%I SCHEMA ADD", "%I SKIPINITIALSCAN SCHEMA ADD"}), add({"0 NUMERIC", "$..a AS d TAG", "1 TEXT", "a TAG"});
    if (command == "ft.dropindex") add("%I"), maybe({"DD"});
    if (command == "ft.drop") add({"%I KEEPDOCS", "%I KEEPDOCS", "%I"});
    if (command == "ft.explain" || command == "ft.explaincli") add_search();
    if (command == "ft.aliasadd" || command == "ft.aliasupdate") add("alias %I");
    if (command == "ft.aliasdel") add("alias");
    if (command == "ft.info") add("%I");
    if (command == "ft.tagvals") add({"%I b", "%I b", "%I a"});
    if (command == "ft.config|get") add({"*", "DEFAULT_DIALECT", "TIMEOUT"});
    if (command == "ft.config|set") add({"DEFAULT_DIALECT 1", "DEFAULT_DIALECT 2", "TIMEOUT 0", "MAXSEARCHRESULTS 5"});
    if (command == "ft.search") add_search();
    if (command == "ft.aggregate") add_aggregate();
    return std::move(words_);
  }

 private:
  // Adds words that are separated by spaces. %I stands for an index, and %F for a field.
  void add(std::string_view words) {
    while (!words.empty()) {
      const std::size_t end = std::min(words.find(' '), words.size());
      words_.push_back(fill_pattern(words.substr(0, end), [&](char slot) {
        return slot == 'F' ? choices_.pick({"a", "b", "c", "c", "g"})
                           : choices_.pick({"i0", "i0", "i0", "i1", "alias"});
      }));
      words.remove_prefix(std::min(end + 1, words.size()));
    }
  }
  void add(std::initializer_list<const char*> alternatives) { add(choices_.pick(alternatives)); }
  void maybe(std::initializer_list<const char*> alternatives) {
    if (choices_.one_in(3)) add(alternatives);
  }

  void add_definition() {
    const bool is_json = choices_.one_in(2);
    add({"i0", "i1"});
    add(is_json ? "ON JSON" : "ON HASH");
    maybe({"PREFIX 2 j h", "PREFIX 1 {t}"});
    maybe({"FILTER @c>0", "FILTER exists(@b)||@a!='a'", "SCORE_FIELD c", "LANGUAGE_FIELD a"});
    maybe({"LANGUAGE english", "LANGUAGE german", "SCORE 0.5", "SKIPINITIALSCAN", "STOPWORDS 0", "STOPWORDS 1 b"});
    add("SCHEMA");
    const auto add_field = [&](const char* path, const char* name, std::initializer_list<const char*> types) {
      if (is_json) add(path), add("AS");
      add(name);
      add(types);
    };
    add_field("$.a", "a",
              {"TEXT", "TEXT WEIGHT 2 NOSTEM", "TEXT SORTABLE UNF", "TEXT INDEXEMPTY", "TEXT PHONETIC dm:en"});
    add_field(choices_.pick({"$.b", "$.b[*]", "$..b"}), "b",
              {"TAG INDEXMISSING", "TAG SEPARATOR ; CASESENSITIVE", "TAG INDEXEMPTY INDEXMISSING SORTABLE"});
    add_field("$.c", "c", {"NUMERIC", "NUMERIC", "NUMERIC SORTABLE", "NUMERIC SORTABLE NOINDEX"});
    add_field("$.g", "g", {"GEO"});
    add_field(
        "$.v", "v",
        {"VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2", "VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC IP",
         "VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE M 8",
         "VECTOR SVS-VAMANA 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 COMPRESSION LVQ8"});
  }

  void add_query() {
    add("%I");
    std::string query = choices_.one_in(3) ? "*" : search_query(choices_, 2);
    if (choices_.one_in(6)) query = (query == "*" ? query : query.insert(0, 1, '(') + ')') + "=>[KNN 2 @v $v AS d]";
    words_.push_back(std::move(query));
  }

  void add_parameters() {
    add("PARAMS 4 n 1 v");
    words_.emplace_back("\0\0\x80\x3f\0\0\0\x40", 8);
    if (!choices_.one_in(8)) add({"DIALECT 2", "DIALECT 2", "DIALECT 3"});
  }

  void add_search() {
    add_query();
    maybe({"NOCONTENT", "RETURN 1 %F", "RETURN 4 $ %F AS x", "RETURN 0"});
    maybe({"WITHSCORES", "WITHSCORES SCORER TFIDF", "WITHSCORES SCORER BM25", "VERBATIM", "SLOP 1 INORDER"});
    maybe({"INKEYS 2 j0 h0", "INFIELDS 1 a", "FILTER c 0 2", "TIMEOUT 0"});
    maybe({"SORTBY %F", "SORTBY %F ASC", "SORTBY %F DESC"});
    maybe({"LIMIT 0 0", "LIMIT 1 1", "LIMIT 0 100"});
    add_parameters();
  }

  void add_aggregate() {
    add_query();
    add({"LOAD 3 @a @b @c", "LOAD 4 @__key @a @b @c", "LOAD *"});
    maybe({"FILTER exists(@c) APPLY @c*2+1 AS x", "APPLY upper(@a) AS x", "FILTER exists(@c)&&@c>0",
           "FILTER exists(@b)"});
    if (choices_.one_in(2)) {
      add("GROUPBY 1 @b REDUCE");
      add({"COUNT 0", "COUNT_DISTINCT 1 @a", "SUM 1 @c", "MIN 1 @c", "MAX 1 @c", "AVG 1 @c", "TOLIST 1 @a",
           "FIRST_VALUE 4 @a BY @c DESC"});
      maybe({"AS r"});
    }
    maybe({"SORTBY 1 @b", "SORTBY 2 @b DESC MAX 2"});
    maybe({"LIMIT 0 2"});
    add("WITHCOUNT");  // otherwise each node may choose other rows for the LIMIT
    add_parameters();
  }

  Choices& choices_;
  std::vector<std::string> words_;
};

}  // namespace

std::string json_document(Choices& choices) {
  const std::uint64_t form = choices.below(64);
  if (form < 40) return json_value(choices, 2);
  if (form < 58) {  // a document that the generated indexes accept
    return fill_pattern(R"({"a":"%A","b":%B,"c":%C,"g":"13.%C,38","v":[%C,0.5]})", [&](char slot) {
      if (slot == 'A') return choices.pick({"a", "b c", "The running dog", ""});
      return slot == 'B' ? choices.pick({R"("a")", R"(["a","b c"])", "true", "null"}) : choices.pick({"0", "1", "2"});
    });
  }
  if (form < 60) return choices.pick({"", "{", "[1,]", "1e999", "\"\xff\"", R"("\ud800")", "[1]x"});
  if (form == 60) {
    const auto depth = static_cast<std::size_t>(choices.between(125, 129));
    return std::string(depth, '[').append(depth, ']');
  }
  // A document of about one page or of several.
  const std::string element = json_value(choices, 1) + ',';
  std::string text = R"({"a":")";
  text.append(choices.one_in(2) ? 4060 : 1, 'x').append(R"(","b":[)");
  for (const std::size_t size = choices.one_in(2) ? 4000 : 13000; text.size() < size;) text += element;
  return text.append(R"(0],"c":1})");
}

std::string json_path(Choices& choices) {
  const std::uint64_t form = choices.below(16);
  if (form < 5) return choices.pick({"$", "$", "."});
  if (form < 8) return choices.pick({".a", "b", ".c", ".a.b", "[0]", ".b[-1]", ".b[700]", R"(["a"])", "..a"});
  if (form == 8)
    return choices.pick({"", "$.", "$[", "$[?(@.a=~\"(\")]", "$[99999999999999999999]", "$[::0]", "$..*..*"});
  return fill_pattern(choices.pick({"$%S", "$%S", "$%S%S"}), [&](char) {
    return choices.pick({".a", ".a", ".b", ".b", ".c", ".d", ".*", "..a", "..*", "[0]", "[-1]", "[*]", "[0,0,1]",
                         "[1:]", "[::2]", "['a','b']", "[?(@>0)]", "[?(@.a==1||@.b)]", "[?(@=~\"^b\"&&@!=$.a)]"});
  });
}

std::vector<std::string> search_arguments(std::string_view command, Choices& choices) {
  return SearchWords(choices).of(command);
}

}  // namespace redraft::generator
