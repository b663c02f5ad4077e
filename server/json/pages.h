#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "server/json/budget.h"

namespace redraft::json {

// An immutable piece of a large document's text. Every page but the last ends with a comma that separates two children,
// so no token spans pages. The page's summary lets a scan pass over it without reading the text.
class Page {
 public:
  static constexpr std::size_t kSizeMax = 4096;  // exceeded only where the text has no comma to cut at

  // `depth` is the number of containers that are open where the text begins. The budget only yields.
  Page(std::string_view text, std::uint32_t depth, const Budget& budget);

  [[nodiscard]] std::string_view text() const { return {text_.get(), size_}; }
  [[nodiscard]] std::uint32_t depth_at_begin() const { return depth_at_begin_; }
  [[nodiscard]] std::uint32_t depth_at_end() const { return depth_at_end_; }
  // Returns the lowest depth in the page. The next two functions describe the commas and names at that depth.
  [[nodiscard]] std::uint32_t depth_min() const { return depth_min_; }
  [[nodiscard]] std::uint32_t commas() const { return commas_; }
  [[nodiscard]] bool may_have_name(std::uint64_t hash) const {
    return filter_words_ != 0 && (filter_[word_of(hash)] & bits_of(hash)) == bits_of(hash);
  }
  [[nodiscard]] static std::uint64_t hash_name(std::string_view escaped, const Budget* budget);
  [[nodiscard]] bool ends_with_separator() const { return ends_with_separator_; }
  [[nodiscard]] std::size_t memory() const { return sizeof(Page) + size_ + filter_words_ * sizeof(std::uint64_t); }

  // These fields belong to the store, which uses them for snapshots.
  std::uint32_t epoch = 0;
  std::uint32_t ordinal = 0;

 private:
  [[nodiscard]] std::size_t word_of(std::uint64_t hash) const { return (hash >> 32) * filter_words_ >> 32; }
  [[nodiscard]] static std::uint64_t bits_of(std::uint64_t hash) {
    const auto bit = [hash](int shift) { return std::uint64_t{1} << (hash >> shift & 63); };
    return bit(0) | bit(6) | bit(12) | bit(18) | bit(24);
  }

  std::unique_ptr<char[]> text_;
  std::unique_ptr<std::uint64_t[]> filter_;  // a Bloom filter with all bits of a name in one word
  std::uint32_t size_;
  std::uint32_t commas_ = 0;
  std::uint32_t filter_words_ = 0;
  std::uint8_t depth_at_begin_;
  std::uint8_t depth_at_end_ = 0;
  std::uint8_t depth_min_ = 0;
  bool ends_with_separator_ = false;
};

// The canonical text of a large document. Where the pages end depends only on the text and on the edits since.
class Pages {
 public:
  // New pages that take the place of the pages [first, first + count).
  struct Replacement {
    std::size_t first = 0;
    std::size_t count = 0;
    std::vector<Page> pages;
  };

  // Cuts text into pages. The first page has at most `first_size_max` bytes if the text needs more than one.
  [[nodiscard]] static std::vector<Page> cut(std::string_view text, std::uint32_t depth, std::size_t first_size_max,
                                             Budget& budget);

  Pages() = default;
  explicit Pages(std::vector<Page> pages);

  [[nodiscard]] std::size_t count() const { return pages_.size(); }
  [[nodiscard]] const Page& operator[](std::size_t number) const { return pages_[number]; }
  [[nodiscard]] Page& operator[](std::size_t number) { return pages_[number]; }
  [[nodiscard]] std::size_t text_size() const { return text_size_; }
  [[nodiscard]] std::size_t memory() const { return memory_; }

  // Requires replacements in ascending order that do not overlap.
  void replace(std::vector<Replacement> replacements, Budget& budget);
  // Frees the last page. What remains is no document.
  void pop_back();

 private:
  void count_in(const Page& page);
  void count_out(const Page& page);

  std::vector<Page> pages_;
  std::size_t text_size_ = 0;
  std::size_t memory_ = 0;
};

}  // namespace redraft::json
