#include "server/search/scan/matcher.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "server/search/index/index.h"
#include "server/search/index/index_data.h"
#include "server/search/scan/best_hits.h"
#include "server/search/scan/candidates.h"
#include "server/search/scan/document_id_set.h"
#include "server/search/scan/evaluator.h"
#include "server/search/scan/sieve.h"
#include "server/search/scan/vector_sources.h"
#include "server/search/syntax.h"

namespace redraft::search {

// A pass first tests the candidates among the documents that existed at its start, and then every later document in the
// order of ids. The index's change log tells which hits have died meanwhile.
class Matcher::State {
 public:
  State(const Query& query, bool with_scores)
      : query_(query), with_scores_(with_scores), distances_(query.distance_names.size()) {
    if (query.nearest) nearest_.emplace(RankOrder{}, 0, query.nearest->count, 8 + query.nearest->count / 4);
  }

  Result<Progress> advance(IndexData& index, const store::Store& store, std::size_t& steps, HitSink& sink) {
    index_ = &index;
    sink_ = &sink;
    const std::size_t least_steps = steps / 2 + 1;
    const bool is_current = index.follow_clock(store, steps, seen_id_);
    const std::uint64_t new_ids = seen_id_ == 0 ? 0 : index.next_id() - seen_id_;
    seen_id_ = index.next_id();
    if (!is_current) return Progress::kMore;
    steps_ = std::max(steps, least_steps);
    if (log_ == nullptr) {
      log_ = index.open_log();
      if (with_scores_) scoring_.emplace(query_, index);
      evaluator_.emplace(query_, index, scoring_ ? &*scoring_ : nullptr);
      begin_pass();
    } else {
      evaluator_->resolve_words();
    }
    drop_dead_hits();
    const bool is_done = test_candidates(new_ids) && test_later_documents(new_ids) && publish_nearest();
    log_->removed_below = std::max(log_->removed_below, std::max(pass_end_, next_later_));
    steps = std::min(steps, steps_);
    if (evaluator_->is_exhausted()) return over_limit("the query", Evaluator::kWorkMax, "comparisons for one document");
    return is_done ? Progress::kDone : Progress::kMore;
  }

 private:
  void begin_pass() {
    CandidatePlan plan = plan_candidates(*query_.root, *index_);
    next_later_ = pass_end_ = index_->next_id();
    radius_ = std::numeric_limits<double>::infinity();
    writes_in_pass_ = 0;
    writes_max_ = index_->counts().indexed;
    sieve_ = nullptr;
    if (nearest_ && query_.nearest->count == 0) return;
    if (nearest_ && (source_ = graph_passes_.open(*index_, *query_.nearest, plan.cost, *nearest_))) return;
    if (nearest_ && plan.cost > index_->counts().indexed / 4 * 3) {
      // Reading all vectors in memory order is faster than finding most of them through their documents.
      source_ = open_vector_source(*index_->fields()[query_.nearest->field].vectors, *query_.nearest->vector, radius_);
    } else {
      auto sieve =
          std::make_unique<Sieve>(query_, *index_, std::move(plan), *evaluator_, scoring_ ? &*scoring_ : nullptr);
      sieve_ = sieve.get();
      source_ = std::move(sieve);
    }
  }

  void drop_dead_hits() {
    for (const DocumentId id : std::exchange(log_->removed, {})) {
      if (nearest_) nearest_->remove(id);
      if (hits_.erase(id)) sink_->remove(id);
    }
    if (nearest_) withdraw_nearest();
  }

  // Returns true when all candidates have been tested.
  bool test_candidates(std::uint64_t new_ids) {
    // Writes can add terms and numbers ahead of a source as fast as it advances. Once there were as many writes as
    // documents, the pass gives up its sources and tests all documents, which always ends.
    writes_in_pass_ += new_ids;
    if (writes_in_pass_ > writes_max_ && source_ != nullptr && (sieve_ == nullptr || !sieve_->is_prepared())) {
      end_source();
      next_later_ = 0;
    }
    while (steps_ > 0 && !evaluator_->is_exhausted()) {
      if (sink_->is_full()) return true;
      if (next_candidate_ < candidates_.size()) {
        test_candidate(candidates_[next_candidate_++]);
        charge_steps(steps_, next_candidate_ % 4 == 0 ? 1 : 0);
        continue;
      }
      if (source_ == nullptr) return true;
      candidates_.clear();
      next_candidate_ = 0;
      if (!source_->read(candidates_, steps_)) end_source();
      charge_steps(steps_, 1);
      if (sieve_ != nullptr) continue;
      std::erase_if(candidates_, [&](DocumentId id) { return id >= pass_end_; });
      for (const DocumentId id : candidates_) __builtin_prefetch(index_->documents().find(id));
    }
    return false;
  }

  void end_source() {
    sieve_ = nullptr;
    source_.reset();
  }

  // Tests more documents than were added since the previous slice, so that the rest shrinks.
  bool test_later_documents(std::uint64_t new_ids) {
    for (std::uint64_t tested = 0; !evaluator_->is_exhausted(); ++tested) {
      const Document* document = index_->documents().first_from(next_later_);
      if (document == nullptr || sink_->is_full()) return true;
      if (steps_ == 0 && tested > new_ids) break;
      next_later_ = document->id + 1;
      test(*document, false);
    }
    return false;
  }

  void test_candidate(DocumentId id) {
    const Document* document = index_->documents().find(id);
    if (document == nullptr) return;
    if (sieve_ == nullptr) return test(*document, false);
    const Sieve::Verdict verdict = sieve_->verdict_of(id);
    if (!nearest_ && verdict.matches &&
        sink_->counts_only(scoring_ ? scoring_->finish(verdict.score_max, *document) : 0, document->name())) {
      return hits_.insert(id);
    }
    test(*document, verdict.matches);
  }

  // With `matches`, the document is known to match.
  void test(const Document& document, bool matches) {
    if (document.state == Document::State::kIndexed) {
      nearest_ ? test_for_nearest(document, matches) : test_for_sink(document, matches);
    }
    charge_steps(steps_, 2 + evaluator_->take_steps());
  }

  std::optional<double> score_of(const Document& document, bool matches) {
    return matches && !scoring_ ? 0 : evaluator_->match(document);
  }

  void test_for_sink(const Document& document, bool matches) {
    if (hits_.contains(document.id)) return;
    const std::optional<double> score = score_of(document, matches);
    if (!score) return;
    evaluator_->yield_distances(document, distances_);
    hits_.insert(document.id);
    charge_steps(steps_, sink_->add({document.id, document.name(), *score, distances_, &document}));
  }

  // A document that is known to match needs its score only if it is near enough.
  void test_for_nearest(const Document& document, bool matches) {
    if (query_.nearest->count == 0 || nearest_->contains(document.id)) return;
    std::optional<double> score = matches ? 0 : evaluator_->match(document);
    if (!score) return;
    distances_[0] = evaluator_->distance(document, query_.nearest->field, *query_.nearest->vector, radius_);
    const Rank rank{.number = distances_[0], .key = document.name()};
    if (std::isnan(rank.number) || !nearest_->admits(rank)) return;
    if (matches) score = score_of(document, matches);
    evaluator_->yield_distances(document, distances_);
    nearest_->add(rank, document.id, score.value_or(0), distances_);
    radius_ = nearest_->cutoff_number();
    charge_steps(steps_, 10);
  }

  void withdraw_nearest() {
    for (const DocumentId id : nearest_->take_withdrawn()) {
      if (hits_.erase(id)) sink_->remove(id);
    }
  }

  // Passes the k nearest documents to the sink, and returns true when it has them all.
  bool publish_nearest() {
    if (!nearest_) return true;
    withdraw_nearest();
    if (nearest_->has_run_short() || graph_passes_.has_run_short(*nearest_)) {
      nearest_->widen();
      begin_pass();
      return false;
    }
    steps_ = std::max<std::size_t>(steps_, 1);
    while (const BestHits::Entry* entry = nearest_->take_unprepared(steps_)) {
      const Document* document = index_->documents().find(entry->id);
      hits_.insert(entry->id);
      charge_steps(steps_, 4 + sink_->add({entry->id, document->name(), entry->score, entry->distances, document}));
    }
    return nearest_->is_prepared();
  }

  const Query& query_;
  bool with_scores_;
  std::vector<double> distances_;
  std::optional<BestHits> nearest_;  // with KNN
  double radius_ = 0;                // no document beyond it can enter `nearest_`
  DocumentIdSet hits_;               // what the sink has
  std::shared_ptr<ChangeLog> log_;
  std::optional<Scoring> scoring_;
  std::optional<Evaluator> evaluator_;
  DocumentId seen_id_ = 0;
  GraphPasses graph_passes_;

  // The pass.
  DocumentId pass_end_ = 0;
  std::unique_ptr<CandidateSource> source_;
  const Sieve* sieve_ = nullptr;  // `source_`, if that is a sieve
  std::vector<DocumentId> candidates_;
  std::size_t next_candidate_ = 0;
  DocumentId next_later_ = 0;
  std::uint64_t writes_in_pass_ = 0;
  std::uint64_t writes_max_ = 0;

  // The slice.
  const IndexData* index_ = nullptr;
  HitSink* sink_ = nullptr;
  std::size_t steps_ = 0;
};

Matcher::Matcher(const Query& query, bool with_scores) : state_(std::make_unique<State>(query, with_scores)) {}

Matcher::~Matcher() = default;

Result<Progress> Matcher::advance(Index& index, const store::Store& store, std::size_t& steps, HitSink& sink) {
  return state_->advance(index.data(), store, steps, sink);
}

}  // namespace redraft::search
