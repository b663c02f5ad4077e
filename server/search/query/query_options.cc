#include <array>
#include <utility>

#include "server/search/query/query.h"
#include "server/search/syntax.h"

namespace redraft::search {
namespace {

constexpr std::array<std::pair<std::string_view, Scorer>, 7> kScorers = {{{"BM25STD", Scorer::kBm25},
                                                                          {"BM25", Scorer::kLegacyBm25},
                                                                          {"BM25STD.TANH", Scorer::kBm25Tanh},
                                                                          {"TFIDF", Scorer::kTfIdf},
                                                                          {"TFIDF.DOCNORM", Scorer::kTfIdfByLength},
                                                                          {"DISMAX", Scorer::kDisMax},
                                                                          {"DOCSCORE", Scorer::kDocumentScore}}};

Result<bool> parse_parameters(Arguments arguments, std::size_t& at, QueryOptions& options) {
  const Result<Arguments> words = take_counted(arguments, at, "PARAMS", kQueryValuesMax);
  if (!words) return words.error();
  if (words->size() % 2 != 0) return bad_arguments_for("PARAMS", "expected pairs of a name and a value");
  if (!options.parameters.empty()) return bad_arguments_for("PARAMS", "the option may be given only once");
  for (std::size_t i = 0; i < words->size(); i += 2) {
    const std::string_view name = (*words)[i];
    const std::string_view value = (*words)[i + 1];
    if (name.size() + value.size() > kQueryBytesMax) return over_limit("a parameter", kQueryBytesMax, "bytes");
    if (!options.parameters.emplace(name, value).second) {
      return invalid_input("Duplicate parameter " + quoted_excerpt(name));
    }
  }
  return true;
}

}  // namespace

Result<bool> parse_query_option(Arguments arguments, std::size_t& at, QueryOptions& options) {
  const std::string_view word = arguments[at];
  if (is_word(word, "PARAMS")) return parse_parameters(arguments, ++at, options);
  bool* const flag = is_word(word, "VERBATIM")      ? &options.verbatim
                     : is_word(word, "NOSTOPWORDS") ? &options.keep_stop_words
                     : is_word(word, "INORDER")     ? &options.in_order
                                                    : nullptr;
  if (flag != nullptr) {
    ++at;
    return *flag = true;
  }
  const std::string_view value = at + 1 < arguments.size() ? arguments[at + 1] : std::string_view();
  if (is_word(word, "DIALECT")) {
    const std::size_t dialect = parse_count(value).value_or(0);
    if (dialect < 1 || dialect > 4) return bad_arguments_for("DIALECT", "expected a number from 1 to 4");
    options.dialect = static_cast<int>(dialect);
  } else if (is_word(word, "LANGUAGE")) {
    Result<std::string> language = parse_language(value);
    if (!language) return language.error();
    options.language = *std::move(language);
  } else if (is_word(word, "SCORER")) {
    const auto found = std::ranges::find_if(kScorers, [&](const auto& each) { return is_word(value, each.first); });
    if (found == kScorers.end()) return unsupported_feature("SCORER " + quoted_excerpt(value));
    options.scorer = found->second;
  } else if (is_word(word, "BM25STD_TANH_FACTOR")) {
    options.tanh_factor = static_cast<double>(parse_count(value).value_or(0));
    if (options.tanh_factor == 0) return bad_arguments_for("BM25STD_TANH_FACTOR", "expected a positive integer");
  } else if (is_word(word, "SLOP")) {
    options.slop = parse_count(value);
    if (!options.slop && value != "-1") return bad_arguments_for("SLOP", "expected a count");
  } else if (is_word(word, "TIMEOUT")) {
    const std::optional<std::size_t> timeout_ms = parse_count(value);
    if (!timeout_ms) return bad_arguments_for("TIMEOUT", "expected a number of milliseconds");
    options.timeout_ms = *timeout_ms;
  } else {
    return false;
  }
  at += 2;
  return true;
}

}  // namespace redraft::search
