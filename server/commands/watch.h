#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "server/store/change_history.h"

namespace redraft::store {
class Store;
}

namespace redraft::commands {

// What WATCH saw of one key, as EXEC's entry carries it; judged at apply on every node from replicated state alone, so
// that all decide the same (architecture, "What keeps replicas identical").
struct WatchedKey {
  // A key in this database, which does not exist, counts as changed in every state.
  static constexpr std::uint32_t kAlwaysChanged = ~std::uint32_t{0};
  // With kExactWatch, nobody knows whether a key in this database has changed.
  static constexpr std::uint32_t kNeverKnown = kAlwaysChanged - 1;

  std::uint32_t db = 0;
  bool absent = true;             // it did not exist at `clock_ms`, or its deadline had passed
  std::uint64_t deadline_ms = 0;  // of the key, or of a field that expires first; 0: none
  std::uint64_t index = 0;        // the last applied entry when it was looked at
};

// After a read barrier, with the clock and applied index of a read.
[[nodiscard]] WatchedKey watch_key(const store::Store& store, std::uint32_t db, std::string_view key,
                                   std::uint64_t clock_ms, std::uint64_t index);

// At apply or inside a read: whether `key` was written, flushed, swapped or has expired since. A collision of hashes
// may answer true for an untouched key, never false for a touched one.
[[nodiscard]] bool watched_key_changed(const store::Store& store, const WatchedKey& seen, std::string_view key);

// Why EXEC discards a transaction for store::Change::kUnknown. Nil would claim that a key has changed.
inline constexpr std::string_view kWatchLost =
    "It is not known whether a watched key has changed. Nothing has run, so WATCH the keys again and retry";

// Like `watched_key_changed`, but exact, and for all keys of a transaction.
class WatchCheck {
 public:
  explicit WatchCheck(const store::Store& store) : store_(store) {}

  void add(const WatchedKey& seen, std::string_view key);
  // Call it once.
  [[nodiscard]] store::Change finish();

 private:
  const store::Store& store_;
  store::Change change_ = store::Change::kNo;
  std::vector<store::ChangeHistory::Question> questions_;
};

}  // namespace redraft::commands
