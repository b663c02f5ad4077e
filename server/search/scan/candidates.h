#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "server/search/index/index_data.h"
#include "server/search/query/query.h"
#include "server/search/scan/plan.h"

namespace redraft::search {

// Lists documents that may match one clause. It resumes by ids, terms and keys, so the index may change between calls.
// It lists every matching document that exists from its creation to its end, and may list others, dead ids and repeats.
class CandidateSource {
 public:
  virtual ~CandidateSource() = default;
  // Appends a few thousand ids at most, and subtracts its work from `steps`. Returns false after the last ones.
  [[nodiscard]] virtual bool read(std::vector<DocumentId>& ids, std::size_t& steps) = 0;
};

// Requires one of the sources of a CandidatePlan.
[[nodiscard]] std::unique_ptr<CandidateSource> open_source(const Clause& clause, const IndexData& index);

}  // namespace redraft::search
