#include "server/search/scan/candidates.h"

#include <optional>
#include <string>

#include "server/search/scan/term_walk.h"
#include "server/search/scan/vector_sources.h"
#include "server/search/syntax.h"

namespace redraft::search {
namespace {

class MissingSource final : public CandidateSource {
 public:
  MissingSource(const Postings& postings, DocumentId end) : postings_(postings), end_(end) {}

  bool read(std::vector<DocumentId>& ids, std::size_t& steps) override {
    charge_steps(steps, 2);
    from_ = postings_.read_ids(from_, ids);
    return from_ < end_;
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

// Lists the documents of the terms that a clause matches.
class TermSource final : public CandidateSource {
 public:
  TermSource(const Clause& clause, const IndexData& index)
      : walk_(clause, index), dictionary_(dictionary_of(clause, index)), end_(index.next_id()) {}

  bool read(std::vector<DocumentId>& ids, std::size_t& steps) override {
    if (terms_.empty()) {
      std::vector<TermWalk::Found> found;
      has_more_terms_ = walk_.read(found, steps);
      for (const TermWalk::Found& each : found) terms_.push_back(each.term->number);
    } else {
      charge_steps(steps, 4);
      const Term* term = dictionary_.at(terms_.back());
      from_ = term == nullptr ? end_ : term->postings.read_ids(from_, ids);
      if (from_ < end_) return true;
      terms_.pop_back();
      from_ = 0;
    }
    return has_more_terms_ || !terms_.empty();
  }

 private:
  TermWalk walk_;
  const Dictionary& dictionary_;
  DocumentId end_;
  bool has_more_terms_ = true;
  std::vector<TermNumber> terms_;  // the documents of the last one are being listed
  DocumentId from_ = 0;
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

}  // namespace redraft::search
