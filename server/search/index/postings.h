#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "server/search/index/document.h"

namespace redraft::search {

// One document of a term.
struct Posting {
  DocumentId id = 0;
  std::uint32_t frequency = 1;  // weighted, and summed over all fields
  std::uint32_t fields = 1;     // the `WordIndex::field_bit` of each field that has the term
};

// Postings in ascending order. Each begins with a varint of the distance from the previous id, whose two lowest bits
// tell the frequency or what follows. Most take one or two bytes.
class PostingBlock {
 public:
  static constexpr std::size_t kBytesMax = 228;  // the last posting may exceed this

  class Reader {
   public:
    explicit Reader(const PostingBlock& block) : at_(block.bytes()), end_(at_ + block.size_) {}
    // Moves to the next posting, and returns false at the end.
    bool next() {
      if (at_ == end_) return false;
      const std::uint64_t head = take_trusted_varint(at_);
      const auto form = static_cast<std::uint32_t>(head % 4);
      posting.id += head / 4;
      posting.frequency = form < kWithFrequency ? form + 1 : static_cast<std::uint32_t>(take_trusted_varint(at_));
      if (form == kWithFields) posting.fields = static_cast<std::uint32_t>(take_trusted_varint(at_));
      return true;
    }
    Posting posting;

   private:
    const char* at_;
    const char* end_;
  };

  PostingBlock() = default;
  PostingBlock(PostingBlock&& other) noexcept { swap(other); }
  PostingBlock& operator=(PostingBlock&& other) noexcept { return swap(other), *this; }
  ~PostingBlock();

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] DocumentId last_id() const { return last_id_; }
  // Returns the bytes that the block has allocated.
  [[nodiscard]] std::size_t memory() const { return is_inline() ? 0 : capacity_ + sizeof(void*); }
  // Requires an id above `last_id`. The block can grow to kBytesMax and one posting.
  void append(const Posting& posting);

 private:
  static constexpr std::uint32_t kWithFrequency = 2;
  static constexpr std::uint32_t kWithFields = 3;  // otherwise the fields are those of the previous posting
  // Most terms have only a few documents, whose postings need no allocation.
  union Storage {
    char here[8];
    char* allocated;
  };

  [[nodiscard]] bool is_inline() const { return capacity_ == sizeof(Storage); }
  [[nodiscard]] const char* bytes() const { return is_inline() ? storage_.here : storage_.allocated; }
  void swap(PostingBlock& other) noexcept;

  Storage storage_ = {};
  DocumentId last_id_ = 0;
  std::uint32_t last_fields_ = 1;
  std::uint8_t size_ = 0;
  std::uint8_t capacity_ = sizeof(Storage);
};

// The documents that have one term. The posting of a removed document stays until such postings are the majority. Each
// further removal then compacts one block. The functions that take `memory` add the change of their size to it.
class Postings {
 public:
  // Counts the documents that have not been removed.
  [[nodiscard]] std::size_t size() const { return size_; }

  // Requires an id that is larger than all earlier ones.
  void add(const Posting& posting, std::size_t& memory);
  // Notes that one of the documents is no longer in `documents`.
  void count_removal(const DocumentTable& documents, std::size_t& memory) {
    if (++removed_ > --size_ + kRemovedMin) compact_block(documents, memory);
  }
  // Frees one block, and returns true if it was the last.
  bool free_some(std::size_t& memory);

  // Calls `visit` with the postings from the id `from` on, until it returns false. Some may belong to removed
  // documents. Returns the id at which it stopped, or kNoDocument.
  template <class Visit>
  DocumentId read(DocumentId from, Visit visit) const {
    const std::size_t sealed = sealed_ == nullptr ? 0 : sealed_->blocks.size();
    for (std::size_t at = sealed == 0 ? 0 : first_block(from); at <= sealed; ++at) {
      for (PostingBlock::Reader reader(at < sealed ? sealed_->blocks[at] : tail_); reader.next();) {
        if (reader.posting.id >= from && !visit(reader.posting)) return reader.posting.id;
      }
    }
    return kNoDocument;
  }
  // Appends a few hundred ids at most, beginning at `from`. Returns the next id, or kNoDocument.
  DocumentId read_ids(DocumentId from, std::vector<DocumentId>& ids) const;

 private:
  static constexpr std::uint32_t kRemovedMin = 4;
  struct Sealed {
    std::vector<PostingBlock> blocks;  // none is empty
    std::size_t next_to_compact = 0;
  };

  [[nodiscard]] std::size_t first_block(DocumentId from) const;
  void compact_block(const DocumentTable& documents, std::size_t& memory);
  void erase_block(std::size_t at, std::size_t& memory);

  std::unique_ptr<Sealed> sealed_;  // null for a short list
  PostingBlock tail_;
  std::uint32_t size_ = 0;
  std::uint32_t removed_ = 0;
};

}  // namespace redraft::search
