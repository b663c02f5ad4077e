#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/state/state_machine.h"

// A follower forwards its client's FT.* write to the leader as the internal command kSearchChange. The arguments are
// the follower's node id, the client's user id and database, and then the whole command.

namespace redraft::replica {

inline constexpr std::size_t kForwardingWords = 3;

[[nodiscard]] std::vector<std::string> forwarded_search_change(std::uint64_t node, std::uint32_t user, std::uint32_t db,
                                                               std::span<const std::string_view> command);

// Runs the forwarded command, and passes its reply to Replies::change_applied.
void apply_search_change(StateMachine& state, Replies& replies, commands::Context& context, Ran& ran);

}  // namespace redraft::replica
