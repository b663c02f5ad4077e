// Tests hash fields with a TTL. A field is gone for every access at or after its expiry time, and nothing reveals which
// expired fields a node still holds (pitfall G1).

#include "server/store/expiring_fields.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/store/restorer.h"
#include "server/store/store.h"
#include "tests/store/draw.h"

namespace redraft::store {
namespace {

constexpr std::string_view kKey = "hash";

const Hash* hash_in(const Store& store) {
  const Key* const key = store.find(0, kKey);
  return key == nullptr ? nullptr : static_cast<const Hash*>(key->object());
}

struct ModelField {
  std::string value;
  std::uint64_t deadline_ms;  // 0 if the field has no TTL
};
using FieldModel = std::map<std::string, ModelField>;

// Returns everything that a command could show of the hash, in iteration order.
std::string view_of(const Store& store) {
  const Hash* const hash = hash_in(store);
  if (hash == nullptr) return "none";
  std::string all = std::to_string(hash->size()) + std::string(hash->encoding());
  std::uint64_t rank = 0;
  hash->for_each([&](std::string_view field, std::string_view value) {
    all.append(field).append("=").append(value).append(std::to_string(*hash->deadline_ms(field))).append(",");
    hash->at(rank++, [&](std::string_view at, std::string_view) { EXPECT_EQ(at, field); });
  });
  EXPECT_EQ(rank, hash->size());
  std::uint64_t cursor = 0;
  do {
    cursor = hash->scan(cursor, 10, [&](std::string_view field, std::string_view) { all.append(field).append(";"); });
    all += std::to_string(cursor);
  } while (cursor != 0);
  NoBreather none;
  return all + store.digest_of(0, kKey) + std::to_string(hash->digest(none));
}

void expect_equal(const Store& store, const FieldModel& model) {
  const Hash* const hash = hash_in(store);
  ASSERT_EQ(hash == nullptr ? 0 : hash->size(), model.size());
  NumberText scratch;
  for (const auto& [field, there] : model) {
    ASSERT_EQ(hash->get(field, scratch), there.value);
    ASSERT_EQ(hash->deadline_ms(field), there.deadline_ms);
  }
}

void change_one(Store& store, FieldModel& model, Draw draw, std::uint64_t now_ms, std::uint64_t range) {
  const std::string field = std::to_string(draw.below(range));
  const std::string value(draw.below(50), 'v');
  const std::uint64_t deadline_ms = now_ms + 1 + draw.below(60);
  Key* const key = store.find_for_change(0, kKey);
  Hash& hash = key == nullptr ? store.create_hash(0, kKey) : *static_cast<Hash*>(key->object());
  const auto found = model.find(field);
  const bool is_new = found == model.end();
  switch (draw.below(6)) {
    case 0:
      ASSERT_EQ(hash.set(field, value), is_new);
      model[field] = {value, 0};
      break;
    case 1:
      ASSERT_EQ(hash.set_value(field, value), is_new);
      model[field] = {value, is_new ? 0 : found->second.deadline_ms};
      break;
    case 2:
    case 3:
      ASSERT_EQ(hash.set_until(field, value, deadline_ms), is_new);
      model[field] = {value, deadline_ms};
      break;
    case 4:
      ASSERT_EQ(hash.remove(field), !is_new);
      model.erase(field);
      break;
    default:
      if (is_new) break;
      hash.set_deadline(field, found->second.deadline_ms % 2 == 1 ? 0 : deadline_ms);
      found->second.deadline_ms = found->second.deadline_ms % 2 == 1 ? 0 : deadline_ms;
  }
  if (hash.size() == 0) {
    store.remove(0, kKey);
  } else if (hash.expires()) {
    store.fields_expire(0, kKey);
  }
}

std::unique_ptr<Store> restored(Store& store) {
  Restorer restorer;
  store.begin_walk();
  for (bool more = true; more;) {
    std::string piece;
    more = store.walk(piece);
    EXPECT_TRUE(restorer.add(piece));
  }
  Result<std::unique_ptr<Store>> made = restorer.finish();
  EXPECT_TRUE(made);
  return std::move(*made);
}

// One store frees expired fields, another never does, and the first is restored from its own snapshot now and then.
TEST(ExpiringFields, ExpiredFieldsAreInvisibleBeforeTheyAreFreed) {
  for (std::uint64_t seed = 1; seed <= testing::seeds(12); ++seed) {
    const std::uint64_t range = seed % 3 == 0 ? 2000 : seed % 3 == 1 ? 12 : 150;
    Draw draw(seed);
    auto frees = std::make_unique<Store>(Options{.databases = 1, .hash_seed = seed});
    Store keeps({.databases = 1, .hash_seed = seed});
    FieldModel model;
    std::uint64_t now_ms = 1000;
    for (std::uint64_t i = 1; i <= 3000; ++i) {
      now_ms += draw.one_in(300) ? 70 : draw.below(range > 1000 ? 2 : 4) / 3;
      std::erase_if(model, [&](const auto& field) {
        return field.second.deadline_ms != 0 && field.second.deadline_ms <= now_ms;
      });
      frees->begin_entry(i, now_ms);
      keeps.begin_entry(i, now_ms);
      FieldModel copy = model;
      const Draw same(seed * 100003 + i);
      change_one(*frees, model, same, now_ms, range);
      change_one(keeps, copy, same, now_ms, range);
      if (HasFatalFailure()) return;
      if (draw.one_in(3)) frees->expire_due(draw.below(4));
      if (draw.one_in(50)) {
        expect_equal(*frees, model);
        if (HasFatalFailure()) return;
        ASSERT_EQ(view_of(*frees), view_of(keeps)) << "seed " << seed << ", change " << i;
      }
      if (draw.one_in(400)) frees = restored(draw.one_in(2) ? *frees : keeps);
    }
    ASSERT_EQ(view_of(*frees), view_of(keeps));
    frees->begin_entry(4000, now_ms + 100);
    while (frees->expire_due(100) > 0) {
    }
    EXPECT_EQ(frees->next_deadline(), 0u);
  }
}

TEST(ExpiringFields, ExpiredFieldsAreFreedIncrementallyAndReported) {
  Store store({.databases = 2, .hash_seed = 1});
  store.begin_entry(1, 1000);
  Hash& hash = store.create_hash(1, kKey);
  for (int i = 0; i < 1000; ++i) hash.set_until(std::to_string(i), "value", 2000);
  hash.set_until("later", "value", 3000);
  store.fields_expire(1, kKey);
  EXPECT_EQ(store.next_deadline(), 2000u);
  std::size_t reported = 0;
  bool ended = false;
  store.on_fields_expired(
      [&](std::uint32_t db, std::string_view name, std::span<const std::string> fields, auto report) {
        EXPECT_EQ(db, 1u);
        EXPECT_EQ(name, kKey);
        reported += fields.size();
        ended = report.key_deleted;
      });
  EXPECT_EQ(store.expire_due(10), 0u);
  store.begin_entry(2, 2000);
  EXPECT_EQ(hash.size(), 1u);
  EXPECT_EQ(store.expire_due(10), 10u);
  EXPECT_EQ(reported, 80u);
  EXPECT_EQ(hash.held(), 921u);
  while (store.expire_due(100) > 0) {
  }
  EXPECT_EQ(reported, 1000u);
  EXPECT_FALSE(ended);
  EXPECT_EQ(store.next_deadline(), 3000u);

  // The key expires with its last field, and readers see that at once.
  store.begin_read(2999);
  EXPECT_TRUE(store.exists(1, kKey));
  EXPECT_FALSE(store.end_read());
  store.begin_read(3000);
  EXPECT_FALSE(store.exists(1, kKey));
  EXPECT_TRUE(store.end_read());
  store.begin_entry(3, 3000);
  EXPECT_FALSE(store.exists(1, kKey));
  EXPECT_FALSE(store.has_data());
  EXPECT_EQ(store.expire_due(10), 1u);
  EXPECT_TRUE(ended);
  EXPECT_EQ(store.counts(1).keys, 0u);
}

// Checks the encoding in docs/internals/store-format.md. A hash without TTLs is encoded as in earlier releases, even if
// it once had some.
TEST(ExpiringFields, HashesWithTtlsHaveTheirOwnSnapshotEncoding) {
  Shared shared;
  Hash hash(shared);
  std::string stored;
  hash.set("f", "v");
  hash.encode(stored);
  EXPECT_EQ(stored,
            "\x03\x01\x01"
            "f\x01v");
  hash.set_until("ends", "w", 300);
  stored.clear();
  hash.encode(stored);
  EXPECT_EQ(stored,
            "\x07\x01\x01"
            "f\x01v\x01\xac\x02\x04"
            "ends\x01w");
  hash.remove("ends");
  stored.clear();
  hash.encode(stored);
  EXPECT_EQ(stored,
            "\x03\x01\x01"
            "f\x01v");
}

// Dropping a hash that has only expired fields must not stall the node.
TEST(ExpiringFields, AFullyExpiredHashIsFreedIncrementally) {
  Store store({.databases = 1, .hash_seed = 1});
  store.begin_entry(1, 1000);
  const std::uint64_t empty = store.used_memory();
  Hash& hash = store.create_hash(0, kKey);
  for (int i = 0; i < 5000; ++i) hash.set_until(std::to_string(i), "value", 2000);
  store.fields_expire(0, kKey);
  store.begin_entry(2, 2000);
  EXPECT_EQ(store.find_for_change(0, kKey), nullptr);
  EXPECT_EQ(store.garbage(), 1u);
  int slices = 0;
  for (; store.garbage() > 0; ++slices) store.free_some(100);
  EXPECT_GT(slices, 20);
  EXPECT_EQ(store.used_memory(), empty);
}

// Leaves the hash with an empty set of expiring fields, as HEXPIRE and HPERSIST do until active expiry runs.
void expire_and_persist(Store& store, Hash& hash, std::string_view field) {
  hash.set_deadline(field, 9000);
  store.fields_expire(0, kKey);
  hash.set_deadline(field, 0);
}

TEST(ExpiringFields, CopyOfAHashWhoseFieldsWerePersistedCanExpireAgain) {
  Store store({.databases = 1, .hash_seed = 1});
  store.begin_entry(1, 1000);
  Hash& hash = store.create_hash(0, kKey);
  hash.set("f", "1");
  expire_and_persist(store, hash, "f");
  NoBreather none;
  store.copy(0, kKey, 0, "copy", none);

  static_cast<Hash*>(store.find_for_change(0, "copy")->object())->set_deadline("f", 2000);
  store.fields_expire(0, "copy");
  EXPECT_EQ(store.next_deadline(), 2000u);
  store.begin_entry(2, 2000);
  EXPECT_EQ(store.expire_due(10), 1u);
  EXPECT_EQ(store.counts(0).keys, 1u);
}

// The first snapshot's iteration of the hash ends in the fields with a TTL. The second snapshot must start again with
// the fields that have no TTL.
TEST(ExpiringFields, SecondSnapshotHasAllFieldsAfterTheLastTtlWasRemoved) {
  Store store({.databases = 1, .hash_seed = 1});
  store.begin_entry(1, 1000);
  Hash& hash = store.create_hash(0, kKey);
  for (int i = 0; i < 600; ++i) hash.set(std::to_string(i), "value");
  hash.set_deadline("0", 9000);
  store.fields_expire(0, kKey);
  NoBreather none;
  for (int snapshot = 0; snapshot < 2; ++snapshot) {
    std::string bytes;
    for (store.begin_walk(); store.walk(bytes);) {
    }
    Restorer restorer;
    ASSERT_TRUE(restorer.add(bytes).ok());
    const Result<std::unique_ptr<Store>> restored = restorer.finish();
    ASSERT_TRUE(restored.ok()) << restored.error().message;
    EXPECT_EQ((*restored)->digest(none), store.digest(none));
    hash.set_deadline("0", 0);
  }
}

}  // namespace
}  // namespace redraft::store
