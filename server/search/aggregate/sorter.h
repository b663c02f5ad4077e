#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "server/search/aggregate/arena.h"
#include "server/search/aggregate/budget.h"

namespace redraft::search::aggregate {

// Sorts records by the bytes of their keys, with little work in each call: `add` sorts short runs, and `next` merges
// them. Records with equal keys come in no particular order.
class Sorter {
 public:
  struct Record {
    std::string_view key;
    std::string_view payload;
  };

  explicit Sorter(Budget& budget) : budget_(&budget), arena_(budget) {}

  // Neither function may be called between `next` and `clear`. The bytes of a borrowed record must last until `clear`.
  void add(Record record) { add_borrowed({arena_.copy(record.key), arena_.copy(record.payload)}); }
  void add_borrowed(Record record);

  // Returns the next record in ascending order. Its bytes are valid until `clear`.
  [[nodiscard]] std::optional<Record> next();
  // Returns the number of records that were added.
  [[nodiscard]] std::size_t size() const { return size_; }
  void clear();

 private:
  using Run = std::vector<Record>;  // in descending order, and never empty

  void close_run();

  Budget* budget_;
  Arena arena_;
  Run open_;
  std::size_t open_key_bytes_ = 0;
  std::vector<Run> runs_;  // a heap with the smallest last record on top
  std::size_t size_ = 0;
};

}  // namespace redraft::search::aggregate
