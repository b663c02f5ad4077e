#pragma once

#include <cstddef>
#include <vector>

#include "server/search/index/index_data.h"
#include "server/search/query/clause.h"

namespace redraft::search {

// Clauses without children, such that each match of a query matches at least one of them. The choice affects only the
// speed of a scan.
struct CandidatePlan {
  std::vector<const Clause*> sources;
  std::size_t cost = 0;  // an estimate of the documents listed; more than the index has if all must be visited
};

// Takes bounded time, whatever the size of the index.
[[nodiscard]] CandidatePlan plan_candidates(const Clause& root, const IndexData& index);

// Returns the ranges that a kRange or kCircle clause reads from its field's NumberTree.
[[nodiscard]] std::vector<KeyRange> key_ranges_of(const Clause& clause);

}  // namespace redraft::search
