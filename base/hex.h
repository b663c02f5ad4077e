#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace redraft {

inline constexpr std::string_view kHexDigits = "0123456789abcdef";

inline void append_hex(std::string& to, char byte) {
  to += kHexDigits[static_cast<unsigned char>(byte) >> 4];
  to += kHexDigits[static_cast<unsigned char>(byte) & 15];
}

// Encodes a string or byte array as two hexadecimal digits per byte.
template <class Bytes>
[[nodiscard]] std::string to_hex(const Bytes& bytes) {
  std::string digits;
  digits.reserve(2 * std::size(bytes));
  for (const auto byte : bytes) append_hex(digits, static_cast<char>(byte));
  return digits;
}

// Formats a number as 16 hexadecimal digits, as used in file names.
[[nodiscard]] inline std::string hex_number(std::uint64_t number) {
  std::string digits(16, '0');
  for (std::size_t i = digits.size(); i-- > 0; number >>= 4) digits[i] = kHexDigits[number & 15];
  return digits;
}

}  // namespace redraft
