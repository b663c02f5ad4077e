#include "server/search/aggregate/functions.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <compare>
#include <limits>
#include <numbers>
#include <optional>

#include "resp/number.h"

namespace redraft::search::aggregate {
namespace {

constexpr double kNotANumber = std::numeric_limits<double>::quiet_NaN();

Value truth(bool fact) {
  return Value(fact ? 1.0 : 0.0);
}

template <double (*kOperation)(double)>
Value of_number(Operands operands, Budget&) {
  const std::optional<double> x = operands[0].to_number();
  return x ? Value(kOperation(*x)) : Value();
}

template <double (*kOperation)(double)>
Value of_number_or_nan(Operands operands, Budget&) {
  return Value(kOperation(operands[0].to_number().value_or(kNotANumber)));
}

template <double (*kOperation)(double, double)>
Value of_numbers(Operands operands, Budget&) {
  const std::optional<double> x = operands[0].to_number();
  const std::optional<double> y = operands[1].to_number();
  return x && y ? Value(kOperation(*x, *y)) : Value();
}

// clang-format off
double negated(double x) { return -x; }
double absolute(double x) { return std::fabs(x); }
double rounded_up(double x) { return std::ceil(x); }
double rounded_down(double x) { return std::floor(x); }
double exponential(double x) { return std::exp(x); }
double natural_logarithm(double x) { return std::log(x); }
double binary_logarithm(double x) { return std::log2(x); }
double square_root(double x) { return std::sqrt(x); }
double plus(double x, double y) { return x + y; }
double minus(double x, double y) { return x - y; }
double product(double x, double y) { return x * y; }
double quotient(double x, double y) { return x / y; }
double modulo(double x, double y) { return std::fmod(x, y); }
double power(double x, double y) { return std::pow(x, y); }
// clang-format on

// Returns nothing for a number and a value that spells none. As in Redis, null is below all other values, NaN equals
// every number, arrays compare by their first items, and an array is like an empty string beside a string.
std::optional<int> order_of(const Value& left, const Value& right) {
  if (!left.has_content() || !right.has_content()) return compare(left, right);
  if (left.is_number() || right.is_number()) {
    const std::optional<double> x = left.to_number();
    const std::optional<double> y = right.to_number();
    if (!x || !y) return std::nullopt;
    return static_cast<int>(*x > *y) - static_cast<int>(*x < *y);
  }
  if (left.kind() != right.kind()) return left.is_array() ? compare(Value(""), right) : compare(left, Value(""));
  if (left.is_string() || left.array().empty() || right.array().empty()) return compare(left, right);
  return order_of(left.array().front(), right.array().front());
}

template <bool kLess, bool kEqual, bool kGreater>
Value comparison(Operands operands, Budget&) {
  const std::optional<int> order = order_of(operands[0], operands[1]);
  if (!order) return kLess == kGreater ? truth(kLess) : Value();
  return truth(*order < 0 ? kLess : *order == 0 ? kEqual : kGreater);
}

// Values of different kinds are unordered, unless one is a number and the other spells one. A missing value on the
// left does not satisfy `!=`, so that `@a != ""` fails for a key without `a`.
template <bool kLess, bool kEqual, bool kGreater>
Value legacy_comparison(Operands operands, Budget&) {
  const Value& left = operands[0];
  const Value& right = operands[1];
  std::partial_ordering order = std::partial_ordering::unordered;
  if (left.is_number() || right.is_number()) {
    order = left.to_number().value_or(kNotANumber) <=> right.to_number().value_or(kNotANumber);
  } else if (left.kind() == right.kind()) {
    order = compare(left, right) <=> 0;
  }
  if (order == std::partial_ordering::unordered) return truth(kLess && kGreater && !left.is_missing());
  return truth(std::is_lt(order) ? kLess : std::is_eq(order) ? kEqual : kGreater);
}

template <bool kLess, bool kEqual, bool kGreater>
constexpr Function comparison_operator(std::string_view symbol) {
  return {symbol, 2, 2, comparison<kLess, kEqual, kGreater>, legacy_comparison<kLess, kEqual, kGreater>};
}

struct Radians {
  double longitude = 0;
  double latitude = 0;
};

// Takes a point off the front of `operands`: two numbers, or a string "longitude,latitude". Returns nothing for a
// string of another form, and NaN for any other unsuitable operand.
std::optional<Radians> take_point(Operands& operands, bool is_pair) {
  constexpr double kRadiansPerDegree = std::numbers::pi / 180;
  const Operands taken = operands.first(is_pair ? 2 : 1);
  operands = operands.subspan(taken.size());
  std::optional<double> longitude;
  std::optional<double> latitude;
  if (is_pair) {
    longitude = taken[0].to_number();
    latitude = taken[1].to_number();
  } else if (taken[0].is_string()) {
    const std::string_view text = taken[0].string();
    const std::size_t end = text.find_first_of(", ");
    const std::size_t second = text.find_first_not_of(", ", end);
    if (second == std::string_view::npos) return std::nullopt;
    longitude = resp::parse_double(text.substr(0, end));
    latitude = resp::parse_double(text.substr(second));
    if (!longitude || !latitude) return std::nullopt;
  }
  return Radians{longitude.value_or(kNotANumber) * kRadiansPerDegree,
                 latitude.value_or(kNotANumber) * kRadiansPerDegree};
}

// Returns meters, rounded to centimeters, by the haversine formula on the sphere of GEODIST.
Value geo_distance(Operands operands, Budget& budget) {
  constexpr double kEarthRadiusMeters = 6372797.560856;
  const bool begins_with_pair = operands.size() == 4 || (operands.size() == 3 && operands[0].to_number());
  const std::optional<Radians> from = take_point(operands, begins_with_pair);
  const std::optional<Radians> to = take_point(operands, operands.size() == 2);
  if (!from || !to) return {};
  budget.charge_row(4);
  const double north = std::sin((to->latitude - from->latitude) / 2);
  const double east = std::sin((to->longitude - from->longitude) / 2);
  const double haversine = north * north + std::cos(from->latitude) * std::cos(to->latitude) * east * east;
  return Value(std::round(2 * kEarthRadiusMeters * std::asin(std::sqrt(std::min(haversine, 1.0))) * 100) / 100);
}

constexpr auto kBasicFunctions = std::to_array<Function>({
    {"+", 2, 2, of_numbers<plus>},
    {"-", 2, 2, of_numbers<minus>},
    {"*", 2, 2, of_numbers<product>},
    {"/", 2, 2, of_numbers<quotient>},
    {"%", 2, 2, of_numbers<modulo>},
    {"^", 2, 2, of_numbers<power>},
    {"u-", 1, 1, of_number<negated>},
    comparison_operator<false, true, false>("=="),
    comparison_operator<true, false, true>("!="),
    comparison_operator<true, false, false>("<"),
    comparison_operator<true, true, false>("<="),
    comparison_operator<false, false, true>(">"),
    comparison_operator<false, true, true>(">="),
    {"&&", 2, 2, [](Operands x, Budget&) { return truth(is_true(x[0]) && is_true(x[1])); }},
    {"||", 2, 2, [](Operands x, Budget&) { return truth(is_true(x[0]) || is_true(x[1])); }},
    {"!", 1, 1, [](Operands x, Budget&) { return truth(!is_true(x[0])); }},
    {"abs", 1, 1, of_number_or_nan<absolute>, of_number<absolute>},
    {"ceil", 1, 1, of_number_or_nan<rounded_up>, of_number<rounded_up>},
    {"floor", 1, 1, of_number_or_nan<rounded_down>, of_number<rounded_down>},
    {"exp", 1, 1, of_number_or_nan<exponential>},
    {"log", 1, 1, of_number_or_nan<natural_logarithm>},
    {"log2", 1, 1, of_number_or_nan<binary_logarithm>},
    {"sqrt", 1, 1, of_number_or_nan<square_root>, of_number<square_root>},
    {"case", 3, 3, [](Operands x, Budget&) { return is_true(x[0]) ? x[1] : x[2]; }},
    {"exists", 1, 1, [](Operands x, Budget&) { return truth(!x[0].is_missing()); }},
    {"to_number", 1, 1, [](Operands x, Budget&) { return x[0].to_number() ? Value(*x[0].to_number()) : Value(); }},
    {"geodistance", 2, 4, geo_distance},
});

}  // namespace

const Function* find_function(std::string_view name) {
  for (const auto family : {std::span<const Function>(kBasicFunctions), string_functions(), time_functions()}) {
    const auto found = std::ranges::find(family, name, &Function::name);
    if (found != family.end()) return &*found;
  }
  return nullptr;
}

bool is_true(const Value& value) {
  if (value.is_number()) return value.number() != 0;
  if (value.is_string()) return !value.string().empty();
  return value.is_array() && !value.array().empty();
}

}  // namespace redraft::search::aggregate
