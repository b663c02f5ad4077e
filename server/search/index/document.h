#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "base/varint.h"

namespace redraft::search {

// Document ids are local to one index on one node. They only grow, and a key gets a new id whenever it changes.
using DocumentId = std::uint64_t;
inline constexpr DocumentId kNoDocument = ~DocumentId{0};

// Adds two lengths or frequencies.
[[nodiscard]] inline std::uint32_t saturated_sum(std::uint32_t one, std::uint32_t other) {
  return one + std::min(other, UINT32_MAX - one);
}

// Reads a varint that the index has written itself, and moves `at` past it.
[[nodiscard]] inline std::uint64_t take_trusted_varint(const char*& at) {
  std::uint64_t value = 0;
  for (unsigned shift = 0;; shift += 7) {
    const auto byte = static_cast<std::uint8_t>(*at++);
    value |= std::uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return value;
  }
}

struct Term;

// One value of a field. A TAG field has a term for each distinct tag, a NUMERIC field has numbers, a GEO field has a
// longitude and a latitude for each point, and a VECTOR field has slots of its VectorStore. A TEXT field uses its cells
// as bytes (word_index.h).
union Cell {
  Term* term;
  double number;
  std::uint32_t slot;
};

// What an index knows about one version of a key, in one block: this header, the end of each field's cells,
// the key's name, and the cells. With a SCORE_FIELD, one more field follows those of the schema and holds the score.
struct Document {
  enum class State : std::uint8_t {
    kIndexed,
    kFailed,    // a value does not suit its field
    kFiltered,  // the key fails the index's FILTER, and may pass it when one of its fields expires
    kExpired,   // by the clock of a read, so a read with an earlier clock may need the key again
  };
  static constexpr std::uint32_t kPresent = 1u << 31;  // in a field's end: the key has the field

  DocumentId id = 0;
  // The document describes the key for clocks in [valid_from_ms, valid_until_ms). 0 means no bound.
  std::uint64_t valid_from_ms = 0;
  std::uint64_t valid_until_ms = 0;
  Document* next_in_table = nullptr;  // see TextTable
  std::uint32_t hash = 0;
  std::uint32_t name_size = 0;
  std::uint32_t length = 0;             // the words of all TEXT fields, weighted
  std::uint32_t highest_frequency = 0;  // among its terms
  std::uint16_t field_count = 0;
  State state = State::kIndexed;

  // Returns a block that begins with a copy of `header`. The caller frees it with `destroy`.
  [[nodiscard]] static Document* make(Document header, std::string_view name, std::span<const std::uint32_t> ends,
                                      std::span<const Cell> cells);
  static void destroy(Document* document);

  [[nodiscard]] std::string_view name() const {
    return {reinterpret_cast<const char*>(ends() + field_count), name_size};
  }
  [[nodiscard]] bool has(std::size_t field) const { return (ends()[field] & kPresent) != 0; }
  [[nodiscard]] std::span<const Cell> cells(std::size_t field) const {
    const Cell* all = reinterpret_cast<const Cell*>(reinterpret_cast<const char*>(this) + cells_offset());
    return {all + cells_before(field), all + cells_before(field + 1)};
  }
  [[nodiscard]] std::size_t cell_count() const { return cells_before(field_count); }
  [[nodiscard]] std::size_t memory() const { return cells_offset() + cell_count() * sizeof(Cell); }

 private:
  [[nodiscard]] const std::uint32_t* ends() const { return reinterpret_cast<const std::uint32_t*>(this + 1); }
  [[nodiscard]] std::size_t cells_before(std::size_t field) const {
    return field == 0 ? 0 : ends()[field - 1] & ~kPresent;
  }
  [[nodiscard]] std::size_t cells_offset() const {
    return (sizeof(Document) + field_count * sizeof(std::uint32_t) + name_size + 7) / 8 * 8;
  }
};

// Maps ids to documents, which it does not own. It is a radix tree whose empty nodes are freed, so its size follows the
// number of documents however large the ids grow.
class DocumentTable {
 public:
  DocumentTable() = default;
  ~DocumentTable();  // requires an empty table
  DocumentTable(const DocumentTable&) = delete;
  DocumentTable& operator=(const DocumentTable&) = delete;

  // The documents whose ids differ only in their six lowest bits. Any change of the table invalidates a page.
  // The sieve reads it in place of the documents, most of which are not in the processor's cache.
  struct Page {
    std::uint64_t used = 0;
    std::uint64_t indexed = 0;       // the documents in that state
    std::uint16_t lengths[64] = {};  // at most the documents' lengths
    void* children[64] = {};         // documents, or pages at a higher level of the tree

    [[nodiscard]] Document* at(std::size_t bit) const { return static_cast<Document*>(children[bit]); }
  };

  // Returns null if none of the ids has a document.
  [[nodiscard]] const Page* page_of(DocumentId id) const {
    const Page* page = id >> root_shift_ < kFanOut ? root_ : nullptr;
    for (unsigned shift = root_shift_; shift > 0 && page != nullptr; shift -= kBits) {
      page = static_cast<const Page*>(page->children[(id >> shift) % kFanOut]);
    }
    return page;
  }
  [[nodiscard]] Document* find(DocumentId id) const {
    const Page* page = page_of(id);
    return page != nullptr && (page->used >> id % kFanOut & 1) != 0 ? page->at(id % kFanOut) : nullptr;
  }
  // Returns the document with the smallest id that is at least `from`, or null.
  [[nodiscard]] Document* first_from(DocumentId from) const;
  void insert(Document* document);
  void erase(DocumentId id);
  [[nodiscard]] std::size_t memory() const { return nodes_ * sizeof(Page); }

 private:
  static constexpr unsigned kBits = 6;
  static constexpr std::size_t kFanOut = 64;

  [[nodiscard]] static Document* first_from(const Page& node, unsigned shift, DocumentId from);

  Page* root_ = nullptr;
  unsigned root_shift_ = 0;
  std::size_t nodes_ = 0;
};

}  // namespace redraft::search
