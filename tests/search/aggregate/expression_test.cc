#include "server/search/aggregate/expression.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <ctime>

#include "base/random.h"
#include "server/search/aggregate/calendar.h"

namespace redraft::search::aggregate {
namespace {

std::string shown(const Value& value) {
  if (value.is_null()) return "null";
  if (value.is_number()) return format_number(value.number());
  if (value.is_string()) return std::string("'").append(value.string()).append("'");
  std::string text = "[";
  for (const Value& item : value.array()) text.append(shown(item));
  return text.append("]");
}

// Returns the result or the error message.
std::string evaluated(std::string_view text, const std::string& long_text = {}) {
  const std::vector<std::string_view> names = {"n", "s", "digits", "none", "a-b", "long"};
  const Row row = {Value(7.0), Value("Hello"), Value("12"), Value(), Value(1.0), Value(long_text)};
  const Result<Expression> expression = Expression::parse(text, [&](std::string_view name) -> Result<std::size_t> {
    const auto slot = static_cast<std::size_t>(std::ranges::find(names, name) - names.begin());
    if (slot == names.size()) return invalid_input("unknown");
    return slot;
  });
  if (!expression) return expression.error().message;
  Budget budget(Limits(), SIZE_MAX);
  const Value value = expression->evaluate(row, budget);
  return budget.ok() ? shown(value) : budget.error().message;
}

constexpr std::string_view kNoValue = "ERR Could not find the value of `none` in a row; test it with exists()";

void expect_results(std::initializer_list<std::pair<std::string_view, std::string_view>> cases) {
  for (const auto& [text, expected] : cases) EXPECT_EQ(evaluated(text), expected) << text;
}

std::string repeated(std::string_view text, std::size_t times) {
  std::string result;
  while (times-- > 0) result.append(text);
  return result;
}

TEST(Expression, Operators) {
  expect_results({
      {"1 + 2 * 3", "7"},
      {"@n-1-2", "4"},
      {"2 ^ 3 ^ 2", "512"},
      {"-2 ^ 2", "4"},
      {"-@n ^ 2", "-49"},
      {"2 ^ -1 * +4", "2"},
      {"@n % 4 / .2e1", "1.5"},
      {"1 / 0 == inf", "1"},
      {"0 / 0", "nan"},
      {"@digits * 2 + @a\\-b", "25"},
      {"@s * 2", "ERR Could not convert a value to a number for `*`"},
      {"@none + 1", kNoValue},
      {"@none", kNoValue},
      {"exists(@none + 1)", kNoValue},
      {"1 && @none != 0", kNoValue},
      {"(0 && @none) + (1 || @s * 2) + case(0, @none, 2)", "3"},
      {"(0 && @none) + @s * 2", "ERR Could not convert a value to a number for `*`"},
      {"@s == 'Hello' && @n < 20", "1"},
      {"@digits > 9", "1"},
      {"@digits > '9'", "0"},
      {"@s == 0", "0"},
      {"@s < 0", "ERR Could not convert a value to a number for `<`"},
      {"upper(1) == NULL && NULL != 0 && NULL < -1 && exists(NULL)", "1"},
      {"(!'') + (!@s) + (!NULL)", "2"},
      {"!@n == 1", "1"},
      {R"("a\"b'\\\d")", R"('a"b'\\d')"},
      {"case(exists(@none), 1, case(@n > 5, 'big', 'small'))", "'big'"},
  });
}

TEST(Expression, NumericAndStringFunctions) {
  expect_results({
      {"abs(-3) + CEIL(1.2) + floor(-1.2) + sqrt(16) + log2(8)", "10"},
      {"log(exp(2))", "2"},
      {"sqrt(@s)", "nan"},
      {"upper(@s)", "'HELLO'"},
      {"lower(@s)", "'hello'"},
      {"lower(@n)", "null"},
      {"startswith(@s, 'He') + startswith('He', @s)", "1"},
      {"contains('banana', 'ana')", "2"},
      {"contains(@s, '')", "6"},
      {"strlen(@s)", "5"},
      {"substr(@s, 1, 3)", "'ell'"},
      {"substr(@s, -2, -1)", "'l'"},
      {"substr(@s, -5, inf)", "'Hello'"},
      {"substr(@s, -inf, inf)", "''"},
      {"substr(@s, 9, 1)", "''"},
      {"substr(@s, 0/0, 1)", "ERR Invalid argument for the function `substr`"},
      {"format('%s is %s%%, %s %s', @s, 1.5, upper(1), split('a,b'))", "'Hello is 1.5%, (null) '"},
      {"format('%s')", "ERR Invalid argument for the function `format`"},
      {"format('%d', 1)", "ERR Invalid argument for the function `format`"},
      {"format('%', 1)", "ERR Invalid argument for the function `format`"},
      {"split(' a, b ,,c')", "['a''b''c']"},
      {"split('xa-b|cx', '-|', 'x')", "['a''b''c']"},
      {"to_str(@n)", "'7'"},
      {"to_number(@digits)", "12"},
  });
}

TEST(Expression, TimeAndGeoFunctions) {
  expect_results({
      {"timefmt(1709210096)", "'2024-02-29T12:34:56Z'"},
      {"timefmt(-1.5, '%F %T')", "'1969-12-31 23:59:59'"},
      {"timefmt(0, '%Q %Y %')", "'%Q 1970 %'"},
      {"year(-1)", "null"},
      {"timefmt(1e300)", "null"},
      {"parsetime('2024-02-29T12:34:56Z')", "1709210096"},
      {"parsetime('2024-02-29 14:04:56 +01:30', '%F %T %z')", "1709215496"},
      {"parsetime('feb 2024', '%b %Y')", "1706659200"},
      {"parsetime('2024-13-01', '%F')", "null"},
      {"minute(1709210096)", "1709210040"},
      {"hour(1709210096)", "1709208000"},
      {"day(1709210096)", "1709164800"},
      {"month(1709210096)", "1706745600"},
      {"format('%s %s %s', year(1709210096), monthofyear(1709210096), dayofmonth(1709210096))", "'2024 1 29'"},
      {"format('%s %s', dayofweek(1709210096), dayofyear(1709210096))", "'4 59'"},
      {"geodistance('13.361389,38.115556', '15.087269 37.502669')", "166274.26"},
      {"geodistance(13.361389, 38.115556, '15.087269, 37.502669')", "166274.26"},
      {"geodistance('0,0', 180, 0)", "20020734"},
      {"geodistance(0, 0, 0, 0)", "0"},
      {"geodistance(0, @s, 0, 0)", "nan"},
      {"geodistance('0,0', '0,0', 1)", "nan"},
      {"geodistance(@s, '0,0')", "ERR Invalid argument for the function `geodistance`"},
  });
}

TEST(Expression, Errors) {
  expect_results({
      {"", "ERR Syntax error at offset 0 of the expression ``"},
      {"1 +", "ERR Syntax error at offset 3 of the expression `1 +`"},
      {"(1", "ERR Syntax error at offset 2 of the expression `(1`"},
      {"1 = 1", "ERR Syntax error at offset 2 of the expression `1 = 1`"},
      {"'a\\'", "ERR Syntax error at offset 4 of the expression `'a\\'`"},
      {"abs(1,)", "ERR Syntax error at offset 6 of the expression `abs(1,)`"},
      {"@other", "unknown"},
      {"n", "ERR Unknown symbol `n`; a property begins with @"},
      {"sin(1)", "ERR Unknown function name `sin`"},
      {"abs()", "ERR Wrong number of arguments for the function `abs`"},
      {"matched_terms()", "ERR The function `matched_terms` is not supported"},
  });
}

TEST(Expression, Limits) {
  EXPECT_EQ(evaluated(repeated("(", 128) + "1" + repeated(")", 128)), "1");
  EXPECT_EQ(evaluated(repeated("1+", 20'000) + "1"), "20001") << "a chain is not nested";
  for (const char* opening : {"(", "-", "!", "abs(", "2^"}) {
    EXPECT_EQ(evaluated(repeated(opening, 50'000)), "ERR The expression is nested deeper than 128") << opening;
  }
  const std::string text(5 << 20, 'x');
  EXPECT_EQ(evaluated("strlen(@long)", text), "5242880");
  EXPECT_EQ(evaluated("format('%s%s', @long, @long)", text), "ERR The result of format() is longer than 8388608 bytes");
  EXPECT_EQ(evaluated(repeated("strlen(@long)+", 100) + "1", text),
            "ERR The aggregation needs too many steps for a single row");
}

struct Generated {
  std::string text;
  double value;
  int precedence;
};

// Returns a random tree with its value, printed with only the parentheses that the precedence rules require.
Generated generate(Random& random, int depth) {
  struct Operator {
    const char* symbol;
    int precedence;
    double (*apply)(double, double);
  };
  // NaN equals every number, as in Redis.
  static const std::vector<Operator> operators = {
      {"||", 1, [](double x, double y) -> double { return x != 0 || y != 0; }},
      {"&&", 2, [](double x, double y) -> double { return x != 0 && y != 0; }},
      {"==", 3, [](double x, double y) -> double { return !(x < y) && !(x > y); }},
      {"!=", 3, [](double x, double y) -> double { return x < y || x > y; }},
      {"<", 3, [](double x, double y) -> double { return x < y; }},
      {"<=", 3, [](double x, double y) -> double { return !(x > y); }},
      {">", 3, [](double x, double y) -> double { return x > y; }},
      {">=", 3, [](double x, double y) -> double { return !(x < y); }},
      {"+", 4, [](double x, double y) { return x + y; }},
      {"-", 4, [](double x, double y) { return x - y; }},
      {"*", 5, [](double x, double y) { return x * y; }},
      {"/", 5, [](double x, double y) { return x / y; }},
      {"%", 5, [](double x, double y) { return std::fmod(x, y); }},
      {"^", 7, [](double x, double y) { return std::pow(x, y); }},
  };
  const auto operand = [](const Generated& part, int precedence) {
    return part.precedence < precedence ? std::string("(").append(part.text).append(")") : part.text;
  };
  if (depth == 0) {
    const int number = random.below(8);
    return {number == 7 ? "@n" : std::to_string(number), static_cast<double>(number), 8};
  }
  const Generated left = generate(random, random.below(depth));
  // A minus that touches a number is its sign, and two negations would cancel.
  if (random.below(8) == 0) return {operand(left, 6).insert(0, "- "), -left.value, 6};
  if (random.below(16) == 0 && left.precedence != 0) {
    return {operand(left, 3).insert(0, 1, '!'), left.value == 0 ? 1.0 : 0.0, 0};
  }
  const Generated right = generate(random, random.below(depth));
  const Operator& chosen = operators[random.below(operators.size())];
  const bool power = chosen.precedence == 7;
  return {
      operand(left, power ? 8 : chosen.precedence) + chosen.symbol + operand(right, power ? 6 : chosen.precedence + 1),
      chosen.apply(left.value, right.value), chosen.precedence};
}

TEST(Expression, AgreesWithGeneratedTrees) {
  Random random(1);
  for (int round = 0; round < 3000; ++round) {
    const Generated tree = generate(random, 6);
    ASSERT_EQ(evaluated(tree.text), format_number(tree.value)) << tree.text;
  }
}

TEST(Calendar, AgreesWithTheCLibrary) {
  const char* volatile pattern =
      "%a %A %b %B %c %C %d %D %e %F %g %G %h %H %I %j %k %l %m %M %n %p %P %r %R %S %t %T %u "
      "%U %V %w %W %x %X %y %Y %z %Z %% %-d %_m %0e %Ey %OH";
  Random random(2);
  for (int round = 0; round < 3000; ++round) {
    // The years 1019 to 2920. Half of the times lie near a new year, where the week numbers are special.
    std::time_t time = random.below(std::int64_t{60'000'000'000}) - 30'000'000'000;
    if (round % 2 == 0) time += (random.below(14) - 7 - day_of_year(time)) * 86400;
    std::tm fields{};
    std::array<char, 512> text{};
    ASSERT_GT(std::strftime(text.data(), text.size(), pattern, gmtime_r(&time, &fields)), 0u);
    ASSERT_EQ(format_timestamp(time, pattern), text.data());
    for (const char* complete : {"%c", "%s", "%Y%m%d%H%M%S", "%Y %j %r %Z", "%A, %e %B %Y %T%z"}) {
      ASSERT_EQ(parse_timestamp(format_timestamp(time, complete).value(), complete), time) << complete;
    }
  }
  for (const std::int64_t extreme : {-kTimestampMax, kTimestampMax})
    EXPECT_EQ(to_timestamp(to_civil(extreme)), extreme);
}

}  // namespace
}  // namespace redraft::search::aggregate
