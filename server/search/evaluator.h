#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "server/search/clause.h"
#include "server/search/index_data.h"
#include "server/search/query.h"

namespace redraft::search {

// Decides whether one document matches a query, and computes its score. It reads only the document's own cells, so its
// answers do not depend on how the document was found.
class Evaluator {
 public:
  // The limit for one document, in units of about one comparison.
  static constexpr std::size_t kWorkMax = 200'000'000;

  // Scores use the statistics that the index has now. Both references must be valid whenever a function is called.
  Evaluator(const Query& query, const IndexData& index, bool with_scores);

  // Looks up the query's words again. Call it whenever the index has changed, because terms may have been freed.
  void resolve_words();

  // Returns the score if the document matches the query, apart from its KNN clause.
  [[nodiscard]] std::optional<double> match(const Document& document);
  // Returns the distance to the nearest of the document's vectors in a field, or NaN if it has none. A distance above
  // `bound` may be understated, but stays above it.
  [[nodiscard]] double distance(const Document& document, std::size_t field, const Vector& vector, double bound);
  // Sets the distances that the query's VECTOR_RANGE clauses yield.
  void yield_distances(const Document& document, std::vector<double>& distances);

  // Returns true once a document has exceeded the limit. The results are meaningless from then on.
  [[nodiscard]] bool is_exhausted() const { return exhausted_; }
  // Returns the steps that were taken since the last call.
  [[nodiscard]] std::size_t take_steps();

 private:
  using Positions = std::vector<std::uint64_t>;
  struct Word {
    const Clause* clause = nullptr;
    const Term* exact = nullptr;
    std::vector<const Term*> forms;  // `exact` and the terms with the same stem
    std::size_t documents = 0;       // how many documents had them when the scan began
  };

  void collect(const Clause& clause);
  bool spend(std::size_t work);
  // These functions append the positions of the words that matched to `positions`, unless that is null.
  std::optional<double> evaluate(const Clause& clause, Positions* positions);
  std::optional<double> evaluate_and(const Clause& clause, Positions* positions);
  std::optional<double> evaluate_or(const Clause& clause, Positions* positions);
  std::optional<double> evaluate_text(const Clause& clause, Positions* positions);
  std::uint64_t position_before(std::size_t field);
  bool has_value(const Clause& clause);
  bool has_tag(const Clause& clause);
  bool matches(const Pattern& pattern, const Term& term);
  bool are_close(const std::vector<Positions>& lists, std::size_t slop);
  bool are_close_in_order(const std::vector<Positions>& lists, std::size_t slop);
  [[nodiscard]] double word_score(double frequency, std::size_t documents) const;
  double highest_frequency();

  const Query& query_;
  const IndexData& index_;
  bool with_scores_;
  bool scores_words_ = false;
  double document_count_;
  double average_words_;
  std::vector<Word> words_;  // by Clause::word_number
  std::vector<const Clause*> yielding_;
  const Document* document_ = nullptr;
  Positions field_starts_;  // for `document_`, by field; empty until a clause needs positions
  std::size_t work_ = 0;    // since `take_steps`
  std::size_t next_yield_ = 0;
  bool exhausted_ = false;
};

}  // namespace redraft::search
