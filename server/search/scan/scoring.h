#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "server/search/index/index_data.h"
#include "server/search/query/clause.h"
#include "server/search/query/query.h"

namespace redraft::search {

// The formulas of the scorers, which are those of Redis 8. They use the query's statistics if it has any, and otherwise
// those of the index. Each figure is kept from its first use, so that writes during a scan do not reorder equal scores.
class Scoring {
 public:
  // Both references must outlive this object.
  Scoring(const Query& query, const IndexData& index);

  // Returns false if a document's score does not depend on the clauses that it matches.
  [[nodiscard]] bool scores_clauses() const { return scorer_ != Scorer::kDocumentScore; }
  // Returns true if `finish` needs the distance between the matched words.
  [[nodiscard]] bool uses_distance() const {
    return scorer_ == Scorer::kTfIdf || scorer_ == Scorer::kTfIdfByLength || scorer_ == Scorer::kLegacyBm25;
  }

  // Returns how many documents have a term of a kText or kTags clause.
  [[nodiscard]] double documents_having(const Clause& clause, const Term& term);
  // Returns the inverse document frequency of a term.
  [[nodiscard]] double rarity(double documents_having) const;

  // A lower `length` of the document never gives a lower score.
  [[nodiscard]] double term_score(double rarity, double frequency, double length) const {
    if (!saturates_) return rarity * frequency;
    return rarity * frequency * gain_ / (frequency + damping_ + damping_per_word_ * length);
  }
  // Returns the score of a clause that has neither terms nor children.
  [[nodiscard]] double value_score(const Clause& clause, double length) const;
  // Returns the score of a union, given two of its alternatives.
  [[nodiscard]] double unite(double one, double other) const {
    return scorer_ == Scorer::kDisMax ? std::max(one, other) : one + other;
  }
  // Applies a clause's weight to the score of its terms or children. Nested weights must not reach infinity, which a
  // weight of 0 would turn into NaN.
  [[nodiscard]] static double weigh(double score, double weight) { return std::min(score * weight, 1e290); }
  [[nodiscard]] static double weight_of(const Clause& clause);
  // Turns the score of the root clause into the document's. A larger sum never gives a lower score.
  [[nodiscard]] double finish(double sum, const Document& document, double distance = 1) const;

 private:
  const Query& query_;
  const Definition& definition_;
  Scorer scorer_;
  double own_documents_;
  double documents_;
  // The terms of BM25.
  bool saturates_ = false;
  double gain_ = 1;
  double damping_ = 0;
  double damping_per_word_ = 0;
  std::map<std::uint64_t, double> having_;  // by Statistics::key_of
};

}  // namespace redraft::search
