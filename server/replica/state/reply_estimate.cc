#include "server/replica/state/reply_estimate.h"

#include <algorithm>
#include <vector>

#include "resp/number.h"
#include "server/commands/memory/memory_demand.h"
#include "server/commands/memory/transient_memory.h"

namespace redraft::replica {
namespace {

// Guesses how many elements of a collection of `size` the command returns.
std::uint64_t elements_in_reply(const commands::Command& command, std::span<const std::string_view> arguments,
                                std::uint64_t size) {
  const std::string_view name = command.name;
  const auto count_at = [&](std::size_t at) {
    return std::min(resp::parse_uint64(arguments[at]).value_or(size), size);
  };
  if (commands::is_open_ended(command)) return size;
  for (std::size_t i = 2; i + 1 < arguments.size(); ++i) {
    if (commands::equals_ignoring_case(arguments[i], "count")) return count_at(i + 1);
    if (commands::equals_ignoring_case(arguments[i], "limit") && i + 2 < arguments.size()) return count_at(i + 2);
  }
  if (name == "lrange" || name == "zrange" || name == "zrevrange") return count_at(3) + 1;
  if (name == "xreadgroup" || (command.is(commands::kReadonly) && !command.is(commands::kFast) && name != "lindex"))
    return size;
  const bool may_have_count = command.is(commands::kWrite) && !command.is(commands::kBlocking) && command.arity < 0;
  return may_have_count && arguments.size() == 3 ? count_at(2) : arguments.size() - 1;
}

}  // namespace

std::uint64_t estimate_reply(const store::Store& store, std::uint32_t db, const commands::Command& command,
                             std::span<const std::string_view> arguments) {
  const bool has_one_key = command.range.first == 1 && command.range.last == 1 && command.find_keys == nullptr;
  const bool copies = commands::is_open_ended(command) && !has_one_key;
  if ((!copies && !commands::may_return_values(command, arguments)) || db >= store.database_count()) return 0;
  const auto bytes_of = [&](std::string_view name) -> std::uint64_t {
    const store::Key* const key = store.peek(db, name);
    if (key == nullptr || store::record_of(key->type()).sized_in_bytes) return key == nullptr ? 0 : key->size();
    const std::uint64_t size = std::max<std::size_t>(key->object()->held(), 1);
    return elements_in_reply(command, arguments, size) * (key->object()->memory() / size + resp::Writer::kElementBytes);
  };
  if (has_one_key) return bytes_of(arguments[1]);
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(command, arguments, positions);
  // A sample of the keys will do.
  const std::size_t step = positions.size() / 256 + 1;
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < positions.size(); i += step) bytes += step * bytes_of(arguments[positions[i]]);
  return bytes;
}

}  // namespace redraft::replica
