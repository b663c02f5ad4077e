#pragma once

#include <bitset>
#include <cstddef>
#include <iterator>
#include <map>

#include "server/search/document.h"

namespace redraft::search {

// A sparse bitmap. It is fastest for ids that arrive in ascending order.
class DocumentIdSet {
 public:
  [[nodiscard]] bool contains(DocumentId id) const {
    if (pages_.empty() || id / kPageIds > pages_.rbegin()->first) return false;
    const auto page = id / kPageIds == pages_.rbegin()->first ? std::prev(pages_.end()) : pages_.find(id / kPageIds);
    return page != pages_.end() && page->second[id % kPageIds];
  }
  void insert(DocumentId id) {
    const bool is_last = !pages_.empty() && pages_.rbegin()->first == id / kPageIds;
    (is_last ? std::prev(pages_.end()) : pages_.try_emplace(pages_.end(), id / kPageIds))->second[id % kPageIds] = true;
  }
  // Returns false if the set did not have the id.
  bool erase(DocumentId id) {
    const auto page = pages_.find(id / kPageIds);
    if (page == pages_.end() || !page->second[id % kPageIds]) return false;
    if (page->second.reset(id % kPageIds).none()) pages_.erase(page);
    return true;
  }

 private:
  static constexpr std::size_t kPageIds = 512;
  std::map<DocumentId, std::bitset<kPageIds>> pages_;
};

}  // namespace redraft::search
