#include "server/commands/short_reads.h"

#include "server/commands/memory/memory_demand.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

// Stands for an element's framing in a reply, and for the score of a sorted set's member.
constexpr std::uint64_t kPerElement = 32;

std::uint64_t bytes_of_value(const store::Key* key) {
  if (key == nullptr) return 0;
  if (store::record_of(key->type()).sized_in_bytes) return key->size();
  return key->object()->content_bytes() + key->size() * kPerElement;
}

std::uint64_t bytes_of_fields(const store::Key* key, std::span<const std::string_view> fields) {
  if (key == nullptr || key->type() != store::Type::kHash) return 0;
  const auto& hash = static_cast<const store::Hash&>(*key->object());
  store::NumberText scratch;
  std::uint64_t bytes = 0;
  for (const std::string_view field : fields) bytes += hash.get(field, scratch).value_or("").size();
  return bytes;
}

}  // namespace

bool is_short_read(store::Store& store, std::uint32_t db, const Command& command,
                   std::span<const std::string_view> arguments) {
  std::uint64_t bytes = arguments.size() * kPerElement;
  if (bytes > kShortReadMax || db >= store.database_count()) return false;
  for (const std::string_view argument : arguments) bytes += argument.size();
  if (command.has(kCostsItsFields)) {
    bytes += bytes_of_fields(peek_key(store, db, arguments[1]), arguments.subspan(2));
  } else if (command.has(kCostsItsValues)) {
    const std::span<const std::string_view> keys =
        arguments.subspan(1, command.range.last == 1 ? 1 : arguments.size() - 1);
    for (const std::string_view name : keys) bytes += bytes_of_value(peek_key(store, db, name));
  } else if (!command.has(kCostsItsArguments)) {
    return false;
  }
  return bytes <= kShortReadMax;
}

}  // namespace redraft::commands
