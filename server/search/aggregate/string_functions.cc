#include <algorithm>
#include <array>
#include <bitset>
#include <cmath>
#include <cstring>
#include <optional>

#include "server/search/aggregate/functions.h"

namespace redraft::search::aggregate {
namespace {

bool all_strings(Operands operands) {
  return std::ranges::all_of(operands, &Value::is_string);
}

Value lower_case(Operands operands, Budget&) {
  return all_strings(operands) ? Value(ascii_lowercase(operands[0].string())) : Value(nullptr);
}

Value upper_case(Operands operands, Budget&) {
  if (!all_strings(operands)) return Value(nullptr);
  std::string upper = operands[0].string();
  for (char& c : upper) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  return Value(std::move(upper));
}

Value string_length(Operands operands, Budget&) {
  return all_strings(operands) ? Value(static_cast<double>(operands[0].string().size())) : Value();
}

Value starts_with(Operands operands, Budget&) {
  return all_strings(operands) ? Value(operands[0].string().starts_with(operands[1].string()) ? 1.0 : 0.0) : Value();
}

// Unlike std::string_view::find, memmem takes linear time.
template <bool kMayOverlap>
Value count_occurrences(Operands operands, Budget& budget) {
  if (!all_strings(operands)) return {};
  std::string_view rest = operands[0].string();
  const std::string_view needle = operands[1].string();
  if (needle.empty()) return Value(static_cast<double>(rest.size() + 1));
  double count = 0;
  while (const void* found = memmem(rest.data(), rest.size(), needle.data(), needle.size())) {
    if (!budget.charge_row(1, kMayOverlap ? needle.size() : 0)) return {};
    const auto position = static_cast<std::size_t>(static_cast<const char*>(found) - rest.data());
    rest.remove_prefix(position + (kMayOverlap ? 1 : needle.size()));
    ++count;
  }
  return Value(count);
}

// A negative offset counts from the end, and gives an empty string if it lies before the start. A negative count leaves
// out that many bytes at the end.
Value substring(Operands operands, Budget&) {
  if (!operands[0].is_string() || !operands[1].is_number() || !operands[2].is_number()) return {};
  const double offset = std::trunc(operands[1].number());
  const double count = std::trunc(operands[2].number());
  if (std::isnan(offset) || std::isnan(count)) return {};
  const std::string& text = operands[0].string();
  const auto size = static_cast<double>(text.size());
  const double begin = std::fabs(offset) > size ? size : offset < 0 ? size + offset : offset;
  const double length = std::clamp(count < 0 ? size - begin + count : count, 0.0, size);
  return Value(text.substr(static_cast<std::size_t>(begin), static_cast<std::size_t>(length)));
}

// Strings may spell the numbers, an offset before the start means the start, and any negative count means the rest of
// the text.
Value legacy_substring(Operands operands, Budget& budget) {
  const std::optional<double> offset = operands[1].to_number();
  const std::optional<double> count = operands[2].to_number();
  if (!operands[0].is_string() || !offset || !count) return {};
  const double begin = std::max(*offset, -static_cast<double>(operands[0].string().size()));
  return substring(std::array{operands[0], Value(begin), Value(*count < 0 ? HUGE_VAL : *count)}, budget);
}

// An array adds no text.
void append_text(std::string& out, const Value& value) {
  if (value.is_string()) out.append(value.string());
  if (value.is_number()) out.append(format_number(value.number()));
  if (!value.has_content()) out.append("(null)");
}

Value to_text(Operands operands, Budget&) {
  std::string text;
  if (!operands[0].is_null()) append_text(text, operands[0]);
  return Value(std::move(text));
}

// Refuses a pattern with a conversion other than %s and %%, or with more conversions than operands.
Value format_text(Operands operands, Budget& budget) {
  if (!operands[0].is_string()) return {};
  const std::string& pattern = operands[0].string();
  std::string text;
  std::size_t next = 1;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] != '%' || pattern[++i] == '%') {
      text.push_back(pattern[i]);
    } else if (pattern[i] == 's' && next < operands.size()) {
      append_text(text, operands[next++]);
    } else {
      return {};
    }
    if (text.size() > kStringBytesMax) {
      budget.fail_above("ERR The result of format() is longer than ", kStringBytesMax);
      return {};
    }
  }
  return Value(std::move(text));
}

std::bitset<256> byte_set(std::string_view bytes) {
  std::bitset<256> set;
  for (const char c : bytes) set.set(static_cast<unsigned char>(c));
  return set;
}

// Empty items are left out.
Value split_text(Operands operands, Budget& budget) {
  if (!all_strings(operands)) return {};
  const std::string_view text = operands[0].string();
  const std::bitset<256> separators = byte_set(operands.size() > 1 ? std::string_view(operands[1].string()) : ",");
  const std::bitset<256> stripped = byte_set(operands.size() > 2 ? std::string_view(operands[2].string()) : " ");
  Value::Array items;
  std::size_t begin = 0;
  for (std::size_t end = 0; end <= text.size(); ++end) {
    if (end < text.size() && !separators[static_cast<unsigned char>(text[end])]) continue;
    std::string_view item = text.substr(begin, end - begin);
    begin = end + 1;
    while (!item.empty() && stripped[static_cast<unsigned char>(item.front())]) item.remove_prefix(1);
    while (!item.empty() && stripped[static_cast<unsigned char>(item.back())]) item.remove_suffix(1);
    if (!budget.charge_row(1)) return {};
    if (!item.empty()) items.emplace_back(item);
  }
  return Value(std::move(items));
}

constexpr auto kStringFunctions = std::to_array<Function>({
    {"contains", 2, 2, count_occurrences<true>, count_occurrences<false>},
    {"format", 1, SIZE_MAX, format_text},
    {"lower", 1, 1, lower_case},
    {"split", 1, 3, split_text},
    {"startswith", 2, 2, starts_with},
    {"strlen", 1, 1, string_length},
    {"substr", 3, 3, substring, legacy_substring},
    {"to_str", 1, 1, to_text},
    {"upper", 1, 1, upper_case},
});

}  // namespace

std::span<const Function> string_functions() {
  return kStringFunctions;
}

}  // namespace redraft::search::aggregate
