#include "server/store/expiring_fields.h"

#include <xxhash.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "server/store/record_splitter.h"

namespace redraft::store {
namespace {

// The memory overhead of one field beyond its name and value: expiry time and lengths, pointer and tag in the leaf, its
// slot in FieldOrder, and the allocator's rounding.
constexpr std::int64_t kExpiringFieldBytes = 44;
constexpr std::int64_t kExpiringFieldsBytes = sizeof(ExpiringFields) + 48;

Scored* make_field(std::string_view name, std::string_view value, std::uint64_t deadline_ms,
                   CopyBytes copy = copy_bytes) {
  const auto value_size = static_cast<std::uint32_t>(value.size());
  const std::size_t begin = offsetof(Scored, bytes) + name.size();
  auto* field = static_cast<Scored*>(std::malloc(std::max(sizeof(Scored), begin + sizeof value_size + value.size())));
  ensure(field != nullptr, "memory for a field is there");
  field->score = static_cast<double>(deadline_ms);
  field->size = static_cast<std::uint32_t>(name.size());
  char* to = reinterpret_cast<char*>(field) + offsetof(Scored, bytes);
  copy(to, name);
  std::memcpy(to + name.size(), &value_size, sizeof value_size);
  copy(to + name.size() + sizeof value_size, value);
  return field;
}

std::int64_t bytes_of(const Scored& field) {
  return kExpiringFieldBytes + static_cast<std::int64_t>(field.size + value_of(field).size());
}

template <class To>
void put_field(To& to, const Scored* field) {
  put_number(to, deadline_of(*field));
  put_bytes(to, field->member());
  put_bytes(to, value_of(*field));
}

// Decodes one field. Returns nullptr if the input is malformed.
Scored* take_field(std::string_view& from) {
  std::uint64_t deadline_ms = 0;
  std::string_view name;
  std::string_view value;
  if (!take_number(from, deadline_ms) || deadline_ms == 0 || !take_bytes(from, name) || !take_bytes(from, value)) {
    return nullptr;
  }
  return make_field(name, value, deadline_ms, move_from_record);
}

bool comes_before(const Scored* a, const Scored* b) {
  return ranks_before(a->score, a->member(), *b);
}

}  // namespace

std::string_view value_of(const Scored& field) {
  const char* at = reinterpret_cast<const char*>(&field) + offsetof(Scored, bytes) + field.size;
  std::uint32_t size = 0;
  std::memcpy(&size, at, sizeof size);
  return {at + sizeof size, size};
}

std::uint64_t ExpiringFieldTraits::hash_of(std::uint64_t seed, std::string_view name) {
  return XXH3_64bits_withSeed(name.data(), name.size(), seed);
}

// ---- FieldOrder

void FieldOrder::insert(Scored* field) {
  if (many_ == nullptr && few_.size() < kFewMax) {
    few_.insert(std::ranges::upper_bound(few_, field, comes_before), field);
    return;
  }
  if (many_ == nullptr) {
    many_ = std::make_unique<Ranking>();
    for (Scored* other : std::exchange(few_, {})) many_->insert(other);
  }
  many_->insert(field);
}

void FieldOrder::erase(Scored* field) {
  if (many_ != nullptr) return many_->erase(field);
  const auto at = std::ranges::lower_bound(few_, field, comes_before);
  ensure(at != few_.end() && *at == field, "a field that goes is in the order");
  few_.erase(at);
}

std::size_t FieldOrder::count_until(std::uint64_t deadline_ms) const {
  const auto is_due = [&](const Scored& field) { return deadline_of(field) <= deadline_ms; };
  if (many_ != nullptr) return static_cast<std::size_t>(many_->count_while(is_due));
  return static_cast<std::size_t>(
      std::ranges::partition_point(few_, [&](const Scored* field) { return is_due(*field); }) - few_.begin());
}

bool FieldOrder::free_some(std::size_t& elements) {
  few_.clear();
  return many_ == nullptr || many_->free_some(elements);
}

// ---- ExpiringFields

ExpiringFields::ExpiringFields(Shared& shared, const Object& hash) : shared_(shared), hash_(hash) {
  add_bytes(kExpiringFieldsBytes);
}

ExpiringFields::~ExpiringFields() {
  std::size_t all = ~std::size_t{0};
  const bool done = free_some(all);
  ensure(done, "expiring fields that are gone are freed");
  add_bytes(-kExpiringFieldsBytes);
}

void ExpiringFields::add_bytes(std::int64_t bytes) {
  bytes_ += bytes;
  shared_.memory += bytes;
  shared_.note_element(bytes);
}

std::size_t ExpiringFields::expired() const {
  const ExpiryClock& clock = shared_.clock;
  if (order_.size() == 0 || deadline_of(*order_.at(0)) > clock.passed_until()) return 0;
  const std::size_t count = order_.count_until(clock.passed_until());
  // has_passed is called for its side effect: it sets needs_entry if the last expired field has expired only by the
  // leader's time, and not yet by the applied clock.
  static_cast<void>(clock.has_passed(deadline_of(*order_.at(count - 1))));
  return count;
}

std::uint64_t ExpiringFields::content_bytes() const {
  const std::size_t due = expired();
  std::size_t counted = order_.count_until(counted_until_ms_);
  std::int64_t expired_bytes = expired_bytes_;
  Steps steps(shared_.breather);
  for (; counted < due; ++counted, steps.step()) expired_bytes += bytes_of(*order_.at(counted));
  // The clock of an earlier read may have been ahead of the applied clock.
  for (; counted > due; --counted, steps.step()) expired_bytes -= bytes_of(*order_.at(counted - 1));
  expired_bytes_ = expired_bytes;
  counted_until_ms_ = shared_.clock.passed_until();
  return static_cast<std::uint64_t>(bytes_ - kExpiringFieldsBytes - expired_bytes_) -
         (order_.size() - due) * kExpiringFieldBytes;
}

const Scored* ExpiringFields::find(std::string_view name) const {
  const Trie::Place place = trie_.find(ExpiringFieldTraits::hash_of(shared_.hash_seed, name), name);
  return place && !shared_.clock.has_passed(deadline_of(*place.item())) ? place.item() : nullptr;
}

void ExpiringFields::set(std::string_view name, std::string_view value, std::uint64_t deadline_ms) {
  Scored* const made = make_field(name, value, deadline_ms);  // copy first: `value` may point into the old field
  if (!erase(made->member()) && shared_.observer != nullptr) shared_.observer->element_changed(hash_, made->member());
  insert(made);
}

void ExpiringFields::insert(Scored* field) {
  trie_.insert(ExpiringFieldTraits::hash(shared_.hash_seed, field), field, shared_.hash_seed, shared_.epoch,
               [this](Trie::Leaf& leaf) { before_change(leaf); });
  order_.insert(field);
  add_bytes(bytes_of(*field));
  if (deadline_of(*field) <= counted_until_ms_) expired_bytes_ += bytes_of(*field);
}

bool ExpiringFields::erase(std::string_view name) {
  const std::uint64_t hashed = ExpiringFieldTraits::hash_of(shared_.hash_seed, name);
  const Trie::Place place = trie_.find(hashed, name);
  if (!place) return false;
  const bool was_there = !shared_.clock.has_passed(deadline_of(*place.item()));
  remove(hashed, place.position);
  return was_there;
}

void ExpiringFields::remove(std::uint64_t hashed, std::uint32_t position) {
  Scored* const field = trie_.erase(hashed, position, shared_.epoch, [this](Trie::Leaf& leaf) { before_change(leaf); });
  if (shared_.observer != nullptr) shared_.observer->element_changed(hash_, field->member());
  order_.erase(field);
  add_bytes(-bytes_of(*field));
  if (deadline_of(*field) <= counted_until_ms_) expired_bytes_ -= bytes_of(*field);
  free_scored(field);
}

std::vector<const Scored*> ExpiringFields::between(std::uint64_t first, std::uint64_t last) const {
  struct Hashed {
    std::uint64_t hash;
    const Scored* field;
  };
  std::vector<Hashed> found;
  std::uint64_t from = first;
  while (Trie::Leaf* leaf = trie_.leaf_from(from, from)) {
    for (std::uint32_t i = 0; i < leaf->count; ++i) {
      const Scored* const field = leaf->items()[i];
      const std::uint64_t hashed = ExpiringFieldTraits::hash(shared_.hash_seed, field);
      if (hashed < first || hashed > last || shared_.clock.has_passed(deadline_of(*field))) continue;
      found.push_back({hashed, field});
    }
    if (from == 0 || from > last) break;
  }
  std::ranges::sort(found, [](const Hashed& a, const Hashed& b) {
    return a.hash != b.hash ? a.hash < b.hash : a.field->member() < b.field->member();
  });
  std::vector<const Scored*> fields;
  fields.reserve(found.size());
  for (const Hashed& hashed : found) fields.push_back(hashed.field);
  return fields;
}

std::vector<std::string> ExpiringFields::due_names(std::size_t count) const {
  count = std::min(count, order_.count_until(shared_.clock.expired_until()));
  std::vector<std::string> names;
  names.reserve(count);
  for (std::size_t rank = 0; rank < count; ++rank) names.emplace_back(order_.at(rank)->member());
  return names;
}

void ExpiringFields::free_until(std::uint64_t until_ms) {
  Steps steps(shared_.breather);
  for (std::size_t left = order_.count_until(until_ms); left > 0; --left, steps.step()) {
    erase(std::string(order_.at(0)->member()));
  }
}

bool ExpiringFields::free_if_due(std::string_view name) {
  const std::uint64_t hashed = ExpiringFieldTraits::hash_of(shared_.hash_seed, name);
  const Trie::Place place = trie_.find(hashed, name);
  if (!place || deadline_of(*place.item()) > shared_.clock.expired_until()) return false;
  remove(hashed, place.position);
  return true;
}

bool ExpiringFields::free_some(std::size_t& elements) {
  if (!order_.free_some(elements)) return false;
  while (elements > 0) {
    Trie::Leaf* const leaf = trie_.take_leaf();
    if (leaf == nullptr) break;
    for (std::uint32_t i = 0; i < leaf->count; ++i) {
      add_bytes(-bytes_of(*leaf->items()[i]));
      free_scored(leaf->items()[i]);
    }
    elements -= std::min<std::size_t>(elements, leaf->count + 1);
    std::free(leaf);
  }
  return trie_.empty();
}

void ExpiringFields::copy_to(ExpiringFields& other, Breather& breather) const {
  Steps steps(breather);
  order_.visit_from(0, [&](const Scored& field) {
    steps.step(value_of(field).size());
    other.insert(make_field(field.member(), value_of(field), deadline_of(field)));
  });
}

// ---- Snapshot iteration

void ExpiringFields::before_change(Trie::Leaf& leaf) {
  const bool unwalked = shared_.walking && hash_.in_parts && leaf.epoch < shared_.epoch;
  if (unwalked && shared_.before_copy) shared_.before_copy();
  if (unwalked && leaf.count > 0) write_leaf(leaf);
  leaf.epoch = shared_.epoch;
}

void ExpiringFields::write_leaf(Trie::Leaf& leaf) const {
  Parts::write(shared_, hash_.id(), trie_, leaf, put_field<RecordBody>, {&kPart, 1});
}

void ExpiringFields::encode(std::string& to) const {
  put_number(to, held());
  order_.visit_from(0, [&](const Scored& field) { put_field(to, &field); });
}

Status ExpiringFields::decode(std::string_view& from) {
  std::uint64_t count = 0;
  if (!take_number(from, count)) return malformed("hash");
  for (; count > 0; --count) {
    Scored* const field = take_field(from);
    if (field == nullptr) return malformed("hash field with a TTL");
    insert(field);
  }
  return Done{};
}

bool ExpiringFields::walk(std::string& to, std::size_t bytes_max) {
  if (!std::exchange(in_walk_, true)) walk_from_ = 0;
  return Parts::walk(trie_, walk_from_, shared_.epoch, to, bytes_max, [&](Trie::Leaf& leaf) { write_leaf(leaf); });
}

Status ExpiringFields::restore_part(std::string_view from) {
  return Parts::restore(trie_, from, shared_.hash_seed, shared_.epoch, [&](std::string_view& rest) {
    Scored* const field = take_field(rest);
    if (field == nullptr) return field;
    order_.insert(field);
    add_bytes(bytes_of(*field));
    return field;
  });
}

}  // namespace redraft::store
