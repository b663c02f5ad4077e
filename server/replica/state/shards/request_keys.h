#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "server/commands/command.h"
#include "server/store/store.h"

namespace redraft::replica {

// The keys that one command or transaction uses, and whether this shard can run it now. An object can be reused, and
// then allocates nothing. It holds views of the arguments.
class RequestKeys {
 public:
  using Arguments = std::span<const std::string_view>;

  struct Key {
    std::string_view name;
    std::uint32_t slot = 0;
    bool whole_slot = false;  // the command may use any key of this slot
    bool watched = false;     // the key is only watched
  };

  enum class Verdict : std::uint8_t {
    kRun,
    kLocked,
    kForeign,  // another shard serves one of the keys
  };

  void clear();
  void add_command(const commands::Command& command, Arguments arguments);
  void add_key(std::string_view key) { keys_.push_back({.name = key, .slot = store::slot_of(key)}); }
  // `queued` and `watched` are encoded as in a logged EXEC.
  void add_queued(std::string_view queued);
  void add_watched(std::string_view watched);
  void add_watched_key(std::string_view key) {
    keys_.push_back({.name = key, .slot = store::slot_of(key), .watched = true});
  }

  [[nodiscard]] const std::vector<Key>& keys() const { return keys_; }
  // Returns the first key that is not only watched, or null.
  [[nodiscard]] const Key* first() const;
  [[nodiscard]] bool uses_all_keys() const { return reads_all_ || writes_all_; }
  [[nodiscard]] bool writes_all_keys() const { return writes_all_; }
  [[nodiscard]] bool changes_indexes() const { return changes_indexes_; }
  [[nodiscard]] bool calls_functions() const { return calls_functions_; }

  [[nodiscard]] bool any_foreign(const store::SlotTable& slots) const;
  // A read of the whole keyspace waits only for the locks taken up to `arrival_index`. It would starve otherwise.
  [[nodiscard]] bool any_locked(const store::LockTable& locks, std::uint64_t arrival_index) const;
  [[nodiscard]] Verdict check(const store::ShardState& shards, std::uint64_t arrival_index) const;

 private:
  std::vector<Key> keys_;
  bool reads_all_ = false;
  bool writes_all_ = false;
  bool changes_indexes_ = false;
  bool calls_functions_ = false;
  std::vector<std::uint32_t> positions_;
  std::vector<std::string_view> words_;
};

// These two functions are a quick form of RequestKeys::check for a simple command. If both return true, it can run.
[[nodiscard]] inline bool is_unlocked(const store::ShardState& shards) {
  return shards.locks.empty() && shards.phase != store::ShardState::Phase::kJoining;
}
[[nodiscard]] inline bool serves_keys(const store::Store& store, const commands::Command& command,
                                      std::span<const std::string_view> arguments) {
  const commands::KeyRange& range = command.range;
  const auto last = static_cast<std::size_t>(range.last >= 0 ? range.last : std::ssize(arguments) + range.last);
  for (std::size_t at = 1; at <= last && at < arguments.size(); at += static_cast<std::size_t>(range.step)) {
    if (!store.shards().slots.serves(store.slot_of_key(arguments[at]))) return false;
  }
  return true;
}

}  // namespace redraft::replica
