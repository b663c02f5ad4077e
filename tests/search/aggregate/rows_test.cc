#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <map>

#include "base/random.h"
#include "server/search/aggregate/partial_result.h"
#include "server/search/aggregate/sort_key.h"
#include "server/search/aggregate/sorter.h"
#include "server/search/rows/encoding.h"

namespace redraft::search::aggregate {
namespace {

// Draws from few numbers and bytes, so that equal values and common prefixes are frequent.
Value random_value(Random& random, int depth = 0) {
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  const std::array numbers = {-kInfinity, -2.5, -5e-324, -0.0, 0.0, 1.0, 1e300, kInfinity, std::nan(""), -std::nan("")};
  const int kind = random.below(depth < 2 ? 6 : 5);
  if (kind == 0) return random.below(2) == 0 ? Value() : Value(nullptr);
  if (kind <= 2) return Value(numbers.at(random.below(numbers.size())));
  if (kind <= 4) {
    std::string string(random.below(std::size_t{4}), '\0');
    for (char& c : string) c = std::array{'\0', '\1', 'a', '\xff'}.at(random.below(std::size_t{4}));
    return Value(string);
  }
  Value::Array items(random.below(std::size_t{3}));
  for (Value& item : items) item = random_value(random, depth + 1);
  return Value(items);
}

TEST(Value, FormatsNumbersWithTwelveDigits) {
  const std::vector<std::pair<double, std::string>> cases = {
      {3, "3"},         {-0.0, "0"},     {1.0 / 3, "0.333333333333"}, {0.1f, "0.10000000149"},
      {1e-7, "1e-07"},  {1e19, "1e+19"}, {-std::nan(""), "nan"},      {1700000000000123, "1700000000000123"},
      {HUGE_VAL, "inf"}};
  for (const auto& [number, text] : cases) EXPECT_EQ(format_number(number), text);
}

TEST(Value, SortsAMissingValueLastInBothDirections) {
  const Row ascending = {Value(nullptr), Value(-1.0), Value(2.0),  Value(std::nan("")),
                         Value("10"),    Value("9"),  Value(Row{})};
  for (std::size_t i = 0; i < ascending.size(); ++i) {
    for (std::size_t j = 0; j < i; ++j) {
      EXPECT_GT(compare_for_sort(ascending[i], ascending[j], true), 0);
      EXPECT_LT(compare_for_sort(ascending[i], ascending[j], false), 0);
    }
    EXPECT_LT(compare_for_sort(ascending[i], Value(), true), 0);
    EXPECT_LT(compare_for_sort(ascending[i], Value(), false), 0);
  }
}

TEST(SortKey, OrdersPairsOfValuesAsTheComparisonDoes) {
  Random random(1);
  for (int round = 0; round < 20'000; ++round) {
    std::string left_key, right_key;
    int expected = 0;
    for (int column = 0; column < 2; ++column) {
      const bool ascending = random.below(2) == 0;
      const Value left = random_value(random);
      const Value right = random_value(random);
      append_sort_key(left_key, left, ascending);
      append_sort_key(right_key, right, ascending);
      if (expected == 0) expected = compare_for_sort(left, right, ascending);
    }
    ASSERT_TRUE((left_key <=> right_key) == (expected <=> 0)) << round;
  }
}

TEST(Encoding, RestoresRowsAndRefusesTheirPrefixes) {
  Random random(2);
  for (int round = 0; round < 500; ++round) {
    const Row row = {random_value(random), random_value(random), random_value(random)};
    RowEncoder encoder;
    encoder.row(row);
    const std::string bytes = encoder.take();
    RowDecoder whole(bytes);
    ASSERT_TRUE(whole.row() == row && whole.ok() && whole.at_end());
    for (std::size_t size = 0; size < bytes.size(); ++size) {
      RowDecoder cut(std::string_view(bytes).substr(0, size));
      ASSERT_TRUE(cut.row().empty() && !cut.ok());
    }
  }
}

TEST(Encoding, RefusesDeepNestingAndUnknownKinds) {
  Value nested;
  for (std::size_t depth = 1; depth <= Value::kDepthMax + 1; ++depth) {
    nested = Value(Row{nested});
    RowEncoder encoder;
    encoder.value(nested);
    const std::string bytes = encoder.take();
    RowDecoder decoder(bytes);
    EXPECT_EQ(decoder.value() == nested, depth <= Value::kDepthMax);
    EXPECT_EQ(decoder.ok(), depth <= Value::kDepthMax);
  }
  RowDecoder unknown("\x05");
  EXPECT_TRUE(unknown.value().is_missing() && !unknown.ok());
}

TEST(PartialResult, HasTheRowsThatWereNotWithdrawn) {
  Random random(4);
  PartialWriter writer;
  std::map<std::string, std::string> model;
  for (int round = 0; round < 6000; ++round) {
    const DocumentId id = random.below(DocumentId{1500});
    const std::string key = std::to_string(id);
    if (model.erase(key) > 0) {
      writer.remove(id);
    } else {
      model[key] = std::string(random.below(std::size_t{2000}), static_cast<char>(round));
      writer.add(id, key, model[key]);
    }
  }
  const std::string bytes = writer.take(7);
  Budget budget(Limits(), SIZE_MAX);
  Sorter sorter(budget);
  PartialReader reader(bytes, budget);
  while (reader.read_into(sorter)) ASSERT_TRUE(budget.ok());
  EXPECT_EQ(reader.total(), 7u);
  ASSERT_EQ(sorter.size(), model.size());
  for (const auto& [key, row] : model) ASSERT_EQ(sorter.next().value().payload, row) << key;
}

TEST(Sorter, MergesManyRunsWithLittleWorkInEachCall) {
  Random random(3);
  Budget budget(Limits(), SIZE_MAX);
  Sorter sorter(budget);
  std::vector<std::string> keys(10'000);
  for (std::string& key : keys) {
    key = std::to_string(random.below(5000));
    const std::size_t steps = budget.steps();
    sorter.add({key, key});
    ASSERT_LT(budget.steps() - steps, 5000u);
  }
  std::ranges::sort(keys);
  for (const std::string& key : keys) ASSERT_EQ(sorter.next().value().payload, key);
  EXPECT_FALSE(sorter.next());
  sorter.clear();
  EXPECT_EQ(budget.memory(), 0u);
}

}  // namespace
}  // namespace redraft::search::aggregate
