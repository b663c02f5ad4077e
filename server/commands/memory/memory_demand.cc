#include "server/commands/memory/memory_demand.h"

#include <algorithm>

#include "server/store/store.h"

namespace redraft::commands {
namespace {

Growth growth_of(const Command& command, std::span<const std::string_view> arguments) {
  if (command.growth != Growth::kSetsDocument) return command.growth;
  return arguments.size() > 2 && (arguments[2] == "$" || arguments[2] == ".") ? command.growth : Growth::kOpenEnded;
}

}  // namespace

MemoryDemand memory_demand(const Command& command, std::span<const std::string_view> arguments) {
  const Growth growth = growth_of(command, arguments);
  const bool open_ended = growth == Growth::kOpenEnded;
  if (!open_ended && !command.is(kDenyOom)) return {};
  const std::uint64_t each = (command.categories & kList) != 0 ? kNominalListElementBytes : kNominalElementBytes;
  std::uint64_t bytes = kNominalKeyBytes;
  for (const std::string_view argument : arguments.subspan(1)) bytes += argument.size() + each;
  if (growth == Growth::kSetsDocument) return {.open_ended_bytes = bytes, .open_ended = 1, .stored_bytes = bytes};
  return open_ended ? MemoryDemand{.open_ended_bytes = bytes, .open_ended = 1} : MemoryDemand{.bytes = bytes};
}

std::uint64_t overwritten_bytes(store::Store& store, std::uint32_t db, const Command& command,
                                std::span<const std::string_view> arguments) {
  const Growth growth = growth_of(command, arguments);
  if (growth != Growth::kOverwrites && growth != Growth::kSetsDocument) return 0;
  std::uint64_t bytes = 0;
  for (const std::string_view name : distinct_keys(command, arguments)) {
    const store::Key* const key = peek_key(store, db, name);
    if (key != nullptr && (key->is_string() || key->type() == store::Type::kJson)) bytes += key->size();
  }
  return bytes;
}

std::vector<std::string_view> distinct_keys(const Command& command, std::span<const std::string_view> arguments) {
  std::vector<std::uint32_t> positions;
  find_key_positions(command, arguments, positions);
  std::vector<std::string_view> names;
  names.reserve(positions.size());
  for (const std::uint32_t position : positions) names.push_back(arguments[position]);
  std::sort(names.begin(), names.end());
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return names;
}

const store::Key* peek_key(store::Store& store, std::uint32_t db, std::string_view name) {
  store::AccessClock& clock = store.access_clock();
  const bool touching = clock.touching();
  clock.set_touching(false);
  const store::Key* const key = store.find(db, name);
  clock.set_touching(touching);
  return key;
}

}  // namespace redraft::commands
