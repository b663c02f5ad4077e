#pragma once

#include <vector>

#include "tests/base/random.h"
#include "tests/sim/node.h"
#include "tests/sim/observer.h"

namespace redraft::sim {

// Checks the archive of a running node whose status is "ok". --check must find the ranges that the node reports, and
// restores to the newest point and to a random index or time must give the `committed` entries. With `replay`, the
// newest restore must also lead to the node's own state.
[[nodiscard]] Verdict check_archive(Node& node, const std::vector<Observer::Committed>& committed, bool replay,
                                    testing::Random& random);

}  // namespace redraft::sim
