#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/replica/shards/moves/large_values.h"
#include "server/store/store.h"

namespace redraft::replica {

// Encodes the keys of some slots piece by piece while clients keep changing them. It notes the keys that change, so
// that they can be sent again. The store must report its mutations to this object, and changes of values to `values`.
class SlotCopy final : public store::MutationObserver {
 public:
  explicit SlotCopy(store::SlotSet slots) : slots_(std::move(slots)), order_(slots_.slots()) {}

  [[nodiscard]] const store::SlotSet& slots() const { return slots_; }
  // Returns true once every key has been encoded at least once.
  [[nodiscard]] bool scanned() const { return next_slot_ == order_.size(); }
  // Returns true if a database was flushed or swapped, which makes the copy useless.
  [[nodiscard]] bool spoiled() const { return spoiled_; }
  [[nodiscard]] store::ValueObserver& values() { return large_; }
  // Returns about how many keys and elements of large values have changed since they were sent.
  [[nodiscard]] std::size_t changed_count() const { return changed_.size() + large_.backlog(); }
  // Returns true if a changed key has a large value that must be sent from its start, for example after a RENAME.
  [[nodiscard]] bool lacks_large_value(store::Store& store) const;
  // Returns how many changed keys the present round still has to send.
  [[nodiscard]] std::size_t resend_count() const { return resend_.size(); }

  // Starts a round that sends the keys which have changed so far. The last round runs while the slots are `locked`.
  void begin_round(bool locked);
  // Counts the keys and fields that have expired as changed, so that a shard with a slower clock does not revive them.
  void note_expired(const store::Store& store, store::Breather& breather);
  // Returns about `bytes_max` bytes of keys: first of the scan, and then of the present round.
  [[nodiscard]] std::string next_piece(store::Store& store, std::size_t bytes_max, store::Breather& breather);

  // store::MutationObserver
  void key_mutated(std::uint32_t db, std::string_view name, bool touched) override;
  void database_mutated() override { spoiled_ = true; }

 private:
  using Keys = std::set<std::pair<std::uint32_t, std::string>>;

  store::SlotSet slots_;
  std::vector<std::uint32_t> order_;
  std::size_t next_slot_ = 0;  // the scan's position in `order_`
  std::uint32_t db_ = 0;
  std::uint64_t cursor_ = 0;
  Keys changed_;
  Keys resend_;
  LargeValues large_;
  bool locked_ = false;
  bool spoiled_ = false;
};

}  // namespace redraft::replica
