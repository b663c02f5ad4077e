#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "server/replica/shards/moves/value_copy.h"

namespace redraft::replica {

// The values of moving slots that are too large for one piece. The store must report changes of values to this object.
class LargeValues final : public store::ValueObserver {
 public:
  using Name = std::pair<std::uint32_t, std::string>;  // database and key

  // Returns whether the key's value should be sent in parts.
  [[nodiscard]] bool is_large(const store::Key& key) const;

  // Appends the next part of the key's value, or the whole key if it is not large. Returns true if the present round
  // is done with the key. Until then it must be called for no other key. `locked` means that the key can no longer
  // change, and that this round is the last.
  [[nodiscard]] bool encode(store::Store& store, const Name& name, bool locked, store::Encoder& piece,
                            std::size_t bytes_max, store::Breather& breather);
  // Returns true if the last call of `encode` has used up the piece's time, but not its room.
  [[nodiscard]] bool is_pausing() const { return is_pausing_; }
  // Returns true if the key has a large value of which the target has no part.
  [[nodiscard]] bool must_start(store::Store& store, const Name& name) const;
  // Adds the keys that the target has in part.
  void list_names(std::set<Name>& names) const;
  // Returns roughly how many edits the target lacks.
  [[nodiscard]] std::uint64_t backlog() const;

  // store::ValueObserver
  void element_changed(const store::Object& value, std::string_view name) override;
  void list_inserted(const store::Object& value, std::size_t index, std::string_view element) override;
  void list_erased(const store::Object& value, std::size_t index, std::size_t count) override;
  void string_written(const store::Object& value, std::size_t offset, std::size_t count) override;
  void entry_erased(const store::Object& value, store::StreamId id) override;
  void array_set(const store::Object& value, std::uint64_t index) override;
  void array_erased(const store::Object& value, std::uint64_t first, std::uint64_t last) override;
  void bloom_written(const store::Object& value, std::size_t layer, std::uint64_t offset, std::size_t count) override;
  void pending_changed(const store::Object& value, std::string_view group, store::StreamId id) override;
  void consumer_removed(const store::Object& value, std::string_view group, std::string_view name) override;
  void group_removed(const store::Object& value, std::string_view group) override;
  void value_ended(const store::Object& value) override;

 private:
  struct Copy {
    Name name;
    std::unique_ptr<ValueCopy> edits;
  };

  [[nodiscard]] ValueCopy* find(const store::Object& value) const;

  std::map<Name, const store::Object*> values_;
  std::map<const store::Object*, Copy> copies_;  // looked up, never iterated
  // The bytes that the present key may still take in this round, or 0 between keys. Clients may change a value faster
  // than it is copied, and the move must end nevertheless.
  std::uint64_t budget_ = 0;
  bool is_pausing_ = false;
};

}  // namespace redraft::replica
