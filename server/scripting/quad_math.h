#pragma once

namespace redraft::scripting {

#if defined(__x86_64__)
__extension__ using Quad = __float128;
#else
using Quad = long double;
#endif

// Transcendental functions in binary128, accurate to about 100 bits. They use only operations whose results IEEE 754
// defines, so they are the same on every system. Log entries depend on them, so a change needs a new feature level.
//
// The arguments must be finite, and the exact result must be a real number between 2^-1100 and 2^1100 in magnitude.
namespace quad_math {
[[nodiscard]] Quad sin(double x);
[[nodiscard]] Quad cos(double x);
[[nodiscard]] Quad tan(double x);
[[nodiscard]] Quad asin(double x);
[[nodiscard]] Quad acos(double x);
[[nodiscard]] Quad atan(double x);
[[nodiscard]] Quad atan2(double y, double x);
[[nodiscard]] Quad sinh(double x);
[[nodiscard]] Quad cosh(double x);
[[nodiscard]] Quad tanh(double x);
[[nodiscard]] Quad exp(double x);
[[nodiscard]] Quad log(double x);
[[nodiscard]] Quad log10(double x);
// A result of at most 96 bits is exact, so that one halfway between two doubles, such as 10^23, rounds to the even one.
[[nodiscard]] Quad pow(double base, double exponent);
}  // namespace quad_math

}  // namespace redraft::scripting
