#include "server/replica/clients/cross_shard/all_shards.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

#include "base/planted.h"
#include "resp/number.h"
#include "resp/reply_reader.h"
#include "server/commands/letter_case.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/shard_access.h"
#include "server/replica/clients/cross_shard/info_totals.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/state_machine.h"
#include "server/search/registry.h"
#include "server/store/scan_cursor.h"

namespace redraft::replica {

namespace {

bool info_names_section(std::span<const std::string_view> arguments, std::string_view section) {
  return std::ranges::any_of(arguments.subspan(1),
                             [&](std::string_view word) { return commands::equals_ignoring_case(word, section); });
}

}  // namespace

ShardScope reach_of(const commands::Command& command, std::span<const std::string_view> arguments) {
  using commands::Reach;
  if (command.reach == Reach::kScripts) return ShardScope::kScripts;
  if (command.reach == Reach::kFunctions) {
    return planted::is(planted::Bug::kDefinitionsLockKeys) ? ShardScope::kWholeShards : ShardScope::kFunctions;
  }
  const bool uses_all = command.id == commands::CommandId::kInfo
                            ? is_general_info(command, arguments) || info_names_section(arguments, "keyspace")
                            : command.reach == Reach::kKeyspace;
  return uses_all ? ShardScope::kWholeShards : ShardScope::kOneShard;
}

ShardScope reach_of_queued(std::string_view queued) {
  ShardScope reach = ShardScope::kOneShard;
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  for (CommandHeader header; reader.next(header, arguments);) {
    const commands::Command* const command = commands::find_command(header.id);
    if (command == nullptr || header.number != 0) continue;
    reach = std::max(reach, reach_of(*command, arguments));
  }
  return reach;
}

bool all_shards_have(NewFeature feature, const ShardNetwork& network) {
  return std::ranges::all_of(network.shards(), [&](ShardId shard) { return feature.is_in(network.level_of(shard)); });
}

bool scan_leaves_shard(std::span<const std::string_view> arguments, const store::Store& store, std::uint32_t db) {
  std::uint64_t count = 10;
  for (std::size_t i = 2; i + 1 < arguments.size(); i += 2) {
    if (commands::equals_ignoring_case(arguments[i], "count")) count = resp::parse_uint64(arguments[i + 1]).value_or(0);
  }
  auto place = store::ScanCursor::from(store::kKeyCursor.position_of(resp::parse_uint64(arguments[1]).value_or(0)));
  for (std::uint64_t keys = 0; place.slot < store::kSlotCount && keys <= count; place = {place.slot + 1, 0}) {
    if (!store.shards().slots.serves(place.slot)) return true;
    // The hashes are spread evenly, so this estimates the keys that follow the cursor.
    constexpr int kShift = store::CursorFormat::kZeroBits;
    const std::uint64_t in_slot = store.count_keys_in_slot(db, place.slot);
    keys += in_slot - (in_slot * (place.hash >> kShift) >> (store::ScanCursor::kHashBits - kShift));
  }
  return false;
}

bool flushes_indexes(const commands::Command& command, std::span<const std::string_view> arguments,
                     std::string_view queued, std::uint32_t db, const store::Store& store) {
  if (command.id != commands::CommandId::kExec) {
    return commands::drops_indexes(command, arguments, db) && !search::index_names(store).empty();
  }
  if (search::index_names(store).empty()) return false;
  CommandReader reader(queued);
  std::vector<std::string_view> words;
  for (CommandHeader header; reader.next(header, words);) {
    const commands::Command* const inner = commands::find_command(header.id);
    if (inner != nullptr && commands::drops_indexes(*inner, words, header.db)) return true;
  }
  return false;
}

bool needs_every_shard(const commands::Command& command, std::span<const std::string_view> arguments,
                       std::string_view queued, std::uint32_t db, const store::Store& store) {
  if (command.id != commands::CommandId::kExec) {
    return command.reach == commands::Reach::kScripts || command.reach == commands::Reach::kFunctions ||
           flushes_indexes(command, arguments, {}, db, store);
  }
  CommandReader reader(queued);
  std::vector<std::string_view> words;
  for (CommandHeader header; reader.next(header, words);) {
    const commands::Command* const inner = commands::find_command(header.id);
    if (inner != nullptr && header.number == 0 && needs_every_shard(*inner, words, {}, 0, store)) return true;
  }
  return false;
}

bool asks_about_known_scripts(const commands::Command& command, std::span<const std::string_view> arguments,
                              StateMachine& state) {
  if (command.reach != commands::Reach::kScripts || command.id == commands::CommandId::kScriptFlush) return false;
  return command.id != commands::CommandId::kScriptLoad ||
         state.store()->scripts().loaded(state.scripts().digest_of(arguments[2]));
}

std::vector<ShardId> reachable_shards(const ShardNetwork& network, ShardId self) {
  std::vector<ShardId> shards = network.shards();
  std::erase_if(shards, [&](ShardId shard) { return shard != self && !network.reaches(shard); });
  return shards;
}

// If a shard that is left out has received slots, the answers of the others do not cover all slots.
std::vector<ShardId> shards_for_all_keys(const ShardNetwork& network, const store::ShardState& state) {
  std::vector<ShardId> shards = network.shards();
  std::erase_if(shards, [&](ShardId shard) {
    if (shard == state.self || network.reaches(shard)) return false;
    for (std::uint32_t slot = 0; slot < store::kSlotCount; ++slot) {
      if (state.slots.at(slot).owner == shard) return false;
    }
    return true;
  });
  return shards;
}

bool is_general_info(const commands::Command& command, std::span<const std::string_view> arguments) {
  return command.id == commands::CommandId::kInfo &&
         (arguments.size() == 1 || info_names_section(arguments, "default") || info_names_section(arguments, "all") ||
          info_names_section(arguments, "everything") || std::ranges::any_of(arguments.subspan(1), has_totals));
}

std::string with_keyspace_of(std::span<const ShardReply> counts, std::string info, bool with_field_ttls) {
  constexpr std::string_view kHeading = "# Keyspace\r\n";
  const std::size_t begin = info.find(kHeading);
  if (begin == std::string::npos) return info;
  const std::size_t next = info.find("\r\n# ", begin);  // the empty line before the next section
  if (counts.empty()) return info.erase(begin, next == std::string::npos ? next : next + 2 - begin);

  std::map<std::int64_t, std::array<std::int64_t, 3>> sums;
  for (const ShardReply& one : counts) {
    const std::vector<resp::Reply> numbers = resp::read_reply(one.text).reply.elements;
    for (std::size_t at = 0; at + 4 <= numbers.size(); at += 4) {
      for (std::size_t i = 0; i < 3; ++i) sums[numbers[at].integer][i] += numbers[at + 1 + i].integer;
    }
  }
  const bool shows_fields =
      with_field_ttls && std::ranges::any_of(sums, [](const auto& db) { return db.second[2] != 0; });
  std::string section(kHeading);
  for (const auto& [db, sum] : sums) {
    section += fmt::format("db{}:keys={},expires={},avg_ttl=0", db, sum[0], sum[1]);
    if (shows_fields) section += fmt::format(",subexpiry={}", sum[2]);
    section += "\r\n";
  }
  return info.replace(begin, next == std::string::npos ? next : next - begin, section);
}

}  // namespace redraft::replica
