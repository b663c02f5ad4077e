#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "server/search/index/index_data.h"
#include "server/search/query/clause.h"

namespace redraft::search {

// One of the terms for which a word of a query stands.
struct WordForm {
  std::string text;
  const std::vector<std::size_t>* fields = nullptr;  // in which it counts as a match
  double weight = 1;
};

// Returns the word, its phonetic code, its stem as a stem, and its stem as a word, as far as the clause has them.
// Requires `Clause::is_word`.
[[nodiscard]] std::vector<WordForm> forms_of(const Clause& clause);

// Returns the dictionary of a kText or kTags clause.
[[nodiscard]] const Dictionary& dictionary_of(const Clause& clause, const IndexData& index);

// Finds the terms that a kText or kTags clause matches: first its forms or tags, and then the matches of each pattern
// in ascending order. It resumes by text, so the index may change between calls.
class TermWalk {
 public:
  struct Found {
    const Term* term;      // valid until the index changes
    const WordForm* form;  // null unless the clause is a word
  };

  // Both arguments must outlive the walk.
  TermWalk(const Clause& clause, const IndexData& index);

  // Appends a few hundred terms at most, and subtracts its work from `steps`. Returns false after the last ones.
  [[nodiscard]] bool read(std::vector<Found>& found, std::size_t& steps);
  // Returns true if a term was listed without a verdict, because testing it took too long.
  [[nodiscard]] bool has_doubts() const { return has_doubts_; }

 private:
  [[nodiscard]] bool read_matches(const Pattern& pattern, std::vector<Found>& found, std::size_t& steps);

  const Clause& clause_;
  const Dictionary& dictionary_;
  std::vector<WordForm> forms_;
  std::size_t next_value_ = 0;
  std::size_t next_pattern_ = 0;
  std::optional<std::string> resume_at_;
  bool has_doubts_ = false;
};

}  // namespace redraft::search
