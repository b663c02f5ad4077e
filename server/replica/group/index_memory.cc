#include "server/replica/group/index_memory.h"

#include <fmt/core.h>

#include <algorithm>

#include "server/commands/memory/memory_demand.h"
#include "server/commands/scripts.h"
#include "server/store/slot.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kIndexSizesCheck_us = 1'000'000;
constexpr std::uint64_t kIndexWarningPause_us = 3'600'000'000;

std::string megabytes_text(std::uint64_t bytes) {
  return fmt::format("{:.1f} MB", static_cast<double>(bytes) / (1 << 20));
}

// A script without flags may write anything.
bool script_may_add_data(const commands::Command& command, IndexMemory::Arguments arguments, StateMachine& state) {
  const store::Store& store = *state.store();
  return commands::script_path(command, arguments, store, state.scripts()) != commands::ScriptPath::kRead &&
         (!commands::script_declares_writes(command, arguments, store, state.scripts()) ||
          commands::script_needs_memory(command, arguments, store, state.scripts()));
}

}  // namespace

std::uint64_t IndexMemory::limit() const {
  return group_.state().store()->setting_number("search-memory-max", 0);
}

// As with maxmemory, the writes of the source of REPLICAOF cannot be refused.
void IndexMemory::measure() {
  const store::Store* const store = group_.state().store();
  if (store == nullptr) return;
  const std::uint64_t bytes_max = indexes_.count() == 0 || store->follows() ? 0 : limit();
  is_full_ = bytes_max != 0 && indexes_.live_memory() >= bytes_max;
  if (now_.monotonic_us < next_check_us_) return;
  next_check_us_ = now_.monotonic_us + kIndexSizesCheck_us;
  check_sizes();
}

// ---- Refusing writes

bool IndexMemory::refuses(std::uint32_t db, const commands::Command& command, Arguments arguments) const {
  if (!is_full_ || !group_.leading()) return false;
  const auto any_key = [&](auto is_refused) {
    return std::ranges::any_of(commands::distinct_keys(command, arguments), is_refused);
  };
  if (commands::is_script_call(command)) {
    return any_key([&](std::string_view key) { return refuses_key(db, key); }) &&
           script_may_add_data(command, arguments, group_.state());
  }
  if (!command.is(commands::kDenyOom)) return false;
  if (command.id == commands::CommandId::kCopy) return is_indexed(db, arguments[2], std::nullopt);
  if (command.name.starts_with("restore")) return is_indexed(db, arguments[1], std::nullopt);
  if ((command.categories & (commands::kHash | commands::kJsonCategory)) == 0) return false;
  const store::Type type = (command.categories & commands::kHash) != 0 ? store::Type::kHash : store::Type::kJson;
  return any_key([&](std::string_view key) { return is_indexed(db, key, type); });
}

bool IndexMemory::refuses_key(std::uint32_t db, std::string_view key) const {
  if (!is_full_) return false;
  const store::Key* const present = group_.state().store()->peek(0, key);
  return is_indexed(db, key, present == nullptr ? std::nullopt : std::optional(present->type()));
}

// The shard that serves a key decides about it.
bool IndexMemory::is_indexed(std::uint32_t db, std::string_view key, std::optional<store::Type> type) const {
  const store::ShardState& shards = group_.state().store()->shards();
  return db == 0 && indexes_.covers(key, type) && (!shards.several || shards.slots.serves(store::slot_of(key)));
}

// ---- Warnings

void IndexMemory::check_sizes() {
  const std::uint64_t bytes_max = limit();
  if (bytes_max == 0 && indexes_.count() == 0) return;
  const std::uint64_t used = indexes_.live_memory();
  const std::uint64_t maxmemory = group_.memory_limit().bytes;
  const std::uint64_t machine = host_.process().usable_memory_bytes;
  if (is_full_) {
    warn(kFull, fmt::format("The search indexes use {} and have reached search-memory-max: writes that add to them are "
                            "refused. Delete documents, drop an index, or raise the limit",
                            megabytes_text(used)));
  }
  if (bytes_max == 0 && maxmemory != 0 && used > maxmemory / 4 &&
      used + group_.state().store()->used_memory() > maxmemory) {
    warn(kUncounted, fmt::format("The search indexes use {}, which maxmemory ({}) does not count. Set "
                                 "search-memory-max to limit them",
                                 megabytes_text(used), megabytes_text(maxmemory)));
  }
  if (const std::uint64_t available = indexes_.memory_max(); used > available / 5 * 4) {
    warn(kNearlyAbandoned, fmt::format("The search indexes use {}. At {}, this node frees the largest one, and its "
                                       "searches fail. Set a lower search-memory-max, or add memory",
                                       megabytes_text(used), megabytes_text(available)));
  }
  if (indexes_.abandoned_count() != 0) {
    warn(kAbandoned,
         "A search index did not fit into this node's memory and was freed: its searches fail here. Drop it, or add "
         "memory and restart the node");
  }
  if (bytes_max != 0 && machine != 0 && maxmemory + bytes_max > machine) {
    warn(kOvercommitted, fmt::format("maxmemory and search-memory-max together allow {}, but this node can use only "
                                     "{}. Lower them, or add memory",
                                     megabytes_text(maxmemory + bytes_max), megabytes_text(machine)));
  }
}

void IndexMemory::warn(Warning warning, const std::string& line) {
  if (now_.monotonic_us < silent_until_us_[warning]) return;
  silent_until_us_[warning] = now_.monotonic_us + kIndexWarningPause_us;
  host_.log(LogLevel::kWarning, line);
}

}  // namespace redraft::replica
