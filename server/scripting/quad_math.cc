#include "server/scripting/quad_math.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>

namespace redraft::scripting::quad_math {
namespace {

constexpr Quad kHalfPi = Quad{0x1.921fb54442d18p+0} + (Quad{0x1.1a62633145c07p-54} + -0x1.f1976b7ed8fbcp-110);
constexpr Quad kLn2High = 0x1.62e42fefa39efp-1;  // its products with exponents are exact
constexpr Quad kLn2Low = Quad{0x1.abc9e3b39803fp-56} + 0x1.7b57a079a1934p-111;

// The digits of 2 / pi in base 2^24.
constexpr auto kTwoOverPi = std::to_array<std::uint32_t>(
    {0xa2f983, 0x6e4e44, 0x1529fc, 0x2757d1, 0xf534dd, 0xc0db62, 0x95993c, 0x439041, 0xfe5163, 0xabdebb, 0xc561b7,
     0x246e3a, 0x424dd2, 0xe00649, 0x2eea09, 0xd1921c, 0xfe1deb, 0x1cb129, 0xa73ee8, 0x8235f5, 0x2ebb44, 0x84e99c,
     0x7026b4, 0x5f7e41, 0x3991d6, 0x398353, 0x39f49c, 0x845f8b, 0xbdf928, 0x3b1ff8, 0x97ffde, 0x05980f, 0xef2f11,
     0x8b5a0a, 0x6d1f6d, 0x367ecf, 0x27cb09, 0xb74f46, 0x3f669e, 0x5fea2d, 0x7527ba, 0xc7ebe5, 0xf17b3d, 0x0739f7,
     0x8a5292, 0xea6bfb, 0x5fb11f, 0x8d5d08, 0x560330, 0x46fc7b, 0x6babf0, 0xcfbc20, 0x9af436, 0x1da9e3});

// The series multiply by these, because a division takes several times as long.
constexpr auto kReciprocals = [] {
  std::array<Quad, 48> reciprocals{};
  for (std::size_t n = 1; n < reciprocals.size(); ++n) reciprocals[n] = 1 / static_cast<Quad>(n);
  return reciprocals;
}();

Quad magnitude(Quad x) {
  return x < 0 ? -x : x;
}

Quad nearest_integer(Quad x) {
  constexpr Quad kShift = 0x1.8p112;
  return (x + kShift) - kShift;
}

// Improves the root of the nearest double with Newton's method.
Quad square_root(Quad x) {
  if (x == 0) return 0;
  Quad root = std::sqrt(static_cast<double>(x));
  for (int i = 0; i < 2; ++i) root = (root + x / root) / 2;
  return root;
}

// Returns exp(x) - 1 for |x| <= 0.35.
Quad small_expm1(Quad x) {
  Quad sum = 1;
  for (std::size_t n = 25; n >= 2; --n) sum = 1 + sum * x * kReciprocals[n];
  return sum * x;
}

Quad exponential(Quad x) {
  const Quad doublings = nearest_integer(x / kLn2High);
  const Quad rest = (x - doublings * kLn2High) - doublings * kLn2Low;
  const int power = static_cast<int>(doublings);
  return (1 + small_expm1(rest)) * std::ldexp(1.0, power / 2) * std::ldexp(1.0, power - power / 2);
}

Quad exponential_minus_one(Quad x) {
  return magnitude(x) <= 0.35 ? small_expm1(x) : exponential(x) - 1;
}

// Returns atanh(x) if `square` is x * x, and atan(x) if it is -x * x. Requires |x| <= 0.18.
Quad odd_series(Quad x, Quad square) {
  Quad sum = 0;
  for (std::size_t k = 23; k-- > 0;) sum = kReciprocals[2 * k + 1] + sum * square;
  return sum * x;
}

// Returns the angle of the point (x, y), which is not the origin.
Quad angle_of(Quad y, Quad x) {
  const bool is_steep = magnitude(y) > magnitude(x);
  Quad tangent = magnitude(is_steep ? x / y : y / x);
  for (int i = 0; i < 3; ++i) tangent /= 1 + square_root(1 + tangent * tangent);  // halves the angle
  Quad angle = 8 * odd_series(tangent, -tangent * tangent);
  if (is_steep) angle = kHalfPi - angle;
  if (x < 0) angle = 2 * kHalfPi - angle;
  return y < 0 ? -angle : angle;
}

struct ReducedAngle {
  unsigned quarter_turns = 0;  // only the last two bits count
  Quad rest = 0;               // at most pi / 4 in magnitude
};

// Multiplies by 2 / pi digit by digit. Each product is exact and whole turns are dropped at once, so the rest keeps its
// precision however large the angle is, and however close to a multiple of pi / 2.
ReducedAngle reduce(double angle) {
  if (std::fabs(angle) < 0.75) return {0, angle};
  int exponent = 0;
  const double integer = std::ldexp(std::frexp(angle, &exponent), 53);
  exponent -= 53;
  const int first = std::max(exponent - 2, 0) / 24;  // earlier digits add only whole turns
  ReducedAngle reduced;
  for (int i = first; i < first + 12; ++i) {
    const double digit = std::ldexp(kTwoOverPi[static_cast<std::size_t>(i)], exponent - 24 * (i + 1));
    reduced.rest += static_cast<Quad>(integer) * digit;
    const Quad quarters = nearest_integer(reduced.rest);
    reduced.rest -= quarters;
    reduced.quarter_turns += static_cast<unsigned>(static_cast<int>(quarters - 4 * nearest_integer(quarters / 4)));
  }
  reduced.rest *= kHalfPi;
  return reduced;
}

Quad sine_of(const ReducedAngle& angle, unsigned more_quarter_turns) {
  const unsigned quarter = (angle.quarter_turns + more_quarter_turns) % 4;
  const bool is_cosine = quarter % 2 == 1;
  const Quad square = angle.rest * angle.rest;
  Quad sum = 1;
  for (std::size_t n = is_cosine ? 30 : 31; n >= 2; n -= 2)
    sum = 1 - sum * square * kReciprocals[n] * kReciprocals[n - 1];
  if (!is_cosine) sum *= angle.rest;
  return quarter >= 2 ? -sum : sum;
}

Quad other_leg(Quad leg) {
  return square_root((1 - leg) * (1 + leg));
}

}  // namespace

Quad sin(double x) {
  return sine_of(reduce(x), 0);
}

Quad cos(double x) {
  return sine_of(reduce(x), 1);
}

Quad tan(double x) {
  const ReducedAngle angle = reduce(x);
  return sine_of(angle, 0) / sine_of(angle, 1);
}

Quad asin(double x) {
  return angle_of(x, other_leg(x));
}

Quad acos(double x) {
  return angle_of(other_leg(x), x);
}

Quad atan(double x) {
  return angle_of(x, 1);
}

Quad atan2(double y, double x) {
  return angle_of(y, x);
}

Quad sinh(double x) {
  const Quad grown = exponential_minus_one(std::fabs(x));
  return (grown + grown / (grown + 1)) * std::copysign(0.5, x);
}

Quad cosh(double x) {
  const Quad power = exponential(x);
  return (power + 1 / power) / 2;
}

Quad tanh(double x) {
  const Quad grown = exponential_minus_one(2 * std::min(std::fabs(x), 50.0));
  return grown / (grown + 2) * std::copysign(1.0, x);
}

Quad exp(double x) {
  return exponential(x);
}

Quad log(double x) {
  int exponent = 0;
  Quad fraction = std::frexp(x, &exponent);
  if (fraction < 0.7071) {
    fraction *= 2;
    --exponent;
  }
  const Quad ratio = (fraction - 1) / (fraction + 1);
  return exponent * kLn2High + (exponent * kLn2Low + 2 * odd_series(ratio, ratio * ratio));
}

Quad log10(double x) {
  static const Quad ln10 = log(10);
  return log(x) / ln10;
}

Quad pow(double base, double exponent) {
  const Quad power = exponential(exponent * log(std::fabs(base)));
  const Quad scaled = power * (0x1p17 + 1);
  const Quad rounded = scaled - (scaled - power);  // to 96 bits, by Veltkamp's splitting
  return base < 0 && std::fmod(exponent, 2) != 0 ? -rounded : rounded;
}

}  // namespace redraft::scripting::quad_math
