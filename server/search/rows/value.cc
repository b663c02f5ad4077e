#include "server/search/rows/value.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "resp/number.h"

namespace redraft::search {

struct Value::Items {
  Array values;
  std::size_t depth = 0;
  std::size_t memory = 0;
};

Value::Value(Array items) {
  std::size_t deepest = 0;
  std::size_t bytes = sizeof(Items);
  for (const Value& item : items) {
    deepest = std::max(deepest, item.depth());
    bytes += item.memory();
  }
  state_.emplace<std::shared_ptr<const Items>>(std::make_shared<Items>(std::move(items), deepest + 1, bytes));
}

const Value::Array& Value::array() const {
  return std::get<std::shared_ptr<const Items>>(state_)->values;
}

std::optional<double> Value::to_number() const {
  if (is_number()) return number();
  if (is_string()) return resp::parse_double(string());
  return std::nullopt;
}

std::size_t Value::depth() const {
  return is_array() ? std::get<std::shared_ptr<const Items>>(state_)->depth : 0;
}

std::size_t Value::memory() const {
  if (is_string()) return sizeof(Value) + string().size();
  if (is_array()) return sizeof(Value) + std::get<std::shared_ptr<const Items>>(state_)->memory;
  return sizeof(Value);
}

std::size_t memory_of(const Row& row) {
  std::size_t bytes = sizeof(Row);
  for (const Value& value : row) bytes += value.memory();
  return bytes;
}

namespace {

template <class Number>
int three_way(Number left, Number right) {
  return static_cast<int>(left > right) - static_cast<int>(left < right);
}

int compare_arrays(const Value::Array& left, const Value::Array& right) {
  for (std::size_t i = 0; i < std::min(left.size(), right.size()); ++i) {
    if (const int order = compare(left[i], right[i]); order != 0) return order;
  }
  return three_way(left.size(), right.size());
}

}  // namespace

int compare(const Value& left, const Value& right) {
  if (left.rank() != right.rank()) return three_way(left.rank(), right.rank());
  if (left.is_string()) return three_way(left.string().compare(right.string()), 0);
  if (left.is_array()) return compare_arrays(left.array(), right.array());
  if (!left.has_content()) return 0;
  const bool left_is_nan = std::isnan(left.number());
  const bool right_is_nan = std::isnan(right.number());
  if (left_is_nan || right_is_nan) return three_way(left_is_nan, right_is_nan);
  return three_way(left.number(), right.number());
}

int compare_for_sort(const Value& left, const Value& right, bool ascending) {
  if (left.is_missing() || right.is_missing()) return three_way(left.is_missing(), right.is_missing());
  const int order = compare(left, right);
  return ascending ? order : -order;
}

std::string format_number(double number) {
  if (std::isnan(number)) return "nan";  // the sign of a NaN depends on the processor
  if (std::fabs(number) < 0x1p63 && number == std::trunc(number)) {
    return resp::to_text(static_cast<std::int64_t>(number));
  }
  char text[resp::kDoubleTextMax];
  return {text, std::to_chars(text, text + sizeof text, number, std::chars_format::general, 12).ptr};
}

void write_value(resp::Writer& reply, const Value& value) {
  if (value.is_string()) {
    reply.bulk(value.string());
  } else if (value.is_number()) {
    reply.bulk(format_number(value.number()));
  } else if (value.is_array()) {
    reply.array(value.array().size());
    for (const Value& item : value.array()) write_value(reply, item);
  } else {
    reply.null();
  }
}

}  // namespace redraft::search
