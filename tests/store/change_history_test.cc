#include "server/store/change_history.h"

#include <gtest/gtest.h>

#include <map>

#include "base/random.h"

namespace redraft::store {
namespace {

TEST(ChangeHistory, AgreesWithAMapAsFarBackAsItReaches) {
  Random random(1);
  ChangeHistory history;
  history.begin_replicating(0);
  std::map<std::uint64_t, std::uint64_t> changed_at;  // by hash
  std::vector<std::uint64_t> words_until{0};          // by log index
  const auto any_hash = [&random]() -> std::uint64_t { return random.below(400'000) << 8; };
  while (words_until.back() < 3 * ChangeHistory::kWordsMax) {
    const std::uint64_t index = words_until.size();
    const std::uint64_t changes = random.below(4) == 0 ? 0 : random.below(20'000);
    for (std::uint64_t i = 0; i < changes; ++i) {
      const std::uint64_t hash = any_hash();
      history.record(hash, index);
      changed_at[hash] = index;
    }
    words_until.push_back(words_until.back() + changes + (changes == 0 ? 0 : 1));
    if (random.below(10) == 0) {
      ChangeHistory restored;
      ASSERT_TRUE(restored.decode(history.encode()));
      ASSERT_EQ(restored.summary(), history.summary());
      history = std::move(restored);
    }
    const ChangeHistory::Question question{any_hash(), index - random.below(std::min<std::uint64_t>(index, 100))};
    const Change truth = changed_at[question.hash] > question.index ? Change::kYes : Change::kNo;
    const bool is_covered = words_until.back() - words_until[question.index] <= ChangeHistory::kWordsMax;
    const Change answer = history.answer({question});
    EXPECT_TRUE(answer == truth || (answer == Change::kUnknown && !is_covered)) << "at index " << index;
  }
}

TEST(ChangeHistory, KnowsNothingOfTheEntriesThatItHasForgotten) {
  ChangeHistory history;
  history.forget(7);
  history.record(2, 9);
  EXPECT_EQ(history.answer({{4, 7}}), Change::kNo);
  EXPECT_EQ(history.answer({{4, 6}}), Change::kUnknown);
  EXPECT_EQ(history.answer({{4, 6}, {2, 8}}), Change::kYes);
  EXPECT_FALSE(ChangeHistory().decode(history.encode() + "x"));
}

}  // namespace
}  // namespace redraft::store
