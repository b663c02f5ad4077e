#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "resp/writer.h"

namespace redraft::search {

// One cell of a search result: a number, a string of bytes, an array, or null. Copies of an array share its items.
// The default value is missing. It stands for a field that a document lacks, which a reply leaves out and an expression
// cannot use. Null is an ordinary value, such as the result of `upper(1)`.
class Value {
 public:
  enum class Kind : std::uint8_t { kMissing, kNumber, kString, kArray, kNull };  // shards exchange these numbers
  using Array = std::vector<Value>;

  // Functions on values recurse, so whoever builds an array from client data must check `depth()` against this limit.
  static constexpr std::size_t kDepthMax = 16;

  Value() = default;
  explicit Value(std::nullptr_t) : state_(nullptr) {}
  explicit Value(double number) : state_(number) {}
  explicit Value(std::string string) : state_(std::move(string)) {}
  explicit Value(std::string_view string) : state_(std::string(string)) {}
  explicit Value(const char* string) : state_(std::string(string)) {}
  explicit Value(Array items);

  [[nodiscard]] Kind kind() const { return static_cast<Kind>(state_.index()); }
  [[nodiscard]] bool is_missing() const { return kind() == Kind::kMissing; }
  [[nodiscard]] bool is_null() const { return kind() == Kind::kNull; }
  [[nodiscard]] bool has_content() const { return !is_missing() && !is_null(); }
  // Returns the place of the kind in the order of `compare`.
  [[nodiscard]] int rank() const { return is_null() ? 0 : static_cast<int>(kind()); }
  [[nodiscard]] bool is_number() const { return kind() == Kind::kNumber; }
  [[nodiscard]] bool is_string() const { return kind() == Kind::kString; }
  [[nodiscard]] bool is_array() const { return kind() == Kind::kArray; }

  // Each of these requires the matching kind.
  [[nodiscard]] double number() const { return std::get<double>(state_); }
  [[nodiscard]] const std::string& string() const { return std::get<std::string>(state_); }
  [[nodiscard]] std::string take_string() && { return std::get<std::string>(std::move(state_)); }
  [[nodiscard]] const Array& array() const;

  // Returns the number, or the number that a string spells.
  [[nodiscard]] std::optional<double> to_number() const;
  // Returns the levels of nested arrays, which is 0 for the other kinds. O(1).
  [[nodiscard]] std::size_t depth() const;
  // Returns the approximate size in memory, including this object and all items. O(1).
  [[nodiscard]] std::size_t memory() const;

 private:
  struct Items;
  std::variant<std::monostate, double, std::string, std::shared_ptr<const Items>, std::nullptr_t> state_;
};

using Row = std::vector<Value>;

[[nodiscard]] std::size_t memory_of(const Row& row);

// A total order: missing values and nulls, which are equal, then numbers by value with NaN last, strings by bytes, and
// arrays item by item. Returns a negative number, 0 or a positive number.
[[nodiscard]] int compare(const Value& left, const Value& right);
[[nodiscard]] inline bool operator==(const Value& left, const Value& right) {
  return compare(left, right) == 0;
}
// The order of SORTBY: like `compare` or its reverse, but a missing value comes last in both directions.
[[nodiscard]] int compare_for_sort(const Value& left, const Value& right, bool ascending);

// Formats a number for a search reply: an integer with all its digits, and any other number with 12 significant digits.
[[nodiscard]] std::string format_number(double number);
// Writes a null, an array, or a bulk string. Search replies hold numbers as bulk strings in RESP3 too.
void write_value(resp::Writer& reply, const Value& value);

}  // namespace redraft::search
