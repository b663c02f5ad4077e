// The store's commands over many keys: SCAN, RANDOMKEY, slots.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/store/scan_cursor.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

// SCAN's cursor: the slot, then the first bits of the hash. Leaves are never deeper, and it stays below 2^53.
constexpr int kCursorHashBits = ScanCursor::kHashBits;
static_assert(KeyTrie::kDepthMax <= kCursorHashBits);

}  // namespace

bool Store::has_data() const {
  return std::ranges::any_of(databases_, [&](const auto& database) {
    const Deadlines& deadlines = database->deadlines;
    if (!database->field_deadlines.empty() && database->field_deadlines.earliest_ms() <= clock_.expired_until()) {
      // Some hashes may have expired, and nodes differ in which of them they have freed.
      bool any = false;
      NoBreather nobody;
      for_each_key(*database, 0, kSlotCount, nobody, [&](const Key&) { any = true; });
      return any;
    }
    return database->keys > deadlines.size() || (!deadlines.empty() && deadlines.latest_ms() > clock_.expired_until());
  });
}

DatabaseCounts Store::counts(std::uint32_t db) const {
  return {databases_[db]->keys, databases_[db]->deadlines.size()};
}

std::uint64_t Store::scan(std::uint32_t db, std::uint64_t cursor, std::size_t count,
                          const std::function<void(const Key&)>& visit,
                          const std::function<bool(std::string_view)>& selects) const {
  const Database& database = *databases_[db];
  auto slot = static_cast<std::uint32_t>(cursor >> kCursorHashBits);
  std::uint64_t from = cursor << (64 - kCursorHashBits);
  std::size_t visited = 0;
  // Empty slots cost a little too, so that one call is bounded work whatever COUNT says.
  const std::size_t work_max = std::min<std::size_t>(count, 10000) + kSlotCount;
  for (std::size_t work = 0; slot < kSlotCount && work < work_max; ++work) {
    std::uint64_t next = 0;
    KeyTrie::Leaf* leaf = database.slot(slot).leaf_from(from, next);
    if (leaf != nullptr) {
      for (std::uint32_t i = 0; i < leaf->count; ++i) {
        const Key& key = *leaf->items()[i];
        if (!expired(key)) {
          visit(key);
        } else if (notes_while_iterating_ && (!selects || selects(key.name()))) {
          note_if_due(db, key);
        }
      }
      visited += leaf->count;
      work += leaf->count;
    }
    from = leaf == nullptr ? 0 : next;
    if (from == 0) ++slot;
    if (visited >= count) break;
    if (from != 0 || work + 1 >= work_max) continue;
    const std::size_t empty = std::min<std::size_t>(database.next_used_slot(slot) - slot, work_max - work - 1);
    slot += static_cast<std::uint32_t>(empty);
    work += empty;
  }
  return slot >= kSlotCount ? 0 : ScanCursor{slot, from >> (64 - kCursorHashBits)}.number();
}

std::uint64_t Store::scan_sorted(std::uint32_t db, std::uint64_t cursor, std::size_t count, Breather& breather,
                                 const std::function<void(const Key&)>& visit, int zero_bits) const {
  const Database& database = *databases_[db];
  if (database.keys == 0) return 0;
  Steps steps(breather);
  std::vector<std::pair<std::uint64_t, const Key*>> sorted;  // of one leaf, with the cursor that each key has
  std::size_t visited = 0;
  std::uint64_t last = 0;
  std::uint64_t from = cursor << (64 - kCursorHashBits);
  for (std::uint32_t slot = ScanCursor::from(cursor).slot; slot < kSlotCount;) {
    KeyTrie::Leaf* const leaf = database.slot(slot).leaf_from(from, from);
    sorted.clear();
    for (std::uint32_t i = 0; leaf != nullptr && i < leaf->count; ++i) {
      steps.step();
      const Key* const key = leaf->items()[i];
      const ScanCursor place{slot, KeyTraits::hash(shared_.hash_seed, key) >> (64 - kCursorHashBits)};
      if (place.number() >= cursor && !expired(*key)) sorted.emplace_back(place.number(), key);
    }
    std::ranges::sort(sorted, {}, [](const auto& one) { return std::pair(one.first, one.second->name()); });
    for (const auto& [place, key] : sorted) {
      const std::uint64_t rounded = place >> zero_bits << zero_bits;
      if (visited >= count && rounded != last) return rounded;  // a cursor cannot separate keys with the same one
      visit(*key);
      ++visited;
      last = rounded;
    }
    if (leaf == nullptr) from = 0;
    if (from == 0) slot = database.next_used_slot(slot + 1);
  }
  return 0;
}

std::uint64_t Store::count_unexpired(std::uint32_t db, Breather& breather) const {
  const Database& database = *databases_[db];
  std::uint64_t count = database.keys;
  Steps steps(breather);
  for (auto at = database.deadlines.from(0); !at.at_end() && has_passed(at.deadline_ms()); at.advance()) {
    steps.step();
    --count;
  }
  // A hash whose fields have all expired is gone too.
  for (auto at = database.field_deadlines.from(0); !at.at_end() && has_passed(at.deadline_ms()); at.advance()) {
    steps.step();
    if (!has_passed(at.key().deadline_ms()) && expired(at.key())) --count;
  }
  return count;
}

void Store::for_each_key(std::uint32_t db, Breather& breather, const std::function<void(const Key&)>& visit) const {
  for_each_key(*databases_[db], 0, kSlotCount, breather, visit);
}

void Store::for_each_key(const Database& database, std::uint32_t first_slot, std::uint32_t end_slot, Breather& breather,
                         const std::function<void(const Key&)>& visit) const {
  if (database.keys == 0) return;
  std::size_t since_breath = 0;
  for (std::uint32_t slot = first_slot; slot < end_slot; slot = database.next_used_slot(slot + 1)) {
    std::uint64_t from = 0;
    while (KeyTrie::Leaf* leaf = database.slot(slot).leaf_from(from, from)) {
      for (std::uint32_t i = 0; i < leaf->count; ++i) {
        if (!expired(*leaf->items()[i])) visit(*leaf->items()[i]);
      }
      since_breath += leaf->count;
      if (since_breath >= 256) {
        since_breath = 0;
        breather.breathe();
      }
      if (from == 0) break;
    }
  }
}

const Key* Store::random_key(std::uint32_t db, std::uint64_t random) const {
  const Database& database = *databases_[db];
  if (database.keys == 0) return nullptr;
  // From a random slot on, the first live key at or after a random rank.
  std::uint64_t looked = 0;
  for (std::uint32_t tried = 0; tried < kSlotCount && looked < 4096; ++tried) {
    const auto slot = static_cast<std::uint32_t>((random + tried) % kSlotCount);
    const KeyTrie& keys = database.slot(slot);
    if (keys.empty()) tried += database.next_used_slot(slot) - slot - 1;
    const std::uint64_t size = keys.size();
    for (std::uint64_t i = 0; i < std::min<std::uint64_t>(size, 100); ++i, ++looked) {
      const Key* key = keys.at(((random >> 14) + i) % size).item();
      if (!expired(*key)) return key;
      if (notes_while_iterating_) note_if_due(db, *key);
    }
  }
  return nullptr;
}

std::uint64_t Store::count_keys_in_slot(std::uint32_t db, std::uint32_t slot) const {
  return std::as_const(*databases_[db]).slot(slot).size();
}

std::vector<std::string> Store::keys_in_slot(std::uint32_t db, std::uint32_t slot, std::uint64_t count) const {
  std::vector<std::string> names;
  const KeyTrie& keys = std::as_const(*databases_[db]).slot(slot);
  std::uint64_t from = 0;
  while (KeyTrie::Leaf* leaf = keys.leaf_from(from, from)) {
    for (std::uint32_t i = 0; i < leaf->count && names.size() < count; ++i)
      names.emplace_back(leaf->items()[i]->name());
    if (from == 0 || names.size() >= count) break;
  }
  return names;
}

}  // namespace redraft::store
