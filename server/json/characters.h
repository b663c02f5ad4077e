#pragma once

#if defined(__SSE2__)
#include <emmintrin.h>
#elif defined(__ARM_NEON)
#include <arm_neon.h>
#endif

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

// What parse.cc and quick_check.cc share. No other file includes this one, because intrinsics are slow to compile.

namespace redraft::json {

[[nodiscard]] inline bool is_digit(char c) {
  return static_cast<unsigned char>(c - '0') < 10;
}

[[nodiscard]] inline bool is_plain(char c) {
  return static_cast<signed char>(c) >= 0x20 && c != '"' && c != '\\';
}

// Returns a bit for each of 16 bytes that is not plain: a quote, a backslash, a control character or outside ASCII.
// Flipping bit 1 maps the quote to 0x20 and leaves the control characters below it. Bytes from 0x80 are negative.
[[nodiscard]] inline std::uint64_t special_bits(const char* at) {
#if defined(__SSE2__)
  const __m128i bytes = _mm_loadu_si128(reinterpret_cast<const __m128i*>(at));
  const __m128i low = _mm_cmpgt_epi8(_mm_set1_epi8(0x21), _mm_xor_si128(bytes, _mm_set1_epi8(2)));
  return static_cast<unsigned>(_mm_movemask_epi8(_mm_or_si128(low, _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\')))));
#elif defined(__ARM_NEON)
  const int8x16_t bytes = vld1q_s8(reinterpret_cast<const std::int8_t*>(at));
  const uint8x16_t low = vcltq_s8(veorq_s8(bytes, vdupq_n_s8(2)), vdupq_n_s8(0x21));
  const uint8x16_t weights = vreinterpretq_u8_u64(vdupq_n_u64(0x8040201008040201u));
  const uint8x16_t bits = vandq_u8(vorrq_u8(low, vceqq_s8(bytes, vdupq_n_s8('\\'))), weights);
  return std::uint64_t{vaddv_u8(vget_low_u8(bits))} | std::uint64_t{vaddv_u8(vget_high_u8(bits))} << 8;
#else
  std::uint64_t bits = 0;
  for (int i = 0; i < 16; ++i) bits |= std::uint64_t{!is_plain(at[i])} << i;
  return bits;
#endif
}

// Returns the length of the UTF-8 sequence that begins with a byte outside ASCII, or 0 if it is malformed.
[[nodiscard]] inline std::size_t utf8_length(const char* at, const char* end) {
  const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(at[i]); };
  const unsigned lead = byte(0);
  const std::size_t length = lead < 0xc2 || lead > 0xf4 ? 0 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  if (length == 0 || static_cast<std::size_t>(end - at) < length) return 0;
  const unsigned low = lead == 0xe0 ? 0xa0 : lead == 0xf0 ? 0x90 : 0x80;
  const unsigned high = lead == 0xed ? 0x9f : lead == 0xf4 ? 0x8f : 0xbf;
  if (byte(1) < low || byte(1) > high) return 0;
  for (std::size_t i = 2; i < length; ++i) {
    if ((byte(i) & 0xc0) != 0x80) return 0;
  }
  return length;
}

// Returns whether the letter after a backslash is an escape that canonical text has.
[[nodiscard]] inline bool is_canonical_escape(char c) {
  return std::string_view("\"\\bfnrt").contains(c);
}

// Returns true if an unsigned decimal with a point and no exponent is certain to be canonical. A double tells all
// decimals of up to 15 digits apart, so these digits are its shortest ones.
[[nodiscard]] inline bool is_short_decimal(const char* begin, const char* point, const char* end) {
  return end - begin <= 16 && (end[-1] != '0' || end == point + 2) &&
         (*begin != '0' || !std::string_view(begin, end).starts_with("0.00000"));
}

}  // namespace redraft::json
