#include "server/store/session_table.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/random.h"

namespace redraft::store {
namespace {

using SessionKey = SessionTable::Key;

std::vector<std::uint64_t> stored_numbers(const SessionTable& table, const SessionKey& key) {
  std::vector<std::uint64_t> numbers;
  for (const SessionTable::Reply& reply : table.find(key)->replies) {
    for (std::uint64_t number = reply.first; number <= reply.number; ++number) numbers.push_back(number);
  }
  return numbers;
}

TEST(SessionTable, KeepsRepliesUntilTheyAreConfirmed) {
  SessionTable table;
  for (std::uint64_t number = 1; number <= 3; ++number) table.add(*table.open({1, 7}, 0), number, ":1\r\n");
  EXPECT_EQ(table.reply_bytes(), 12U);
  table.add(*table.open({1, 7}, 2), 5, "+OK\r\n");
  EXPECT_EQ(stored_numbers(table, {1, 7}), (std::vector<std::uint64_t>{3, 5}));
  EXPECT_EQ(table.reply_bytes(), 9U);
}

TEST(SessionTable, AClosedSessionTakesNoRequestAndThenExpires) {
  SessionTable table;
  table.add(*table.open({1, 7}, 0), 1, ":1\r\n");
  table.begin_term(2, 1000);
  EXPECT_EQ(table.open({1, 7}, 1), nullptr);
  table.expire(1000 + SessionTable::kClosedKept_ms - 1);
  EXPECT_EQ(stored_numbers(table, {1, 7}), std::vector<std::uint64_t>{1});
  table.expire(1000 + SessionTable::kClosedKept_ms + 1);
  EXPECT_EQ(table.find({1, 7}), nullptr);
  EXPECT_EQ(table.reply_bytes(), 0U);
  EXPECT_TRUE(table.has_expired({1, 7})) << "its proxy must not be told that nothing has run";
  EXPECT_FALSE(table.has_expired({1, 8}));
}

TEST(SessionTable, ExpiredSessionsAreNeverTakenForUnusedOnes) {
  SessionTable table;
  const std::uint64_t count = SessionTable::kExpiredMax + 10;
  for (std::uint64_t connection = 1; connection <= count; ++connection) table.close({1, connection}, 1);
  for (std::uint64_t entry = 0; entry < count && table.size() > 0; ++entry) {
    table.expire(2 + SessionTable::kClosedKept_ms);
  }
  ASSERT_EQ(table.size(), 0U);
  for (std::uint64_t connection = 1; connection <= count; ++connection) ASSERT_TRUE(table.has_expired({1, connection}));
  EXPECT_FALSE(table.has_expired({2, 1}));
}

// Applies one random change, which depends only on the table and on `random`.
void change_sessions(SessionTable& table, Random& random, std::uint64_t term, std::uint64_t step) {
  const SessionKey key{term, 1 + random.below(std::uint64_t{3})};
  const std::uint64_t now_ms = 1 + step * 500;
  table.expire(now_ms);
  const std::uint64_t choice = random.below(std::uint64_t{20});
  if (choice == 0) return table.close(key, now_ms);
  if (choice == 1) return table.end({term - random.below(std::uint64_t{2}), key.connection});
  SessionTable::Session* const session = table.open(key, step - random.below(step + 1));
  if (session != nullptr) table.add(*session, step + 1, std::string(1 + random.below(std::uint64_t{2}), 'r'));
}

std::string bulk_of(std::size_t size) {
  return '$' + std::to_string(size) + "\r\n" + std::string(size, 'x') + "\r\n";
}

TEST(SessionTable, ASessionHasNoBudgetUntilItsRepliesAreConfirmed) {
  SessionTable table;
  table.begin_charging();
  table.add(*table.open({1, 7}, 0), 1, bulk_of(SessionTable::kSessionBudget));
  EXPECT_FALSE(table.has_budget_for(*table.open({1, 7}, 0)));
  EXPECT_TRUE(table.has_budget_for(*table.open({1, 8}, 0)));
  EXPECT_TRUE(table.has_budget_for(*table.open({1, 7}, 1)));
  EXPECT_EQ(table.charge(), 0U);
}

TEST(SessionTable, RepliesThatDifferBetweenNodesHaveTheSameCharge) {
  const auto charge_of = [](std::string_view reply) {
    SessionTable table;
    table.begin_charging();
    table.add(*table.open({1, 7}, 0), 1, reply);
    return table.find({1, 7})->charge;
  };
  EXPECT_EQ(charge_of("*2\r\n:0\r\n-ERR one text\r\n"), charge_of("*2\r\n:1000\r\n-ERR another text\r\n"));
}

TEST(SessionTable, FailedProxiesLoseTheirRepliesIfTheyHoldTheWholeBudget) {
  SessionTable table;
  table.begin_charging();
  table.add(*table.open({1, 7}, 0), 1, bulk_of(SessionTable::kBudget + SessionTable::kAllowance));
  table.add(*table.open({1, 8}, 0), 1, bulk_of(100));
  table.expire(1000);
  table.expire(1000 + SessionTable::kExhaustedMax_ms - 1);
  EXPECT_FALSE(table.has_budget_for(*table.find({1, 8})));
  table.expire(1000 + SessionTable::kExhaustedMax_ms);
  EXPECT_TRUE(table.has_budget_for(*table.find({1, 8})));
  EXPECT_EQ(table.find({1, 7})->replies.front().text, SessionTable::kReplyLost);
  EXPECT_EQ(table.find({1, 8})->replies.front().text, bulk_of(100));
}

TEST(SessionTable, ATableFromASnapshotContinuesLikeTheOriginal) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    const bool charges = seed % 2 == 0;
    SessionTable original;
    if (charges) original.begin_charging();
    Random first(seed);
    Random second(seed);
    std::string snapshot;
    for (std::uint64_t step = 0; step < 400; ++step) {
      SessionTable restored;
      if (charges) restored.begin_charging();
      ASSERT_TRUE(step == 0 || restored.decode(snapshot));
      const std::uint64_t term = 2 + step / 50;
      for (SessionTable* const table : {&original, &restored}) {
        if (step % 50 == 0) table->begin_term(term, 1 + step * 500);
        change_sessions(*table, table == &original ? first : second, term, step);
      }
      snapshot = restored.encode(true);
      ASSERT_EQ(snapshot, original.encode(true)) << "seed " << seed << ", step " << step;
      ASSERT_EQ(restored.reply_bytes(), original.reply_bytes());
    }
    EXPECT_FALSE(SessionTable().decode(snapshot.substr(0, snapshot.size() - 1)));
  }
}

}  // namespace
}  // namespace redraft::store
