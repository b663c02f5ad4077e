#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "server/search/document.h"

namespace redraft::search {

// The ids of the documents that have one term, in ascending order and in blocks. The id of a removed document stays
// until such ids are the majority. Each further removal then compacts one block. The functions that take `memory` add
// the change of their size to it.
class Postings {
 public:
  // Counts the documents that have not been removed.
  [[nodiscard]] std::size_t size() const { return size_; }

  // Requires an id that is at least as large as all earlier ones. Returns false if it repeats the last id.
  bool add(DocumentId id, std::size_t& memory) {
    if (!tail_.empty() && tail_.back() == id) return false;
    if (tail_.size() == tail_.capacity()) make_room(memory);
    tail_.push_back(id);
    ++size_;
    return true;
  }
  // Notes that one of the documents is no longer in `documents`.
  void count_removal(const DocumentTable& documents, std::size_t& memory) {
    if (++removed_ > --size_ + kRemovedMin) compact_block(documents, memory);
  }
  // Appends the first ids that are at least `from`, up to one block of them. Some may belong to removed documents.
  void read(DocumentId from, std::vector<DocumentId>& ids) const;
  // Frees one block, and returns true if it was the last.
  bool free_some(std::size_t& memory);

 private:
  using Block = std::vector<DocumentId>;
  static constexpr std::size_t kBlockIds = 256;
  static constexpr std::size_t kRemovedMin = 2;
  struct Sealed {
    std::vector<Block> blocks;  // none is empty
    std::size_t next_to_compact = 0;
  };

  void make_room(std::size_t& memory);
  void compact_block(const DocumentTable& documents, std::size_t& memory);
  [[nodiscard]] static std::size_t memory_of(const Block& block);

  std::unique_ptr<Sealed> sealed_;  // null for a short list
  Block tail_;
  std::size_t size_ = 0;
  std::size_t removed_ = 0;
};

}  // namespace redraft::search
