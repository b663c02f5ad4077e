#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "server/search/aggregate/budget.h"
#include "server/search/rows/value.h"

namespace redraft::search::aggregate {

// One REDUCE clause.
struct Reduce {
  enum class Kind : std::uint8_t {
    kCount,
    kCountDistinct,
    kSum,
    kMin,
    kMax,
    kAverage,
    kDeviation,
    kQuantile,
    kToList,
    kFirstValue,
    kSample,
  };

  Kind kind = Kind::kCount;
  std::optional<std::size_t> slot;     // of the property; COUNT has none
  std::optional<std::size_t> by_slot;  // FIRST_VALUE ... BY
  bool ascending = true;
  double parameter = 0;  // the quantile, or the size of the sample
};

// Computes one value from the rows of a group, and then serves the next group.
class Reducer {
 public:
  virtual ~Reducer() = default;
  virtual void add(const Value& value, const Value& by) = 0;
  // Does a little work, and returns the result once it is complete.
  [[nodiscard]] virtual std::optional<Value> finish() = 0;
};

// Both arguments must outlive the reducer.
[[nodiscard]] std::unique_ptr<Reducer> make_reducer(const Reduce& reduce, Budget& budget);

}  // namespace redraft::search::aggregate
