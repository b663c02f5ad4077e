#include "server/json/parse.h"

#include <gtest/gtest.h>
#include <simdjson.h>

#include <bit>
#include <cmath>
#include <cstdio>
#include <map>

#include "server/json/builder.h"
#include "server/json/pages.h"
#include "server/json/print.h"
#include "tests/json/mutate.h"

namespace redraft::json {
namespace {

std::string canonical(std::string_view text) {
  std::string scratch;
  const Result<Parsed> parsed = parse(text, scratch);
  return parsed ? std::string(parsed->text) : parsed.error().message;
}

TEST(JsonParse, ConvertsToCanonicalText) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {" [ 1 , { \"a\" : [ ] } , { } ]\n", R"([1,{"a":[]},{}])"},
      {"[-0,-0.0,0.0,0e0,1.50,1E2,100.0,1e-400]", "[-0.0,-0.0,0.0,0.0,1.5,100.0,100.0,0.0]"},
      {"[1e15,1e16,0.00001,0.000001,12345678901234567.0]",
       "[1000000000000000.0,1e16,0.00001,1e-6,1.2345678901234568e16]"},
      {"[5e-324,1.7976931348623157e308,0.10000000000000001]", "[5e-324,1.7976931348623157e308,0.1]"},
      {"[18446744073709551615,18446744073709551616]", "[18446744073709551615,1.8446744073709552e19]"},
      {"[-9223372036854775808,-9223372036854775809]", "[-9223372036854775808,-9.223372036854776e18]"},
      {R"("\u0041\/\u000A\u001F\u0022\u00e9\u20AC\ud83d\ude00")", R"("A/\n\u001f\"é€😀")"},
      {R"({"a":1,"b":{"c":1,"c":[2]},"\u0061":3})", R"({"a":3,"b":{"c":[2]}})"},
      {"", "EOF while parsing a value at line 1 column 0"},
      {"[1,\n x]", "expected value at line 2 column 2"},
      {"[1,]", "expected value at line 1 column 4"},
      {"{\"a\":1,}", "key must be a string at line 1 column 8"},
      {"1 2", "trailing characters at line 1 column 3"},
      {"01", "invalid number at line 1 column 1"},
      {"1e999", "number out of range at line 1 column 5"},
      {R"("\ud800")", "lone surrogate in hex escape at line 1 column 2"},
      {"\"\xed\xa0\x80\"", "invalid UTF-8 at line 1 column 2"},
  };
  for (const auto& [text, expected] : cases) EXPECT_EQ(canonical(text), expected) << text;
}

TEST(JsonParse, LimitsTheDepth) {
  const auto nested = [](std::size_t depth) { return std::string(depth, '[').append(depth, ']'); };
  EXPECT_EQ(canonical(nested(128)), nested(128));
  EXPECT_EQ(canonical(nested(129)), "recursion limit exceeded at line 1 column 129");
}

TEST(JsonParse, KeepsTheFirstPlaceAndLastValueOfARepeatedName) {
  Random random(3);
  for (std::size_t members = 1; members < 300; members += 7) {
    std::string text;
    std::vector<std::string> names;
    std::map<std::string, std::size_t> values;
    for (std::size_t i = 0; i < members; ++i) {
      // Every second object has names that differ only in the middle, which the parser's hash ignores.
      const std::string padding(members % 2 * 9, 'p');
      const std::string name = padding + std::to_string(random.below(members * 3)) + padding;
      if (values.insert_or_assign(name, i).second) names.push_back(name);
      text.append(i == 0 ? "{\"" : ", \"").append(name).append("\":").append(std::to_string(i));
    }
    std::string expected;
    for (const std::string& name : names) {
      expected.append(expected.empty() ? "{\"" : ",\"").append(name).append("\":").append(std::to_string(values[name]));
    }
    EXPECT_EQ(canonical(text + "}"), expected + "}");
  }
}

TEST(JsonParse, DoublesKeepTheirBitsAndHaveOneText) {
  Random random(4);
  for (int i = 0; i < 20000; ++i) {
    char text[64];
    const double any = std::bit_cast<double>(random.next());
    if (!std::isfinite(any)) continue;
    const double decimal = static_cast<double>(random.below(1u << 30)) * std::pow(10.0, random.below(24) - 16);
    i % 2 == 0 ? std::snprintf(text, sizeof text, "%.17e", any)
               : std::snprintf(text, sizeof text, "%.*f", 1 + random.below(16), decimal);
    const double expected = std::strtod(text, nullptr);
    std::string printed;
    print_double(expected, printed);
    ASSERT_EQ(canonical(text), printed) << text;
    ASSERT_EQ(std::strtod(printed.c_str(), nullptr), expected) << text;
    ASSERT_EQ(Value(printed).number(), expected) << text;
  }
}

bool same(const Value& value, simdjson::dom::element expected) {
  std::string scratch;
  if (expected.is_null()) return value.is_null();
  if (expected.is_bool()) return value.is_boolean() && value.boolean() == expected.get_bool().value();
  if (expected.is_string()) return value.is_string() && value.string(scratch) == expected.get_string().value();
  if (expected.is_number()) return value.is_number() && value.number() == expected.get_double().value();
  if (expected.is_array()) {
    const simdjson::dom::array elements = expected.get_array().value();
    std::size_t index = 0;
    for (const simdjson::dom::element element : elements) {
      const std::optional<Value> child = value.at(index++);
      if (!child || !same(*child, element)) return false;
    }
    return value.is_array() && value.size() == index;
  }
  std::map<std::string_view, simdjson::dom::element> members;
  const simdjson::dom::object object = expected.get_object().value();
  for (const simdjson::dom::key_value_pair member : object) members[member.key] = member.value;
  for (const auto& [name, member] : members) {
    if (!value.find(name) || !same(*value.find(name), member)) return false;
  }
  return value.is_object() && value.size() == members.size();
}

TEST(JsonParse, AgreesWithSimdjsonOnMutatedTexts) {
  const std::string seed = R"( {"a":[1,-20,2.50,1e3,true,false,null], )"
                           R"("b\"":{"a long name with spaces":"\ud83d\ude00\/é€\n\\"},"c":[[],{}]})";
  simdjson::dom::parser oracle;
  Random random(5);
  int accepted = 0;
  for (int i = 0; i < 30000; ++i) {
    const std::string text = mutated(seed, "{}[],:\"\\ 019.e-u", random);
    simdjson::dom::element expected;
    const bool is_valid = oracle.parse(text).get(expected) == simdjson::SUCCESS;
    std::string scratch;
    const Result<Parsed> parsed = parse(text, scratch);
    // Some versions of simdjson accept a lone surrogate.
    if (!parsed && parsed.error().message.starts_with("lone surrogate")) continue;
    ASSERT_EQ(parsed.ok(), is_valid) << text;
    ASSERT_TRUE(!is_valid || same(Value(parsed->text), expected)) << text;
    accepted += is_valid ? 1 : 0;
  }
  EXPECT_GT(accepted, 3000);
}

TEST(JsonBuilder, BuildsOnlyValidDocuments) {
  Builder builder;
  builder.begin_object();
  builder.name("a\n");
  builder.begin_array();
  builder.integer(-1);
  builder.number(2);
  builder.string("\"");
  builder.end_array();
  builder.name("b");
  builder.null();
  builder.end_object();
  EXPECT_EQ(*builder.finish(), R"({"a\n":[-1,2.0,"\""],"b":null})");
  Builder unclosed;
  unclosed.begin_array();
  EXPECT_FALSE(unclosed.finish().ok());
  Builder infinite;
  infinite.number(HUGE_VAL);
  EXPECT_FALSE(infinite.finish().ok());
}

TEST(JsonValue, ReadsAVectorAcrossPages) {
  std::vector<double> expected;
  std::string text;
  for (int i = 0; i < 1536; ++i) print_double(expected.emplace_back(i / 7.0), text.append(i == 0 ? "[" : ","));
  Budget budget;
  const Pages pages(Pages::cut(text.append("]"), 0, Page::kSizeMax, budget));
  ASSERT_GT(pages.count(), 3u);
  std::vector<double> numbers;
  EXPECT_TRUE(Value(pages).read_numbers(numbers, 1536));
  EXPECT_EQ(numbers, expected);
  EXPECT_FALSE(Value(pages).read_numbers(numbers, 1535));
  EXPECT_FALSE(Value("[1,\"2\"]").read_numbers(numbers, 2));
}

}  // namespace
}  // namespace redraft::json
