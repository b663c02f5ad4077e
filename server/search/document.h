#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace redraft::search {

// Document ids are local to one index on one node. They only grow, and a key gets a new id whenever it changes.
using DocumentId = std::uint64_t;

struct Term;

// One value of a field. A TEXT field has a term for each word in order, and a null term between two strings. A TAG
// field has a term for each tag, a NUMERIC field has numbers, a GEO field has a longitude and a latitude for each
// point, and a VECTOR field has slots of its VectorStore.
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
  std::uint32_t words = 0;  // in all TEXT fields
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

  [[nodiscard]] Document* find(DocumentId id) const {
    if (root_ == nullptr || id >> root_shift_ >= kFanOut) return nullptr;
    const Node* node = root_;
    for (unsigned shift = root_shift_; shift > 0; shift -= kBits) {
      node = static_cast<const Node*>(node->children[(id >> shift) % kFanOut]);
      if (node == nullptr) return nullptr;
    }
    return (node->used >> id % kFanOut & 1) != 0 ? static_cast<Document*>(node->children[id % kFanOut]) : nullptr;
  }
  // Returns the document with the smallest id that is at least `from`, or null.
  [[nodiscard]] Document* first_from(DocumentId from) const;
  void insert(Document* document);
  void erase(DocumentId id);
  [[nodiscard]] std::size_t memory() const { return nodes_ * sizeof(Node); }

 private:
  static constexpr unsigned kBits = 6;
  static constexpr std::size_t kFanOut = 64;
  struct Node {
    std::uint64_t used = 0;
    void* children[kFanOut] = {};  // nodes, or documents at the lowest level
  };

  [[nodiscard]] static Document* first_from(const Node& node, unsigned shift, DocumentId from);

  Node* root_ = nullptr;
  unsigned root_shift_ = 0;
  std::size_t nodes_ = 0;
};

}  // namespace redraft::search
