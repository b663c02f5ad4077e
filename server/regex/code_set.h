#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace redraft::regex {

// A set of code points, or of bytes.
class CodeSet {
 public:
  using Range = std::pair<std::uint32_t, std::uint32_t>;  // the first and the last code
  static constexpr std::uint32_t kCodeMax = 0x10ffff;

  CodeSet() = default;
  // The ranges may overlap and come in any order.
  explicit CodeSet(std::vector<Range> ranges);
  // Returns the ASCII class with a POSIX name such as "alpha", or nothing if the name is unknown.
  [[nodiscard]] static std::optional<CodeSet> named(std::string_view name);
  // `bounds` holds the first and the last byte of each range.
  [[nodiscard]] static CodeSet of_bounds(std::string_view bounds);

  [[nodiscard]] CodeSet complement() const;
  // Adds the other cases of the letters up to U+01FF, of unaccented Greek letters, and of U+0400 to U+045F.
  [[nodiscard]] CodeSet with_other_cases() const;

  [[nodiscard]] bool contains(std::uint32_t code) const {
    const Range* candidate = ranges_.data();
    std::size_t count = ranges_.size();
    for (; count > 1; count -= count / 2) {
      if (candidate[count / 2].first <= code) candidate += count / 2;
    }
    return count == 1 && candidate->first <= code && code <= candidate->second;
  }
  // The ranges are in ascending order and do not touch each other.
  [[nodiscard]] const std::vector<Range>& ranges() const { return ranges_; }

 private:
  std::vector<Range> ranges_;
};

// Removes one UTF-8 sequence from a text that is not empty, and returns its code point. A malformed sequence gives an
// arbitrary code up to kCodeMax.
inline std::uint32_t take_utf8(std::string_view& text) {
  std::uint32_t code = static_cast<unsigned char>(text.front());
  const std::size_t wanted = code < 0xc0 ? 1 : code < 0xe0 ? 2 : code < 0xf0 ? 3 : 4;
  if (wanted > 1) code &= 0x7fu >> wanted;
  std::size_t length = 1;
  for (; length < std::min(wanted, text.size()) && (text[length] & 0xc0) == 0x80; ++length) {
    code = code << 6 | (static_cast<unsigned char>(text[length]) & 0x3fu);
  }
  text.remove_prefix(length);
  return std::min(code, CodeSet::kCodeMax);
}

}  // namespace redraft::regex
