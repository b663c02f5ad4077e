#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "server/json/long_text.h"
#include "server/json/pages.h"
#include "server/json/value.h"

namespace redraft::json {

// Functions for the text between two positions of a document. `pages` is null if the text is in one piece.

// Calls visit(std::string_view) for each contiguous piece, until it returns false. No token spans two pieces.
template <class Visit>
bool for_each_piece(const Pages* pages, Position from, Position to, Visit visit) {
  while (from.page != to.page) {
    const std::string_view text = (*pages)[from.page].text();
    if (!visit(std::string_view(from.at, text.data() + text.size()))) return false;
    ++from.page;
    from.at = (*pages)[from.page].text().data();
  }
  return visit(std::string_view(from.at, to.at));
}

[[nodiscard]] inline std::size_t distance(const Pages* pages, Position from, Position to) {
  std::size_t bytes = 0;
  for_each_piece(pages, from, to, [&](std::string_view piece) { return bytes += piece.size(), true; });
  return bytes;
}

inline void append_between(const Pages* pages, Position from, Position to, std::string& out, Budget* budget) {
  for_each_piece(pages, from, to, [&](std::string_view piece) {
    append_long(out, piece, budget);
    if (budget != nullptr) budget->spend_on_text(piece.size());
    return true;
  });
}

}  // namespace redraft::json
