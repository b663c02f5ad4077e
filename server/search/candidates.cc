#include "server/search/candidates.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>

#include "server/search/syntax.h"

namespace redraft::search {
namespace {

// Reads the next block of a posting list, and returns false at the end of the list or at the id `end`.
bool read_postings(const Postings& postings, DocumentId& from, DocumentId end, std::vector<DocumentId>& ids) {
  const std::size_t before = ids.size();
  postings.read(from, ids);
  if (ids.size() == before) return false;
  from = ids.back() + 1;
  return from < end;
}

class MissingSource final : public CandidateSource {
 public:
  MissingSource(const Postings& postings, DocumentId end) : postings_(postings), end_(end) {}

  bool read(std::vector<DocumentId>& ids, std::size_t& steps) override {
    charge_steps(steps, 2);
    return read_postings(postings_, from_, end_, ids);
  }

 private:
  const Postings& postings_;
  DocumentId from_ = 0;
  DocumentId end_;
};

class KeySource final : public CandidateSource {
 public:
  KeySource(const Clause& clause, const IndexData& index) : names_(clause.values), index_(index) {}

  bool read(std::vector<DocumentId>& ids, std::size_t& steps) override {
    if (next_ == names_.size()) return false;
    charge_steps(steps, 4 + names_[next_].size() / 256);
    if (const Document* document = index_.find(names_[next_++])) ids.push_back(document->id);
    return true;
  }

 private:
  const std::vector<std::string>& names_;
  const IndexData& index_;
  std::size_t next_ = 0;
};

class RangeSource final : public CandidateSource {
 public:
  RangeSource(const Clause& clause, const IndexData& index)
      : tree_(index.fields()[clause.field].numbers), ranges_(key_ranges_of(clause)) {}

  bool read(std::vector<DocumentId>& ids, std::size_t& steps) override {
    charge_steps(steps, 8);
    const KeyRange range = ranges_.back();
    from_ = tree_.read(from_.value_or(NumberTree::Entry{range.first, 0}), range.last, ids);
    if (!from_) ranges_.pop_back();
    return !ranges_.empty();
  }

 private:
  const NumberTree& tree_;
  std::vector<KeyRange> ranges_;
  std::optional<NumberTree::Entry> from_;
};

// Lists the documents of a clause's exact terms, and then those of the terms that its patterns match.
class TermSource final : public CandidateSource {
 public:
  TermSource(const Clause& clause, const IndexData& index)
      : clause_(clause), dictionary_(dictionary_of(clause, index)), end_(index.next_id()) {
    if (clause.kind != Clause::Kind::kText || clause.patterns[0].kind != Pattern::Kind::kExact) return;
    for (const Term* term : forms_of(clause, index)) forms_.emplace_back(term->text());
    next_pattern_ = 1;
  }

  bool read(std::vector<DocumentId>& ids, std::size_t& steps) override {
    if (!term_) return find_next_term(steps);
    charge_steps(steps, 4 + term_->size() / 256);
    const Term* term = dictionary_.find(*term_);
    if (term == nullptr || !read_postings(term->postings, from_, end_, ids)) term_.reset();
    return true;
  }

 private:
  // Returns false if no term is left. It may return true without having found one.
  bool find_next_term(std::size_t& steps) {
    from_ = 0;
    const std::vector<std::string>& exact = clause_.kind == Clause::Kind::kText ? forms_ : clause_.values;
    if (next_exact_ < exact.size()) {
      term_ = exact[next_exact_++];
      return true;
    }
    if (next_pattern_ == clause_.patterns.size()) return false;
    const Pattern& pattern = clause_.patterns[next_pattern_];
    const std::string_view start = pattern.fixed_start();
    const SortedTerms& terms = dictionary_.sorted();
    auto at = last_tested_ ? terms.upper_bound(std::string_view(*last_tested_)) : terms.lower_bound(start);
    std::size_t work = 0;
    for (; at != terms.end() && (*at)->text().starts_with(start); ++at) {
      constexpr std::size_t kWorkForTerm = 100'000;
      const std::size_t work_max = (work += 16) + kWorkForTerm;
      // A term that takes too long to test is left to the evaluator.
      if (pattern.matches((*at)->text(), work, work_max) || work > work_max) term_ = (*at)->text();
      if (!term_ && work < 4096) continue;
      last_tested_ = (*at)->text();
      charge_steps(steps, 8 + work / 16);
      return true;
    }
    charge_steps(steps, 8 + work / 16);
    last_tested_.reset();
    ++next_pattern_;
    return true;
  }

  const Clause& clause_;
  const Dictionary& dictionary_;
  DocumentId end_;
  std::vector<std::string> forms_;
  std::size_t next_exact_ = 0;
  std::size_t next_pattern_ = 0;
  std::optional<std::string> last_tested_;
  std::optional<std::string> term_;  // whose documents are being listed
  DocumentId from_ = 0;
};

class VectorSource final : public CandidateSource {
 public:
  VectorSource(const VectorStore& vectors, const Vector& vector, const double& radius)
      : vectors_(vectors), vector_(vector), radius_(radius), end_(vectors.slot_end()) {}

  bool read(std::vector<DocumentId>& ids, std::size_t& steps) override {
    if (from_ >= std::min(end_, vectors_.slot_end())) return false;
    std::array<double, 256> distances;
    const std::size_t count = std::clamp<std::size_t>(4096 / vectors_.steps_per_distance(), 8, distances.size());
    from_ = vectors_.used_slots(from_, count, slots_);
    const double radius = radius_;
    vectors_.distances(vector_, slots_, std::span(distances).first(slots_.size()), radius);
    for (std::size_t i = 0; i < slots_.size(); ++i) {
      if (distances[i] <= radius) ids.push_back(vectors_.owner(slots_[i]));
    }
    charge_steps(steps, 2 + slots_.size() * vectors_.steps_per_distance());
    return true;
  }

 private:
  const VectorStore& vectors_;
  const Vector& vector_;
  const double& radius_;
  VectorStore::Slot from_ = 0;
  VectorStore::Slot end_;
  std::vector<VectorStore::Slot> slots_;
};

}  // namespace

std::unique_ptr<CandidateSource> open_source(const Clause& clause, const IndexData& index) {
  switch (clause.kind) {
    case Clause::Kind::kKeys:
      return std::make_unique<KeySource>(clause, index);
    case Clause::Kind::kMissing:
      return std::make_unique<MissingSource>(index.fields()[clause.field].missing, index.next_id());
    case Clause::Kind::kRange:
    case Clause::Kind::kCircle:
      return std::make_unique<RangeSource>(clause, index);
    case Clause::Kind::kVectorRange:
      return open_vector_source(*index.fields()[clause.field].vectors, *clause.vector, clause.max);
    default:
      return std::make_unique<TermSource>(clause, index);
  }
}

std::unique_ptr<CandidateSource> open_vector_source(const VectorStore& vectors, const Vector& vector,
                                                    const double& radius) {
  return std::make_unique<VectorSource>(vectors, vector, radius);
}

}  // namespace redraft::search
