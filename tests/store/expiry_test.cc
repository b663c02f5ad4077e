// Keys with a deadline: they are gone for whoever looks at or after it, and freed when there is time.

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "server/store/store.h"
#include "tests/store/draw.h"

namespace redraft::store {
namespace {

std::string digest_of(const Store& store) {
  NoBreather none;
  return store.digest(none);
}

TEST(Expiry, AReadFreesOnlyTheExpiredKeysAndFieldsThatItFinds) {
  Store store({.databases = 1, .hash_seed = 1});
  std::vector<std::string> freed;
  store.on_expired([&](std::uint32_t, std::string_view name) { freed.emplace_back(name); });
  store.on_fields_expired([&](std::uint32_t, std::string_view, std::span<const std::string> fields, auto) {
    freed.insert(freed.end(), fields.begin(), fields.end());
  });
  store.begin_entry(1, 1000);
  store.set_string(0, "read", "value", 2000);
  store.set_string(0, "unread", "value", 2000);
  store.set_string(0, "uncommitted", "value", 3000);
  auto hash = store.make_object<Hash>();
  hash->set_until("field", "value", 2000);
  hash->set("lasting", "value");
  store.put_object(0, "hash", std::move(hash), 0);
  store.begin_entry(2, 2000);
  const std::string before = digest_of(store);

  store.note_expired();
  store.begin_read(3000);
  for (const char* name : {"read", "read", "uncommitted"}) EXPECT_EQ(store.find(0, name), nullptr);
  EXPECT_NE(store.find(0, "hash"), nullptr);
  EXPECT_TRUE(store.end_read());
  EXPECT_TRUE(freed.empty());
  store.expire_noted();
  EXPECT_EQ(freed, (std::vector<std::string>{"read", "field"}));
  EXPECT_EQ(store.counts(0).keys, 3u);
  EXPECT_EQ(digest_of(store), before);
}

TEST(Expiry, AKeyWhoseDeadlineHasPassedDoesNotExist) {
  Store store({.databases = 2, .hash_seed = 1});
  store.begin_entry(1, 1000);
  store.set_string(0, "gone", "value", 2000);
  store.set_string(0, "stays", "value", 0);
  EXPECT_EQ(store.next_deadline(), 2000u);
  EXPECT_TRUE(store.exists(0, "gone"));

  // A read ahead of the last applied clock must wait for an entry with that clock.
  store.begin_read(1999);
  EXPECT_TRUE(store.exists(0, "gone"));
  EXPECT_FALSE(store.end_read());
  store.begin_read(2000);
  EXPECT_FALSE(store.exists(0, "gone"));
  EXPECT_TRUE(store.end_read());
  store.begin_read(5000);
  EXPECT_TRUE(store.exists(0, "stays"));
  EXPECT_FALSE(store.end_read());

  const std::string with = digest_of(store);
  store.begin_entry(2, 2000);
  EXPECT_FALSE(store.exists(0, "gone"));
  store.begin_read(2000);
  EXPECT_FALSE(store.exists(0, "gone"));
  EXPECT_FALSE(store.end_read());
  EXPECT_EQ(store.counts(0).keys, 2u);  // physical, as DBSIZE
  std::size_t scanned = 0;
  store.scan(0, 0, 1000, [&](const Key&) { ++scanned; });
  EXPECT_EQ(scanned, 1u);
  for (std::uint64_t i = 0; i < 100; ++i) EXPECT_EQ(store.random_key(0, i * 7919)->name(), "stays");

  // Freeing it is invisible.
  const std::string before = digest_of(store);
  EXPECT_NE(before, with);
  std::vector<std::string> told;
  store.on_expired([&](std::uint32_t, std::string_view name) { told.emplace_back(name); });
  EXPECT_EQ(store.expire_due(10), 1u);
  EXPECT_EQ(told, std::vector<std::string>{"gone"});
  EXPECT_EQ(digest_of(store), before);
  EXPECT_EQ(store.counts(0).keys, 1u);
  EXPECT_EQ(store.next_deadline(), 0u);
}

// The event comes once, also when a change meets the key before `expire_due` does.
TEST(Expiry, AChangeThatMeetsAnExpiredKeyTellsOfItOnce) {
  Store store({.databases = 2, .hash_seed = 1});
  store.begin_entry(1, 1);
  std::vector<std::string> told;
  store.on_expired(
      [&](std::uint32_t db, std::string_view name) { told.push_back(std::to_string(db) + std::string(name)); });
  for (const std::string name : {"a", "b", "c", "d"}) store.set_string(1, name, "text", 100);
  store.set_string(1, "from", "text", 0);
  store.set_string(1, "a", "again", 100);
  EXPECT_TRUE(told.empty());
  store.begin_entry(2, 100);
  store.set_string(1, "a", "new", 0);
  EXPECT_FALSE(store.remove(1, "b"));
  EXPECT_EQ(store.find_for_change(1, "c"), nullptr);
  store.rename(1, "from", 1, "d");
  EXPECT_EQ(store.expire_due(100), 0u);
  EXPECT_EQ(told, (std::vector<std::string>{"1a", "1b", "1c", "1d"}));
}

TEST(Expiry, ExpiryFreesInSlicesInTheOrderOfDeadlines) {
  Store store({.databases = 1, .hash_seed = 1});
  store.begin_entry(1, 1);
  for (int i = 0; i < 1000; ++i) store.set_string(0, std::to_string(i), "v", 100 + static_cast<std::uint64_t>(i % 10));
  store.begin_entry(2, 104);
  std::vector<std::string> first;
  store.on_expired([&](std::uint32_t, std::string_view name) { first.emplace_back(name); });
  EXPECT_EQ(store.expire_due(150), 150u);
  store.on_expired({});
  EXPECT_TRUE(std::ranges::all_of(first, [](const std::string& name) { return name.back() < '2'; }));
  EXPECT_EQ(store.expire_due(100000), 350u);
  EXPECT_EQ(store.counts(0).keys, 500u);
  EXPECT_EQ(store.counts(0).expires, 500u);
  EXPECT_EQ(store.next_deadline(), 105u);
}

TEST(Expiry, RandomKeyGivesUpInBoundedWorkWhereAllHaveExpired) {
  Store store({.databases = 1, .hash_seed = 1});
  store.begin_entry(1, 1);
  for (int i = 0; i < 20000; ++i) store.set_string(0, std::to_string(i), "v", 2);
  std::set<std::string_view> drawn;
  Draw draw(1);
  for (int i = 0; i < 1000; ++i) drawn.insert(store.random_key(0, draw.next())->name());
  EXPECT_GT(drawn.size(), 800u);
  store.begin_entry(2, 2);
  EXPECT_EQ(store.random_key(0, 12345), nullptr);
}

TEST(Expiry, OfAnotherServersDataThatServerDecides) {
  Store store({.databases = 1, .hash_seed = 1});
  store.set_setting(Store::kSource, "127.0.0.1 6379");
  store.begin_entry(1, 1000);
  store.set_string(0, "over", "value", 900);
  EXPECT_TRUE(store.exists(0, "over"));  // for what that server sends
  EXPECT_EQ(store.next_deadline(), 0u);
  EXPECT_EQ(store.expire_due(10), 0u);
  store.begin_read(1000);
  EXPECT_FALSE(store.exists(0, "over"));
  EXPECT_FALSE(store.end_read());

  store.set_setting(Store::kSource, "");
  EXPECT_FALSE(store.exists(0, "over"));
  EXPECT_FALSE(store.has_data());
  EXPECT_EQ(store.expire_due(10), 1u);
}

}  // namespace
}  // namespace redraft::store
