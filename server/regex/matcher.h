#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "server/regex/program.h"

namespace redraft::regex {

// Searches texts for a program. It follows all paths through the program at once, so its time is at most proportional
// to the length of the text times the size of the program. It caches the sets of paths that it meets as the states of a
// deterministic automaton, so that a character usually costs one table lookup.
//
// The steps that it spends depend only on the constructor's arguments and the texts so far. They decide whether a
// logged command fails, so a matcher must not outlive its command, and a change to the counting needs a feature level.
class Matcher {
 public:
  // Gets the steps of about 10 ns since its last call, and returns false to stop the search. It is called at least once
  // for each text and every few milliseconds, so it can yield.
  using Spend = std::function<bool(std::uint64_t steps)>;

  // `program` must outlive the matcher. The cache holds about `cache_bytes`, or one state if that is larger.
  Matcher(const Program& program, std::size_t cache_bytes, Spend spend);

  // Returns whether any part of the text matches. The result is false if `spend` has stopped the search.
  [[nodiscard]] bool occurs_in(std::string_view text);

 private:
  // A state is the offset of its row in `table_`. These values are not states.
  static constexpr std::uint32_t kFound = ~std::uint32_t{0} - 2;
  static constexpr std::uint32_t kNotFound = kFound + 1;
  static constexpr std::uint32_t kUnknown = kFound + 2;

  struct Paths {
    std::uint64_t hash = 0;  // keeps comparisons short
    Neighbor before = Neighbor::kEdge;
    std::vector<std::uint32_t> instructions = {};  // where each path continues

    bool operator<(const Paths& other) const;
  };

  // Consumes characters from the start of the text while their transitions are cached.
  std::uint32_t follow_cached(std::uint32_t state, std::string_view& text) const;
  std::size_t take_class(std::string_view& text) const;
  // Returns the state after a character of the class `column`, or the result if it is the column for the text's end.
  std::uint32_t transition(std::uint32_t state, std::size_t column);
  // Puts the paths that survive the character into `next_`. Returns true if one reaches the end of the program first.
  bool advance(const Paths& paths, std::uint32_t code, Neighbor after);
  std::uint32_t state_of(const Paths& paths);
  void clear_cache();

  const Program* program_;
  std::size_t cache_bytes_max_;
  Spend spend_;
  std::uint64_t steps_ = 0;  // not passed to `spend_` yet

  std::size_t columns_;  // one for each class, and one for the end of the text
  std::vector<std::uint32_t> table_;
  std::map<Paths, std::uint32_t> states_;
  std::vector<const Paths*> paths_of_row_;
  std::size_t cache_bytes_ = 0;

  // The working memory of `advance`.
  Paths next_;
  std::vector<std::uint32_t> open_;
  std::vector<std::uint64_t> visited_in_;  // the last round that reached each instruction
  std::uint64_t round_ = 0;
};

}  // namespace redraft::regex
