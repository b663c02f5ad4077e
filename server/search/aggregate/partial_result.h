#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "server/search/aggregate/budget.h"
#include "server/search/aggregate/sorter.h"
#include "server/search/rows/encoding.h"
#include "server/search/scan/matcher.h"

// The partial result of an aggregation, in the terms of rows/encoding.h:
//
//   rows      each with a count (the document id), a string (the sort key) and a string (the encoded row)
//   removals  each with two counts: a document id, and the size of the rows when that document was withdrawn
//   footer    two little-endian 64-bit numbers: the size of the rows, and the number of rows before any LIMIT
//
// A scan only appends, so withdrawing a row costs O(1). The reader skips the rows that precede their id's removal.
namespace redraft::search::aggregate {

class PartialWriter {
 public:
  void add(DocumentId id, std::string_view sort_key, std::string_view row);
  void remove(DocumentId id);
  [[nodiscard]] std::size_t size() const { return rows_.size() + removals_.size(); }
  [[nodiscard]] std::string take(std::uint64_t total);

 private:
  void grow_gradually(std::size_t appended);

  std::string rows_;
  std::string larger_;  // a prefix of rows_ in the buffer that will replace it
  RowEncoder removals_;
};

inline constexpr std::string_view kMalformedResult = "ERR A shard sent a malformed result for the aggregation";

// Accepts any bytes, which must outlive the reader and the sorter. Malformed bytes make the budget fail.
class PartialReader {
 public:
  PartialReader(std::string_view bytes, Budget& budget);

  // Reads one item, and adds it to `rows` if it is a row that was not withdrawn. Returns false at the end.
  bool read_into(Sorter& rows);
  [[nodiscard]] std::uint64_t total() const { return total_; }

 private:
  Budget& budget_;
  RowDecoder rows_{std::string_view()};
  RowDecoder removals_{std::string_view()};
  std::uint64_t rows_size_ = 0;
  std::uint64_t total_ = 0;
  std::map<DocumentId, std::uint64_t> removed_;  // the offset of each id's last removal
};

}  // namespace redraft::search::aggregate
