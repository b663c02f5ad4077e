#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/search/loader.h"
#include "server/search/query/query.h"
#include "server/search/request.h"
#include "server/search/scan/best_hits.h"

namespace redraft::search {

// The limit for one shard's partial result of FT.SEARCH or FT.TAGVALS.
inline constexpr std::size_t kResultBytesMax = std::size_t{1} << 30;

// A parsed FT.SEARCH.
struct SearchCommand {
  enum class SortBy : std::uint8_t { kScore, kDistance, kNumber, kText };
  // One field of each row: a distance, or a value of the key.
  struct Column {
    std::string name;
    std::size_t distance = 0;
    std::optional<Loader> loader;
  };

  Query query;
  int dialect = 1;
  std::uint64_t timeout_ms = 0;
  MemoryMax memory_max;
  std::size_t offset = 0;
  std::size_t limit = 10;

  SortBy sort_by = SortBy::kScore;
  RankOrder order;
  std::size_t sort_position = 0;  // in the schema, or among the distances
  std::optional<Loader> sort_loader;
  bool folds_sort_text = false;
  bool has_sort_option = false;

  std::vector<Column> columns;
  std::vector<std::string> hidden_fields;
  bool loads_all = false;  // the whole key follows the columns
  bool with_content = true;
  bool with_scores = false;
  bool with_payloads = false;
  bool with_sort_keys = false;

  [[nodiscard]] bool needs_scores() const { return limit > 0 && (with_scores || sort_by == SortBy::kScore); }
};

// `arguments` are the whole command, with at least an index and a query.
[[nodiscard]] Result<SearchCommand> parse_search_command(const Definition& definition, Arguments arguments);

// The format of the partial results that these two exchange is in README.md. `command` must outlive both.
[[nodiscard]] std::unique_ptr<Scan> begin_search_scan(const SearchCommand& command, bool is_sole);
[[nodiscard]] std::unique_ptr<Merge> begin_search_merge(const SearchCommand& command, std::vector<std::string> results);

[[nodiscard]] inline Error malformed_partial_result() {
  return {ErrorCode::kCorrupt, "ERR a shard sent a malformed search result"};
}

}  // namespace redraft::search
