#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/context.h"
#include "server/commands/effects.h"
#include "server/commands/memory/memory_budget.h"
#include "server/store/codec.h"
#include "server/store/journal.h"
#include "server/store/store.h"

namespace redraft::replica {

// Returns a context for the same entry and client, with other surroundings and another writer.
[[nodiscard]] commands::Context nested_context(const commands::Context& outer, commands::Surroundings& surroundings,
                                               resp::Writer& reply);

// A writer for replies of which only the size and the errors matter.
struct UnreadReply {
  explicit UnreadReply(resp::Writer::Protocol protocol) : writer(buffer, protocol) {
    writer.set_gate([](std::size_t, std::size_t) { return false; });
  }

  std::string buffer;
  resp::Writer writer;
};

// Calls `run` with a context that has an UndoLog. Returns false if the request was undone and has an error as its
// reply. Serves blocked clients afterwards, unless `context` is that of a command inside a transaction.
bool run_undoably(commands::Context& context, bool is_transaction, const std::function<void(commands::Context&)>& run);

// Returns true if a script, or a transaction that the server may end, must be run by `run_undoably`.
[[nodiscard]] inline bool needs_undo_log(const commands::Context& context) {
  return context.applying && context.meter == nullptr && context.has(Feature::kAtomicScripts) &&
         context.store.journal() == nullptr;
}

// Returns true for a command that may change its connection, the users or the settings. No UndoLog can reverse that.
[[nodiscard]] bool changes_node_state(const commands::Command& command);
// Returns true if one of the queued commands can lack memory or reach a limit after such a change.
[[nodiscard]] bool needs_rehearsal(const commands::Context& context, std::string_view queued);

// Lets a request be refused after it has begun to run, because it has reached a limit or a key of another
// shard. The request must run with this object as its Surroundings, and serve no blocked clients. Between `begin` and
// `undo` or `finish`, its changes are journaled, and its events and messages are held back.
class UndoLog : public commands::Surroundings {
 public:
  using Arguments = std::span<const std::string_view>;

  UndoLog(store::Store& store, commands::Surroundings& node) : store_(store), node_(node) {}

  // Returns false for a command whose effects the journal cannot undo. The log finishes when one runs, except that with
  // kMachineBudget it keeps a copy of the scripts and functions.
  [[nodiscard]] static bool can_undo(const commands::Command& command, std::uint8_t level);

  enum class Mode : std::uint8_t {
    kOneShard,    // as in Redis Cluster, a script may catch the error for a key of another shard
    kAllShards,   // such a key undoes the request
    kCrossShard,  // as kAllShards, and the log measures the keys for `own_growth`
    kRehearsal,   // it must end with `undo`, and only the store sees that it has run
    kOneShardRehearsal,
  };
  // `context` must outlive the request.
  void begin(commands::Context& context, Mode mode);
  // Returns what `repeat_input` has seen in a rehearsal. The real run gets it through `replay_inputs`.
  [[nodiscard]] std::string take_inputs() { return recorded_inputs_.take(); }
  void replay_inputs(std::string_view inputs) { replayed_inputs_ = store::Decoder(inputs); }
  // Lets scripts use only the keys and slots of this lock, which must outlive the request.
  void confine_to(const store::Lock& lock) { confinement_ = &lock; }
  [[nodiscard]] bool active() const { return journal_.has_value(); }
  // Returns the error reply, without its leading '-', if the request must be undone.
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
  commands::Effects* effects() override { return is_rehearsal() ? nullptr : node_.effects(); }
  search::Indexes* indexes() override { return node_.indexes(); }
  [[nodiscard]] bool enter_command(commands::Context& context) override;
  void script_out_of_reach(std::string_view why) override;
  void leave_command(commands::Context& context) override { node_.leave_command(context); }
  void abort_request(std::string_view error) override;
  [[nodiscard]] std::uint64_t withheld_bytes() const override { return withheld_bytes_; }
  void repeat_input(std::string& reply) override;

 protected:
  store::Store& store_;

 private:
  enum class Held : std::uint8_t { kEvent, kFields, kMessage };

  [[nodiscard]] bool stays_confined(const commands::Context& context) const;
  store::Encoder& hold(Held kind, std::string_view name, std::string_view text, std::uint32_t number);
  void deliver(std::string_view chunk);
  void legacy_save_keys(commands::Context& context);
  [[nodiscard]] bool is_rehearsal() const { return mode_ == Mode::kRehearsal || mode_ == Mode::kOneShardRehearsal; }

  commands::Surroundings& node_;
  std::optional<store::Journal> journal_;
  Mode mode_ = Mode::kAllShards;
  store::Breather* yields_to_ = nullptr;
  const store::Lock* confinement_ = nullptr;
  commands::MemoryBudget* budget_ = nullptr;
  commands::MemoryBudget budget_before_;
  commands::Effects::Mark effects_before_;
  std::string scripts_before_;        // encoded; empty unless the request changes scripts or functions
  std::vector<store::Encoder> held_;  // the events and messages, in chunks
  std::uint64_t withheld_bytes_ = 0;
  store::Encoder recorded_inputs_;
  store::Decoder replayed_inputs_{std::string_view()};
  std::string script_error_;
};

}  // namespace redraft::replica
