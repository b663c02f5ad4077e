#pragma once

#include <cstddef>
#include <memory>

#include "server/search/scan/best_hits.h"
#include "server/search/scan/candidates.h"

namespace redraft::search {

// Lists the documents that have a vector within `radius` of `vector`. The caller may reduce the radius between calls.
[[nodiscard]] std::unique_ptr<CandidateSource> open_vector_source(const VectorStore& vectors, const Vector& vector,
                                                                  const double& radius);

// Decides for each pass of one KNN query whether it uses the field's graph.
class GraphPasses {
 public:
  // Returns null if the pass must be exact. Otherwise the source lists documents until the page of `hits` is unlikely
  // to improve, so the caller must test each one before it reads more. About `matches` documents pass the query's
  // filter. All arguments and this object must outlive the source's last read.
  [[nodiscard]] std::unique_ptr<CandidateSource> open(const IndexData& index, const Nearest& nearest,
                                                      std::size_t matches, const BestHits& hits);
  // Returns true if another pass is needed, because the graph has given up or because hits were deleted.
  [[nodiscard]] bool has_run_short(const BestHits& hits) const { return has_failed_ || hits.last_number() > horizon_; }

 private:
  class Source;

  double horizon_ = VectorStore::kNoBound;  // the pass may have left out any document beyond this distance
  bool has_failed_ = false;
  std::size_t passes_left_ = 3;
};

}  // namespace redraft::search
