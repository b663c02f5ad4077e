#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/store/collection.h"
#include "server/store/expiring_fields.h"

namespace redraft::store {

// A field of a large hash with its value: two lengths, then both texts, in one block.
struct Field {
  std::uint32_t name_size;
  std::uint32_t value_size;
  [[nodiscard]] const char* bytes() const { return reinterpret_cast<const char*>(this + 1); }
  [[nodiscard]] char* bytes() { return reinterpret_cast<char*>(this + 1); }
  [[nodiscard]] std::string_view name() const { return {bytes(), name_size}; }
  [[nodiscard]] std::string_view value() const { return {bytes() + name_size, value_size}; }
};

struct FieldTraits {
  using Item = Field*;
  static constexpr std::string_view kName = "hash";
  static constexpr std::size_t kPackedItems = 2;
  // The overhead of a field: its lengths, its pointer and tag in the leaf, and allocator rounding.
  static constexpr std::int64_t kOverhead = 28;
  static std::string_view key(const Field* field) { return field->name(); }
  static std::uint64_t hash_of(std::uint64_t seed, std::string_view name);
  static std::uint64_t hash(std::uint64_t seed, const Field* field) { return hash_of(seed, field->name()); }
  static std::int64_t bytes(const Field* field);
  static void free(Field* field);
  static void put(RecordBody& to, const Field* field);
  static Field* take(std::string_view& from);
};

// A map of strings to strings. A few fields lie packed in the order in which they came; more are in a table. Which of
// the two Redis's OBJECT ENCODING would name is remembered apart from it: a hash of large values leaves its packed form
// early. The order of fields is a function of the operations alone: that of the first coming, or of seeded hashes
// (architecture, section 6). A million small ones should cost what their bytes do, so there is no member too many.
//
// Fields with a deadline lie apart, in ExpiringFields, and follow the others in every order but a scan's.
class Hash final : public Collection<FieldTraits> {
 public:
  explicit Hash(Shared& shared) : Collection(shared) { shown_ = kIsListpack; }
  ~Hash() override { drop_expiring(); }

  // The value's view, which may be in `scratch`, is good until the next change.
  [[nodiscard]] std::optional<std::string_view> get(std::string_view field, NumberText& scratch) const;
  [[nodiscard]] bool contains(std::string_view field) const;
  // False: it was there, and has a new value and no deadline any more.
  bool set(std::string_view field, std::string_view value);
  bool set_value(std::string_view field, std::string_view value);  // the same, but a deadline stays
  bool set_until(std::string_view field, std::string_view value, std::uint64_t deadline_ms);  // with that deadline
  bool remove(std::string_view field);                                                        // false: it was not there
  // So many fields are about to be set: Redis chooses the encoding by it.
  void expect(std::size_t fields);

  // ---- Deadlines. Whoever gives a field of a key's hash one tells the store (Store::fields_expire).
  [[nodiscard]] std::optional<std::uint64_t> deadline_ms(std::string_view field) const;  // 0: the field has none
  // The field exists; 0 takes its deadline away.
  void set_deadline(std::string_view field, std::uint64_t deadline_ms);
  [[nodiscard]] bool expires() const override { return (shown_ & kExpires) != 0; }
  // Fields have expired, and no other is left.
  [[nodiscard]] bool has_expired() const { return count() == 0 && expires() && expiring().held() > 0 && size() == 0; }
  // Only if `expires`.
  [[nodiscard]] ExpiringFields& expiring() const { return *shared_.expiring_fields.find(this)->second; }
  void drop_expiring();

  // Calls visit(field, value) for every field in the hash's own order; it must not change the hash.
  template <class Visit>
  void for_each(Visit visit) const {
    for_each_lasting(visit);
    if (expires()) expiring().for_each([&](const Scored& field) { visit(field.member(), value_of(field)); });
  }
  template <class Visit>
  void for_each_with_deadline(Visit visit) const {
    for_each_lasting([&](std::string_view field, std::string_view value) { visit(field, value, std::uint64_t{0}); });
    if (!expires()) return;
    expiring().for_each([&](const Scored& field) { visit(field.member(), value_of(field), deadline_of(field)); });
  }
  // Calls visit(field, value) for the one of this rank in that order, rank < size().
  template <class Visit>
  void at(std::uint64_t rank, Visit visit) const {
    if (expires() && rank >= count()) {
      const Scored& field = expiring().at(static_cast<std::size_t>(rank) - count());
      return visit(field.member(), value_of(field));
    }
    if (!in_block()) {
      const Field* field = table_->trie.at(rank).item();
      return visit(field->name(), field->value());
    }
    for_each_packed([&](std::string_view field, std::string_view value) {
      if (rank-- == 0) visit(field, value);
    });
  }
  // HSCAN, as Set::scan.
  template <class Visit>
  std::uint64_t scan(std::uint64_t cursor, std::size_t count, Visit visit) const {
    if (expires() && expiring().size() > 0) return scan_both(cursor, count, visit);
    if (in_block()) {
      for_each_packed(visit);
      return 0;
    }
    return Parts::scan(table_->trie, cursor, count, [&](const Field* field) { visit(field->name(), field->value()); });
  }

  [[nodiscard]] Type type() const override { return Type::kHash; }
  void fill_as_stand_in() override { set({}, {}); }
  [[nodiscard]] std::string_view encoding() const override;
  [[nodiscard]] std::size_t size() const override { return count() + (expires() ? expiring().size() : 0); }
  [[nodiscard]] std::size_t held() const override { return count() + (expires() ? expiring().held() : 0); }
  [[nodiscard]] std::size_t memory() const override;
  [[nodiscard]] bool small() const override;
  [[nodiscard]] std::uint64_t content_bytes() const override;
  void encode(std::string& to) const override;
  // Of what `encode` or `begin_walk` wrote.
  [[nodiscard]] static bool has_deadlines(std::string_view encoded);
  [[nodiscard]] Status decode(std::string_view from) override;
  void begin_walk(std::string& to) override;
  [[nodiscard]] bool walk(std::string& to, std::size_t bytes_max) override;
  [[nodiscard]] Status restore_header(std::string_view from) override;
  [[nodiscard]] Status restore_part(std::string_view from) override;
  [[nodiscard]] Status restore_end() override;
  [[nodiscard]] std::uint64_t digest(Breather& breather) const override;
  [[nodiscard]] std::uint64_t digest_part(std::uint64_t first, std::uint64_t count, Breather& breather) const override;
  [[nodiscard]] std::unique_ptr<Object> copy(Breather& breather) const override;
  [[nodiscard]] TrieApproach approach(std::string_view first, std::string_view last) const override;
  [[nodiscard]] bool free_some(std::size_t& elements) override;

 private:
  // Of shown_.
  static constexpr std::uint8_t kIsListpack = 2;
  static constexpr std::uint8_t kExpires = 4;

  template <class Visit>
  void for_each_lasting(Visit visit) const {
    if (in_block()) return for_each_packed(visit);
    Parts::for_each(table_->trie, [&](const Field* field) { visit(field->name(), field->value()); });
  }
  template <class Visit>
  void for_each_packed(Visit visit) const {
    NumberText field_scratch;
    NumberText value_scratch;
    for (std::size_t at = 0; at < packed_.bytes();) {
      const PackedItem field = packed_.at(at);
      const PackedItem value = packed_.at(at + field.size());
      visit(field.text(field_scratch), value.text(value_scratch));
      at += field.size() + value.size();
    }
  }
  // Fields without a deadline whose hash lies in [first, last].
  template <class Visit>
  void for_each_between(std::uint64_t first, std::uint64_t last, Visit visit) const {
    const auto visit_inside = [&](std::string_view field, std::string_view value) {
      const std::uint64_t hashed = hash(field);
      if (hashed >= first && hashed <= last) visit(field, value);
    };
    if (in_block()) return for_each_packed(visit_inside);
    std::uint64_t from = first;
    while (Leaf* leaf = table_->trie.leaf_from(from, from)) {
      for (std::uint32_t i = 0; i < leaf->count; ++i) visit_inside(leaf->items()[i]->name(), leaf->items()[i]->value());
      if (from == 0 || from > last) return;
    }
  }
  // Takes a range of hashes that has about `count` of them: a field that gains or loses its deadline between two calls
  // is not missed, and what is held of expired ones does not show.
  template <class Visit>
  std::uint64_t scan_both(std::uint64_t cursor, std::size_t count, Visit visit) const {
    const std::uint64_t first = cursor << Parts::kCursorShift;
    const std::uint64_t width = scan_width(count);
    const std::uint64_t last = width == 0 || first + width < first ? ~std::uint64_t{0} : first + width - 1;
    for_each_between(first, last, visit);
    for (const Scored* field : expiring().between(first, last)) visit(field->member(), value_of(*field));
    return (last + 1) >> Parts::kCursorShift;
  }
  // How many hashes a call takes, 0 for all.
  [[nodiscard]] std::uint64_t scan_width(std::size_t count) const;

  [[nodiscard]] bool is_listpack() const { return (shown_ & kIsListpack) != 0; }
  void leave_listpack() { shown_ &= static_cast<std::uint8_t>(~kIsListpack); }
  ExpiringFields& make_expiring();
  void remember_field(std::string_view field) const;
  void check_sizes(std::string_view field, std::string_view value);
  bool set_lasting(std::string_view field, std::string_view value);
  bool remove_lasting(std::string_view field);
  bool set_packed(std::string_view field, std::string_view value);
  bool set_in_table(std::string_view field, std::string_view value);
  void become_table();
  [[nodiscard]] std::uint8_t encoded_form() const;
  void encode_lasting(std::string& to) const;
  [[nodiscard]] Status decode_lasting(std::string_view& from);
};

}  // namespace redraft::store
