#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "resp/writer.h"
#include "server/replica/state/entry_payload.h"
#include "server/store/idempotency_table.h"

namespace redraft::replica {

// The idempotency key of a command (CLIENT ONCE). Such a command is logged under the CommandId of CLIENT ONCE, so that
// a release without idempotency keys stops instead of running it. In its header, `details[0]` is the client's RESP
// version, because all nodes must store the same reply, and `details[1]` is the real CommandId. The key is appended as
// the last argument.
struct Once {
  std::string_view id;  // empty if the command has no id
  bool resp3 = false;
};

// Marks a command whose last argument is an id.
inline void mark_id(CommandHeader& header, bool resp3) {
  header.details = {header.details[0] | (resp3 ? 3u : 2u), static_cast<std::uint64_t>(header.id)};
  header.id = commands::CommandId::kClientOnce;
}

inline void add_id(const Once& once, CommandHeader& header, std::vector<std::string_view>& arguments) {
  mark_id(header, once.resp3);
  arguments.push_back(once.id);
}

// Removes the id from a logged command and returns it.
[[nodiscard]] inline Once take_id(CommandHeader& header, std::vector<std::string_view>& arguments) {
  if (header.id != commands::CommandId::kClientOnce || arguments.empty()) return {};
  const Once once{arguments.back(), (header.details[0] & 3) == 3};
  arguments.pop_back();
  header.id = static_cast<commands::CommandId>(header.details[1]);
  header.details = {header.details[0] & kSeesAllShards, 0};
  return once;
}

// Returns the id that marks a command as committed while its reply still needs those of other shards.
[[nodiscard]] inline store::IdempotencyTable::Id commit_marker_of(const store::IdempotencyTable::Id& id) {
  return {id.made_ms, ~id.hash};
}

inline constexpr std::string_view kIdTooOldError =
    "ONCELATE The id is too old: it is not known any more whether its command has run, and it does not run now";

inline constexpr std::string_view kIdTooNewError =
    "ERR The time in the id is in the future: see TIME. The command has not run";

// Writes the reply of a command's first run, or -ONCEDONE if that reply is not kept or not valid in this RESP version.
void repeat_reply(const store::IdempotencyTable::Answer& answer, resp::Writer& reply);

}  // namespace redraft::replica
