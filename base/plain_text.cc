#include "base/plain_text.h"

#include <cstddef>
#include <cstdint>

#include "base/hex.h"

namespace redraft {
namespace {

std::uint8_t byte_at(std::string_view bytes, std::size_t place) {
  return static_cast<std::uint8_t>(bytes[place]);
}

// Returns the length of the well-formed UTF-8 character at the front (Unicode, table 3-7), or 0 if there is none.
std::size_t character_size(std::string_view bytes) {
  const std::uint8_t first = byte_at(bytes, 0);
  if (first < 0x80) return 1;
  const std::size_t size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4 || bytes.size() < size) return 0;
  const std::uint8_t low = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
  const std::uint8_t high = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
  if (byte_at(bytes, 1) < low || byte_at(bytes, 1) > high) return 0;
  for (std::size_t i = 2; i < size; ++i) {
    if ((byte_at(bytes, i) & 0xc0) != 0x80) return 0;
  }
  return size;
}

}  // namespace

std::string plain_text(std::string_view bytes) {
  std::string text;
  while (!bytes.empty()) {
    const std::uint8_t first = byte_at(bytes, 0);
    const std::size_t size = first < 0x20 || first == 0x7f ? 0 : character_size(bytes);
    if (size != 0) {
      text += bytes.substr(0, size);
      bytes.remove_prefix(size);
      continue;
    }
    text += "\\x";
    append_hex(text, bytes.front());
    bytes.remove_prefix(1);
  }
  return text;
}

}  // namespace redraft
