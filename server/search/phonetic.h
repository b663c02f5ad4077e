#pragma once

#include <string>
#include <string_view>

namespace redraft::search {

// Returns the primary code of Lawrence Philips's Double Metaphone, which has at most four characters. Requires a word
// in lower case. Only its ASCII letters have a sound, so the code may be empty.
[[nodiscard]] std::string double_metaphone(std::string_view word);

}  // namespace redraft::search
