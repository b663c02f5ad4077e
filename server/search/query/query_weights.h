#pragma once

#include "server/search/query/clause.h"

namespace redraft::search {

// Moves the weights of a parsed query to the clauses to which Redis applies them. The query matches the same documents.
void place_weights(Clause& clause);

}  // namespace redraft::search
