#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "server/store/breather.h"

namespace redraft::commands {

// Whether `text` matches a glob-style pattern as KEYS, SCAN MATCH and PSUBSCRIBE know it (redis.io/commands/keys): `*`,
// `?`, `[a-c]`, `[^a]`, and `\` before a character that means itself. Works on bytes; never allocates. A pattern with
// many stars costs time proportional to its length times the text's, not exponential in the stars (CVE-2022-36021).
// As in Redis an empty text matches only an empty pattern; callers for whom `*` means everything say so themselves.
// Clients choose both, so that time can be seconds: it is counted in `steps`.
[[nodiscard]] bool glob_matches(std::string_view pattern, std::string_view text, store::Steps& steps,
                                bool ignore_case = false);

// As above, but `spend` gets the number of bytes read from the pattern, after every few thousand and at the end. If it
// returns false, the match stops and the result is false.
[[nodiscard]] bool glob_matches(std::string_view pattern, std::string_view text,
                                const std::function<bool(std::size_t)>& spend, bool ignore_case);

// Returns true if more than 1000 runs of stars are followed by something else. In Redis such a pattern matches nothing.
[[nodiscard]] bool glob_has_too_many_stars(std::string_view pattern, store::Steps& steps);

}  // namespace redraft::commands
