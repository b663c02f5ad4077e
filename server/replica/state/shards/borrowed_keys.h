#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/commands/context.h"
#include "server/replica/state/shards/shard_steps.h"
#include "server/replica/state/undo_log.h"
#include "server/store/store.h"

namespace redraft::replica {

// Puts the values of other shards' keys into the store, so that an unchanged command handler can use them, and removes
// them again in its destructor. Their slots are not served here and therefore empty. The command must run with this
// object as its Surroundings, which records the events of borrowed keys for their owners.
//
// A borrowed key keeps its remaining TTL, and a command on it uses the wall time of its owner
// (docs/internals/shards.md, "Time").
class BorrowedKeys final : public UndoLog, private store::MutationObserver {
 public:
  // Relates this shard's logical clock to the clocks of a key's owner.
  struct Clock {
    std::int64_t wall_offset_ms = 0;  // the owner's wall time minus this shard's logical clock
    std::int64_t uncertainty_ms = 0;  // the true offset may be larger by this much

    friend bool operator==(const Clock&, const Clock&) = default;
  };
  // RENAME and COPY keep the TTL instead of the absolute time if two shards' wall clocks may differ by more than this.
  static constexpr std::int64_t kSkewMax_ms = 750;

  BorrowedKeys(store::Store& store, commands::Surroundings& node, store::Breather& breather);
  ~BorrowedKeys() override;
  BorrowedKeys(const BorrowedKeys&) = delete;
  BorrowedKeys& operator=(const BorrowedKeys&) = delete;

  // Borrows `keys` from one shard. `values` has those that exist. Fails if this shard serves one of the keys.
  [[nodiscard]] Status borrow(std::span<const std::string> keys, std::string_view values, std::int64_t shift_ms,
                              std::optional<Clock> clock = std::nullopt);
  // Returns what the owner of `keys` has to do, after the command has run.
  [[nodiscard]] PartWork changes_to(std::span<const std::string> keys, PartExtension extension);
  // Counts the present values of `keys` as those that their owner has.
  void forget_changes(std::span<const std::string> keys);
  // Runs a command that the owner of its keys runs too. It raises no events here, and a stand-in remains one.
  void mirror(const std::function<void()>& command);
  // Returns the events of borrowed keys so far, which `changes_to` then leaves out.
  [[nodiscard]] std::vector<PartWork::Event> take_events() { return std::exchange(events_, {}); }

  // Call it after `borrow`, in place of `begin`, if the request may have to be undone.
  void keep_undo_log(commands::Context& context);
  // Returns by how many nominal bytes the keys of another shard have grown. Requires `active`.
  [[nodiscard]] std::uint64_t growth_of(commands::Context& context, std::span<const std::string> keys) const;

  // commands::Surroundings. `effects` stays null, so a Redis replica gets the new values of this shard's own keys.
  void notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db) override;
  void notify_fields(std::string_view name, std::string_view key, std::uint32_t db,
                     const commands::EventFields& fields) override;
  commands::Effects* effects() override { return nullptr; }
  search::Indexes* indexes() override { return nullptr; }
  [[nodiscard]] bool enter_command(commands::Context& context) override;
  void leave_command(commands::Context& context) override;

 private:
  // The history of a borrowed key in one database.
  struct Use {
    bool loaded = false;
    bool mutated = false;
    bool touched = false;
    std::uint64_t bytes = 0;       // its nominal size as it was loaded, if there is an undo log
    std::uint64_t real_bytes = 0;  // the nominal size at its owner, if a stand-in was loaded
    bool stand_in = false;         // the value here is only an excerpt of the real one
  };

  [[nodiscard]] bool is_borrowed(std::string_view key) const { return store_.shards().borrowed_keys.contains(key); }
  [[nodiscard]] Clock clock_of(std::string_view key) const;
  [[nodiscard]] bool is_negligible(std::int64_t skew_ms, std::uint32_t db, std::string_view name) const;
  void delay_expiry(std::uint32_t db, std::string_view name, std::int64_t by_ms, bool with_fields);
  void key_mutated(std::uint32_t db, std::string_view name, bool touched) override;
  void database_mutated() override {}  // commands on the whole keyspace are refused while keys are borrowed

  store::Breather& breather_;
  store::MutationObserver* const outer_observer_;
  std::map<std::string, std::map<std::uint32_t, Use>, std::less<>> uses_;  // by key and database
  std::vector<PartWork::Event> events_;
  const Clock own_clock_;
  std::map<std::string, Clock, std::less<>> clocks_;           // by key; none for an owner below feature level 4
  std::optional<std::pair<std::uint32_t, std::string>> copy_;  // the key that the running RENAME or COPY has written
  std::optional<std::set<std::string, std::less<>>> set_at_;   // the keys that the running MSETEX has given its time
  bool mirroring_ = false;
};

}  // namespace redraft::replica
