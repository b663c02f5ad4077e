#include "server/commands/memory_demand.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <initializer_list>

#include "base/check.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

enum class Growth : std::uint8_t {
  kByArguments,
  kOverwrites,  // the command stores its arguments, which replace the strings that its keys held
  kOpenEnded,   // the command can add any amount: it is a script, or its handler calls claim_memory
  // JSON.SET of a whole document. It overwrites, but is also open-ended, because the stored text can be almost four
  // times as long as the argument: 1e15 becomes 1000000000000000.0. With another path the command is kOpenEnded.
  kSetsDocument,
};

Growth growth_of(const Command& command, std::span<const std::string_view> arguments) {
  static const auto kById = [] {
    std::array<Growth, kCommandIdsEnd> by_id{};
    const auto mark = [&](Growth growth, std::initializer_list<std::string_view> names) {
      for (const std::string_view name : names) {
        const Command* const found = find_command(std::span(&name, 1));
        ensure(found != nullptr, "the commands that are named here are in the table");
        by_id[static_cast<std::size_t>(found->id)] = growth;
      }
    };
    mark(Growth::kOverwrites, {"getset", "mset", "msetex", "psetex", "set", "setex"});
    mark(Growth::kOpenEnded, {"eval", "evalsha", "fcall"});
    mark(Growth::kOpenEnded, {"bf.add", "bf.insert", "bf.loadchunk", "bf.madd", "bf.reserve"});
    mark(Growth::kOpenEnded, {"bitfield", "bitop", "pfmerge", "setbit", "setrange"});
    mark(Growth::kOpenEnded, {"copy", "restore", "restore-asking", "sort"});
    mark(Growth::kOpenEnded, {"sdiffstore", "sinterstore", "sunionstore"});
    mark(Growth::kOpenEnded, {"zdiffstore", "zinterstore", "zrangestore", "zunionstore"});
    mark(Growth::kOpenEnded, {"georadius", "georadiusbymember", "geosearchstore"});
    mark(Growth::kOpenEnded, {"json.arrappend", "json.arrinsert", "json.merge", "json.mset", "json.strappend"});
    mark(Growth::kOpenEnded, {"json.numincrby", "json.nummultby"});
    mark(Growth::kSetsDocument, {"json.set"});
    return by_id;
  }();
  const Growth growth = kById[static_cast<std::size_t>(command.id)];
  if (growth != Growth::kSetsDocument) return growth;
  return arguments.size() > 2 && (arguments[2] == "$" || arguments[2] == ".") ? growth : Growth::kOpenEnded;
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
