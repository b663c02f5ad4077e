#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "server/search/index/index_data.h"
#include "server/search/query/clause.h"
#include "server/search/query/query.h"
#include "server/search/scan/scoring.h"
#include "server/search/scan/term_walk.h"

namespace redraft::search {

// Decides whether one document matches a query, and computes its score. It reads only the document's own cells, so its
// answers do not depend on how the document was found.
class Evaluator {
 public:
  // The limit for one document, in units of about one comparison.
  static constexpr std::size_t kWorkMax = 200'000'000;

  // `scoring` is null if every score may be 0. All arguments must be valid whenever a function is called.
  Evaluator(const Query& query, const IndexData& index, Scoring* scoring);

  // Looks up the query's words again. Call it whenever the index has changed, because terms may have been freed.
  void resolve_words();
  // Tells which terms the pattern of a kText clause matches in the documents below the id `end`.
  void set_expansion(const Clause& clause, std::vector<TermNumber> terms, DocumentId end);

  // Returns the score if the document matches the query, apart from its KNN clause.
  [[nodiscard]] std::optional<double> match(const Document& document);
  // Returns true if the document matches a clause that has neither terms nor children.
  [[nodiscard]] bool has_value(const Clause& clause, const Document& document);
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
  struct Form : WordForm {
    TermNumber term = 0;  // 0 if the index does not have it
    double documents = 0;
    double rarity = 0;
  };
  // A kText clause.
  struct Word {
    const Clause* clause = nullptr;
    std::vector<Form> forms;            // of a word
    std::vector<TermNumber> expansion;  // of a pattern; sorted
    DocumentId expansion_end = 0;
  };
  // The codes of one TEXT field of the document.
  struct Text {
    std::size_t field = 0;
    std::size_t begin = 0;
    std::size_t end = 0;
    std::uint64_t position = 0;  // before its first word
  };
  // An operand of the root clause that the document matches.
  struct Part {
    Positions positions;
    double documents = 0;  // an estimate of its matches
  };

  void collect(const Clause& clause);
  bool spend(std::size_t work);
  // These functions append the positions of the words that matched to `positions`, unless that is null.
  std::optional<double> evaluate(const Clause& clause, Positions* positions);
  std::optional<double> evaluate_and(const Clause& clause, Positions* positions);
  std::optional<double> evaluate_or(const Clause& clause, Positions* positions);
  std::optional<double> evaluate_word(const Clause& clause, Positions* positions);
  std::optional<double> evaluate_pattern(const Clause& clause, Positions* positions);
  std::optional<double> evaluate_tags(const Clause& clause);
  // Returns the term's frequency in all fields, or 0 unless one of `fields` has it.
  double frequency_of(TermNumber term, const std::vector<std::size_t>& fields, Positions* positions);
  void read_texts();
  bool matches(const Pattern& pattern, const Term& term);
  bool are_close(const std::vector<Positions>& lists, std::size_t slop);
  bool are_close_in_order(const std::vector<Positions>& lists, std::size_t slop);
  [[nodiscard]] double score_of(const Clause& clause, const Term& term, double frequency);
  void add_part(const Clause& operand, Positions positions, bool keeps_order);
  [[nodiscard]] double estimate_matches(const Clause& clause) const;
  [[nodiscard]] double distance_of_parts();

  const Query& query_;
  const IndexData& index_;
  const WordIndex& word_index_;
  Scoring* scoring_;
  bool scores_clauses_;
  const Clause* parted_ = nullptr;  // the root, if the scorer needs the distance between its parts
  std::vector<Word> words_;         // by Clause::word_number
  std::vector<const Clause*> yielding_;

  // The document that is being matched.
  const Document* document_ = nullptr;
  bool has_read_texts_ = false;
  std::vector<WordCode> codes_;
  std::bitset<1024> may_have_;  // by the numbers of its terms
  std::vector<Text> texts_;
  std::vector<Part> parts_;

  std::size_t work_ = 0;  // since `take_steps`
  std::size_t next_yield_ = 0;
  bool exhausted_ = false;
};

}  // namespace redraft::search
