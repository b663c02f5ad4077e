#include "server/search/index/document.h"

#include <algorithm>
#include <array>
#include <bit>
#include <new>

#include "base/check.h"

namespace redraft::search {

Document* Document::make(Document header, std::string_view name, std::span<const std::uint32_t> ends,
                         std::span<const Cell> cells) {
  header.name_size = static_cast<std::uint32_t>(name.size());
  header.field_count = static_cast<std::uint16_t>(ends.size());
  auto* block = static_cast<char*>(::operator new(header.cells_offset() + cells.size_bytes()));
  std::uint32_t* after_ends = std::ranges::copy(ends, reinterpret_cast<std::uint32_t*>(block + sizeof(Document))).out;
  std::ranges::copy(name, reinterpret_cast<char*>(after_ends));
  std::ranges::copy(cells, reinterpret_cast<Cell*>(block + header.cells_offset()));
  return new (block) Document(header);
}

void Document::destroy(Document* document) {
  ::operator delete(document);
}

DocumentTable::~DocumentTable() {
  ensure(root_ == nullptr, "the owner of the documents has erased them from the table");
}

Document* DocumentTable::first_from(DocumentId from) const {
  return root_ == nullptr || from >> root_shift_ >= kFanOut ? nullptr : first_from(*root_, root_shift_, from);
}

Document* DocumentTable::first_from(const Page& node, unsigned shift, DocumentId from) {
  const std::size_t first = (from >> shift) % kFanOut;
  for (std::uint64_t used = node.used >> first << first; used != 0; used &= used - 1) {
    const auto child = static_cast<std::size_t>(std::countr_zero(used));
    if (shift == 0) return static_cast<Document*>(node.children[child]);
    const Page& below = *static_cast<const Page*>(node.children[child]);
    if (Document* found = first_from(below, shift - kBits, child == first ? from : 0)) return found;
  }
  return nullptr;
}

void DocumentTable::insert(Document* document) {
  const DocumentId id = document->id;
  while (id >> root_shift_ >= kFanOut) {
    root_shift_ += kBits;
    if (root_ == nullptr) continue;
    root_ = new Page{.used = 1, .children = {root_}};
    ++nodes_;
  }
  if (root_ == nullptr) {
    root_ = new Page;
    ++nodes_;
  }
  Page* node = root_;
  for (unsigned shift = root_shift_; shift > 0; shift -= kBits) {
    const std::size_t child = (id >> shift) % kFanOut;
    if (node->children[child] == nullptr) {
      node->children[child] = new Page;
      node->used |= std::uint64_t{1} << child;
      ++nodes_;
    }
    node = static_cast<Page*>(node->children[child]);
  }
  node->children[id % kFanOut] = document;
  node->used |= std::uint64_t{1} << id % kFanOut;
  if (document->state == Document::State::kIndexed) node->indexed |= std::uint64_t{1} << id % kFanOut;
  node->lengths[id % kFanOut] = static_cast<std::uint16_t>(std::min<std::uint32_t>(document->length, UINT16_MAX));
}

void DocumentTable::erase(DocumentId id) {
  std::array<Page*, 64 / kBits + 1> path;  // by level, from the lowest; only those up to the root are used
  Page* node = root_;
  for (unsigned shift = root_shift_; shift > 0; shift -= kBits) {
    path[shift / kBits] = node;
    node = static_cast<Page*>(node->children[(id >> shift) % kFanOut]);
  }
  for (unsigned shift = 0;; node = path[(shift += kBits) / kBits]) {
    const std::size_t child = (id >> shift) % kFanOut;
    node->children[child] = nullptr;
    node->used &= ~(std::uint64_t{1} << child);
    node->indexed &= node->used;
    if (node->used != 0) return;
    delete node;
    --nodes_;
    if (shift == root_shift_) break;
  }
  root_ = nullptr;
}

}  // namespace redraft::search
