#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "base/random.h"
#include "server/search/vector/graph_search.h"

namespace redraft::search {

// The effort of queries without EF_RUNTIME.
struct GraphTuning {
  static constexpr double kMarginMax = 4;

  double margin = 0;     // 0 if no search that is cheaper than a scan finds enough of the neighbors
  double estimates = 0;  // the mean for one query with K = 10

  // The width grows with the margin, because a margin does not lead out of a group of nearly equal vectors.
  [[nodiscard]] GraphEffort effort(std::size_t count) const;
};

// Returns the number of a search's estimates that take as long as a scan of `count` vectors in memory order.
[[nodiscard]] double estimates_for_scan(const VectorStore& vectors, std::size_t count);

// Finds the smallest margin with which searches reach a recall at 10 of 0.99. The queries are a sample of the graph's
// own vectors, each hidden from its search, and a scan gives their true neighbors. For every other query the ten
// nearest vectors are hidden too, because a stored vector may have near copies, which a client's query would not have.
//
// Deleted nodes count as live, so writes do not disturb the measurement. No link may change meanwhile.
class GraphTuner {
 public:
  // `nodes` must outlive this object.
  explicit GraphTuner(const GraphNodes& nodes) : nodes_(nodes), random_(nodes.linked_count()) {}

  // Returns the result once it is known.
  [[nodiscard]] std::optional<GraphTuning> work(std::size_t& steps);

 private:
  struct Sample {
    std::vector<VectorSlot> hidden;  // the query comes first
    double radius = 0;               // the distance of its tenth neighbor that is not hidden
  };

  void draw_sample(std::size_t& steps);
  void continue_scan(std::size_t& steps);
  void continue_search(std::size_t& steps);
  void keep(Neighbor neighbor);
  [[nodiscard]] double bound() const;

  const GraphNodes& nodes_;
  Random random_;
  std::vector<Sample> samples_;

  // The current sample.
  std::optional<Vector> query_;
  std::vector<Neighbor> nearest_;  // ascending
  std::size_t nearest_max_ = 0;
  VectorSlot scanned_ = 0;
  std::optional<GraphSearch> search_;

  // The current margin.
  double margin_ = 0;
  std::size_t searched_ = 0;
  std::size_t misses_ = 0;
  std::size_t estimates_ = 0;
};

}  // namespace redraft::search
