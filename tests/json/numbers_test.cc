#include <gtest/gtest.h>

#include "tests/json/test_node.h"

namespace redraft::json {
namespace {

__extension__ using Wide = __int128;

std::string wide_text(Wide number) {
  return std::string(number < 0 ? "-" : "")
      .append(std::to_string(static_cast<std::uint64_t>(number < 0 ? -number : number)));
}

TEST(JsonNumbers, TwoIntegersGiveTheExactResultOrAnError) {
  constexpr Wide kSignedEnd = Wide{1} << 63;
  std::vector<Wide> numbers;
  for (const Wide edge : {-kSignedEnd, Wide{0}, Wide{1} << 32, Wide{1} << 53, kSignedEnd, 2 * kSignedEnd}) {
    for (Wide number = std::max(edge - 2, -kSignedEnd); number <= edge + 2 && number < 2 * kSignedEnd; ++number) {
      numbers.push_back(number);
    }
  }
  TestNode node;
  for (const Wide a : numbers) {
    for (const Wide b : numbers) {
      for (const bool multiplies : {false, true}) {
        Wide result = a + b;
        const bool is_huge = multiplies && __builtin_mul_overflow(a, b, &result);
        const Wide end = std::max(a, b) < kSignedEnd ? kSignedEnd : 2 * kSignedEnd;
        const bool fits = !is_huge && result >= -kSignedEnd && result < end;
        node.run({"JSON.SET", "k", "$", wide_text(a)});
        ASSERT_EQ(node.run({multiplies ? "JSON.NUMMULTBY" : "JSON.NUMINCRBY", "k", ".", wide_text(b)}),
                  fits ? bulk(wide_text(result)) : "-ERR numeric overflow\r\n")
            << wide_text(a) << (multiplies ? " * " : " + ") << wide_text(b);
        ASSERT_EQ(node.run({"JSON.GET", "k"}), bulk(wide_text(fits ? result : a)));
      }
    }
  }
}

}  // namespace
}  // namespace redraft::json
