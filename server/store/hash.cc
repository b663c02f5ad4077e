#include "server/store/hash.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <cstring>

#include "base/check.h"
#include "server/store/record_splitter.h"

namespace redraft::store {
namespace {

constexpr char kIsPacked = 1;  // of what an encoding shows

Field* make_field(std::string_view name, std::string_view value, CopyBytes copy = copy_bytes) {
  auto* field = static_cast<Field*>(std::malloc(sizeof(Field) + name.size() + value.size()));
  ensure(field != nullptr, "memory for a field is there");
  *field = {static_cast<std::uint32_t>(name.size()), static_cast<std::uint32_t>(value.size())};
  copy(field->bytes(), name);
  copy(field->bytes() + name.size(), value);
  return field;
}

}  // namespace

std::uint64_t FieldTraits::hash_of(std::uint64_t seed, std::string_view name) {
  return XXH3_64bits_withSeed(name.data(), name.size(), seed);
}

std::int64_t FieldTraits::bytes(const Field* field) {
  return kOverhead + field->name_size + field->value_size;
}

void FieldTraits::free(Field* field) {
  std::free(field);
}

void FieldTraits::put(RecordBody& to, const Field* field) {
  put_bytes(to, field->name());
  put_bytes(to, field->value());
}

Field* FieldTraits::take(std::string_view& from) {
  std::string_view name;
  std::string_view value;
  if (!take_bytes(from, name) || !take_bytes(from, value)) return nullptr;
  return make_field(name, value, move_from_record);
}

std::optional<std::string_view> Hash::get(std::string_view field, NumberText& scratch) const {
  if (expires()) {
    if (const Scored* const found = expiring().find(field)) return value_of(*found);
  }
  if (in_block()) {
    const PackedItem wanted = PackedItem::of_text(field);
    const std::size_t at = packed_.find(wanted, FieldTraits::kPackedItems);
    if (at == packed_.bytes()) return std::nullopt;
    return packed_.at(at + wanted.size()).text(scratch);
  }
  const Trie::Place place = find_in_table(field);
  if (!place) return std::nullopt;
  return place.item()->value();
}

bool Hash::contains(std::string_view field) const {
  if (expires() && expiring().find(field) != nullptr) return true;
  if (in_block()) return packed_.find(PackedItem::of_text(field), FieldTraits::kPackedItems) < packed_.bytes();
  return static_cast<bool>(find_in_table(field));
}

void Hash::remember_field(std::string_view field) const {
  NumberText scratch;
  const std::optional<std::string_view> value = get(field, scratch);
  if (!value) return remember<Hash>(field.size(), [name = std::string(field)](Hash& hash) { hash.remove(name); });
  remember<Hash>(field.size() + value->size(),
                 [name = std::string(field), text = std::string(*value), until_ms = *deadline_ms(field)](Hash& hash) {
                   until_ms == 0 ? hash.set(name, text) : hash.set_until(name, text, until_ms);
                 });
}

bool Hash::set(std::string_view field, std::string_view value) {
  if (journaled) remember_field(field);
  const bool was_there = expires() && expiring().erase(field);
  return set_lasting(field, value) && !was_there;
}

bool Hash::set_value(std::string_view field, std::string_view value) {
  const Scored* const present = expires() ? expiring().find(field) : nullptr;
  if (present == nullptr) return set(field, value);
  if (journaled) remember_field(field);
  expiring().set(field, value, deadline_of(*present));
  check_sizes(field, value);
  return false;
}

bool Hash::set_until(std::string_view field, std::string_view value, std::uint64_t deadline_ms) {
  if (journaled) remember_field(field);
  const bool is_new = !contains(field);
  check_sizes(field, value);
  make_expiring().set(field, value, deadline_ms);
  remove_lasting(field);
  if (is_new && is_listpack() && size() > shared_.hash_max_listpack_entries) leave_listpack();
  return is_new;
}

// Borders as Redis's (redis/redis:src/t_hash.c, hashTypeTryConversion and hashTypeSet).
void Hash::check_sizes(std::string_view field, std::string_view value) {
  if (std::max(field.size(), value.size()) > shared_.hash_max_listpack_value) leave_listpack();
}

bool Hash::set_lasting(std::string_view field, std::string_view value) {
  check_sizes(field, value);
  if (in_block() && !is_listpack()) become_table();
  if (expires() && in_block()) report(&ValueObserver::element_changed, field);  // the other fields can be many
  const bool is_new = in_block() ? set_packed(field, value) : set_in_table(field, value);
  if (is_new && is_listpack() && size() > shared_.hash_max_listpack_entries) {
    leave_listpack();
    if (in_block()) become_table();
  }
  return is_new;
}

void Hash::expect(std::size_t fields) {
  if (!in_block() || fields <= shared_.hash_max_listpack_entries) return;
  leave_listpack();
  become_table();
}

bool Hash::set_packed(std::string_view field, std::string_view value) {
  const PackedItem name = PackedItem::of_text(field);
  const PackedItem content = PackedItem::of_text(value);
  const std::size_t at = packed_.find(name, FieldTraits::kPackedItems);
  const bool is_new = at == packed_.bytes();
  const std::size_t begin = is_new ? at : at + name.size();
  const std::size_t old = is_new ? 0 : packed_.size_at(begin);
  const std::size_t size = content.size() + (is_new ? name.size() : 0);
  if (packed_.bytes() - old + size > Packed::kBytesMax) {
    become_table();
    return set_in_table(field, value);
  }
  change_small([&] {
    char* to = packed_.splice(begin, begin + old, size, is_new ? 2 : 0);
    if (is_new) to = name.write(to);
    content.write(to);
  });
  return is_new;
}

bool Hash::set_in_table(std::string_view field, std::string_view value) {
  const std::uint64_t hashed = hash(field);
  const Trie::Place place = table_->trie.find(hashed, field);
  if (!place) {
    insert_in_table(hashed, make_field(field, value));
    return true;
  }
  before_change(*place.leaf);
  report(&ValueObserver::element_changed, field);
  Field*& present = place.item();
  if (present->value_size == value.size()) {
    if (!value.empty()) std::memcpy(present->bytes() + present->name_size, value.data(), value.size());
    return false;
  }
  Field* const made = make_field(field, value);
  add_bytes(-FieldTraits::bytes(present));
  add_bytes(FieldTraits::bytes(made));
  std::free(present);
  present = made;
  return false;
}

bool Hash::remove(std::string_view field) {
  if (journaled) remember_field(field);
  // An expired field is left to active expiry, which reports it to subscribers and Redis replicas.
  if (expires() && expiring().find(field) != nullptr) return expiring().erase(field);
  return remove_lasting(field);
}

bool Hash::remove_lasting(std::string_view field) {
  if (in_block()) {
    const PackedItem name = PackedItem::of_text(field);
    const std::size_t at = packed_.find(name, FieldTraits::kPackedItems);
    if (at == packed_.bytes()) return false;
    report(&ValueObserver::element_changed, field);
    const std::size_t size = name.size() + packed_.size_at(at + name.size());
    change_small([&] { packed_.splice(at, at + size, 0, -2); });
    return true;
  }
  const std::uint64_t hashed = hash(field);
  const Trie::Place place = table_->trie.find(hashed, field);
  if (!place) return false;
  FieldTraits::free(erase_from_table(hashed, place.position));
  return true;
}

void Hash::become_table() {
  Packed old = packed_;
  start_table();
  NumberText name_scratch;
  NumberText value_scratch;
  for (std::size_t at = 0; at < old.bytes();) {
    const PackedItem name = old.at(at);
    const PackedItem value = old.at(at + name.size());
    set_in_table(name.text(name_scratch), value.text(value_scratch));
    at += name.size() + value.size();
  }
  old.free();
}

// ---- Deadlines

ExpiringFields& Hash::make_expiring() {
  if (expires()) return expiring();
  shown_ |= kExpires;
  return *(shared_.expiring_fields[this] = new ExpiringFields(shared_, *this));
}

void Hash::drop_expiring() {
  if (!expires()) return;
  delete &expiring();
  shared_.expiring_fields.erase(this);
  shown_ &= static_cast<std::uint8_t>(~kExpires);
}

std::optional<std::uint64_t> Hash::deadline_ms(std::string_view field) const {
  const Scored* const found = expires() ? expiring().find(field) : nullptr;
  if (found != nullptr) return deadline_of(*found);
  return contains(field) ? std::optional<std::uint64_t>(0) : std::nullopt;
}

void Hash::set_deadline(std::string_view field, std::uint64_t deadline_ms) {
  NumberText scratch;
  const std::optional<std::string_view> value = get(field, scratch);
  ensure(value.has_value(), "a deadline is set on a field that exists");
  if (deadline_ms == 0) {
    set(field, std::string(*value));
    return;
  }
  if (journaled) remember_field(field);
  make_expiring().set(field, *value, deadline_ms);
  remove_lasting(field);
}

std::string_view Hash::encoding() const {
  if (!is_listpack()) return "hashtable";
  return expires() && expiring().size() > 0 ? "listpackex" : "listpack";
}

std::size_t Hash::memory() const {
  return Collection::memory() + (expires() ? static_cast<std::size_t>(expiring().bytes()) : 0);
}

std::uint64_t Hash::content_bytes() const {
  std::uint64_t bytes = expires() ? expiring().content_bytes() : 0;
  if (!in_block()) return bytes + table_content_bytes();
  for_each_packed([&](std::string_view field, std::string_view value) { bytes += field.size() + value.size(); });
  return bytes;
}

bool Hash::small() const {
  return in_block() && (!expires() || expiring().bytes() <= static_cast<std::int64_t>(Packed::kBytesMax));
}

std::uint64_t Hash::scan_width(std::size_t count) const {
  const std::size_t all = size();
  if (is_listpack() || count >= all) return 0;
  const auto bits = static_cast<std::uint32_t>(std::bit_width(all / std::max<std::size_t>(count, 1))) - 1;
  return bits == 0 ? 0 : std::uint64_t{1} << (64 - std::min(bits, Trie::kDepthMax));
}

bool Hash::free_some(std::size_t& elements) {
  if (expires() && !expiring().free_some(elements)) return false;
  drop_expiring();
  return Collection::free_some(elements);
}

// ---- Snapshot, digest, freeing

void Hash::encode_lasting(std::string& to) const {
  put_number(to, count());
  for_each_lasting([&](std::string_view field, std::string_view value) {
    put_bytes(to, field);
    put_bytes(to, value);
  });
}

// What an encoding begins with. Without deadlines it is what earlier releases read, too.
std::uint8_t Hash::encoded_form() const {
  return expires() && expiring().held() > 0 ? shown_ : shown_ & kIsListpack;
}

bool Hash::has_deadlines(std::string_view encoded) {
  return !encoded.empty() && (static_cast<std::uint8_t>(encoded.front()) & kExpires) != 0;
}

void Hash::encode(std::string& to) const {
  const std::uint8_t form = encoded_form();
  to.push_back(static_cast<char>((in_block() ? kIsPacked : 0) | form));
  encode_lasting(to);
  if ((form & kExpires) != 0) expiring().encode(to);
}

Status Hash::decode_lasting(std::string_view& from) {
  std::uint64_t size = 0;
  if (!take_number(from, size)) return malformed("hash");
  for (std::uint64_t i = 0; i < size; ++i) {
    std::string_view field;
    std::string_view value;
    if (!take_bytes(from, field) || !take_bytes(from, value)) return malformed("hash");
    if (!set_packed(field, value) || !in_block()) return malformed("hash");
  }
  return Done{};
}

Status Hash::decode(std::string_view from) {
  if (from.empty() || (from.front() & kIsPacked) == 0) return malformed("hash");
  const auto shown = static_cast<std::uint8_t>(from.front());
  shown_ = shown & kIsListpack;
  from.remove_prefix(1);
  if (Status lasting = decode_lasting(from); !lasting) return lasting;
  if ((shown & kExpires) != 0) {
    if (Status expiring = make_expiring().decode(from); !expiring) return expiring;
    if (expiring().held() == 0) return malformed("hash");
  }
  return from.empty() ? Status(Done{}) : Status(malformed("hash"));
}

// Where fields expire, what is packed of the others travels in the header, in front of how many expire.
void Hash::begin_walk(std::string& to) {
  const std::uint8_t form = encoded_form();
  if (in_block()) {
    to.push_back(static_cast<char>(kIsPacked | form));
    encode_lasting(to);
  } else {
    begin_table_walk(to, form);
  }
  if (expires()) expiring().begin_walk();  // also an empty set, which remembers where the last snapshot ended
  if ((form & kExpires) != 0) put_number(to, expiring().held());
}

bool Hash::walk(std::string& to, std::size_t bytes_max) {
  if (expires() && expiring().in_walk()) return expiring().walk(to, bytes_max);
  if (!Collection::walk(to, bytes_max)) return false;
  return !expires() || expiring().walk(to, bytes_max);
}

Status Hash::restore_header(std::string_view from) {
  if (from.empty() || (from.front() & ~(kIsPacked | kIsListpack | kExpires)) != 0) return malformed("hash header");
  const auto shown = static_cast<std::uint8_t>(from.front());
  shown_ = shown & kIsListpack;
  from.remove_prefix(1);
  if (shown == shown_) return restore_table_header(from);
  if ((shown & kExpires) == 0) return malformed("hash header");
  if ((shown & kIsPacked) != 0) {
    if (Status lasting = decode_lasting(from); !lasting) return lasting;
  } else {
    start_table();
    if (!take_number(from, table_->restored_size)) return malformed("hash header");
  }
  const bool whole = take_number(from, make_expiring().restored_size) && from.empty();
  return whole && expiring().restored_size > 0 ? Status(Done{}) : Status(malformed("hash header"));
}

Status Hash::restore_part(std::string_view from) {
  if (!expires() || !from.starts_with(ExpiringFields::kPart)) return Collection::restore_part(from);
  return expiring().restore_part(from.substr(1));
}

Status Hash::restore_end() {
  if (expires() && expiring().held() != expiring().restored_size) return malformed("hash: parts are missing");
  return Collection::restore_end();
}

TrieApproach Hash::approach(std::string_view first, std::string_view /*last*/) const {
  return in_block() ? TrieApproach() : table_->trie.approach(hash(first));
}

namespace {

std::uint64_t digest_of_field(std::string_view field, std::string_view value, std::uint64_t deadline_ms = 0) {
  const std::uint64_t name = XXH3_64bits(field.data(), field.size());
  return XXH3_64bits_withSeed(value.data(), value.size(), name + deadline_ms) | 1;
}

std::uint64_t digest_of_field(const Scored& field) {
  return digest_of_field(field.member(), value_of(field), deadline_of(field));
}

}  // namespace

std::uint64_t Hash::digest(Breather& breather) const {
  std::uint64_t digest = 3;
  Steps steps(breather);
  for_each_lasting([&](std::string_view field, std::string_view value) {
    steps.step(value.size());
    digest += digest_of_field(field, value);
  });
  if (!expires()) return digest;
  expiring().for_each([&](const Scored& field) {
    steps.step(value_of(field).size());
    digest += digest_of_field(field);
  });
  return digest;
}

std::uint64_t Hash::digest_part(std::uint64_t first, std::uint64_t count, Breather& breather) const {
  std::uint64_t digest = 3;
  Steps steps(breather);
  const std::uint64_t lasting = this->count();
  for (std::uint64_t rank = first; rank < first + count; ++rank) {
    steps.step();
    if (rank >= lasting) {
      digest += digest_of_field(expiring().at(static_cast<std::size_t>(rank - lasting)));
    } else {
      at(rank, [&](std::string_view field, std::string_view value) { digest += digest_of_field(field, value); });
    }
  }
  return digest;
}

std::unique_ptr<Object> Hash::copy(Breather& breather) const {
  auto made = std::make_unique<Hash>(shared_);
  made->shown_ = shown_ & kIsListpack;
  // An empty set of expiring fields has no time under which the expiry index could list the copy.
  if (expires() && expiring().held() > 0) expiring().copy_to(made->make_expiring(), breather);
  if (in_block()) {
    made->change_small([&] { made->packed_ = packed_.copy(); });
    return made;
  }
  // Field by field in the hash's own order gives the same order again.
  made->become_table();
  Steps steps(breather);
  for_each_lasting([&](std::string_view field, std::string_view value) {
    steps.step(value.size());
    made->set_in_table(field, value);
  });
  return made;
}

}  // namespace redraft::store
