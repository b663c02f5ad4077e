#include "server/search/schema_check.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "server/store/hash.h"
#include "tests/search/rig.h"

namespace redraft::search::testing {
namespace {

// For values on which Redis and our indexes agree, a key fits exactly if a search finds it.
TEST(SchemaCheck, AgreesWithTheIndexOnGeneratedKeys) {
  const Words texts = split("1|-2.5e3|inf|nan||x| 1|1e999|1,2|1 2|200,0|0,89|12345678|1234567", '|');
  const Words values = split(R"(1 1.5 "x" "1,2" "200,0" null {} [] [1,2] [1,2,3] ["1,2",null] [1,"x"] [[1]] true)");
  const Words kinds = split("TEXT|TAG|NUMERIC|GEO|VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2", '|');
  Random random(1);
  const auto one_of = [&](const Words& words) { return words[random.below(words.size())]; };
  store::NoBreather nobody;
  std::size_t fitting = 0;
  constexpr std::size_t kKeys = 2000;
  for (std::size_t i = 0; i < kKeys; ++i) {
    const bool is_json = i % 2 == 0;
    std::string create = is_json ? "ON JSON SCHEMA $.a " : "SCHEMA a ";
    create.append(one_of(kinds)).append(is_json ? " $.b " : " b ").append(one_of(kinds));
    Rig rig(create);
    store::Store store({.hash_seed = 1});
    const std::string field = one_of({"a", "b", "c"});
    const std::string value = one_of(is_json ? values : texts);
    if (is_json) {
      const std::string document = std::string("{\"").append(field).append("\":").append(value).append("}");
      rig.set_json("k", document);
      store.set_json(0, "k", document, 0);
    } else {
      rig.hset("k", {{field, value}});
      store.create_hash(0, "k").set(field, value);
    }
    const bool fits = SchemaCheck(rig.index().definition()).fits(*store.peek(0, "k"), nobody);
    ASSERT_EQ(fits, rig.keys("*") == "k") << create << ": " << field << " " << value;
    fitting += fits ? 1 : 0;
  }
  EXPECT_GT(fitting, kKeys / 4);
  EXPECT_LT(fitting, kKeys / 4 * 3);
}

}  // namespace
}  // namespace redraft::search::testing
