#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/commands/context.h"
#include "server/commands/memory/memory_budget.h"
#include "server/store/codec.h"
#include "server/store/journal.h"
#include "server/store/store.h"

namespace redraft::replica {

// Lets a shard refuse a request that has already run, for example because a script has reached for a key of another
// shard. The request must run with this object as its Surroundings, and serve no blocked clients. Between `begin` and
// `undo` or `finish`, its changes are journaled, and its events and messages are held back.
class UndoLog : public commands::Surroundings {
 public:
  using Arguments = std::span<const std::string_view>;

  UndoLog(store::Store& store, commands::Surroundings& node) : store_(store), node_(node) {}

  // Returns false for a command whose effects cannot be undone. The log finishes when one runs.
  [[nodiscard]] static bool can_undo(const commands::Command& command);

  // A rehearsal must end with `undo`, and only the store sees that it has run.
  void begin(const commands::Context& context, bool is_rehearsal = false);
  // Lets scripts use only the keys and slots of this lock, which must outlive the request.
  void confine_to(const store::Lock& lock) { confinement_ = &lock; }
  [[nodiscard]] bool active() const { return journal_.has_value(); }
  // Returns the error reply, without its leading '-', if a script could not continue on this shard.
  [[nodiscard]] std::string script_error(bool in_transaction) const;
  // The next two functions require `active`. `own_growth` counts the nominal bytes that this shard's keys have gained.
  [[nodiscard]] std::uint64_t own_growth(commands::Context& context) const;
  void undo();
  // Keeps the changes, and raises the events.
  void finish();

  // commands::Surroundings
  void notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db) override;
  void notify_fields(std::string_view name, std::string_view key, std::uint32_t db,
                     const commands::EventFields& fields) override;
  [[nodiscard]] bool wants_event_fields() const override { return node_.wants_event_fields(); }
  resp::Writer* waiting_client(const commands::Origin& origin) override { return node_.waiting_client(origin); }
  void count_expired_key() override;
  std::uint64_t publish_applied(std::string_view channel, std::string_view message, bool sharded) override;
  [[nodiscard]] std::string refusal(std::uint32_t user, std::uint32_t db, const commands::Command& command,
                                    Arguments arguments) const override {
    return node_.refusal(user, db, command, arguments);
  }
  [[nodiscard]] bool reads_every_key(std::uint32_t user, std::uint32_t db, const commands::Command& command,
                                     Arguments arguments) const override {
    return node_.reads_every_key(user, db, command, arguments);
  }
  void refused(std::uint32_t db, const commands::Command& command, Arguments arguments) override;
  commands::ScriptHost* script_host() override { return node_.script_host(); }
  commands::Effects* effects() override { return is_rehearsal_ ? nullptr : node_.effects(); }
  search::Indexes* indexes() override { return node_.indexes(); }
  [[nodiscard]] bool enter_command(commands::Context& context) override;
  void script_out_of_reach(std::string_view why) override;

 protected:
  store::Store& store_;

 private:
  enum class Held : std::uint8_t { kEvent, kFields, kMessage };

  [[nodiscard]] bool stays_confined(const commands::Context& context) const;
  void save_keys(commands::Context& context);

  commands::Surroundings& node_;
  std::optional<store::Journal> journal_;
  bool is_rehearsal_ = false;
  const store::Lock* confinement_ = nullptr;
  commands::MemoryBudget* budget_ = nullptr;
  commands::MemoryBudget budget_before_;
  store::Encoder held_;  // the events and messages, each after its Held
  std::string script_error_;
};

}  // namespace redraft::replica
