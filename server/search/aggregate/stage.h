#pragma once

#include <cstdint>
#include <memory>

#include "server/search/aggregate/budget.h"
#include "server/search/aggregate/steps.h"
#include "server/search/rows/value.h"

namespace redraft::search::aggregate {

// A running step of the merge. A stage hands each row to the next one at once, or holds its rows until its input ends.
class Stage {
 public:
  virtual ~Stage() = default;
  virtual void push(Row row) = 0;
  // Requires that the input has ended. Does a little work toward handing on the held rows. Returns false at the end.
  [[nodiscard]] virtual bool drain() { return false; }
};

// All arguments must outlive the stage. A Count step stores its number in `total` when it is drained.
[[nodiscard]] std::unique_ptr<Stage> make_stage(const Step& step, Stage& next, Budget& budget, std::uint64_t& total);

}  // namespace redraft::search::aggregate
