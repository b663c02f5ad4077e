#include "server/search/scan/scoring.h"

#include <cmath>

#include "server/search/scan/statistics.h"

namespace redraft::search {
namespace {

constexpr double kSaturation = 1.2;    // k1 of BM25
constexpr double kLengthShare = 0.75;  // b
constexpr std::size_t kKeptCountsMax = 32'768;

}  // namespace

Scoring::Scoring(const Query& query, const IndexData& index)
    : query_(query),
      definition_(index.definition()),
      scorer_(query.scorer),
      own_documents_(std::max(static_cast<double>(index.counts().indexed), 1.0)),
      documents_(query.statistics ? std::max(static_cast<double>(query.statistics->documents), 1.0) : own_documents_) {
  const double average =
      static_cast<double>(query.statistics ? query.statistics->length : index.counts().length) / documents_;
  if (scorer_ == Scorer::kBm25 || scorer_ == Scorer::kBm25Tanh) {
    saturates_ = true;
    gain_ = kSaturation + 1;
    // In an index without words, each document has the average length.
    damping_ = average == 0 ? kSaturation : kSaturation * (1 - kLengthShare);
    damping_per_word_ = average == 0 ? 0 : kSaturation * kLengthShare / average;
  } else if (scorer_ == Scorer::kLegacyBm25) {
    saturates_ = true;
    damping_ = kSaturation * (1 + average) / 2;
  }
}

double Scoring::documents_having(const Clause& clause, const Term& term) {
  const std::uint64_t key = Statistics::key_of(clause, term.text());
  if (const auto kept = having_.find(key); kept != having_.end()) return kept->second;
  double count = static_cast<double>(term.postings.size()) * (documents_ / own_documents_);
  if (query_.statistics != nullptr) {
    const auto gathered = query_.statistics->having.find(key);
    if (gathered != query_.statistics->having.end()) count = static_cast<double>(gathered->second);
  }
  count = std::clamp(count, 1.0, documents_);
  if (having_.size() < kKeptCountsMax) having_.emplace(key, count);
  return count;
}

double Scoring::rarity(double documents_having) const {
  if (scorer_ == Scorer::kDisMax) return 1;
  if (uses_distance()) return std::logb(1 + (documents_ + 1) / documents_having);
  return std::log(1 + (documents_ - documents_having + 0.5) / (documents_having + 0.5));
}

double Scoring::value_score(const Clause& clause, double length) const {
  const bool is_number = clause.kind == Clause::Kind::kRange || clause.kind == Clause::Kind::kCircle;
  const bool is_standard_bm25 = scorer_ == Scorer::kBm25 || scorer_ == Scorer::kBm25Tanh;
  return clause.kind == Clause::Kind::kAll || (is_number && !is_standard_bm25) ? term_score(1, 1, length) : 0;
}

// Redis applies the weight of several tags both to each tag and to their union.
double Scoring::weight_of(const Clause& clause) {
  switch (clause.kind) {
    case Clause::Kind::kTags:
      return clause.values.size() + clause.patterns.size() > 1 ? clause.weight * clause.weight : clause.weight;
    case Clause::Kind::kText:
      return clause.is_word() ? 1 : clause.weight;  // see forms_of
    case Clause::Kind::kAnd:
    case Clause::Kind::kOr:
    case Clause::Kind::kOptional:
      return clause.weight;
    default:
      return 1;
  }
}

double Scoring::finish(double sum, const Document& document, double distance) const {
  const double prior =
      definition_.score_field ? document.cells(definition_.fields.size())[0].number : definition_.score;
  switch (scorer_) {
    case Scorer::kBm25:
      return prior * sum;
    case Scorer::kBm25Tanh:
      return std::tanh(prior * sum / query_.tanh_factor);
    case Scorer::kLegacyBm25:
      return prior * sum / distance;
    case Scorer::kTfIdf:
      return prior * sum / std::max(document.highest_frequency, 1U) / distance;
    case Scorer::kTfIdfByLength:
      return document.length == 0 ? 0 : prior * sum / document.length / distance;
    case Scorer::kDisMax:
      return sum;
    case Scorer::kDocumentScore:
      break;
  }
  return prior;
}

}  // namespace redraft::search
