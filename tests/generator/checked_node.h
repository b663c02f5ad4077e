#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/types.h"
#include "server/commands/effects.h"
#include "server/commands/migrate.h"
#include "server/replica/state/state_machine.h"
#include "server/search/indexes.h"
#include "tests/generator/generator.h"
#include "tests/generator/invariants.h"

namespace redraft::generator {

// A read as the leader runs it, outside the log.
struct Read {
  const Request& request;
  std::uint32_t db = 0;
  std::uint64_t clock_ms = 0;
  std::uint64_t seed = 0;
  bool resp3 = false;
  commands::Migration* migration = nullptr;  // receives the keys that MIGRATE would send
};

// The production StateMachine without Raft, disk or sockets. It records every reply, and can check the store's
// invariants after every command, including each one inside a transaction or script.
class CheckedNode final : replica::Replies, commands::ScriptHost::Watcher, store::Observer {
 public:
  using Arguments = std::span<const std::string_view>;
  enum class Checks : std::uint8_t { kNone, kAfterEveryCommand };

  // `store` holds the state after entry `applied`. The node treats the entries up to `log_end` as if they had already
  // been in its log when it started.
  CheckedNode(std::unique_ptr<store::Store> store, std::uint64_t applied, std::uint64_t log_end, Checks checks);

  void set_checks(Checks checks) { checks_ = checks; }
  void apply(const raft::Entry& entry);
  void read(const Read& read);
  // Runs active expiry on up to `count` keys.
  void expire(std::size_t count);
  // Frees the expired keys that reads have found since Store::note_expired.
  void expire_noted();
  // Updates and builds the search indexes for a few steps.
  void work_on_indexes(std::size_t steps);
  // Checks every value, whether it has changed or not.
  void check_all();
  // Sends the replication stream for Redis replicas to `send` from now on.
  void replicate(commands::Effects::Send send);
  // Passes the reply of each command to `call`. Setting this callback also turns on a syntax check of the replies.
  void on_reply(std::function<void(const commands::Command&, std::string_view)> call) { on_reply_ = std::move(call); }
  // Passes each keyspace event that a command raises to `call`.
  using EventListener = std::function<void(std::uint32_t db, std::string_view name, std::string_view key)>;
  void on_event(EventListener call) { on_event_ = std::move(call); }

  [[nodiscard]] store::Store& store() { return *state_.store(); }
  [[nodiscard]] std::string digest() { return store().digest(breather_); }
  // Returns the replies and keyspace events of the last entry or read, leaving out those that may differ between nodes.
  [[nodiscard]] const std::string& transcript() const { return transcript_; }
  // The whole reply to the last command.
  [[nodiscard]] const std::string& reply() const { return reply_; }
  // The first broken invariant; empty if there is none.
  [[nodiscard]] const std::string& violation() const { return violation_; }

 private:
  void command_ran(const commands::Command* command, Arguments arguments);
  void record(const commands::Command* command, std::string_view reply);
  void record_violation(std::string_view violation, Arguments arguments);

  // replica::Replies
  resp::Writer& open(const replica::Applied& command) override;
  void close(const replica::Applied& command, const replica::Ran& ran) override;
  void queued_ran(const commands::Context& transaction, const commands::Command& command, Arguments arguments,
                  std::string_view reply) override;
  void run_on_node(const commands::Command& command, Arguments arguments, resp::Writer& reply) override;
  void denied(std::uint32_t, const commands::Command&, Arguments, std::string_view) override {}
  void user_changed(std::string_view) override {}
  void users_replaced(const std::set<std::string>&) override {}
  void change_applied(const commands::Context&, std::string_view) override {}
  resp::Writer* waiting_client(const commands::Origin& origin) override;
  void notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db) override;
  commands::ScriptHost* script_host() override { return &state_.scripts(); }
  commands::Effects* effects() override { return effects_.get(); }
  search::Indexes* indexes() override { return &indexes_; }

  // commands::ScriptHost::Watcher
  void script_runs(commands::ScriptHost::Running&) override {}
  void script_begins(const commands::Context&) override {}
  void script_calls(std::uint32_t, const commands::Command&, Arguments) override {}
  void script_called(const commands::Command& command, Arguments arguments, std::string_view reply) override;
  void script_refused(const commands::Command&, std::string_view) override {}
  void script_ended(bool) override {}
  void script_logs(int, std::string_view) override {}
  [[nodiscard]] bool script_lacks_memory() const override { return false; }

  // store::Observer
  void key_changed(std::uint32_t db, std::string_view name) override;
  void database_changed(std::uint32_t) override {}
  void key_missed(std::uint32_t, std::string_view) override {}

  Checks checks_;
  store::NoBreather breather_;
  std::unique_ptr<commands::Effects> effects_;
  search::Indexes indexes_{breather_};  // before the store, which must not outlive its observer
  replica::StateMachine state_{*this, breather_};
  InvariantChecker checker_;
  std::function<void(const commands::Command&, std::string_view)> on_reply_;
  EventListener on_event_;
  std::string reply_;
  resp::Writer reply_writer_{reply_, resp::Writer::Protocol::kResp2};
  std::string transcript_;
  // Keyspace events are buffered here until the entry ends, because an event may be raised in the middle of a reply.
  std::string events_;
  resp::Writer blocked_client_writer_{transcript_, resp::Writer::Protocol::kResp2};
  std::string violation_;
  std::vector<std::string_view> arguments_;
  std::vector<std::uint32_t> key_positions_;
  bool reading_ = false;
  bool saw_node_local_reply_ = false;  // the current read gave a reply that may differ between nodes
};

// Connections with an odd number speak RESP3.
[[nodiscard]] inline bool speaks_resp3(std::uint64_t connection) {
  return connection % 2 == 1;
}

// The words as redis-cli would accept them, with long ones shortened to `word_max` bytes.
[[nodiscard]] std::string quote_words(std::span<const std::string_view> words, std::size_t word_max = 200);

}  // namespace redraft::generator
