#include "server/commands/arrays/doubles.h"

#include <array>
#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

#include "resp/number.h"

// Redis prints doubles with Grisu2 (Loitsch, "Printing Floating-Point Numbers Quickly and Accurately with Integers",
// 2010), which for about one number in a thousand gives other digits than the shortest ones of resp::format_double. An
// element has to keep its bytes when it moves between the servers, so this file uses Grisu2 as well.
namespace redraft::commands {
namespace {

// The number significand * 2^exponent.
struct BinaryFloat {
  std::uint64_t significand = 0;
  int exponent = 0;
};
// The number digits * 10^exponent.
struct DecimalFloat {
  std::uint64_t digits = 0;
  int exponent = 0;
};

// Every eighth power of ten. They cover the range in which Redis can print a double without an exponent.
constexpr double kPlainDoubleMin = 1e-7;
constexpr double kPlainDoubleMax = 1e25;
constexpr int kFirstCachedPower = -28;
constexpr auto kCachedPowers = std::to_array<BinaryFloat>({
    {0xfd87b5f28300ca0e, -157},
    {0xbce5086492111aeb, -130},
    {0x8cbccc096f5088cc, -103},
    {0xd1b71758e219652c, -77},
    {0x9c40000000000000, -50},
    {0xe8d4a51000000000, -24},
    {0xad78ebc5ac620000, 3},
});

std::uint64_t rounded_high_product(std::uint64_t a, std::uint64_t b) {
  return static_cast<std::uint64_t>((static_cast<__uint128_t>(a) * b + (std::uint64_t{1} << 63)) >> 64);
}

// Returns the position of a cached power whose product with a number of this exponent has an exponent in [-60, -32].
// Two powers can qualify, so the search starts where Redis's does.
std::size_t cached_power_for(int exponent) {
  const int estimate = -(exponent + 87) * 30103 / 100000;
  auto at = static_cast<std::size_t>((estimate - kFirstCachedPower) / 8);
  while (exponent + kCachedPowers[at].exponent + 64 < -60) ++at;
  while (exponent + kCachedPowers[at].exponent + 64 > -32) --at;
  return at;
}

DecimalFloat grisu2_digits(double magnitude) {
  constexpr std::uint64_t kHiddenBit = std::uint64_t{1} << 52;
  const auto bits = std::bit_cast<std::uint64_t>(magnitude);
  const std::uint64_t significand = (bits % kHiddenBit | kHiddenBit) << 11;
  const int exponent = static_cast<int>(bits >> 52) - 1075 - 11;
  const std::size_t power = cached_power_for(exponent);
  const auto scaled = [&](std::uint64_t x) { return rounded_high_product(x, kCachedPowers[power].significand); };
  const int point =
      -(exponent + kCachedPowers[power].exponent + 64);  // the scaled numbers have this many fraction bits

  // Any number between the midpoints to the neighbouring doubles identifies this double.
  const std::uint64_t upper = scaled(significand + 1024) - 1;
  const std::uint64_t lower = scaled(significand - (bits % kHiddenBit == 0 ? 512 : 1024)) + 1;
  __uint128_t width = upper - lower;
  __uint128_t excess = upper - scaled(significand);
  __uint128_t rest = upper;
  __uint128_t unit = static_cast<__uint128_t>(1'000'000'000) << point;

  // Take digits of the upper bound until the rest is within the interval.
  DecimalFloat result{0, 9 - kFirstCachedPower - 8 * static_cast<int>(power)};
  for (bool in_fraction = false;; --result.exponent) {
    result.digits = result.digits * 10 + static_cast<std::uint64_t>(rest / unit);
    rest %= unit;
    if (in_fraction ? rest < width : rest <= width) break;
    in_fraction = unit >> point == 1;
    if (in_fraction) {
      rest *= 10;
      width *= 10;
      excess *= 10;
    } else {
      unit /= 10;
    }
  }
  // Lower the last digit while that brings the result closer to the double.
  while (rest < excess && width - rest >= unit && (rest + unit < excess || excess - rest > rest + unit - excess)) {
    --result.digits;
    rest += unit;
  }
  return result;
}

// Returns Redis's text for a positive number that it does not print as a 64-bit integer, unless that has an exponent.
std::optional<std::string> plain_grisu2_text(double magnitude) {
  const DecimalFloat decimal = grisu2_digits(magnitude);
  std::string text = std::to_string(decimal.digits);
  const auto count = static_cast<int>(text.size());
  const int order = std::abs(decimal.exponent + count - 1);
  if (decimal.exponent >= 0) {
    if (order >= count + 7) return std::nullopt;
    return text.append(static_cast<std::size_t>(decimal.exponent), '0');
  }
  if (decimal.exponent <= -7 && order >= 4) return std::nullopt;
  const auto decimals = static_cast<std::size_t>(-decimal.exponent);
  if (text.size() <= decimals) text.insert(0, decimals + 1 - text.size(), '0');
  return text.insert(text.size() - decimals, 1, '.');
}

// Returns the text of a double without an exponent, or nothing if Redis prints it with one.
std::optional<std::string> plain_double_text(double value) {
  const double magnitude = std::fabs(value);
  std::optional<std::string> text;
  if (magnitude <= 0x1p62 && magnitude == std::floor(magnitude)) {
    text = std::to_string(static_cast<std::uint64_t>(magnitude));
  } else if (magnitude >= kPlainDoubleMin && magnitude <= kPlainDoubleMax) {
    text = plain_grisu2_text(magnitude);
  }
  if (!text) return std::nullopt;
  if (text->find('.') == std::string::npos) *text += ".0";
  return std::signbit(value) ? "-" + *text : *text;
}

double without_tag_bits(double value) {
  return std::bit_cast<double>(std::bit_cast<std::uint64_t>(value) & ~std::uint64_t{3});
}

}  // namespace

std::optional<double> as_array_double(std::string_view text) {
  if (text.size() > resp::kDoubleTextMax || !text.contains('.')) return std::nullopt;
  const std::optional<double> parsed = resp::parse_double(text);
  if (!parsed) return std::nullopt;
  const double stored = without_tag_bits(*parsed);
  return plain_double_text(stored) == text ? std::optional(stored) : std::nullopt;
}

std::string array_double_text(double value) {
  const double stored = without_tag_bits(value);
  if (std::optional<std::string> plain = plain_double_text(stored)) return *plain;
  std::array<char, resp::kDoubleTextMax> text{};
  return {text.data(), resp::format_double(stored, text.data())};
}

}  // namespace redraft::commands
