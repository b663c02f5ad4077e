#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>

#include "server/search/index/document.h"

namespace redraft::search {

// A sparse bitmap. It is fastest for ids that arrive in ascending order.
class DocumentIdSet {
 public:
  DocumentIdSet() = default;
  DocumentIdSet(const DocumentIdSet&) = delete;
  DocumentIdSet& operator=(const DocumentIdSet&) = delete;

  [[nodiscard]] bool contains(DocumentId id) const { return (group_of(id) >> id % 64 & 1) != 0; }
  // Returns the bits of the 64 ids that differ from `id` only in their six lowest bits.
  [[nodiscard]] std::uint64_t group_of(DocumentId id) const {
    if (id >= end_) return 0;
    const auto page = pages_.find(id / kPageIds);
    return page == pages_.end() ? 0 : page->second[id % kPageIds / 64];
  }
  // Returns an id from `from` on that is at most the next element, or kNoDocument if there is none.
  [[nodiscard]] DocumentId skip_from(DocumentId from) const {
    const auto page = pages_.lower_bound(from / kPageIds);
    return page == pages_.end() ? kNoDocument : std::max(from, page->first * kPageIds);
  }

  void insert(DocumentId id) {
    if (recent_ == nullptr || recent_->first != id / kPageIds) recent_ = &*pages_.try_emplace(id / kPageIds).first;
    recent_->second[id % kPageIds / 64] |= std::uint64_t{1} << id % 64;
    end_ = std::max(end_, id + 1);
  }
  // Returns false if the set did not have the id.
  bool erase(DocumentId id) {
    if (!contains(id)) return false;
    const auto page = pages_.find(id / kPageIds);
    page->second[id % kPageIds / 64] &= ~(std::uint64_t{1} << id % 64);
    if (page->second == Page{}) {
      recent_ = nullptr;
      pages_.erase(page);
    }
    return true;
  }

 private:
  static constexpr std::size_t kPageIds = 1024;
  using Page = std::array<std::uint64_t, kPageIds / 64>;

  std::map<DocumentId, Page> pages_;
  std::pair<const DocumentId, Page>* recent_ = nullptr;  // the page of the last insertion
  DocumentId end_ = 0;                                   // above all elements
};

}  // namespace redraft::search
