// The commands over many keys skip empty slots.

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "server/store/store.h"
#include "tests/store/draw.h"

namespace redraft::store {
namespace {

TEST(UsedSlots, IterationAndRandomKeysAgreeWithAMapOfSlots) {
  Draw draw(1);
  Store store({.databases = 1, .hash_seed = 1});
  NoBreather nobody;
  std::map<std::uint32_t, std::string> model;  // at most one key in each slot
  for (std::uint64_t index = 1; index <= 600; ++index) {
    store.begin_entry(index, 1000);
    const std::string name = "key" + std::to_string(draw.below(index < 300 ? 4 : 400));
    if (const auto [place, is_new] = model.emplace(slot_of(name), name); is_new) {
      store.set_string(0, name, "v", 0);
    } else {
      store.remove(0, place->second);
      model.erase(place);
    }
    std::vector<std::string> expected;
    expected.reserve(model.size());
    for (const auto& [slot, key] : model) expected.push_back(key);

    std::vector<std::string> seen;
    const auto see = [&seen](const Key& key) { seen.emplace_back(key.name()); };
    store.for_each_key(0, nobody, see);
    ASSERT_EQ(std::exchange(seen, {}), expected);
    const std::size_t count = draw.skewed(1, 300);
    for (std::uint64_t cursor = store.scan(0, 0, count, see); cursor != 0;) cursor = store.scan(0, cursor, count, see);
    ASSERT_EQ(std::exchange(seen, {}), expected);
    ASSERT_EQ(store.scan_sorted(0, 0, 1000, nobody, see), 0U);
    ASSERT_EQ(seen, expected);

    if (model.empty()) continue;
    const std::uint64_t random = draw.next();
    const auto next = model.lower_bound(static_cast<std::uint32_t>(random % kSlotCount));
    ASSERT_EQ(store.random_key(0, random)->name(), (next == model.end() ? model.begin() : next)->second);
  }
}

}  // namespace
}  // namespace redraft::store
