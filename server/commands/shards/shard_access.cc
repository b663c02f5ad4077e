#include "server/commands/shards/shard_access.h"

#include <algorithm>
#include <vector>

#include "server/commands/letter_case.h"
#include "server/commands/scripts.h"
#include "server/commands/search/changes.h"

namespace redraft::commands {

bool drops_indexes(const Command& command, std::span<const std::string_view> arguments, std::uint32_t db) {
  if (command.id != CommandId::kFlushall && (command.id != CommandId::kFlushdb || db != 0)) return false;
  if (arguments.size() != 2) return arguments.size() == 1;
  return equals_ignoring_case(arguments[1], "sync") || equals_ignoring_case(arguments[1], "async");
}

bool uses_whole_slots(const Command& command, std::span<const std::string_view> arguments) {
  if (command.find_keys == nullptr) return false;
  if (is_script_call(command)) return true;
  return command.has(kReadsKeysByPattern) &&
         std::ranges::any_of(arguments.subspan(2), [](std::string_view word) { return word.contains('*'); });
}

Reach debug_reach(std::span<const std::string_view> arguments) {
  const auto is_one_of = [&arguments](std::initializer_list<std::string_view> names) {
    return std::ranges::any_of(names, [&](std::string_view name) { return equals_ignoring_case(arguments[1], name); });
  };
  if (arguments.size() > 2 && is_one_of({"object", "digest-value", "listpack", "quicklist", "htstats-key"}))
    return Reach::kKeys;
  if (is_one_of({"digest", "populate", "htstats"})) return Reach::kOneNode;
  return is_one_of({"set-active-expire", "reload", "loadaof"}) ? Reach::kEveryLeader : Reach::kAnyShard;
}

bool uses_locked_key(const store::ShardState& shards, const Command& command,
                     std::span<const std::string_view> arguments) {
  std::vector<std::uint32_t> positions;
  find_key_positions(command, arguments, positions);
  return std::ranges::any_of(positions, [&](std::uint32_t position) {
    return shards.locks.blocks_key(arguments[position], store::slot_of(arguments[position]));
  });
}

std::string_view shard_error_in_script(const store::ShardState& shards, const Command& command,
                                       std::span<const std::string_view> arguments) {
  constexpr std::string_view kLocked = "Script attempted to access a key that it did not declare and that is locked";
  if ((command.categories & kSearchCategory) != 0 && is_removed_shard(shards)) {
    return kRemovedShardError.substr(kRemovedShardError.find(' ') + 1);
  }
  if (changes_indexes(command) && (shards.several || shards.phase == store::ShardState::Phase::kJoining)) {
    return kNestedIndexChangeError.substr(kNestedIndexChangeError.find(' ') + 1);
  }
  if (uses_all_keys(command)) {
    if (!shards.borrowed_keys.empty()) return "A script with keys on several shards cannot use the whole keyspace";
    return command.is(kWrite) && shards.locks.blocks_any() ? kLocked : std::string_view();
  }
  std::vector<std::uint32_t> positions;
  find_key_positions(command, arguments, positions);
  for (const std::uint32_t position : positions) {
    const std::string_view key = arguments[position];
    if (shards.borrowed_keys.contains(key)) continue;
    const std::uint32_t slot = store::slot_of(key);
    if (!shards.slots.serves(slot)) return kForeignKeyInScriptError;
    if (shards.locks.blocks_key(key, slot)) return kLocked;
  }
  return {};
}

std::optional<std::uint32_t> slot_of_matches(const Command& command, std::span<const std::string_view> arguments) {
  std::string_view pattern = command.id == CommandId::kKeys ? arguments[1] : std::string_view();
  for (std::size_t i = 2; command.id == CommandId::kScan && i + 1 < arguments.size(); i += 2) {
    if (equals_ignoring_case(arguments[i], "match")) pattern = arguments[i + 1];
  }
  const std::string_view literal = pattern.substr(0, pattern.find_first_of("*?[\\"));
  const std::size_t open = literal.find('{');
  const std::size_t close = literal.find('}', open);
  if (close == std::string_view::npos || close == open + 1) return std::nullopt;
  return store::slot_of(literal);
}

bool needs_other_shards(const store::ShardState& shards, const Command& command,
                        std::span<const std::string_view> arguments) {
  if (!uses_all_keys(command) || !shards.several || shards.slots.served().count() == store::kSlotCount) return false;
  const std::optional<std::uint32_t> slot = slot_of_matches(command, arguments);
  return !slot || !shards.slots.serves(*slot);
}

bool pattern_stays_in_slot(const store::ShardState& shards, std::string_view pattern, std::string_view key) {
  const std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) return true;  // such a pattern looks up no key
  const std::size_t open = pattern.find('{');
  const std::size_t close = pattern.find('}', open);
  if (close > star || close == open + 1) return false;
  const std::uint32_t slot = store::slot_of(key);
  return store::slot_of(pattern) == slot && shards.slots.serves(slot) && !shards.locks.blocks_part_of(slot);
}

}  // namespace redraft::commands
