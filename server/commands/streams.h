#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace redraft::store {
class Breather;
class Store;
}  // namespace redraft::store

namespace redraft::commands {

class Context;

// For what waits: whether an XREADGROUP with these arguments would be answered now, be it by an error.
[[nodiscard]] bool xreadgroup_is_ready(Context& context, std::span<const std::string_view> arguments);
// Returns true if the context's XREADGROUP would not fail, and otherwise replies with its error. Changes nothing.
[[nodiscard]] bool check_xreadgroup(Context& context);
// Whether one of them is CLAIM.
[[nodiscard]] bool xreadgroup_claims(std::span<const std::string_view> arguments);
// Whether a blocked XREADGROUP has CLAIM and would claim an entry at this time. Changes nothing.
[[nodiscard]] bool xreadgroup_can_claim(store::Store& store, std::uint32_t db,
                                        std::span<const std::string_view> arguments, std::uint64_t clock_ms,
                                        store::Breather& breather);
// The arguments of the last GROUP option of a valid XREADGROUP. Options may come in any order.
struct GroupAndConsumer {
  std::string_view group;
  std::string_view consumer;
};
[[nodiscard]] GroupAndConsumer xreadgroup_reader(std::span<const std::string_view> arguments);
// Whether an XREAD says BLOCK.
[[nodiscard]] bool xread_blocks(std::span<const std::string_view> arguments);

}  // namespace redraft::commands
