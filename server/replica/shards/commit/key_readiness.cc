#include "server/replica/shards/commit/key_readiness.h"

#include <optional>
#include <span>

#include "server/commands/json/mset_checks.h"
#include "server/commands/memory/memory_demand.h"
#include "server/commands/streams.h"
#include "server/commands/streams_kit.h"
#include "server/replica/group/group.h"
#include "server/replica/state/entry_payload.h"
#include "server/store/stream.h"

namespace redraft::replica {

namespace {

// Under a lock the command runs at the lock's time, and otherwise at a later clock than the applied one.
std::uint64_t probe_clock_ms(Group& group) {
  const std::uint64_t rewound_ms = group.state().store()->rewound_ms();
  return rewound_ms != 0 ? rewound_ms : group.clock_ms();
}

KeyReadiness probe_pop(const commands::Command& command, const store::Key* key) {
  if (key == nullptr) return {};
  const bool pops_sorted_set = (command.categories & commands::kSortedSet) != 0;
  const bool fits = key->type() == (pops_sorted_set ? store::Type::kSortedSet : store::Type::kList);
  return {fits ? KeyReadiness::State::kReady : KeyReadiness::State::kWrongType};
}

const store::Stream* as_probed_stream(const store::Key* key) {
  if (key == nullptr || key->type() != store::Type::kStream) return nullptr;
  return static_cast<const store::Stream*>(key->object());
}

KeyReadiness probe_xread(const store::Key* key, std::string_view id) {
  const store::Stream* const stream = as_probed_stream(key);
  KeyReadiness result;
  if (id == "$") result.text = commands::id_text(stream == nullptr ? store::StreamId{} : stream->last_id());
  if (key != nullptr && stream == nullptr) result.state = KeyReadiness::State::kWrongType;
  if (stream == nullptr || stream->size() == 0 || id == "$") return result;
  const std::optional<store::StreamId> after = commands::parse_id(id, commands::kNewestLevel);
  if (!after || stream->last_entry() > *after) result.state = KeyReadiness::State::kReady;  // "+" is no number
  return result;
}

KeyReadiness probe_xreadgroup(Group& group, std::uint32_t db, const store::Key* key,
                              std::span<const std::string_view> arguments) {
  const store::Stream* const stream = as_probed_stream(key);
  const store::ConsumerGroup* const readers =
      stream == nullptr ? nullptr : stream->find_group(commands::xreadgroup_reader(arguments).group);
  const std::optional<store::StreamId> after =
      arguments.back() == ">" ? store::kStreamIdMax : commands::parse_id(arguments.back(), commands::kNewestLevel);
  if (readers == nullptr || !after) return {KeyReadiness::State::kFails};
  const bool reads_history = *after != store::kStreamIdMax;
  const bool ready = reads_history || (stream->size() > 0 && stream->last_entry() > readers->last_id()) ||
                     commands::xreadgroup_can_claim(*group.state().store(), db, arguments, probe_clock_ms(group),
                                                    group.state().breather());
  return {ready ? KeyReadiness::State::kReady : KeyReadiness::State::kBlocks};
}

KeyReadiness probe_json_mset(Group& group, std::uint32_t db, const commands::Command& command,
                             std::span<const std::string_view> arguments) {
  std::string error;
  resp::Writer writer(error, resp::Writer::Protocol::kResp2);
  Random random(0);
  commands::Context context = group.state().context(writer, random);
  context.command = &command;
  context.arguments = arguments;
  context.db = db;
  if (commands::check_json_mset_key(context)) return {KeyReadiness::State::kReady};
  return {.state = KeyReadiness::State::kFails, .text = error};
}

}  // namespace

std::vector<KeyReadiness> probe_keys(Group& group, std::string_view probes, std::optional<std::uint64_t> since) {
  store::Store& store = *group.state().store();
  std::vector<KeyReadiness> results;
  std::vector<std::string_view> arguments;
  std::vector<std::uint32_t> positions;
  CommandReader reader(probes);
  for (CommandHeader header; reader.next(header, arguments);) {
    const commands::Command& command = *commands::find_command(header.id);
    positions.clear();
    commands::find_key_positions(command, arguments, positions);
    if (positions.empty() || header.db >= store.database_count()) {
      results.push_back({KeyReadiness::State::kFails});
      continue;
    }
    const std::string_view name = arguments[positions.front()];
    const store::Key* key = commands::peek_key(store, header.db, name);
    if (key != nullptr && key->has_deadline() && key->deadline_ms() <= probe_clock_ms(group)) key = nullptr;
    if ((command.categories & commands::kJsonCategory) != 0) {
      results.push_back(probe_json_mset(group, header.db, command, arguments));
    } else if (command.id == commands::CommandId::kXreadgroup) {
      results.push_back(probe_xreadgroup(group, header.db, key, arguments));
    } else {
      const bool is_xread = command.id == commands::CommandId::kXread;
      results.push_back(is_xread ? probe_xread(key, arguments.back()) : probe_pop(command, key));
    }
    const std::uint32_t slot = store::slot_of(name);
    results.back().locked =
        store.shards().locks.blocks_key(name, slot) || (since && store.changed_since(header.db, name, *since));
    results.back().foreign = !store.shards().slots.serves(slot);
  }
  return results;
}

std::string encode_readiness(const std::vector<KeyReadiness>& keys) {
  return store::encode(store::until_end(keys));
}

std::vector<KeyReadiness> decode_readiness(std::string_view bytes) {
  std::vector<KeyReadiness> keys;
  if (!store::Decoder(bytes)(store::until_end(keys)).done()) keys.clear();
  return keys;
}

}  // namespace redraft::replica
