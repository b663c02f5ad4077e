#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/json/budget.h"

namespace redraft::json {

class Pages;

inline constexpr std::size_t kDepthMax = 128;                    // arrays and objects inside each other
inline constexpr std::size_t kTextMax = std::size_t{512} << 20;  // bytes of a document's canonical text

// kInteger fits std::int64_t. Every other number is kDouble.
enum class Kind : std::uint8_t { kNull, kBoolean, kInteger, kDouble, kString, kArray, kObject };

// A place in a document's text. Positions of one document are ordered as the text is.
struct Position {
  std::uint32_t page = 0;
  const char* at = nullptr;
  friend auto operator<=>(const Position&, const Position&) = default;
};

// A read-only view of one value in canonical text (see README.md). It is cheap to copy, and valid until the document
// changes. A function that takes a budget charges its work to it, but always completes. A const budget only
// provides yield points.
class Value {
 public:
  Value() : Value("null") {}
  // Views the root of a document. The text must be canonical, as `parse` and `Builder` return it.
  explicit Value(std::string_view canonical) : at_(canonical.data()), end_(at_ + canonical.size()) {}
  explicit Value(const Pages& pages);

  [[nodiscard]] Kind kind() const;
  [[nodiscard]] bool is_null() const { return *at_ == 'n'; }
  [[nodiscard]] bool is_boolean() const { return *at_ == 't' || *at_ == 'f'; }
  [[nodiscard]] bool is_number() const { return *at_ == '-' || (*at_ >= '0' && *at_ <= '9'); }
  [[nodiscard]] bool is_string() const { return *at_ == '"'; }
  [[nodiscard]] bool is_array() const { return *at_ == '['; }
  [[nodiscard]] bool is_object() const { return *at_ == '{'; }
  [[nodiscard]] bool is_container() const { return is_array() || is_object(); }

  // ---- Scalars. Each function requires a value of its kind.
  [[nodiscard]] bool boolean() const { return *at_ == 't'; }
  [[nodiscard]] std::int64_t integer() const;
  [[nodiscard]] double number() const;  // of kInteger or kDouble
  // Returns the string's bytes, which are in `scratch` if the text has escapes.
  [[nodiscard]] std::string_view string(std::string& scratch, const Budget* budget = nullptr) const;
  // Returns the JSON text of any scalar.
  [[nodiscard]] std::string_view token(const Budget* budget = nullptr) const;

  // ---- Arrays and objects. Their children are the elements or the members' values, in order.
  [[nodiscard]] bool empty() const { return at_[1] == ']' || at_[1] == '}'; }
  // Counts the children, which scans the text.
  [[nodiscard]] std::size_t size(Budget* budget = nullptr) const;
  [[nodiscard]] std::optional<Value> at(std::size_t index, Budget* budget = nullptr) const;
  // Returns an object's member. `find_escaped` takes the name as canonical text has it, without the quotes.
  [[nodiscard]] std::optional<Value> find(std::string_view name, Budget* budget = nullptr) const;
  [[nodiscard]] std::optional<Value> find_escaped(std::string_view name, Budget* budget = nullptr) const;
  // Iterate with: for (auto child = value.first(); child; child = child->next()). A scalar has no first child.
  [[nodiscard]] std::optional<Value> first(Budget* budget = nullptr) const;
  [[nodiscard]] std::optional<Value> next(Budget* budget = nullptr) const;
  // Return the name of a value that is an object's member.
  [[nodiscard]] std::string_view name(std::string& scratch, const Budget* budget = nullptr) const;
  [[nodiscard]] std::string_view escaped_name() const { return {at_ - name_size_ + 1, name_size_ - 3}; }
  // Appends the elements of an array of numbers in one pass. Returns false for any other value, or if the array has
  // more than `count_max` elements.
  [[nodiscard]] bool read_numbers(std::vector<double>& to, std::size_t count_max) const;

  // ---- Text
  void append_text(std::string& to, Budget* budget = nullptr) const;
  [[nodiscard]] std::string text() const;
  [[nodiscard]] std::size_t text_size(Budget* budget = nullptr) const;

  // ---- The value's place in its document, for edits
  [[nodiscard]] std::size_t depth() const { return depth_; }   // the number of containers around it
  [[nodiscard]] const Pages* pages() const { return pages_; }  // null if the text is in one piece
  [[nodiscard]] Position begin() const { return {page_, at_}; }
  [[nodiscard]] Position begin_with_name() const { return {page_, at_ - name_size_}; }
  [[nodiscard]] Position end(Budget* budget = nullptr) const;

 private:
  class Scanner;

  const Pages* pages_ = nullptr;
  const char* at_;
  const char* end_;  // of the page, or of the text in one piece
  std::uint32_t page_ = 0;
  std::uint32_t name_size_ = 0;  // of the `"name":` before a member; 0 for other values
  std::uint32_t depth_ = 0;
};

// Compares by content: 1 equals 1.0, and the order of members does not count. The result is meaningless if the budget
// is exhausted.
[[nodiscard]] bool equal(const Value& a, const Value& b, Budget& budget);
// Compares two numbers, exactly if both are integers.
[[nodiscard]] std::partial_ordering compare_numbers(const Value& a, const Value& b);

}  // namespace redraft::json
