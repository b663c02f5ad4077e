#pragma once

#include <memory>

#include "server/search/aggregate/plan.h"
#include "server/search/request.h"

namespace redraft::search::aggregate {

// Returns the first phase, which loads a row for each matching document. `plan` must outlive it.
[[nodiscard]] std::unique_ptr<Scan> make_scan(const Plan& plan);

}  // namespace redraft::search::aggregate
