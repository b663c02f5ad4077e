#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/search/query/query.h"
#include "server/search/request.h"

namespace redraft::search::aggregate {

// One clause of FT.AGGREGATE before its names are resolved. The views point into the command's arguments.
struct ClauseText {
  enum class Kind : std::uint8_t { kLoad, kGroupBy, kReduce, kPage, kApply, kFilter };

  Kind kind = Kind::kLoad;
  Arguments list;         // the counted arguments of LOAD, GROUPBY, REDUCE and SORTBY
  std::string_view text;  // an expression, or the name of a reducer
  std::optional<std::string_view> alias;
  bool is_sorted = false;
  std::uint64_t offset = 0;            // of LIMIT; both numbers are at most 2^48
  std::optional<std::uint64_t> count;  // of LIMIT or MAX, whichever came last
};

// As in Redis, the SORTBY and the LIMITs between two GROUPBYs form one kPage clause, in the place of the first of them.
// Each REDUCE follows a GROUPBY or another REDUCE.
struct CommandText {
  std::string_view query;
  QueryOptions options;
  Request::CursorOptions cursor;
  bool add_scores = false;
  bool load_all = false;
  bool with_count = false;
  std::vector<ClauseText> clauses;
};

// Checks the syntax and the size of the command.
[[nodiscard]] Result<CommandText> split_clauses(Arguments arguments);

}  // namespace redraft::search::aggregate
