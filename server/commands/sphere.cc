#include "server/commands/sphere.h"

#include <algorithm>
#include <cmath>
#include <limits>

namespace redraft::commands {

namespace {

// Half of pi in two pieces; the first has 33 bits, so that its products with small integers are exact.
constexpr double kHalfPiHigh = 1.57079632673412561417e+00;
constexpr double kHalfPiLow = 6.07710050650619224932e-11;
constexpr double kQuartersMax = 4.0e5;

// An angle as a count of quarter turns and a rest of at most an eighth.
struct Reduced {
  int quarter = 0;  // modulo 4
  double rest = 0;
};

Reduced reduce(double radians) {
  const double quarters = std::floor(radians / (kPi / 2) + 0.5);  // floor is exact
  const double rest = (radians - quarters * kHalfPiHigh) - quarters * kHalfPiLow;
  return {static_cast<int>(static_cast<long>(quarters) & 3), rest};
}

// Sums a Taylor series, the last term first, by sum = add_term(sum, k). Each step is monotonic in the sum, and gives 1
// within twice the `square` of the argument. So if the last three steps give the same result for both of these bounds,
// the earlier steps cannot change a bit of it.
template <class AddTerm>
double sum_series(int terms, double square, AddTerm add_term) {
  if (square < 1e-4) {
    const double sum = add_term(add_term(add_term(1 - 2 * square, 3), 2), 1);
    if (sum == add_term(add_term(add_term(1 + 2 * square, 3), 2), 1)) return sum;
  }
  double sum = 1;
  for (int k = terms; k >= 1; --k) sum = add_term(sum, k);
  return sum;
}

// For |x| <= pi/4 the terms left out are below the last bit.
double sine_series(double x) {
  const double square = x * x;
  return x * sum_series(9, square, [square](double sum, int k) { return 1 - square * sum / ((2 * k) * (2 * k + 1)); });
}

double cosine_series(double x) {
  const double square = x * x;
  return sum_series(9, square, [square](double sum, int k) { return 1 - square * sum / ((2 * k - 1) * (2 * k)); });
}

double sine_of(const Reduced& angle) {
  const double value = angle.quarter % 2 == 0 ? sine_series(angle.rest) : cosine_series(angle.rest);
  return angle.quarter >= 2 ? -value : value;
}

bool reducible(double radians) {
  return radians > -kQuartersMax && radians < kQuartersMax;
}

// For x <= 1/2: the angle is halved first, sin(a/2) = sin a / sqrt(2 (1 + cos a)), so that the series is short.
double small_arc_sine(double x) {
  const double half = x / std::sqrt(2 * (1 + std::sqrt(1 - x * x)));
  const double square = half * half;
  return 2 * half * sum_series(15, square, [square](double sum, int k) {
           return 1 + square * sum * ((2 * k - 1) * (2 * k - 1)) / ((2 * k) * (2 * k + 1));
         });
}

}  // namespace

double exact_sine(double radians) {
  if (!reducible(radians)) return std::numeric_limits<double>::quiet_NaN();
  return sine_of(reduce(radians));
}

double exact_cosine(double radians) {
  if (!reducible(radians)) return std::numeric_limits<double>::quiet_NaN();
  Reduced angle = reduce(radians);
  angle.quarter = (angle.quarter + 1) % 4;
  return sine_of(angle);
}

double exact_arc_sine(double sine) {
  if (sine >= 1) return kPi / 2;
  if (sine <= 0.5) return small_arc_sine(sine);
  return kPi / 2 - 2 * small_arc_sine(std::sqrt((1 - sine) / 2));
}

double exact_arc_tangent(double y, double x) {
  const double length = std::sqrt(x * x + y * y);
  if (length == 0) return 0;
  // The arc sine loses precision near 1, so it gets the shorter side.
  const double acute = std::fabs(y) <= std::fabs(x) ? exact_arc_sine(std::fabs(y) / length)
                                                    : kPi / 2 - exact_arc_sine(std::fabs(x) / length);
  return std::copysign(x < 0 ? kPi - acute : acute, y);
}

Position centroid(std::span<const Position> positions) {
  double x = 0;
  double y = 0;
  double z = 0;
  for (const Position& position : positions) {
    const double parallel_radius = exact_cosine(radians(position.latitude));
    x += parallel_radius * exact_cosine(radians(position.longitude));
    y += parallel_radius * exact_sine(radians(position.longitude));
    z += exact_sine(radians(position.latitude));
  }
  return {degrees(exact_arc_tangent(y, x)), degrees(exact_arc_tangent(z, std::sqrt(x * x + y * y)))};
}

double latitude_distance(double latitude, double other) {
  return kEarthRadiusMeters * std::fabs(radians(other) - radians(latitude));
}

// Uses the haversine formula with a lower bound for each function, and a margin far above the rounding errors.
bool is_surely_farther(const Position& a, const Position& b, double meters) {
  const auto sine = [](double x) { return std::max(0.0, std::fabs(x) * (1 - x * x * (1.0 / 6))); };
  const auto cosine = [](double x) {
    const double square = x * x;
    return std::max(0.0, 1 - square * (0.5 - square * (1.0 / 24 - square * (1.0 / 720))));
  };
  const double across = sine((radians(b.longitude) - radians(a.longitude)) / 2);
  const double along = sine((radians(b.latitude) - radians(a.latitude)) / 2);
  const double half_angle = (meters + 1e-3) * (1.000001 / (2 * kEarthRadiusMeters));
  return along * along + cosine(radians(a.latitude)) * cosine(radians(b.latitude)) * across * across >
         half_angle * half_angle;
}

double distance(const Position& a, const Position& b) {
  const double across = exact_sine((radians(b.longitude) - radians(a.longitude)) / 2);
  if (across == 0) return latitude_distance(a.latitude, b.latitude);
  const double latitude = radians(a.latitude);
  const double other = radians(b.latitude);
  const double along = exact_sine((other - latitude) / 2);
  const double haversine = along * along + exact_cosine(latitude) * exact_cosine(other) * across * across;
  return 2.0 * kEarthRadiusMeters * exact_arc_sine(std::sqrt(haversine));
}

}  // namespace redraft::commands
