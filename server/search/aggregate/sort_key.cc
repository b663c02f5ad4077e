#include "server/search/aggregate/sort_key.h"

#include <bit>
#include <cmath>

#include "base/little_endian.h"

namespace redraft::search::aggregate {
namespace {

constexpr char kHighestByte = '\xff';

std::uint64_t ordered_bits(double number) {
  constexpr std::uint64_t kSign = std::uint64_t{1} << 63;
  if (std::isnan(number)) return UINT64_MAX;
  if (number == 0) return kSign;  // -0 equals 0
  const auto bits = std::bit_cast<std::uint64_t>(number);
  return number < 0 ? ~bits : bits | kSign;
}

void append_ascending(std::string& key, const Value& value) {
  key.push_back(static_cast<char>(value.rank() + 1));
  if (value.is_number()) {
    append_position(key, ordered_bits(value.number()));
  } else if (value.is_string()) {
    // Two zero bytes end the string, so a zero byte inside it is followed by the highest byte.
    std::string_view rest = value.string();
    for (std::size_t zero = rest.find('\0'); zero != std::string_view::npos; zero = rest.find('\0')) {
      key.append(rest.substr(0, zero + 1)).push_back(kHighestByte);
      rest.remove_prefix(zero + 1);
    }
    key.append(rest).append(2, '\0');
  } else if (value.is_array()) {
    for (const Value& item : value.array()) append_ascending(key, item);
    key.push_back('\0');
  }
}

}  // namespace

void append_sort_key(std::string& key, const Value& value, bool ascending) {
  if (value.is_missing()) return key.push_back(kHighestByte);
  const std::size_t begin = key.size();
  append_ascending(key, value);
  if (ascending) return;
  for (std::size_t i = begin; i < key.size(); ++i) key[i] = static_cast<char>(~key[i]);
}

void append_position(std::string& key, std::uint64_t position) {
  append_little(key, std::byteswap(position));
}

}  // namespace redraft::search::aggregate
