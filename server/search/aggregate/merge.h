#pragma once

#include <memory>
#include <string>
#include <vector>

#include "server/search/aggregate/plan.h"
#include "server/search/request.h"

namespace redraft::search::aggregate {

// Returns the second phase, which orders the rows of all shards and runs the remaining steps. `plan` must outlive it.
[[nodiscard]] std::unique_ptr<Merge> make_merge(const Plan& plan, std::vector<std::string> results);

}  // namespace redraft::search::aggregate
