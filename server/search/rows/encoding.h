#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/search/rows/value.h"

namespace redraft::search {

// Builds a partial result (request.h). A count is a varint, a number is a little-endian double, and a string is a count
// and bytes. A value is its Kind as one byte and its contents. An array or a row is a count and that many values.
class RowEncoder {
 public:
  void count(std::uint64_t count);
  void number(double number);
  void string(std::string_view string);
  void value(const Value& value);
  void row(const Row& row);

  [[nodiscard]] std::size_t size() const { return bytes_.size(); }
  [[nodiscard]] std::string take() { return std::move(bytes_); }

 private:
  std::string bytes_;
};

// Reads what a RowEncoder wrote, and accepts any bytes, which must outlive it. After the first malformed item, `ok` is
// false and every function returns zero or an empty result, so a caller may check once for each row.
class RowDecoder {
 public:
  explicit RowDecoder(std::string_view bytes) : rest_(bytes) {}

  [[nodiscard]] std::uint64_t count();
  // Reads the count of the items that follow, and fails if fewer bytes than items are left.
  [[nodiscard]] std::size_t item_count();
  [[nodiscard]] double number();
  [[nodiscard]] std::string_view string();
  [[nodiscard]] Value value() { return nested_value(0); }
  [[nodiscard]] Row row() { return values(0); }

  [[nodiscard]] bool ok() const { return ok_; }
  // Returns true after a failure too.
  [[nodiscard]] bool at_end() const { return rest_.empty(); }
  [[nodiscard]] std::size_t bytes_left() const { return rest_.size(); }

 private:
  std::string_view take(std::uint64_t size);
  Value nested_value(std::size_t depth);
  Row values(std::size_t depth);
  void reject();

  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace redraft::search
