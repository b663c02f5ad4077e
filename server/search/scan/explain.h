#pragma once

#include <string>

#include "base/result.h"
#include "server/search/definition.h"
#include "server/search/request.h"

namespace redraft::search {

// Returns the tree of a query as indented lines, for FT.EXPLAIN and FT.EXPLAINCLI. `arguments` are the whole command,
// which takes the options of FT.SEARCH. The text shows stems, so it must not enter replicated state.
[[nodiscard]] Result<std::string> explain_search(const Definition& definition, Arguments arguments);

}  // namespace redraft::search
