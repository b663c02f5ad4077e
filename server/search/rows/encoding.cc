#include "server/search/rows/encoding.h"

#include <algorithm>

#include "base/little_endian.h"
#include "base/varint.h"

namespace redraft::search {

void RowEncoder::count(std::uint64_t count) {
  char text[kVarintMax];
  bytes_.append(text, static_cast<std::size_t>(put_varint(text, count) - text));
}

void RowEncoder::number(double number) {
  append_little(bytes_, number);
}

void RowEncoder::string(std::string_view string) {
  count(string.size());
  bytes_.append(string);
}

void RowEncoder::value(const Value& value) {
  bytes_.push_back(static_cast<char>(value.kind()));
  if (value.is_number()) number(value.number());
  if (value.is_string()) string(value.string());
  if (value.is_array()) row(value.array());
}

void RowEncoder::row(const Row& row) {
  count(row.size());
  for (const Value& item : row) value(item);
}

void RowDecoder::reject() {
  ok_ = false;
  rest_ = {};
}

std::string_view RowDecoder::take(std::uint64_t size) {
  if (size > rest_.size()) {
    reject();
    return {};
  }
  const std::string_view bytes = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return bytes;
}

std::uint64_t RowDecoder::count() {
  std::uint64_t result = 0;
  if (take_varint(rest_, result)) return result;
  reject();
  return 0;
}

std::size_t RowDecoder::item_count() {
  const std::uint64_t items = count();
  if (items <= rest_.size()) return items;
  reject();
  return 0;
}

double RowDecoder::number() {
  const std::string_view bytes = take(sizeof(double));
  return ok_ ? load_little<double>(bytes.data()) : 0;
}

std::string_view RowDecoder::string() {
  return take(count());
}

Value RowDecoder::nested_value(std::size_t depth) {
  const std::string_view tag = take(1);
  if (!ok_) return {};
  const auto kind = static_cast<Value::Kind>(tag[0]);
  if (kind == Value::Kind::kNumber) return Value(number());
  if (kind == Value::Kind::kString) return Value(string());
  if (kind == Value::Kind::kArray && depth < Value::kDepthMax) return Value(values(depth + 1));
  if (kind == Value::Kind::kNull) return Value(nullptr);
  if (kind != Value::Kind::kMissing) reject();
  return {};
}

Row RowDecoder::values(std::size_t depth) {
  constexpr std::size_t kReservedMax = 1024;  // a corrupt count must not cause a large allocation
  const std::size_t items = item_count();
  Row result;
  result.reserve(std::min(items, kReservedMax));
  while (ok_ && result.size() < items) result.push_back(nested_value(depth));
  if (!ok_) result.clear();
  return result;
}

}  // namespace redraft::search
