#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/commands/letter_case.h"
#include "server/replica/local/local.h"

namespace redraft::replica::local {

// What several handlers share. They are declared with their commands, in server/commands/table.

using commands::equals_ignoring_case;

inline constexpr std::string_view kSyntaxError = "ERR syntax error";
inline constexpr std::string_view kNotAnInteger = "ERR value is not an integer or out of range";
inline constexpr std::string_view kNoClusterSupport = "ERR This instance has cluster support disabled";
// Inside EXEC nothing can be answered later.
inline constexpr std::string_view kNotInTransaction = "ERR Command not allowed inside a transaction";

[[nodiscard]] inline bool argument_is(const LocalContext& context, std::size_t i, std::string_view lower) {
  return equals_ignoring_case(context.arguments[i], lower);
}
// A setting's present text: the replicated one if it is cluster state and the store has it.
[[nodiscard]] std::string setting_text(LocalContext& context, std::string_view name);
// Redis's protected actions (enable-debug-command and the like): no, yes, or local for connections from this machine.
[[nodiscard]] bool protected_action_allowed(std::string_view setting, const Session& session);
// "COMMAND <subcommand> [<arg> ...]. Subcommands are:", the lines, then HELP, as simple strings.
void answer_help(LocalContext& context, std::string_view container, std::span<const std::string_view> lines);
// For a subcommand that takes fewer arguments than were given.
void answer_too_many(LocalContext& context, std::string_view container);
// Milliseconds; answers Redis's error and returns nothing if it is none.
[[nodiscard]] std::optional<std::uint64_t> timeout_argument(LocalContext& context, std::size_t i);
// The node's facts as this client is to see them: of each member the port of the kind that it uses, with TLS or
// without; no cluster for one that came through a proxy port.
[[nodiscard]] NodeView view_for(const LocalContext& context);
[[nodiscard]] NodeView view_with_usage(const LocalContext& context);
// Returns false for a proxied client. Its library would send reads to the followers, past the proxy, and get -MOVED.
// INFO still counts them, because libraries pass that number to WAIT.
[[nodiscard]] bool names_followers(const LocalContext& context);
[[nodiscard]] const MemberView* member_of(const NodeView& view, std::uint64_t node);
[[nodiscard]] const MemberView* self_of(const NodeView& view);

// DEBUG POISON, after DEBUG was found to be enabled.
void debug_poison(LocalContext& context);

// Names of clients, libraries and versions: printable ASCII without spaces.
[[nodiscard]] bool printable_word(std::string_view text);
// As CLIENT LIST shows it.
[[nodiscard]] std::string describe_client(const Session& session, std::uint64_t now_ms);

}  // namespace redraft::replica::local
