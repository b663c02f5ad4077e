#include "server/search/scan/sieve.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "server/search/syntax.h"

namespace redraft::search {
namespace {

constexpr std::size_t kCursorsMax = 16'384;
constexpr std::size_t kWindowPostingsMax = 100'000;  // if every term were in every document of a window
constexpr std::size_t kPostingsPerStep = 8;
constexpr std::size_t kPostingsPerSeek = 24;
constexpr std::size_t kTestedCellsMax = 16;
constexpr double kUnknownScore = 1e290;
// The sieve rounds as the evaluator does, so that a tie is recognized. Only the terms of one clause are added in
// another order, which this factor covers if there are more than two.
constexpr double kRoundingMargin = 1 + 1e-11;

// Returns true for the clauses that the sieve tests against each document, because that is cheap.
bool is_tested(const Clause& clause) {
  return clause.kind == Clause::Kind::kRange || clause.kind == Clause::Kind::kCircle ||
         clause.kind == Clause::Kind::kMissing;
}

bool has_terms(const Clause& clause) {
  return clause.kind == Clause::Kind::kText || clause.kind == Clause::Kind::kTags;
}

}  // namespace

// A term keeps its number while it has a document below `end_`. A later term with that number has no such document.
struct Sieve::Cursor {
  TermNumber term = 0;
  std::uint32_t fields = 0;
  double rarity = 0;
  double weight = 1;  // of the word's form
  std::size_t documents = 0;
  DocumentId next = 0;  // no posting lies between the window's start and this id
};

struct Sieve::Node {
  enum class Access : std::uint8_t { kNone, kCursors, kListed };

  const Clause* clause = nullptr;
  bool scores = false;
  Access access = Access::kNone;
  std::vector<Cursor> cursors = {};
  std::vector<Node> children = {};
  std::size_t estimate = 0;
  std::vector<std::vector<double>> operand_scores = {};  // of an intersection, in the order of the query
};

struct Sieve::Sifted {
  Bits possible;
  Bits certain;                              // a subset of `possible`
  std::array<double, kWindowIdsMax> scores;  // upper bounds for `possible`, if the node scores
};

Sieve::Sieve(const Query& query, const IndexData& index, CandidatePlan plan, Evaluator& evaluator, Scoring* scoring)
    : index_(index), evaluator_(evaluator), scoring_(scoring), end_(index.next_id()), plan_(std::move(plan)) {
  root_ = std::make_unique<Node>(make_node(*query.root, scoring != nullptr && scoring->scores_clauses()));
  std::ranges::sort(plan_.sources);
  list_leaves(*root_);
}

Sieve::~Sieve() = default;

Sieve::Node Sieve::make_node(const Clause& clause, bool scores) const {
  Node node{.clause = &clause, .scores = scores};
  if (clause.kind == Clause::Kind::kOptional && !scores) return node;
  if (clause.kind == Clause::Kind::kAnd && scores) node.operand_scores.resize(clause.children.size());
  for (const Clause& child : clause.children) {
    node.children.push_back(make_node(child, scores && clause.kind != Clause::Kind::kNot));
  }
  return node;
}

// ---- Preparation

void Sieve::list_leaves(Node& node) {
  if (node.clause->children.empty()) leaves_.push_back(&node);
  for (Node& child : node.children) list_leaves(child);
}

// A walk through the whole dictionary does not pay if other clauses leave only a few documents.
bool Sieve::is_worth_expanding(const Node& leaf) const {
  const Clause& clause = *leaf.clause;
  const auto walks_all = [](const Pattern& pattern) { return pattern.fixed_start().empty(); };
  if (clause.is_word() || std::ranges::none_of(clause.patterns, walks_all)) return true;
  return plan_.cost >= dictionary_of(clause, index_).sorted().size() / 256;
}

void Sieve::prepare_leaf(Node& leaf, std::size_t& steps) {
  const Clause& clause = *leaf.clause;
  const bool is_source = std::ranges::binary_search(plan_.sources, &clause);
  if (source_ != nullptr) {
    std::vector<DocumentId> ids;
    if (!source_->read(ids, steps)) source_.reset();
    for (const DocumentId id : ids) listed_.insert(id);
    charge_steps(steps, ids.size());
    if (source_ == nullptr) ++prepared_leaves_;
    return;
  }
  if (has_terms(clause) && (walk_ || is_source || is_worth_expanding(leaf))) {
    if (!walk_) walk_.emplace(clause, index_);
    std::vector<TermWalk::Found> found;
    const bool has_more = walk_->read(found, steps);
    for (const TermWalk::Found& each : found) add_cursor(leaf, each);
    charge_steps(steps, found.size() * 4);
    const bool fits = !walk_->has_doubts() && (clause.is_word() || cursor_count_ + leaf.cursors.size() <= kCursorsMax);
    if (has_more && fits) return;
    walk_.reset();
    if (fits) leaf.access = Node::Access::kCursors;
    if (!fits) leaf.cursors = {};
    cursor_count_ += leaf.cursors.size();
  }
  if (leaf.access == Node::Access::kCursors && clause.kind == Clause::Kind::kText && !clause.is_word()) {
    std::vector<TermNumber> terms;
    terms.reserve(leaf.cursors.size());
    for (const Cursor& cursor : leaf.cursors) terms.push_back(cursor.term);
    evaluator_.set_expansion(clause, std::move(terms), end_);
  }
  // Testing all documents is faster than listing a large part of them.
  if (leaf.access == Node::Access::kNone && is_source &&
      (!is_tested(clause) || plan_.cost <= index_.counts().indexed / 4)) {
    leaf.access = Node::Access::kListed;
    source_ = open_source(clause, index_);
    return;
  }
  charge_steps(steps, 1);
  ++prepared_leaves_;
}

void Sieve::add_cursor(Node& leaf, const TermWalk::Found& found) {
  const Clause& clause = *leaf.clause;
  const bool is_text = clause.kind == Clause::Kind::kText;
  if (is_text && found.form == nullptr && found.term->size == 0) return;  // no pattern matches the empty word
  Cursor cursor{.term = found.term->number, .fields = is_text ? 0U : 1U, .documents = found.term->postings.size()};
  if (is_text && found.form == nullptr && !leaf.cursors.empty()) {
    cursor.fields = leaf.cursors[0].fields;
  } else if (is_text) {
    for (const std::size_t field : found.form != nullptr ? *found.form->fields : *clause.text_fields) {
      cursor.fields |= index_.fields().words().field_bit(field);
    }
  }
  if (leaf.scores) {
    cursor.rarity = scoring_->rarity(scoring_->documents_having(clause, *found.term));
    if (found.form != nullptr) cursor.weight = found.form->weight;
  }
  leaf.cursors.push_back(cursor);
}

// Chooses the largest window whose work is bounded, whatever the documents are.
void Sieve::finish_preparation() {
  for (window_ids_ = kWindowIdsMax; window_ids_ > 64; window_ids_ /= 2) {
    std::size_t postings = 0;
    for (const Node* leaf : leaves_) {
      postings += leaf->access == Node::Access::kCursors ? window_ids_ / 16 : 4 * window_ids_;
      for (const Cursor& cursor : leaf->cursors) postings += std::min(cursor.documents, window_ids_);
    }
    if (postings <= kWindowPostingsMax) break;
  }
  leaves_.clear();  // the next call moves them
  static_cast<void>(order_operands(*root_, index_.counts().indexed));
}

// Puts the most selective operand of each intersection first, and returns an estimate of the node's matches.
std::size_t Sieve::order_operands(Node& node, std::size_t documents) {
  std::size_t sum = 0;
  for (const Cursor& cursor : node.cursors) sum += cursor.documents;
  for (Node& child : node.children) sum += order_operands(child, documents);
  if (node.clause->kind == Clause::Kind::kAnd) {
    std::ranges::stable_sort(node.children, {}, &Node::estimate);
    return node.estimate = node.children[0].estimate;
  }
  if (node.access == Node::Access::kListed) return node.estimate = 0;
  const bool is_counted = node.clause->kind == Clause::Kind::kOr || node.access == Node::Access::kCursors;
  return node.estimate = is_counted ? std::min(sum, documents) : documents + 1;
}

// ---- Windows

bool Sieve::read(std::vector<DocumentId>& ids, std::size_t& steps) {
  if (!is_prepared()) {
    prepared_leaves_ < leaves_.size() ? prepare_leaf(*leaves_[prepared_leaves_], steps) : finish_preparation();
    return true;
  }
  const DocumentId from = skip_from(*root_, next_);
  const Document* const first = from < end_ ? index_.documents().first_from(from) : nullptr;
  if (first == nullptr || first->id >= end_) return false;
  first_ = first->id / 64 * 64;
  next_ = std::min(end_, first_ + window_ids_);
  groups_ = (next_ - first_ + 63) / 64;
  Bits present;
  for (std::size_t group = 0; group < groups_; ++group) {
    pages_[group] = index_.documents().page_of(first_ + group * 64);
    present[group] = pages_[group] == nullptr ? 0 : pages_[group]->indexed;
  }
  if (next_ % 64 != 0) present[groups_ - 1] &= (std::uint64_t{1} << next_ % 64) - 1;
  work_ = groups_;
  for_each(sift(*root_, present, 0).possible, [&](std::size_t offset) { ids.push_back(first_ + offset); });
  charge_steps(steps, (work_ + cursor_count_ / 2) / kPostingsPerStep + evaluator_.take_steps());
  return true;
}

Sieve::Verdict Sieve::verdict_of(DocumentId id) const {
  const Sifted& result = *sifted_[0];
  const std::size_t offset = id - first_;
  return {(result.certain[offset / 64] >> offset % 64 & 1) != 0, root_->scores ? result.scores[offset] : 0};
}

// Returns an id from `from` on, before which the node has no match.
DocumentId Sieve::skip_from(const Node& node, DocumentId from) const {
  const Clause::Kind kind = node.clause->kind;
  if (node.access == Node::Access::kListed) return listed_.skip_from(from);
  if (kind == Clause::Kind::kAnd) {
    for (const Node& child : node.children) from = skip_from(child, from);
    return from;
  }
  if (kind != Clause::Kind::kOr && kind != Clause::Kind::kNothing && node.access != Node::Access::kCursors) return from;
  DocumentId least = kNoDocument;
  for (const Node& child : node.children) least = std::min(least, skip_from(child, from));
  for (const Cursor& cursor : node.cursors) least = std::min(least, cursor.next);
  return std::max(least, from);
}

template <class Visit>
void Sieve::for_each(const Bits& bits, Visit visit) {
  for (std::size_t group = 0; group < groups_; ++group) {
    for (std::uint64_t rest = bits[group]; rest != 0; rest &= rest - 1, ++work_) {
      visit(group * 64 + static_cast<std::size_t>(std::countr_zero(rest)));
    }
  }
}

const Sieve::Sifted& Sieve::sift(Node& node, const Bits& wanted, std::size_t depth) {
  if (sifted_.size() == depth) sifted_.push_back(std::make_unique_for_overwrite<Sifted>());
  Sifted& result = *sifted_[depth];
  std::fill_n(result.possible.begin(), groups_, 0);
  std::fill_n(result.certain.begin(), groups_, 0);
  work_ += groups_ / 4;
  const Clause::Kind kind = node.clause->kind;
  if (kind == Clause::Kind::kAnd) {
    sift_and(node, wanted, depth);
  } else if (kind == Clause::Kind::kOr) {
    sift_or(node, wanted, depth);
  } else if (kind == Clause::Kind::kNot || kind == Clause::Kind::kOptional) {
    sift_modifier(node, wanted, depth);
  } else if (node.access == Node::Access::kCursors) {
    sift_terms(node, wanted, result);
  } else if (kind != Clause::Kind::kNothing) {
    sift_values(node, wanted, result);
  }
  if (const double weight = Scoring::weight_of(*node.clause); node.scores && weight != 1) {
    for_each(result.possible, [&](std::size_t at) { result.scores[at] = Scoring::weigh(result.scores[at], weight); });
  }
  return result;
}

void Sieve::sift_and(Node& node, const Bits& wanted, std::size_t depth) {
  Sifted& result = *sifted_[depth];
  std::copy_n(wanted.begin(), groups_, result.possible.begin());
  if (!node.clause->slop && !node.clause->in_order) std::copy_n(wanted.begin(), groups_, result.certain.begin());
  for (Node& child : node.children) {
    const Sifted& part = sift(child, result.possible, depth + 1);
    std::uint64_t any = 0;
    for (std::size_t group = 0; group < groups_; ++group) {
      any |= result.possible[group] = part.possible[group];
      result.certain[group] &= part.certain[group];
    }
    if (any == 0) return;
    if (!node.scores) continue;
    std::vector<double>& scores =
        node.operand_scores[static_cast<std::size_t>(child.clause - node.clause->children.data())];
    scores.resize(window_ids_);
    for_each(part.possible, [&](std::size_t at) { scores[at] = part.scores[at]; });
  }
  if (!node.scores) return;
  for_each(result.possible, [&](std::size_t at) {
    result.scores[at] = 0;
    for (const std::vector<double>& scores : node.operand_scores) result.scores[at] += scores[at];
  });
}

void Sieve::sift_or(Node& node, const Bits& wanted, std::size_t depth) {
  Sifted& result = *sifted_[depth];
  for (Node& child : node.children) {
    const Sifted& part = sift(child, wanted, depth + 1);
    if (node.scores) {
      for_each(part.possible, [&](std::size_t at) {
        const bool has_score = (result.possible[at / 64] >> at % 64 & 1) != 0;
        result.scores[at] = scoring_->unite(has_score ? result.scores[at] : 0, part.scores[at]);
      });
    }
    for (std::size_t group = 0; group < groups_; ++group) {
      result.possible[group] |= part.possible[group];
      result.certain[group] |= part.certain[group];
    }
  }
}

// Sifts a negation or an optional clause.
void Sieve::sift_modifier(Node& node, const Bits& wanted, std::size_t depth) {
  Sifted& result = *sifted_[depth];
  std::copy_n(wanted.begin(), groups_, result.possible.begin());
  std::copy_n(wanted.begin(), groups_, result.certain.begin());
  if (node.scores) for_each(wanted, [&](std::size_t at) { result.scores[at] = 0; });
  if (node.children.empty()) return;
  const Sifted& part = sift(node.children[0], wanted, depth + 1);
  if (node.clause->kind == Clause::Kind::kOptional) {
    return for_each(part.possible, [&](std::size_t at) { result.scores[at] = part.scores[at]; });
  }
  for (std::size_t group = 0; group < groups_; ++group) {
    result.possible[group] &= ~part.certain[group];
    result.certain[group] &= ~part.possible[group];
  }
}

void Sieve::sift_terms(Node& node, const Bits& wanted, Sifted& result) {
  const Dictionary& dictionary = dictionary_of(*node.clause, index_);
  const bool only_first_scores = node.clause->kind == Clause::Kind::kText && !node.clause->is_word();
  const double margin = node.cursors.size() > 2 ? kRoundingMargin : 1;
  std::size_t wanted_count = 0;
  for (std::size_t group = 0; group < groups_; ++group) {
    if (wanted[group] != 0) wanted_count += static_cast<std::size_t>(std::popcount(wanted[group]));
  }
  for (Cursor& cursor : node.cursors) {
    if (cursor.next >= next_) continue;
    const Term* const term = dictionary.at(cursor.term);
    const auto add = [&](const Posting& posting) {
      const std::size_t at = posting.id - first_;
      const std::uint64_t bit = std::uint64_t{1} << at % 64;
      const std::uint32_t fields = posting.fields & cursor.fields;
      ++work_;
      if ((wanted[at / 64] & bit) == 0 || fields == 0) return;
      if (node.scores && !(only_first_scores && (result.certain[at / 64] & bit) != 0)) {
        const double score = cursor.weight * scoring_->term_score(cursor.rarity, posting.frequency, length_at(at));
        const bool has_score = (result.possible[at / 64] & bit) != 0;
        result.scores[at] = has_score ? scoring_->unite(result.scores[at], score) * margin : score;
        ++work_;
      }
      result.possible[at / 64] |= bit;
      if (fields != WordIndex::kLaterFieldsBit) result.certain[at / 64] |= bit;
    };
    const auto read = [&](DocumentId from, DocumentId to) {
      work_ += kPostingsPerSeek;
      cursor.next = term->postings.read(from, [&](const Posting& posting) {
        if (posting.id < to) add(posting);
        return posting.id < to;
      });
    };
    if (term == nullptr) {
      cursor.next = kNoDocument;
    } else if (wanted_count * kPostingsPerSeek * 4 >= cursor.documents * (next_ - first_) / end_) {
      read(first_, next_);
    } else {
      for_each(wanted, [&](std::size_t at) {
        if (first_ + at >= cursor.next) read(first_ + at, first_ + at + 1);
      });
    }
  }
}

// Sifts a clause without cursors.
void Sieve::sift_values(const Node& node, const Bits& wanted, Sifted& result) {
  const Clause& clause = *node.clause;
  for (std::size_t group = 0; group < groups_; ++group) {
    const bool is_listed = node.access == Node::Access::kListed && wanted[group] != 0;
    result.possible[group] = is_listed ? wanted[group] & listed_.group_of(first_ + group * 64) : wanted[group];
    if (clause.kind == Clause::Kind::kAll) result.certain[group] = wanted[group];
  }
  if (!node.scores && !is_tested(clause)) return;
  for_each(result.possible, [&](std::size_t at) {
    if (node.scores)
      result.scores[at] = has_terms(clause) ? kUnknownScore : scoring_->value_score(clause, length_at(at));
    if (!is_tested(clause)) return;
    const Document& document = *pages_[at / 64]->at(at % 64);
    work_ += 3;
    if (clause.kind != Clause::Kind::kMissing && document.cells(clause.field).size() > kTestedCellsMax) return;
    const std::uint64_t bit = std::uint64_t{1} << at % 64;
    evaluator_.has_value(clause, document) ? result.certain[at / 64] |= bit : result.possible[at / 64] &= ~bit;
  });
}

}  // namespace redraft::search
