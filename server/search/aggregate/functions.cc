#include "server/search/aggregate/functions.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <compare>
#include <numbers>
#include <optional>

#include "resp/number.h"

namespace redraft::search::aggregate {
namespace {

Value truth(bool fact) {
  return Value(fact ? 1.0 : 0.0);
}

template <double (*kOperation)(double)>
Value of_number(Operands operands, Budget&) {
  const std::optional<double> x = operands[0].to_number();
  return x ? Value(kOperation(*x)) : Value();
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

// A number and a string compare as numbers if the string spells one. Other values of different kinds have no order.
std::partial_ordering order_of(const Value& left, const Value& right) {
  if (left.is_number() || right.is_number()) {
    const std::optional<double> x = left.to_number();
    const std::optional<double> y = right.to_number();
    return x && y ? *x <=> *y : std::partial_ordering::unordered;
  }
  if (left.kind() != right.kind()) return std::partial_ordering::unordered;
  return compare(left, right) <=> 0;
}

template <bool kLess, bool kEqual, bool kGreater, bool kUnordered = false>
Value comparison(Operands operands, Budget&) {
  const std::partial_ordering order = order_of(operands[0], operands[1]);
  return truth(std::is_lt(order) ? kLess : std::is_eq(order) ? kEqual : std::is_gt(order) ? kGreater : kUnordered);
}

struct Radians {
  double longitude = 0;
  double latitude = 0;
};

// Takes a point off the front of `operands`: a string "longitude,latitude", or two numbers.
std::optional<Radians> take_point(Operands& operands) {
  if (operands.empty()) return std::nullopt;
  std::optional<double> longitude = operands[0].to_number();
  std::optional<double> latitude;
  if (longitude && operands.size() >= 2) {
    latitude = operands[1].to_number();
    operands = operands.subspan(2);
  } else if (operands[0].is_string()) {
    const std::string_view text = operands[0].string();
    const std::size_t end = text.find_first_of(", ");
    const std::size_t second = text.find_first_not_of(", ", end);
    if (second == std::string_view::npos) return std::nullopt;
    longitude = resp::parse_double(text.substr(0, end));
    latitude = resp::parse_double(text.substr(second));
    operands = operands.subspan(1);
  }
  if (!longitude || !latitude || !(std::fabs(*longitude) <= 180 && std::fabs(*latitude) <= 90)) return std::nullopt;
  constexpr double kRadiansPerDegree = std::numbers::pi / 180;
  return Radians{*longitude * kRadiansPerDegree, *latitude * kRadiansPerDegree};
}

// Returns meters, rounded to centimeters, by the haversine formula on the sphere of GEODIST.
Value geo_distance(Operands operands, Budget& budget) {
  constexpr double kEarthRadiusMeters = 6372797.560856;
  const std::optional<Radians> from = take_point(operands);
  const std::optional<Radians> to = take_point(operands);
  if (!from || !to || !operands.empty()) return {};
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
    {"==", 2, 2, comparison<false, true, false>},
    {"!=", 2, 2, comparison<true, false, true, true>},
    {"<", 2, 2, comparison<true, false, false>},
    {"<=", 2, 2, comparison<true, true, false>},
    {">", 2, 2, comparison<false, false, true>},
    {">=", 2, 2, comparison<false, true, true>},
    {"&&", 2, 2, [](Operands x, Budget&) { return truth(is_true(x[0]) && is_true(x[1])); }},
    {"||", 2, 2, [](Operands x, Budget&) { return truth(is_true(x[0]) || is_true(x[1])); }},
    {"!", 1, 1, [](Operands x, Budget&) { return truth(!is_true(x[0])); }},
    {"abs", 1, 1, of_number<absolute>},
    {"ceil", 1, 1, of_number<rounded_up>},
    {"floor", 1, 1, of_number<rounded_down>},
    {"exp", 1, 1, of_number<exponential>},
    {"log", 1, 1, of_number<natural_logarithm>},
    {"log2", 1, 1, of_number<binary_logarithm>},
    {"sqrt", 1, 1, of_number<square_root>},
    {"case", 3, 3, [](Operands x, Budget&) { return is_true(x[0]) ? x[1] : x[2]; }},
    {"exists", 1, 1, [](Operands x, Budget&) { return truth(!x[0].is_null()); }},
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
