#pragma once

#include <cstdint>
#include <string>

#include "server/search/rows/value.h"

namespace redraft::search::aggregate {

// Appends bytes that compare as `compare_for_sort` compares the values. No value's bytes are a prefix of another's, so
// the key of several values is the concatenation of their keys.
void append_sort_key(std::string& key, const Value& value, bool ascending = true);

inline constexpr std::size_t kPositionSize = 8;
// Appends a number in big-endian order. A row's position at the end of its key makes a sort stable.
void append_position(std::string& key, std::uint64_t position);

}  // namespace redraft::search::aggregate
