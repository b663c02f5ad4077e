#include "server/replica/state/shards/shard_steps.h"

#include <array>

#include "server/commands/feature_level.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

namespace {

bool is_list_of_watched_keys(std::string_view watched) {
  CommandReader reader(watched);
  std::vector<std::string_view> words;
  for (CommandHeader header; reader.next(header, words);) {
    if (words.size() != 1) return false;
  }
  return !reader.malformed();
}

bool is_list_of_known_commands(std::string_view queued) {
  CommandReader reader(queued);
  std::vector<std::string_view> words;
  for (CommandHeader header; reader.next(header, words);) {
    const commands::Command* const command = commands::find_command(header.id);
    if (command == nullptr || header.number != 0 || !commands::arity_fits(*command, words.size())) return false;
  }
  return !reader.malformed();
}

}  // namespace

bool has_wider_lock(const store::LockTable& locks, std::uint64_t until_index) {
  return std::ranges::any_of(locks.all(), [until_index](const auto& held) {
    return held.second.index <= until_index && std::ranges::count(held.second.keys, kWiderScopeKey) != 0;
  });
}

store::Lock ShardStep::lock(std::uint32_t level) const {
  store::Lock wanted{
      .kind = slots.empty() ? store::Lock::Kind::kKeys : store::Lock::Kind::kExport, .keys = keys, .slots = slots};
  if (scope != LockScope::kKeys) wanted.keys.emplace_back(kWiderScopeKey);
  if (scope == LockScope::kScripts && slots.empty() && has(Feature::kDefinitionLocks, level)) {
    wanted.kind = store::Lock::Kind::kDefinitions;
  }
  return wanted;
}

std::string_view ShardStep::name() const {
  static constexpr auto kNames = std::to_array<std::string_view>(
      {"lock", "import", "unlock", "abort", "hand-over", "fail-job", "done", "grant", "finished", "ask", "read",
       "values", "confirm", "confirmed", "query", "poll", "await"});
  return kNames[static_cast<std::size_t>(type)];
}

bool ShardStep::well_formed() const {
  return is_list_of_watched_keys(watched) && is_list_of_known_commands(probes);
}

std::optional<ShardStep> read_step_head(std::string_view command) {
  constexpr int kNumbersAfterId = 7;  // the rest of a CommandHeader, and the count of the arguments
  store::Decoder from(command);
  if (from.number() != static_cast<std::uint64_t>(commands::CommandId::kShardStep)) return std::nullopt;
  for (int i = 0; i < kNumbersAfterId; ++i) from.number();
  from.bytes();   // the step's name
  from.number();  // its size
  ShardStep step;
  from(store::at_most(step.type, ShardStep::Type::kDone), step.id);
  from.number();  // the outcome
  from.number();  // the scope
  from(step.wait, step.fetch, step.needs_memory, step.last, step.db, step.index);
  if (!from.ok()) return std::nullopt;
  return step;
}

bool PartWork::well_formed() const {
  return is_list_of_known_commands(commands);
}

}  // namespace redraft::replica
