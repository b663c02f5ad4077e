#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace redraft::redis_link {

// RediSearch replicates changes of indexes under internal names, such as FT._CREATEIFNX. Returns the public command
// that has the same effect, or nothing if `words` is any other command. The result views `words`.
[[nodiscard]] std::optional<std::vector<std::string_view>> public_search_command(
    std::span<const std::string_view> words);

}  // namespace redraft::redis_link
