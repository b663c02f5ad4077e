#include "server/replica/shards/moves/slot_copy.h"

#include <algorithm>

#include "base/check.h"
#include "server/commands/shards/key_transfer.h"

namespace redraft::replica {

void SlotCopy::key_mutated(std::uint32_t db, std::string_view name, bool /*touched*/) {
  const std::uint32_t slot = store::slot_of(name);
  const bool is_ahead_of_scan = !scanned() && slot > order_[next_slot_];
  if (!is_ahead_of_scan && slots_.contains(slot)) changed_.emplace(db, name);
}

bool SlotCopy::lacks_large_value(store::Store& store) const {
  return std::ranges::any_of(changed_, [&](const LargeValues::Name& name) { return large_.must_start(store, name); });
}

void SlotCopy::begin_round(bool locked) {
  ensure(scanned() && resend_.empty(), "a round begins when the scan and the round before it are complete");
  ensure(!locked_, "the round under the lock is the last");
  locked_ = locked;
  resend_.merge(changed_);
  changed_.clear();
  large_.list_names(resend_);
}

void SlotCopy::note_expired(const store::Store& store, store::Breather& breather) {
  store::Steps steps(breather);
  store.for_each_due([&](std::uint32_t db, const store::Key& key) {
    steps.step();
    key_mutated(db, key.name(), false);
  });
}

std::string SlotCopy::next_piece(store::Store& store, std::size_t bytes_max, store::Breather& breather) {
  store::Encoder piece;
  while (!scanned() && piece.size() < bytes_max) {
    cursor_ = store.scan_slot(db_, order_[next_slot_], cursor_, [&](const store::Key& key) {
      if (large_.is_large(key)) {
        resend_.emplace(db_, key.name());
      } else {
        commands::encode_key(store, db_, key.name(), &key, piece, breather);
      }
    });
    if (cursor_ != 0 || ++db_ < store.database_count()) continue;
    db_ = 0;
    ++next_slot_;
  }
  while (!resend_.empty() && piece.size() < bytes_max) {
    if (large_.encode(store, *resend_.begin(), locked_, piece, bytes_max, breather)) resend_.erase(resend_.begin());
    if (large_.is_pausing()) break;
  }
  return piece.take();
}

}  // namespace redraft::replica
