#include "server/search/evaluator.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>
#include <map>
#include <utility>

#include "server/search/plan.h"

namespace redraft::search {
namespace {

constexpr std::size_t kWorkPerStep = 16;
constexpr std::size_t kWorkBetweenYields = 200'000;
constexpr std::size_t kWorkPerPosition = 10;      // so that the limit for work also bounds memory
constexpr std::uint64_t kGapBetweenValues = 100;  // in positions, between two strings of a JSON array
constexpr double kScoreMax = 1e290;               // nested weights must not reach infinity, which 0 turns into NaN

}  // namespace

Evaluator::Evaluator(const Query& query, const IndexData& index, bool with_scores)
    : query_(query),
      index_(index),
      with_scores_(with_scores),
      document_count_(static_cast<double>(std::max<std::uint64_t>(index.counts().indexed, 1))),
      average_words_(static_cast<double>(std::max<std::uint64_t>(index.counts().words, 1)) / document_count_),
      next_yield_(kWorkBetweenYields) {
  collect(*query.root);
  scores_words_ = with_scores && !words_.empty() && query.scorer != Scorer::kDocumentScore;
  resolve_words();
  for (Word& word : words_) {
    for (const Term* term : word.forms) word.documents += term->postings.size();
  }
}

void Evaluator::collect(const Clause& clause) {
  if (clause.distance_number) yielding_.push_back(&clause);
  if (clause.kind == Clause::Kind::kText) {
    if (words_.size() <= clause.word_number) words_.resize(clause.word_number + 1);
    words_[clause.word_number].clause = &clause;
  }
  for (const Clause& child : clause.children) collect(child);
}

void Evaluator::resolve_words() {
  const Dictionary& dictionary = index_.fields().words();
  for (Word& word : words_) {
    if (word.clause == nullptr || word.clause->patterns[0].kind != Pattern::Kind::kExact) continue;
    word.exact = dictionary.find(word.clause->patterns[0].text);
    word.forms = forms_of(*word.clause, index_);
  }
}

bool Evaluator::spend(std::size_t work) {
  work_ += work;
  if (work_ >= next_yield_) [[unlikely]] {
    next_yield_ = work_ + kWorkBetweenYields;
    exhausted_ = exhausted_ || work_ > kWorkMax;
    index_.breather().breathe();
  }
  return !exhausted_;
}

std::size_t Evaluator::take_steps() {
  exhausted_ = exhausted_ || work_ > kWorkMax;
  next_yield_ = kWorkBetweenYields;
  return std::exchange(work_, 0) / kWorkPerStep;
}

std::optional<double> Evaluator::match(const Document& document) {
  document_ = &document;
  field_starts_.clear();
  const std::optional<double> sum = evaluate(*query_.root, nullptr);
  if (!sum) return std::nullopt;
  if (!with_scores_) return 0;
  const Definition& definition = index_.definition();
  const double prior = definition.score_field ? document.cells(definition.fields.size())[0].number : definition.score;
  if (!scores_words_) return prior;
  if (*sum == 0 || query_.scorer == Scorer::kDisMax) return sum;
  if (query_.scorer == Scorer::kTfIdf) return prior * *sum / std::max(highest_frequency(), 1.0);
  if (query_.scorer == Scorer::kTfIdfByLength) return prior * *sum / std::max<double>(document.words, 1);
  return query_.scorer == Scorer::kBm25Tanh ? std::tanh(prior * *sum / query_.tanh_factor) : prior * *sum;
}

std::optional<double> Evaluator::evaluate(const Clause& clause, Positions* positions) {
  if (!spend(4)) return std::nullopt;
  std::optional<double> score;
  if (clause.kind == Clause::Kind::kAnd) {
    score = evaluate_and(clause, positions);
  } else if (clause.kind == Clause::Kind::kOr) {
    score = evaluate_or(clause, positions);
  } else if (clause.kind == Clause::Kind::kText) {
    score = evaluate_text(clause, positions);
  } else if (clause.kind == Clause::Kind::kOptional) {
    score = scores_words_ ? evaluate(clause.children[0], nullptr).value_or(0) : 0;
  } else if (clause.kind == Clause::Kind::kNot ? !evaluate(clause.children[0], nullptr) : has_value(clause)) {
    return 0;
  }
  if (!score) return std::nullopt;
  return std::min(*score * clause.weight, kScoreMax);
}

std::optional<double> Evaluator::evaluate_and(const Clause& clause, Positions* positions) {
  const bool needs_positions = positions != nullptr || clause.slop || clause.in_order;
  std::vector<Positions> lists;  // of the children that have words
  double sum = 0;
  for (const Clause& child : clause.children) {
    Positions own;
    const std::optional<double> score = evaluate(child, needs_positions ? &own : nullptr);
    if (!score) return std::nullopt;
    sum += *score;
    if (own.empty()) continue;
    if (!spend(own.size() * kWorkPerPosition)) return std::nullopt;
    if (!std::ranges::is_sorted(own)) std::ranges::sort(own);
    lists.push_back(std::move(own));
  }
  if (lists.size() > 1 && (clause.slop || clause.in_order)) {
    const std::size_t slop = clause.slop.value_or(std::numeric_limits<std::int64_t>::max());
    if (!(clause.in_order ? are_close_in_order(lists, slop) : are_close(lists, slop))) return std::nullopt;
  }
  if (positions != nullptr) {
    for (const Positions& list : lists) positions->insert(positions->end(), list.begin(), list.end());
  }
  return sum;
}

std::optional<double> Evaluator::evaluate_or(const Clause& clause, Positions* positions) {
  bool found = false;
  double total = 0;
  for (const Clause& child : clause.children) {
    const std::optional<double> score = evaluate(child, positions);
    if (!score) continue;
    if (!scores_words_ && positions == nullptr) return score;
    found = true;
    total = query_.scorer == Scorer::kDisMax ? std::max(total, *score) : total + *score;
  }
  return found ? std::optional(total) : std::nullopt;
}

std::optional<double> Evaluator::evaluate_text(const Clause& clause, Positions* positions) {
  const Word& word = words_[clause.word_number];
  const Pattern& pattern = clause.patterns[0];
  const bool is_exact = pattern.kind == Pattern::Kind::kExact;
  if (is_exact && word.forms.empty()) return std::nullopt;
  bool found = false;
  double frequency = 0;
  std::size_t documents = word.documents;
  for (const std::size_t field : *clause.text_fields) {
    const Field& options = index_.definition().fields[field];
    const std::span<const Cell> cells = document_->cells(field);
    const bool uses_forms = !options.no_stem && (word.forms.size() > 1 || word.exact == nullptr);
    if (!spend(1 + cells.size() * (uses_forms ? 1 + word.forms.size() / 2 : 1))) return std::nullopt;
    std::uint64_t position = positions == nullptr ? 0 : position_before(field);
    for (const Cell& cell : cells) {
      position += cell.term == nullptr ? kGapBetweenValues : 1;
      if (cell.term == nullptr) continue;
      if (!is_exact) {
        if (exhausted_) return std::nullopt;
        if (cell.term->size == 0 || !matches(pattern, *cell.term)) continue;
        documents = std::max(documents, cell.term->postings.size());
      } else if (uses_forms ? std::ranges::find(word.forms, cell.term) == word.forms.end() : cell.term != word.exact) {
        continue;
      }
      if (!scores_words_ && positions == nullptr) return 0;
      found = true;
      frequency += options.weight;
      if (positions == nullptr) continue;
      if (!spend(kWorkPerPosition)) return std::nullopt;
      positions->push_back(position);
    }
  }
  if (!found) return std::nullopt;
  return scores_words_ ? word_score(frequency, documents) : 0;
}

// Positions run through all TEXT fields, so SLOP can span them. One position lies between two fields, so a phrase
// cannot.
std::uint64_t Evaluator::position_before(std::size_t field) {
  if (!field_starts_.empty()) return field_starts_[field];
  const std::vector<Field>& fields = index_.definition().fields;
  field_starts_.resize(fields.size());
  spend(fields.size());
  std::uint64_t position = 0;
  std::size_t previous = fields.size();
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (fields[i].kind != FieldKind::kText || document_->cells(i).empty()) continue;
    if (previous < i) {
      const std::span<const Cell> cells = document_->cells(previous);
      position += cells.size() + 1;
      if (index_.definition().is_json() && spend(cells.size() / 4)) {
        const auto gaps = std::ranges::count_if(cells, [](const Cell& cell) { return cell.term == nullptr; });
        position += static_cast<std::uint64_t>(gaps) * (kGapBetweenValues - 1);
      }
    }
    field_starts_[i] = position;
    previous = i;
  }
  return field_starts_[field];
}

bool Evaluator::matches(const Pattern& pattern, const Term& term) {
  const bool result = pattern.matches(term.text(), work_, kWorkMax);
  return spend(1) && result;
}

bool Evaluator::has_value(const Clause& clause) {
  using Kind = Clause::Kind;
  if (clause.kind == Kind::kAll || clause.kind == Kind::kNothing) return clause.kind == Kind::kAll;
  if (clause.kind == Kind::kTags) return has_tag(clause);
  if (clause.kind == Kind::kMissing) return !document_->has(clause.field);
  if (clause.kind == Kind::kKeys) return std::ranges::binary_search(clause.values, document_->name(), std::less<>());
  if (clause.kind == Kind::kVectorRange)
    return distance(*document_, clause.field, *clause.vector, clause.max) <= clause.max;
  const std::span<const Cell> cells = document_->cells(clause.field);
  if (clause.kind == Kind::kRange) {
    const auto is_inside = [&](const Cell& cell) { return cell.number >= clause.min && cell.number <= clause.max; };
    return spend(cells.size()) && std::ranges::any_of(cells, is_inside);
  }
  for (std::size_t i = 0; i < cells.size() && spend(2 * kWorkPerStep); i += 2) {
    if (clause.circle.contains({cells[i].number, cells[i + 1].number})) return true;
  }
  return false;
}

bool Evaluator::has_tag(const Clause& clause) {
  for (const Cell& cell : document_->cells(clause.field)) {
    if (!spend(clause.values.size() > 8 ? 4 * kWorkPerStep : 8)) return false;
    if (std::ranges::binary_search(clause.values, cell.term->text(), std::less<>())) return true;
    for (const Pattern& pattern : clause.patterns) {
      if (matches(pattern, *cell.term)) return true;
      if (exhausted_) return false;
    }
  }
  return false;
}

// Returns true if one position from each list can be chosen so that at most `slop` others lie between them.
bool Evaluator::are_close(const std::vector<Positions>& lists, std::size_t slop) {
  std::vector<std::size_t> chosen(lists.size());
  while (spend(lists.size())) {
    std::size_t lowest = 0;
    std::uint64_t highest = 0;
    for (std::size_t i = 0; i < lists.size(); ++i) {
      if (lists[i][chosen[i]] < lists[lowest][chosen[lowest]]) lowest = i;
      highest = std::max(highest, lists[i][chosen[i]]);
    }
    if (highest - lists[lowest][chosen[lowest]] < slop + lists.size()) return true;
    if (++chosen[lowest] == lists[lowest].size()) break;
  }
  return false;
}

// As `are_close`, but the chosen positions must ascend.
bool Evaluator::are_close_in_order(const std::vector<Positions>& lists, std::size_t slop) {
  std::vector<std::size_t> chosen(lists.size());
  for (const std::uint64_t first : lists[0]) {
    if (!spend(lists.size())) break;
    std::uint64_t last = first;
    for (std::size_t i = 1; i < lists.size(); ++i) {
      while (chosen[i] < lists[i].size() && lists[i][chosen[i]] <= last) ++chosen[i];
      if (chosen[i] == lists[i].size()) return false;
      last = lists[i][chosen[i]];
    }
    if (last - first < slop + lists.size()) return true;
  }
  return false;
}

double Evaluator::word_score(double frequency, std::size_t documents) const {
  if (query_.scorer == Scorer::kDisMax) return frequency;
  const double having = std::clamp(static_cast<double>(documents), 1.0, document_count_);
  if (query_.scorer == Scorer::kTfIdf || query_.scorer == Scorer::kTfIdfByLength) {
    return frequency * std::log2(1 + document_count_ / having);
  }
  constexpr double kSaturation = 1.2;    // k1
  constexpr double kLengthShare = 0.75;  // b
  const double rarity = std::log(1 + (document_count_ - having + 0.5) / (having + 0.5));
  const double length = 1 - kLengthShare + kLengthShare * document_->words / average_words_;
  return rarity * frequency * (kSaturation + 1) / (frequency + kSaturation * length);
}

// Returns the weighted frequency of the document's most frequent word.
double Evaluator::highest_frequency() {
  std::map<const Term*, double> frequencies;
  double highest = 0;
  const std::vector<Field>& fields = index_.definition().fields;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (fields[i].kind != FieldKind::kText) continue;
    for (const Cell& cell : document_->cells(i)) {
      if (!spend(kWorkPerStep)) return highest;
      if (cell.term != nullptr) highest = std::max(highest, frequencies[cell.term] += fields[i].weight);
    }
  }
  return highest;
}

double Evaluator::distance(const Document& document, std::size_t field, const Vector& vector, double bound) {
  const VectorStore& vectors = *index_.fields()[field].vectors;
  double nearest = std::numeric_limits<double>::quiet_NaN();
  for (const Cell& cell : document.cells(field)) {
    if (!spend(vectors.steps_per_distance() * kWorkPerStep)) break;
    nearest = std::fmin(nearest, vectors.distance(vector, cell.slot, bound));
  }
  return nearest;
}

void Evaluator::yield_distances(const Document& document, std::vector<double>& distances) {
  for (const Clause* clause : yielding_) {
    const double nearest = distance(document, clause->field, *clause->vector, clause->max);
    distances[*clause->distance_number] = nearest <= clause->max ? nearest : std::numeric_limits<double>::quiet_NaN();
  }
}

}  // namespace redraft::search
