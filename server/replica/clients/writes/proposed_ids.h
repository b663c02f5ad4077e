#pragma once

#include <cstdint>
#include <set>

#include "server/store/idempotency_table.h"

namespace redraft::replica {

// The CLIENT ONCE ids that this leader has proposed in its current term and not yet applied. Their commands may still
// run, although the applied state does not know them. A read barrier covers the ids of earlier terms.
class ProposedIds {
 public:
  void add(std::uint64_t term, const store::IdempotencyTable::Id& id) {
    if (term != term_) ids_.clear();
    term_ = term;
    ids_.insert(id);
  }
  void applied(const store::IdempotencyTable::Id& id) { ids_.erase(id); }
  [[nodiscard]] bool contains(std::uint64_t term, const store::IdempotencyTable::Id& id) const {
    return term == term_ && ids_.contains(id);
  }

 private:
  std::uint64_t term_ = 0;
  std::set<store::IdempotencyTable::Id> ids_;
};

}  // namespace redraft::replica
