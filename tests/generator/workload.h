#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "raft/types.h"
#include "server/commands/migrate.h"
#include "server/replica/state/entry_payload.h"
#include "server/store/store.h"
#include "tests/generator/choices.h"
#include "tests/generator/generator.h"

namespace redraft::generator {

// Generates the log entries that clients and a leader would produce: batches of commands, transactions, idempotent
// commands, settings, evictions, timeouts of blocked clients, leader changes and imports from a Redis.
class Workload {
 public:
  // Called with each command as a client would send it. `internal` is true for commands that only a leader can log.
  using Listener = std::function<void(std::span<const std::string_view> words, bool internal)>;
  static constexpr std::uint32_t kDatabases = 3;

  // The objects passed by reference must outlive the workload.
  Workload(Choices& choices, Values& values, Generator& generator, Listener listener);

  // Leaves out what the replication stream for Redis does not carry: changes of the wall clock's offset, and a full
  // resync from a source Redis.
  void restrict_to_replication_stream() { unrestricted_ = false; }
  // Moves the clock, and sometimes the feature level, forward.
  void advance_clock();
  [[nodiscard]] std::uint32_t pick_database();
  // Tells the listener about a command that runs in `db`.
  void announce(std::uint32_t db, const Words& words);

  // The add_ functions append commands to the open batch. Their `store` is the leader's, with all earlier batches
  // applied.
  void add_command(const Request& request, std::uint32_t db);
  void add_transaction(const store::Store& store);
  void add_leader_command(const store::Store& store);
  void add_migration_result(const commands::Migration& migration, std::uint32_t db);
  void add_settings();
  // `add_doomed_request` adds a script, alone or in a transaction, that runs generated commands until a limit ends it.
  // It needs an earlier entry with `prepare_doomed_request`, which returns false if there can be no such request now.
  [[nodiscard]] bool prepare_doomed_request();
  void add_doomed_request();
  // Closes the open batch and returns it as a log entry.
  [[nodiscard]] raft::Entry finish_entry();

  [[nodiscard]] std::uint64_t clock_ms() const { return clock_ms_; }
  [[nodiscard]] std::uint8_t level() const { return level_; }

 private:
  enum class Idempotent : std::uint8_t { kNo, kMaybe };
  void log(commands::CommandId id, std::uint32_t db, const Words& words, Idempotent idempotent);
  void log_internal(commands::CommandId id, std::uint32_t db, const Words& words);
  void report(const Words& words, bool internal = false);
  void add_setting(const std::string& name, const std::string& value);
  void add_import_batch(const Request& request, std::uint32_t db);
  void add_memory_grant();
  void add_unblock(const store::Store& store);
  [[nodiscard]] std::string watch_keys(const store::Store& store, std::uint32_t db);

  Choices& choices_;
  Values& values_;
  Generator& generator_;
  Listener listener_;
  replica::PayloadWriter batch_;
  std::uint64_t index_ = 0;
  std::uint64_t clock_ms_;
  std::uint8_t level_;
  std::uint64_t requests_ = 0;
  std::uint32_t announced_db_ = kDatabases;  // kDatabases means that no database was announced yet
  bool unrestricted_ = true;
  bool imports_ = false;         // REPLICAOF is set: writes arrive in batches from a source Redis
  std::string import_position_;  // the position in the source's replication stream
  std::string last_idempotency_key_;
};

}  // namespace redraft::generator
