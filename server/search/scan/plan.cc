#include "server/search/scan/plan.h"

#include <algorithm>

#include "server/search/scan/term_walk.h"
#include "server/search/syntax.h"

namespace redraft::search {
namespace {

class CandidatePlanner {
 public:
  explicit CandidatePlanner(const IndexData& index) : index_(index), documents_(index.counts().indexed) {}

  // The caller has no use for a plan that costs `bound` or more, so the estimate may stop there.
  CandidatePlan plan(const Clause& clause, std::size_t bound) {
    switch (clause.kind) {
      case Clause::Kind::kNothing:
        return {};
      case Clause::Kind::kAll:
      case Clause::Kind::kNot:
      case Clause::Kind::kOptional:
        return all();
      case Clause::Kind::kAnd:
        return plan_and(clause, bound);
      case Clause::Kind::kOr:
        return plan_or(clause, bound);
      default:
        break;
    }
    const std::size_t cost = estimate(clause, bound);
    return cost > documents_ ? all() : CandidatePlan{{&clause}, cost};
  }

 private:
  [[nodiscard]] CandidatePlan all() const { return {{}, documents_ + 1}; }

  CandidatePlan plan_and(const Clause& clause, std::size_t bound) {
    CandidatePlan best = all();
    // Tags come first, because their counts are cheap and bound the work of the other estimates.
    for (const bool tags : {true, false}) {
      for (const Clause& child : clause.children) {
        if ((child.kind == Clause::Kind::kTags) != tags) continue;
        CandidatePlan other = plan(child, std::min(bound, best.cost));
        if (other.cost < best.cost) best = std::move(other);
      }
    }
    return best;
  }

  CandidatePlan plan_or(const Clause& clause, std::size_t bound) {
    CandidatePlan united;
    for (const Clause& child : clause.children) {
      const CandidatePlan part = plan(child, bound);
      united.cost += part.cost;
      if (united.cost > documents_) return all();
      united.sources.insert(united.sources.end(), part.sources.begin(), part.sources.end());
    }
    return united;
  }

  std::size_t estimate(const Clause& clause, std::size_t bound) {
    if (clause.kind == Clause::Kind::kKeys) return clause.values.size();
    if (clause.kind == Clause::Kind::kMissing) return index_.fields()[clause.field].missing.size();
    if (clause.kind == Clause::Kind::kVectorRange) return documents_;
    if (clause.kind == Clause::Kind::kRange || clause.kind == Clause::Kind::kCircle) return count_keys(clause, bound);
    const Dictionary& dictionary = dictionary_of(clause, index_);
    std::size_t cost = count_values(clause.values, dictionary);
    if (clause.is_word()) {
      for (const WordForm& form : forms_of(clause)) {
        if (const Term* term = dictionary.find(form.text)) cost += term->postings.size();
      }
      return std::min(cost, documents_);
    }
    for (const Pattern& pattern : clause.patterns) cost += count_matches(pattern, dictionary, bound);
    return cost;
  }

  // Extrapolates from the first values of a long list.
  std::size_t count_values(const std::vector<std::string>& values, const Dictionary& dictionary) {
    const std::size_t sample = std::min<std::size_t>(values.size(), probes_left_ == 0 ? 1 : 64);
    charge_steps(probes_left_, sample);
    std::size_t count = 0;
    for (std::size_t i = 0; i < sample; ++i) {
      if (const Term* term = dictionary.find(values[i])) count += term->postings.size();
    }
    return sample == 0 ? 0 : count * values.size() / sample;
  }

  std::size_t count_matches(const Pattern& pattern, const Dictionary& dictionary, std::size_t bound) {
    const std::string_view start = pattern.fixed_start();
    const SortedTerms& terms = dictionary.sorted();
    if (start.empty()) return terms.size() / 4;  // the cost of testing every term
    std::size_t count = 0;
    std::size_t visited = 0;
    for (auto at = terms.lower_bound(start); at != terms.end() && (*at)->text().starts_with(start); ++at) {
      if (++visited > 256 || probes_left_ == 0) return std::max(count, documents_ / 2);
      --probes_left_;
      count += (*at)->postings.size();
      if (count >= bound) break;
    }
    return count;
  }

  std::size_t count_keys(const Clause& clause, std::size_t bound) {
    constexpr std::size_t kEntriesPerProbe = 64;
    const std::size_t affordable = std::min<std::size_t>(probes_left_, 512) * kEntriesPerProbe;
    const std::size_t count_max = std::min(bound, affordable);
    std::size_t count = 0;
    for (const KeyRange& range : key_ranges_of(clause)) {
      count += index_.fields()[clause.field].numbers.count(range, count_max - count);
      charge_steps(probes_left_, 4);
      if (count > count_max) break;
    }
    charge_steps(probes_left_, count / kEntriesPerProbe);
    return count > affordable ? std::max(count, documents_ / 2) : count;
  }

  const IndexData& index_;
  std::size_t documents_;
  std::size_t probes_left_ = 10'000;  // lookups and visits of terms or leaves
};

}  // namespace

CandidatePlan plan_candidates(const Clause& root, const IndexData& index) {
  return CandidatePlanner(index).plan(root, index.counts().indexed + 1);
}

std::vector<KeyRange> key_ranges_of(const Clause& clause) {
  if (clause.kind == Clause::Kind::kCircle) return clause.circle.key_ranges();
  return {{number_key(clause.min), number_key(clause.max)}};
}

}  // namespace redraft::search
