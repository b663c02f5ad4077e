#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/result.h"
#include "server/search/aggregate/budget.h"
#include "server/search/aggregate/columns.h"
#include "server/search/aggregate/source.h"
#include "server/search/aggregate/steps.h"
#include "server/search/definition.h"
#include "server/search/query/query.h"
#include "server/search/request.h"

namespace redraft::search::aggregate {

// A parsed FT.AGGREGATE, with its pipeline divided between the two phases of request.h.
//
// The merge orders the rows of all shards by `first_sort` and then by key name before it runs its steps. Row order and
// floating-point sums therefore depend neither on document ids nor on the distribution of keys over shards. The only
// exception is `stops_after`.
struct Plan {
  Query query;
  bool with_scores = false;
  Request::CursorOptions cursor;
  std::uint64_t timeout_ms = 0;
  Limits limits;

  std::vector<Source> sources;
  std::size_t scan_width = 0;  // the number of slots in a row of a partial result
  std::vector<Compute> scan_steps;
  Sort first_sort;  // may have no columns; with KNN the distance takes its place
  // If set, the merge uses at most this many rows, so a shard sends only its first ones and the number of all.
  std::optional<std::size_t> rows_needed;
  // If set, any rows will do, so a shard stops when it has this many. They stay in the order in which its index finds
  // them, and the merge alternates between the shards. A larger number therefore only adds rows at the end.
  std::optional<std::uint64_t> stops_after;

  std::vector<Step> merge_steps;
  Layout layout;
};

[[nodiscard]] Result<Plan> parse_plan(const Definition& definition, Arguments arguments);

// Returns the request that runs the plan. `parse_aggregate` is `parse_plan` followed by this function.
[[nodiscard]] std::unique_ptr<Request> make_request(Plan plan);

}  // namespace redraft::search::aggregate
