#include "server/scripting/quad_math.h"

#include <gtest/gtest.h>

#include <array>
#include <bit>
#include <cmath>
#include <cstdint>

#include "base/random.h"

namespace redraft::scripting {

// The C library is the oracle.
namespace libm {
Quad sin(Quad) __asm__("sinf128");
Quad cos(Quad) __asm__("cosf128");
Quad tan(Quad) __asm__("tanf128");
Quad asin(Quad) __asm__("asinf128");
Quad acos(Quad) __asm__("acosf128");
Quad atan(Quad) __asm__("atanf128");
Quad sinh(Quad) __asm__("sinhf128");
Quad cosh(Quad) __asm__("coshf128");
Quad tanh(Quad) __asm__("tanhf128");
Quad exp(Quad) __asm__("expf128");
Quad log(Quad) __asm__("logf128");
Quad log10(Quad) __asm__("log10f128");
Quad pow(Quad, Quad) __asm__("powf128");
Quad atan2(Quad, Quad) __asm__("atan2f128");
}  // namespace libm

namespace {

double random_argument(Random& random) {
  const double fraction = static_cast<double>(random.next() >> 11) * 0x1p-52 - 1;
  const int kind = random.below(4);
  if (kind == 0) return 1 + std::ldexp(fraction, -random.below(50));
  return std::ldexp(fraction, kind == 1 ? random.below(2090) - 1066 : random.below(16) - 5);
}

TEST(QuadMath, AgreesWithTheCLibraryAndIsTheSameOnEverySystem) {
  std::uint64_t digest = 0;
  const auto check = [&](const char* name, auto own, auto oracle, auto... arguments) {
    const Quad exact = oracle(arguments...);
    if (!std::isfinite(static_cast<double>(exact)) || static_cast<double>(exact) == 0) return;
    const Quad result = own(arguments...);
    const std::array shown{arguments...};
    EXPECT_LT(std::fabs(static_cast<double>(result / exact - 1)), 0x1p-95)
        << name << " " << std::hexfloat << shown.front() << " " << shown.back();
    for (const std::uint64_t half : std::bit_cast<std::array<std::uint64_t, 2>>(result)) digest = mix(digest ^ half);
  };
  Random random(1);
  for (int round = 0; round < 4000; ++round) {
    // No double is closer to a multiple of pi / 2 than the first.
    const double x = round == 0 ? 0x1.6ac5b262ca1ffp849 : round == 1 ? 0x1.fp1023 : random_argument(random);
    const double y = random_argument(random);
    check("sin", quad_math::sin, libm::sin, x);
    check("cos", quad_math::cos, libm::cos, x);
    check("tan", quad_math::tan, libm::tan, x);
    check("asin", quad_math::asin, libm::asin, x);
    check("acos", quad_math::acos, libm::acos, x);
    check("atan", quad_math::atan, libm::atan, x);
    check("sinh", quad_math::sinh, libm::sinh, x);
    check("cosh", quad_math::cosh, libm::cosh, x);
    check("tanh", quad_math::tanh, libm::tanh, x);
    check("exp", quad_math::exp, libm::exp, x);
    check("log", quad_math::log, libm::log, x);
    check("log10", quad_math::log10, libm::log10, x);
    if (x == 0 || y == 0) continue;
    check("atan2", quad_math::atan2, libm::atan2, y, x);
    check("pow", quad_math::pow, libm::pow, x, y);
    check("pow", quad_math::pow, libm::pow, x, std::round(y));
  }
  EXPECT_EQ(digest, 13845227644577338378u);  // entries of feature level 4 depend on every bit
}

TEST(QuadMath, APowerBetweenTwoDoublesRoundsToTheEvenOne) {
  EXPECT_EQ(static_cast<double>(quad_math::pow(10, 23)), 1e23);
  EXPECT_EQ(static_cast<double>(quad_math::pow(2, -1075)), 0);
  for (std::int64_t base = 208'065; base < 210'000; base += 2) {  // each cube has 54 bits
    const auto cube = static_cast<double>(base * base * base);
    EXPECT_EQ(static_cast<double>(quad_math::pow(static_cast<double>(-base), 3)), -cube);
    EXPECT_EQ(static_cast<double>(quad_math::pow(static_cast<double>(base * base), 1.5)), cube);
  }
}

}  // namespace
}  // namespace redraft::scripting
