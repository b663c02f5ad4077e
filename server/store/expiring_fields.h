#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/hash_trie.h"
#include "server/store/object.h"
#include "server/store/ranking.h"
#include "server/store/trie_parts.h"

namespace redraft::store {

// A hash field with a TTL is stored as a Scored whose score is the expiry time, so that a Ranking can order it. A
// double represents milliseconds exactly for any realistic date. The field's value is stored after its name.
[[nodiscard]] std::string_view value_of(const Scored& field);
[[nodiscard]] inline std::uint64_t deadline_of(const Scored& field) {
  return static_cast<std::uint64_t>(field.score);
}

struct ExpiringFieldTraits {
  using Item = Scored*;
  static std::string_view key(const Scored* field) { return field->member(); }
  static std::uint64_t hash_of(std::uint64_t seed, std::string_view name);
  static std::uint64_t hash(std::uint64_t seed, const Scored* field) { return hash_of(seed, field->member()); }
};

// Orders fields by expiry time, then by name. A sorted array is used while there are few fields, so that a small hash
// stays small.
class FieldOrder {
 public:
  [[nodiscard]] std::size_t size() const { return many_ == nullptr ? few_.size() : many_->size(); }
  void insert(Scored* field);
  void erase(Scored* field);
  [[nodiscard]] Scored* at(std::size_t rank) const { return many_ == nullptr ? few_[rank] : many_->at(rank); }
  // Returns the number of fields that expire at or before `deadline_ms`.
  [[nodiscard]] std::size_t count_until(std::uint64_t deadline_ms) const;
  // Calls visit(const Scored&) for every field from `rank` on.
  template <class Visit>
  void visit_from(std::size_t rank, Visit visit) const {
    if (many_ == nullptr) {
      for (; rank < few_.size(); ++rank) visit(*few_[rank]);
    } else if (rank < many_->size()) {
      many_->visit(rank, many_->size() - rank, false, [&](const Scored& field) {
        visit(field);
        return true;
      });
    }
  }
  // Frees incrementally, like Ranking::free_some.
  [[nodiscard]] bool free_some(std::size_t& elements);

 private:
  static constexpr std::size_t kFewMax = 64;
  std::vector<Scored*> few_;
  std::unique_ptr<Ranking> many_;
};

// The fields of a hash that have a TTL. An expired field is hidden at once from every function here except `held`; each
// node frees its memory later, at its own pace. Nothing that a client can observe may therefore depend on which expired
// fields are still held: fields are ordered by expiry time and name, and a scan is ordered by hash value.
class ExpiringFields {
 public:
  ExpiringFields(Shared& shared, const Object& hash);
  ~ExpiringFields();
  ExpiringFields(const ExpiringFields&) = delete;
  ExpiringFields& operator=(const ExpiringFields&) = delete;

  [[nodiscard]] std::size_t held() const { return static_cast<std::size_t>(trie_.size()); }
  [[nodiscard]] std::size_t size() const { return order_.size() - expired(); }
  [[nodiscard]] std::int64_t bytes() const { return bytes_; }
  // Returns the bytes of the live fields' names and values. Visits only the fields that expired since the last call.
  [[nodiscard]] std::uint64_t content_bytes() const;

  [[nodiscard]] const Scored* find(std::string_view name) const;
  // Adds a field, replacing any existing field with that name.
  void set(std::string_view name, std::string_view value, std::uint64_t deadline_ms);
  bool erase(std::string_view name);  // returns false if the field did not exist

  // Returns the field at `rank` in order of expiry time. Requires rank < size().
  [[nodiscard]] const Scored& at(std::size_t rank) const { return *order_.at(rank + expired()); }
  template <class Visit>
  void for_each(Visit visit) const {
    order_.visit_from(expired(), visit);
  }
  // Returns the fields whose hash value lies in [first, last], ordered by hash value.
  [[nodiscard]] std::vector<const Scored*> between(std::uint64_t first, std::uint64_t last) const;
  // Returns the earliest expiry time of all held fields, including expired ones, or 0 if there are none.
  [[nodiscard]] std::uint64_t earliest_ms() const { return order_.size() == 0 ? 0 : deadline_of(*order_.at(0)); }
  // Returns the first expiry time after `clock_ms`, or 0 if there is none.
  [[nodiscard]] std::uint64_t next_after(std::uint64_t clock_ms) const {
    const std::size_t rank = order_.count_until(clock_ms);
    return rank == order_.size() ? 0 : deadline_of(*order_.at(rank));
  }

  // Returns the names of up to `count` held fields that have expired according to the applied clock.
  [[nodiscard]] std::vector<std::string> due_names(std::size_t count) const;
  // Frees the fields whose expiry time is not after `until_ms`.
  void free_until(std::uint64_t until_ms);
  // Frees the field if it has expired according to the applied clock, and returns whether it did.
  bool free_if_due(std::string_view name);
  // Frees incrementally, like Object::free_some.
  [[nodiscard]] bool free_some(std::size_t& elements);
  void copy_to(ExpiringFields& other, Breather& breather) const;

  // Returns the time under which the hash is listed in the store's expiry index. The store checks the hash at that
  // time, which is no later than the earliest expiry time.
  [[nodiscard]] std::uint64_t listed() const { return listed_ms_ == 0 ? listed_ms_ = earliest_ms() : listed_ms_; }
  void relist() { listed_ms_ = earliest_ms(); }

  std::uint64_t restored_size = 0;  // the number of fields expected once a restore from a snapshot is complete

  // ---- Snapshot iteration. The fields are encoded whole, or leaf by leaf as parts of the hash that begin with kPart.
  static constexpr char kPart = 127;  // greater than any leaf's depth, so it cannot be mistaken for a depth
  void encode(std::string& to) const;
  [[nodiscard]] Status decode(std::string_view& from);
  void begin_walk() { in_walk_ = false; }
  [[nodiscard]] bool in_walk() const { return in_walk_; }
  [[nodiscard]] bool walk(std::string& to, std::size_t bytes_max);
  [[nodiscard]] Status restore_part(std::string_view from);

 private:
  using Trie = HashTrie<ExpiringFieldTraits>;
  using Parts = TrieParts<ExpiringFieldTraits>;
  void insert(Scored* field);
  void remove(std::uint64_t hashed, std::uint32_t position);
  void add_bytes(std::int64_t bytes);
  void before_change(Trie::Leaf& leaf);
  void write_leaf(Trie::Leaf& leaf) const;
  // Returns the number of expired fields that are still held. They come first in order_.
  [[nodiscard]] std::size_t expired() const;

  Shared& shared_;
  const Object& hash_;
  Trie trie_;
  FieldOrder order_;
  std::int64_t bytes_ = 0;
  // The share of bytes_ that belongs to the held fields whose expiry time is at most counted_until_ms_.
  mutable std::int64_t expired_bytes_ = 0;
  mutable std::uint64_t counted_until_ms_ = 0;
  mutable std::uint64_t listed_ms_ = 0;  // 0 until the store first calls `listed`
  bool in_walk_ = false;
  std::uint64_t walk_from_ = 0;
};

}  // namespace redraft::store
