#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/commands/context.h"
#include "server/replica/state/shard_steps.h"
#include "server/store/store.h"

namespace redraft::replica {

// Puts the values of other shards' keys into the store, so that an unchanged command handler can use them, and removes
// them again in its destructor. Their slots are not served here and therefore empty. The command must run with this
// object as its Surroundings, which records the events of borrowed keys for their owners.
class BorrowedKeys final : public commands::Surroundings, private store::MutationObserver {
 public:
  using Arguments = std::span<const std::string_view>;

  BorrowedKeys(store::Store& store, commands::Surroundings& node, store::Breather& breather);
  ~BorrowedKeys() override;
  BorrowedKeys(const BorrowedKeys&) = delete;
  BorrowedKeys& operator=(const BorrowedKeys&) = delete;

  // Borrows `keys` from one shard. `values` has those that exist. Fails if this shard serves one of the keys.
  [[nodiscard]] Status borrow(std::span<const std::string> keys, std::string_view values, std::int64_t shift_ms);
  // Returns what the owner of `keys` has to do, after the command has run.
  [[nodiscard]] PartWork changes_to(std::span<const std::string> keys);

  // commands::Surroundings. `effects` stays null, so a Redis replica gets the new values of this shard's own keys.
  void notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db) override;
  void notify_fields(std::string_view name, std::string_view key, std::uint32_t db,
                     const commands::EventFields& fields) override {
    if (!is_borrowed(key)) node_.notify_fields(name, key, db, fields);
  }
  [[nodiscard]] bool wants_event_fields() const override { return node_.wants_event_fields(); }
  resp::Writer* waiting_client(const commands::Origin& origin) override { return node_.waiting_client(origin); }
  void count_expired_key() override { node_.count_expired_key(); }
  std::uint64_t publish_applied(std::string_view channel, std::string_view message, bool sharded) override {
    return node_.publish_applied(channel, message, sharded);
  }
  [[nodiscard]] std::string refusal(std::uint32_t user, std::uint32_t db, const commands::Command& command,
                                    Arguments arguments) const override {
    return node_.refusal(user, db, command, arguments);
  }
  [[nodiscard]] bool reads_every_key(std::uint32_t user, std::uint32_t db, const commands::Command& command,
                                     Arguments arguments) const override {
    return node_.reads_every_key(user, db, command, arguments);
  }
  void refused(std::uint32_t db, const commands::Command& command, Arguments arguments) override {
    node_.refused(db, command, arguments);
  }
  commands::ScriptHost* script_host() override { return node_.script_host(); }

 private:
  // The history of a borrowed key in one database.
  struct Use {
    bool loaded = false;
    bool mutated = false;
    bool touched = false;
  };

  [[nodiscard]] bool is_borrowed(std::string_view key) const { return store_.shards().borrowed_keys.contains(key); }
  void key_mutated(std::uint32_t db, std::string_view name, bool touched) override;
  void database_mutated() override {}  // commands on the whole keyspace are refused while keys are borrowed

  store::Store& store_;
  commands::Surroundings& node_;
  store::Breather& breather_;
  store::MutationObserver* const outer_observer_;
  std::map<std::string, std::map<std::uint32_t, Use>, std::less<>> uses_;  // by key and database
  std::vector<PartWork::Event> events_;
};

}  // namespace redraft::replica
