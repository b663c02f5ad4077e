#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/regex/legacy.h"

namespace redraft::commands {

struct TranslatedRegex {
  std::string pattern;   // in regex::Dialect::kBytes
  std::size_t size = 0;  // the number of byte ranges and operators, with counted repetitions written out
};

// Translates a regular expression of ARGREP for one of the engines. Redis uses the TRE library: POSIX extended syntax
// over bytes, plus the escapes \d \s \w \b \B \< \> \xHH \Q...\E and the groups (?i) (?:...) (?#...). Case is ignored
// for ASCII letters only. The legacy engine has no \< and \>, so both become \b there.
// The error messages are Redis's.
[[nodiscard]] Result<TranslatedRegex> translate_regex(std::string_view pattern, bool ignore_case, std::size_t size_max,
                                                      regex::Engine engine);

}  // namespace redraft::commands
