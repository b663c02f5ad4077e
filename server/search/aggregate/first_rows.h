#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "server/search/aggregate/budget.h"
#include "server/search/aggregate/partial_result.h"

namespace redraft::search::aggregate {

// Keeps the rows with the lowest sort keys, which must be distinct. Rows can be withdrawn, so it keeps some more than
// are needed. It always has every current row whose key is below the lowest key that it has discarded.
class FirstRows {
 public:
  FirstRows(std::size_t needed, std::size_t spare, Budget& budget) : needed_(needed), spare_(spare), budget_(budget) {}
  ~FirstRows() { budget_.release(held_); }
  FirstRows(const FirstRows&) = delete;
  FirstRows& operator=(const FirstRows&) = delete;

  [[nodiscard]] bool wants(const std::string& sort_key) const { return !discarded_ || sort_key < *discarded_; }
  // Requires `wants(sort_key)`.
  void add(DocumentId id, std::string sort_key, std::string row);
  void remove(DocumentId id);

  // Returns false if so many rows were withdrawn that a discarded row is needed. The scan must then start again.
  [[nodiscard]] bool is_complete() const { return !discarded_ || rows_.size() >= needed_; }
  [[nodiscard]] std::size_t spare() const { return spare_; }
  void write(PartialWriter& writer) const;

 private:
  struct Entry {
    DocumentId id;
    std::string row;
  };
  using Rows = std::map<std::string, Entry>;

  [[nodiscard]] static std::size_t bytes_of(Rows::const_iterator entry);

  std::size_t needed_;
  std::size_t spare_;
  Budget& budget_;
  Rows rows_;
  std::map<DocumentId, Rows::iterator> by_id_;
  std::optional<std::string> discarded_;
  std::size_t held_ = 0;
};

}  // namespace redraft::search::aggregate
