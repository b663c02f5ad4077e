#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/search/definition.h"
#include "server/search/request.h"

namespace redraft::search {

inline constexpr std::size_t kQueryBytesMax = std::size_t{1} << 20;
inline constexpr std::size_t kQueryDepthMax = 128;
inline constexpr std::size_t kQueryClausesMax = 4096;  // a list of tags is one clause, and so is each word of a phrase
inline constexpr std::size_t kQueryValuesMax = 100'000;  // for tags, for INKEYS and for PARAMS
inline constexpr std::size_t kResultsMax = 1'000'000;    // for LIMIT and KNN

enum class Scorer : std::uint8_t { kBm25, kBm25Tanh, kLegacyBm25, kTfIdf, kTfIdfByLength, kDisMax, kDocumentScore };

// The options that FT.SEARCH and FT.AGGREGATE have in common, and those of FT.SEARCH that restrict the matches.
struct QueryOptions {
  int dialect = 1;
  std::uint64_t timeout_ms = 0;
  std::map<std::string, std::string, std::less<>> parameters;
  bool verbatim = false;
  bool keep_stop_words = false;
  std::string language;  // empty means the index's
  Scorer scorer = Scorer::kBm25;
  double tanh_factor = 4;
  std::optional<std::size_t> slop;
  bool in_order = false;
  std::optional<std::vector<std::string>> keys;         // INKEYS
  std::optional<std::vector<std::string>> text_fields;  // INFIELDS
  std::vector<std::string> filters;                     // FILTER and GEOFILTER, as query text
};

// Parses the option at `arguments[at]` if it is PARAMS, DIALECT, VERBATIM, NOSTOPWORDS, LANGUAGE, SCORER,
// BM25STD_TANH_FACTOR, SLOP, INORDER or TIMEOUT, and moves `at` past it. Returns false for any other word.
[[nodiscard]] Result<bool> parse_query_option(Arguments arguments, std::size_t& at, QueryOptions& options);

struct Clause;
struct Statistics;
class Vector;

// The part of a query after `=>[KNN`.
struct Nearest {
  enum class Policy : std::uint8_t { kCheaper, kScan, kGraph };  // HYBRID_POLICY

  std::size_t count = 0;
  std::size_t field = 0;
  std::shared_ptr<const Vector> vector;
  std::size_t width = 0;  // EF_RUNTIME, or 0
  Policy policy = Policy::kCheaper;
};

// A parsed query, which is valid for the definition that it was parsed with.
struct Query {
  std::shared_ptr<const Clause> root;
  // Each shard finds its own `count` nearest documents, so a merge must keep the best by (distances[0], key).
  std::optional<Nearest> nearest;
  // The names of the distances that each hit has. With `nearest`, the first one is its distance.
  std::vector<std::string> distance_names;
  Scorer scorer = Scorer::kBm25;
  double tanh_factor = 4;
  std::shared_ptr<const Statistics> statistics;  // of all shards; if it is null, scores use those of the index

  [[nodiscard]] bool uses_statistics() const { return scorer != Scorer::kDisMax && scorer != Scorer::kDocumentScore; }
};

[[nodiscard]] Result<Query> parse_query(const Definition& definition, std::string_view text,
                                        const QueryOptions& options);

}  // namespace redraft::search
