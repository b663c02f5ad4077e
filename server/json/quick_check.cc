#include "server/json/quick_check.h"

#include <algorithm>
#include <array>

#include "server/json/characters.h"
#include "server/json/value.h"

// The check runs on a copy of the text that is followed by zero bytes. No token continues with a zero byte, so nothing
// needs to test for the end. Each `check_` function returns the position after a token, or null.

namespace redraft::json {
namespace {

constexpr std::size_t kCheckedMax = 4096;
constexpr std::size_t kPadding = 64;

// Steps over an escape or a character outside ASCII.
[[gnu::noinline]] const char* check_special(const char* at) {
  if (*at == '\\') return is_canonical_escape(at[1]) ? at + 2 : nullptr;
  const char* const begin = at;
  while (const std::size_t length = utf8_length(at, at + kPadding)) at += length;
  return at == begin ? nullptr : at;
}

// Finds the ends of strings from a bitmap of the bytes that are not plain, 64 at a time. The next end then does not
// wait for a load from the position that the previous one gave.
class Strings {
 public:
  explicit Strings(const char* text) : block_(text) { load(); }

  // Requires that all bytes since the previous string were plain.
  [[gnu::always_inline]] const char* check() {
    next();  // the opening quote
    const char* at = next();
    while (*at != '"') [[unlikely]] {
      const char* const after = check_special(at);
      if (after == nullptr) return nullptr;
      while (at < after) at = next();
    }
    return at + 1;
  }

 private:
  [[gnu::always_inline]] void load() {
    bits_ = special_bits(block_) | special_bits(block_ + 16) << 16 | special_bits(block_ + 32) << 32 |
            special_bits(block_ + 48) << 48;
  }
  [[gnu::always_inline]] const char* next() {
    while (bits_ == 0) [[unlikely]] {
      block_ += 64;
      load();
    }
    const char* const at = block_ + std::countr_zero(bits_);
    bits_ &= bits_ - 1;
    return at;
  }

  const char* block_;
  std::uint64_t bits_ = 0;
};

[[gnu::always_inline]] inline const char* check_number(const char* at) {
  const bool negative = *at == '-';
  const char* const whole = at += negative ? 1 : 0;
  if (!is_digit(*at)) return nullptr;
  if (*at++ != '0') {
    while (is_digit(*at)) ++at;
  }
  if (*at != '.') return at - whole > 18 || (negative && *whole == '0') ? nullptr : at;
  const char* const point = at++;
  while (is_digit(*at)) ++at;
  return at != point + 1 && is_short_decimal(whole, point, at) ? at : nullptr;
}

const char* check_word(const char* at) {
  if (std::memcmp(at, "true", 4) == 0 || std::memcmp(at, "null", 4) == 0) return at + 4;
  return std::memcmp(at, "false", 5) == 0 ? at + 5 : nullptr;
}

// The hashes of the names of all objects. A member takes at least 5 bytes, so the table never fills up.
class NameHashes {
 public:
  // Returns false if the object may have that name already.
  [[gnu::always_inline]] bool add(std::uint64_t object, const char* name, std::size_t size) {
    static_assert(std::endian::native == std::endian::little);
    std::uint64_t word = load(name);
    word = size < 8 ? word << (56 - 8 * size) << 8 : word + std::rotl(load(name + size - 8), 29) + size;
    const std::uint64_t hash = (std::rotl(word, 32) + object) * 0x9e3779b97f4a7c15u;
    const auto tag = static_cast<std::uint16_t>(hash >> 38 | 1);
    std::size_t slot = hash >> 54;
    for (; tags_[slot] != 0; slot = (slot + 1) % tags_.size()) [[unlikely]] {
      if (tags_[slot] == tag) return false;
    }
    tags_[slot] = tag;
    return true;
  }

 private:
  static std::uint64_t load(const char* at) {
    std::uint64_t word = 0;
    std::memcpy(&word, at, sizeof word);
    return word;
  }

  std::array<std::uint16_t, 1024> tags_{};
};

}  // namespace

std::optional<std::size_t> quick_check(std::string_view text) {
  if (text.empty() || text.size() > kCheckedMax || (text.front() != '{' && text.front() != '[')) return std::nullopt;
  alignas(64) char copy[kCheckedMax + kPadding];
  std::memcpy(copy, text.data(), text.size());
  std::memset(copy + text.size(), 0, kPadding);
  Strings strings(copy);
  NameHashes names;
  std::uint64_t outer[kDepthMax];  // `object` of the enclosing containers
  std::size_t depth = 0;
  std::size_t depth_max = 0;
  std::uint64_t object = 0;  // the offset after the opening brace, or 0 in an array
  for (const char* at = copy;; ++at) {
    if (object != 0) {
      const char* const quote = at;
      if (*at != '"' || (at = strings.check()) == nullptr || *at != ':' ||
          !names.add(object, quote + 1, static_cast<std::size_t>(at - quote - 2))) [[unlikely]] {
        return std::nullopt;
      }
      ++at;
    }
    if (*at == '"') {
      at = strings.check();
    } else if (*at <= '9') {
      at = check_number(at);
    } else if (*at != '{' && *at != '[') {
      at = check_word(at);
    } else {
      if (depth == kDepthMax) return std::nullopt;
      outer[depth++] = object;
      depth_max = std::max(depth_max, depth);
      object = *at == '{' ? static_cast<std::uint64_t>(at + 1 - copy) : 0;
      if (at[1] != *at + 2) continue;  // in ASCII, each closing bracket comes 2 after its opening one
      ++at;
    }
    if (at == nullptr) return std::nullopt;
    for (; *at != ','; ++at) {
      if (*at != (object != 0 ? '}' : ']')) return std::nullopt;
      if (--depth == 0) return at + 1 == copy + text.size() ? std::optional(depth_max) : std::nullopt;
      object = outer[depth];
    }
  }
}

}  // namespace redraft::json
