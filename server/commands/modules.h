#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "server/commands/command.h"

namespace redraft::commands {

// A module of Redis whose commands are built in. Libraries look for these names and versions before they use them.
struct BuiltInModule {
  std::string_view name;
  std::int64_t version = 0;
  std::uint32_t category = 0;  // the ACL category of its commands
};

inline constexpr auto kBuiltInModules = std::to_array<BuiltInModule>(
    {{"bf", 20800, kBloomCategory}, {"ReJSON", 20800, kJsonCategory}, {"search", 21000, kSearchCategory}});

}  // namespace redraft::commands
