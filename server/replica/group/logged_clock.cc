#include "server/replica/group/logged_clock.h"

#include <optional>
#include <string_view>

#include "resp/number.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {
namespace {

// Returns the wall clock offset that the entry sets, if any. The offset is always logged in an entry of its own, so
// only the first command has to be decoded.
std::optional<std::int64_t> wall_offset_in(const Payload& payload) {
  CommandReader reader(payload.commands);
  CommandHeader header;
  std::vector<std::string_view> arguments;
  const bool setting = !payload.commands.empty() &&
                       payload.commands.front() == static_cast<char>(commands::CommandId::kSetSetting) &&
                       reader.next(header, arguments);
  if (!setting || arguments.size() != 3 || arguments[1] != store::Store::kWallOffset) return std::nullopt;
  return resp::parse_int64(arguments[2]);
}

}  // namespace

std::int64_t LoggedClock::recover(const store::Store& store, const std::deque<raft::Entry>& entries) {
  newest_ms_ = store.clock_ms();
  std::int64_t offset_ms = store.wall_offset_ms();
  for (const raft::Entry& entry : entries) {
    if (entry.type == raft::EntryType::kConfiguration) continue;
    const Result<Payload> payload = read_payload(entry.payload.view());
    if (!payload) continue;
    note(payload->header.clock_ms);
    offset_ms = wall_offset_in(*payload).value_or(offset_ms);
  }
  return offset_ms;
}

}  // namespace redraft::replica
