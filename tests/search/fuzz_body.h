#pragma once

#include <string_view>

namespace redraft::search::testing {

// The input has two lines with tabs between their words: FT.CREATE after the index name, and FT.SEARCH after the index
// name. A valid definition must survive its stored form, and a search must give the same reply in slices of any size.
// Returns true if the search was valid.
bool check_search_input(std::string_view input);

}  // namespace redraft::search::testing
