#pragma once

#include <bitset>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/scripting/machine.h"
#include "server/store/store.h"

namespace redraft::generator {

// Checks the internal consistency of a store: tables, expiry indexes, memory accounting, blocked clients, and the
// structure of every value. It never changes the store, not even a cached field.
class InvariantChecker {
 public:
  // The next `check` examines the values with this name element by element, in every database.
  void mark_changed(std::string_view name);

  // `check` and `check_all` return the first violated invariant, or an empty string. `check` covers all keys and
  // indexes but only the contents of values passed to `mark_changed`, and is cheap enough to run after every command.
  [[nodiscard]] std::string check(const store::Store& store) { return run(store, false); }
  [[nodiscard]] std::string check_all(const store::Store& store) { return run(store, true); }

 private:
  [[nodiscard]] std::string run(const store::Store& store, bool all_values);
  void check_store(const store::Store& store, bool all_values);
  // Returns the bytes that the database's keys and values account for.
  std::int64_t check_database(const store::Store& store, const store::Database& database, bool all_values);
  void collect_keys(const store::Database& database);
  void remember_slot(std::uint32_t slot);

  std::vector<std::string> changed_;
  // The slots in which keys were seen. Visiting all 16384 after every command would dominate the run time.
  std::vector<std::uint32_t> slots_;
  std::bitset<store::kSlotCount> known_slots_;
  std::vector<const store::Key*> keys_;  // the keys of the database being checked
  std::string_view current_key_;
};

// Returns the work that the running script has been charged.
[[nodiscard]] std::uint64_t work_of(const scripting::Machine& machine);

}  // namespace redraft::generator
