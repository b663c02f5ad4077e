#include "server/search/scan/evaluator.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>
#include <utility>

namespace redraft::search {
namespace {

constexpr std::size_t kWorkPerStep = 32;
constexpr std::size_t kWorkBetweenYields = 200'000;
constexpr std::size_t kWorkPerPosition = 10;      // so that the limit for work also bounds memory
constexpr std::uint64_t kGapBetweenValues = 100;  // in positions, between two strings of a JSON array

std::uint64_t positions_taken_by(WordCode code) {
  return code.is_word() ? 1 : code.value == WordCode::kGap ? kGapBetweenValues : 0;
}

// Returns the distance between two sorted lists as Redis finds it, which stops at the first pair of neighbors.
std::uint64_t least_distance(const std::vector<std::uint64_t>& one, const std::vector<std::uint64_t>& other) {
  std::uint64_t least = std::numeric_limits<std::uint64_t>::max();
  for (std::size_t i = 0, j = 0; least > 1 && i < one.size() && j<other.size(); other[j]> one[i] ? ++i : ++j) {
    least = std::min(least, std::max(one[i], other[j]) - std::min(one[i], other[j]));
  }
  return least;
}

}  // namespace

Evaluator::Evaluator(const Query& query, const IndexData& index, Scoring* scoring)
    : query_(query),
      index_(index),
      word_index_(index.fields().words()),
      scoring_(scoring),
      scores_clauses_(scoring != nullptr && scoring->scores_clauses()),
      next_yield_(kWorkBetweenYields) {
  if (scores_clauses_ && scoring->uses_distance()) {
    parted_ = query.root.get();
    while (parted_->kind == Clause::Kind::kOptional) parted_ = parted_->children.data();
  }
  collect(*query.root);
  resolve_words();
}

void Evaluator::collect(const Clause& clause) {
  if (clause.distance_number) yielding_.push_back(&clause);
  if (clause.kind == Clause::Kind::kText) {
    if (words_.size() <= clause.word_number) words_.resize(clause.word_number + 1);
    words_[clause.word_number].clause = &clause;
  }
  if (clause.is_word()) {
    for (WordForm& form : forms_of(clause)) words_[clause.word_number].forms.push_back({std::move(form)});
  }
  for (const Clause& child : clause.children) collect(child);
}

void Evaluator::resolve_words() {
  for (Word& word : words_) {
    for (Form& form : word.forms) {
      const Term* term = word_index_.dictionary().find(form.text);
      form.term = term == nullptr ? 0 : term->number;
      if (term == nullptr || !scores_clauses_ || form.documents > 0) continue;
      form.documents = scoring_->documents_having(*word.clause, *term);
      form.rarity = scoring_->rarity(form.documents);
    }
  }
}

void Evaluator::set_expansion(const Clause& clause, std::vector<TermNumber> terms, DocumentId end) {
  std::ranges::sort(terms);
  words_[clause.word_number].expansion = std::move(terms);
  words_[clause.word_number].expansion_end = end;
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
  has_read_texts_ = false;
  parts_.clear();
  const std::optional<double> sum = evaluate(*query_.root, nullptr);
  if (!sum || scoring_ == nullptr) return sum;
  return scoring_->finish(*sum, document, distance_of_parts());
}

std::optional<double> Evaluator::evaluate(const Clause& clause, Positions* positions) {
  if (!spend(4)) return std::nullopt;
  std::optional<double> score;
  if (clause.kind == Clause::Kind::kAnd) {
    score = evaluate_and(clause, positions);
  } else if (clause.kind == Clause::Kind::kOr) {
    score = evaluate_or(clause, positions);
  } else if (clause.kind == Clause::Kind::kText) {
    score = clause.is_word() ? evaluate_word(clause, positions) : evaluate_pattern(clause, positions);
  } else if (clause.kind == Clause::Kind::kTags) {
    score = evaluate_tags(clause);
  } else if (clause.kind == Clause::Kind::kOptional) {
    score = scores_clauses_ ? evaluate(clause.children[0], nullptr).value_or(0) : 0;
  } else if (clause.kind == Clause::Kind::kNot ? !evaluate(clause.children[0], nullptr)
                                               : has_value(clause, *document_)) {
    score = scores_clauses_ ? scoring_->value_score(clause, document_->length) : 0;
  }
  if (!score || !scores_clauses_) return score;
  return Scoring::weigh(*score, Scoring::weight_of(clause));
}

std::optional<double> Evaluator::evaluate_and(const Clause& clause, Positions* positions) {
  const bool is_parted = &clause == parted_;
  const bool needs_positions = positions != nullptr || clause.slop || clause.in_order || is_parted;
  std::vector<Positions> lists;  // of the children that have words
  double sum = 0;
  for (const Clause& child : clause.children) {
    Positions own;
    const std::optional<double> score = evaluate(child, needs_positions ? &own : nullptr);
    if (!score || !spend(own.size() * kWorkPerPosition)) return std::nullopt;
    sum += *score;
    if (!std::ranges::is_sorted(own)) std::ranges::sort(own);
    if (is_parted) add_part(child, own, clause.in_order);
    if (!own.empty()) lists.push_back(std::move(own));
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
  std::optional<double> total;
  for (const Clause& child : clause.children) {
    Positions own;
    const std::optional<double> score = evaluate(child, &clause == parted_ ? &own : positions);
    if (!score) continue;
    if (!scores_clauses_ && positions == nullptr) return score;
    total = scores_clauses_ ? scoring_->unite(total.value_or(0), *score) : 0;
    if (&clause != parted_) continue;
    std::ranges::sort(own);
    parts_.push_back({std::move(own)});
  }
  return total;
}

std::optional<double> Evaluator::evaluate_word(const Clause& clause, Positions* positions) {
  std::optional<double> total;
  for (const Form& form : words_[clause.word_number].forms) {
    if (form.term == 0) continue;
    Positions own;
    const double frequency = frequency_of(form.term, *form.fields, &clause == parted_ ? &own : positions);
    if (frequency == 0) continue;
    if (!scores_clauses_ && positions == nullptr) return 0;
    const double score =
        scores_clauses_ ? form.weight * scoring_->term_score(form.rarity, frequency, document_->length) : 0;
    total = scores_clauses_ ? scoring_->unite(total.value_or(0), score) : 0;
    if (&clause == parted_) parts_.push_back({std::move(own)});
  }
  return total;
}

// As in Redis, only the first matching term in the order of the dictionary scores.
std::optional<double> Evaluator::evaluate_pattern(const Clause& clause, Positions* positions) {
  read_texts();
  const Word& word = words_[clause.word_number];
  const bool is_expanded = document_->id < word.expansion_end;
  const Dictionary& dictionary = word_index_.dictionary();
  const Term* first = nullptr;
  for (const Text& text : texts_) {
    if (!std::ranges::binary_search(*clause.text_fields, text.field)) continue;
    std::uint64_t position = text.position;
    for (std::size_t i = text.begin; i < text.end; ++i) {
      if (!spend(4)) return std::nullopt;
      position += positions_taken_by(codes_[i]);
      const TermNumber number = codes_[i].term();
      if (number == 0) continue;
      if (is_expanded && !std::ranges::binary_search(word.expansion, number)) continue;
      const Term* term = dictionary.at(number);
      if (!is_expanded && (term->size == 0 || !matches(clause.patterns[0], *term))) continue;
      if (!scores_clauses_ && positions == nullptr) return 0;
      if (first == nullptr || (first != term && spend(term->size / 16) && term->text() < first->text())) first = term;
      if (positions != nullptr && spend(kWorkPerPosition)) positions->push_back(position);
    }
  }
  if (first == nullptr) return std::nullopt;
  return scores_clauses_ ? score_of(clause, *first, frequency_of(first->number, *clause.text_fields, nullptr)) : 0;
}

std::optional<double> Evaluator::evaluate_tags(const Clause& clause) {
  const std::span<const Cell> cells = document_->cells(clause.field);
  std::optional<double> total;
  const auto add = [&](const Term& tag) {
    total = scores_clauses_ ? scoring_->unite(total.value_or(0), score_of(clause, tag, 1)) : 0;
    if (&clause == parted_) parts_.emplace_back();
  };
  for (const Cell& cell : cells) {
    if (!spend(clause.values.size() > 8 ? 64 : 8)) return std::nullopt;
    if (std::ranges::binary_search(clause.values, cell.term->text(), std::less<>())) add(*cell.term);
    if (total && !scores_clauses_) return total;
  }
  for (const Pattern& pattern : clause.patterns) {
    const Term* first = nullptr;
    for (const Cell& cell : cells) {
      if (exhausted_) return std::nullopt;
      if (!matches(pattern, *cell.term)) continue;
      if (!scores_clauses_) return 0;
      if (first == nullptr || cell.term->text() < first->text()) first = cell.term;
    }
    if (first != nullptr) add(*first);
  }
  return total;
}

double Evaluator::score_of(const Clause& clause, const Term& term, double frequency) {
  spend(2 * kWorkPerStep + term.size / 16);
  return scoring_->term_score(scoring_->rarity(scoring_->documents_having(clause, term)), frequency, document_->length);
}

double Evaluator::frequency_of(TermNumber term, const std::vector<std::size_t>& fields, Positions* positions) {
  read_texts();
  if (!may_have_[term % may_have_.size()] || !spend(codes_.size())) return 0;
  std::uint32_t frequency = 0;
  bool is_in_fields = false;
  for (const Text& text : texts_) {
    std::uint64_t position = text.position;
    std::size_t counted_to = text.begin;
    for (std::size_t i = text.begin; i < text.end; ++i) {
      if (codes_[i].term() != term) [[likely]]
        continue;
      if (!spend(kWorkPerPosition)) return 0;
      const bool is_stem = !codes_[i].is_word() && word_index_.dictionary().at(term)->text()[0] == WordIndex::kStemMark;
      frequency = saturated_sum(frequency, word_index_.frequency_in(text.field, is_stem));
      if (!std::ranges::binary_search(fields, text.field)) continue;
      is_in_fields = true;
      if (!scores_clauses_ && positions == nullptr) return frequency;
      if (positions == nullptr) continue;
      for (; counted_to <= i; ++counted_to) position += positions_taken_by(codes_[counted_to]);
      positions->push_back(position);
    }
  }
  return is_in_fields ? frequency : 0;
}

// Positions run through all TEXT fields, so SLOP can span them. One position lies between two fields, so a phrase
// cannot.
void Evaluator::read_texts() {
  if (std::exchange(has_read_texts_, true)) return;
  may_have_.reset();
  codes_.clear();
  texts_.clear();
  std::uint64_t position = 0;
  for (std::size_t field = 0; field < index_.definition().fields.size(); ++field) {
    if (word_index_.field_bit(field) == 0 || document_->cells(field).empty()) continue;
    Text text{.field = field, .begin = codes_.size(), .position = position++};
    read_word_codes(document_->cells(field), [&](WordCode code) {
      codes_.push_back(code);
      position += positions_taken_by(code);
      may_have_[code.term() % may_have_.size()] = true;
      if (codes_.size() % 64 == 0) spend(256);
    });
    text.end = codes_.size();
    texts_.push_back(text);
  }
  spend(index_.definition().fields.size());
}

bool Evaluator::matches(const Pattern& pattern, const Term& term) {
  const bool result = pattern.matches(term.text(), work_, kWorkMax);
  return spend(1) && result;
}

bool Evaluator::has_value(const Clause& clause, const Document& document) {
  using Kind = Clause::Kind;
  if (clause.kind == Kind::kAll || clause.kind == Kind::kNothing) return clause.kind == Kind::kAll;
  if (clause.kind == Kind::kMissing) return !document.has(clause.field);
  if (clause.kind == Kind::kKeys) return std::ranges::binary_search(clause.values, document.name(), std::less<>());
  if (clause.kind == Kind::kVectorRange)
    return distance(document, clause.field, *clause.vector, clause.max) <= clause.max;
  const std::span<const Cell> cells = document.cells(clause.field);
  if (clause.kind == Kind::kRange) {
    const auto is_inside = [&](const Cell& cell) { return cell.number >= clause.min && cell.number <= clause.max; };
    return spend(cells.size()) && std::ranges::any_of(cells, is_inside);
  }
  for (std::size_t i = 0; i < cells.size() && spend(kWorkPerStep); i += 2) {
    if (clause.circle.contains({cells[i].number, cells[i + 1].number})) return true;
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

// The words of an optional operand count for the distance, although SLOP ignores them.
void Evaluator::add_part(const Clause& operand, Positions positions, bool keeps_order) {
  if (operand.kind == Clause::Kind::kOptional && evaluate(operand.children[0], &positions))
    std::ranges::sort(positions);
  parts_.push_back({std::move(positions), keeps_order ? 0 : estimate_matches(operand)});
}

double Evaluator::estimate_matches(const Clause& clause) const {
  const bool is_union = clause.kind == Clause::Kind::kOr || clause.is_word();
  double count = is_union ? 0 : std::numeric_limits<double>::infinity();
  if (clause.is_word()) {
    for (const Form& form : words_[clause.word_number].forms) count += form.documents;
  } else if (is_union || clause.kind == Clause::Kind::kAnd) {
    for (const Clause& child : clause.children) {
      count = is_union ? count + estimate_matches(child) : std::min(count, estimate_matches(child));
    }
  }
  return count;
}

// Returns the length of the vector of the distances between neighboring parts, rounded down. Redis orders the operands
// of an intersection from the rarest to the most common.
double Evaluator::distance_of_parts() {
  if (parts_.size() < 2) return 1;
  std::ranges::stable_sort(parts_, {}, &Part::documents);
  double squares = 0;
  const Positions* previous = nullptr;
  for (const Part& part : parts_) {
    if (part.positions.empty()) continue;
    const double gap = previous == nullptr ? 0 : static_cast<double>(least_distance(*previous, part.positions));
    squares += gap * gap;
    previous = &part.positions;
  }
  return squares == 0 ? static_cast<double>(parts_.size() - 1) : std::floor(std::sqrt(squares));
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
