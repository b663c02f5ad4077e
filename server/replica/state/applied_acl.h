#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "server/commands/acl.h"
#include "server/commands/feature_level.h"

namespace redraft::replica {

// Returns the ACL verdict that holds for a command in an entry of feature level `level`.
[[nodiscard]] inline commands::AclVerdict verdict_at_level(commands::AclVerdict verdict, std::uint8_t level,
                                                           const commands::Command& command,
                                                           std::span<const std::string_view> arguments) {
  const bool is_unchecked = !has(Feature::kPfmergeKeyAcl, level) && verdict.denial == commands::AclDenial::kKey &&
                            command.id == commands::CommandId::kPfmerge && arguments.size() == 2;
  return is_unchecked ? commands::AclVerdict{} : verdict;
}

}  // namespace redraft::replica
