#include "server/search/scan/statistics.h"

#include <xxhash.h>

#include <utility>
#include <vector>

#include "server/search/index/index.h"
#include "server/search/query/query.h"
#include "server/search/rows/encoding.h"
#include "server/search/scan/term_walk.h"

namespace redraft::search {
namespace {

// The figures of all shards are added in one turn of the event loop. For the further terms of a query, each shard
// estimates the cluster's figure from its own.
constexpr std::size_t kGatheredTermsMax = 1024;

class StatisticsScan final : public Scan {
 public:
  explicit StatisticsScan(const Query* query) {
    if (query != nullptr) collect(*query->root);
    // Words come last in the list, and so are counted before patterns can exhaust the limit.
    std::stable_partition(unread_.begin(), unread_.end(), [](const Clause* clause) { return !clause->is_word(); });
  }

  Result<Progress> advance(Index& index, const store::Store& store, std::size_t steps) override {
    IndexData& data = index.data();
    const bool is_current = data.follow_clock(store, steps, seen_id_);
    seen_id_ = data.next_id();
    if (!is_current) return Progress::kMore;
    std::vector<TermWalk::Found> found;
    for (steps += 1; !unread_.empty() && statistics_.having.size() < kGatheredTermsMax; found.clear()) {
      if (steps == 0) return Progress::kMore;
      const Clause& clause = *unread_.back();
      if (!walk_) walk_.emplace(clause, data);
      const bool has_more = walk_->read(found, steps);
      for (const TermWalk::Found& each : found) {
        statistics_.having[Statistics::key_of(clause, each.term->text())] = each.term->postings.size();
      }
      if (has_more && !has_fallen_behind(data)) continue;
      walk_.reset();
      unread_.pop_back();
    }
    statistics_.documents = data.counts().indexed;
    statistics_.length = data.counts().length;
    return Progress::kDone;
  }

  std::string take_result() override { return statistics_.encode(); }

 private:
  void collect(const Clause& clause) {
    if (clause.kind == Clause::Kind::kText || clause.kind == Clause::Kind::kTags) unread_.push_back(&clause);
    if (clause.kind == Clause::Kind::kNot) return;
    for (const Clause& child : clause.children) collect(child);
  }

  // Writes can add terms ahead of a walk as fast as it advances.
  bool has_fallen_behind(const IndexData& index) {
    if (give_up_id_ == 0) give_up_id_ = index.next_id() + index.counts().indexed + 1000;
    return index.next_id() > give_up_id_;
  }

  std::vector<const Clause*> unread_;
  std::optional<TermWalk> walk_;
  Statistics statistics_;
  DocumentId seen_id_ = 0;
  DocumentId give_up_id_ = 0;
};

class StatisticsRequest final : public Request {
 public:
  explicit StatisticsRequest(std::unique_ptr<Request> search) : search_(std::move(search)) {}
  [[nodiscard]] std::unique_ptr<Scan> begin_scan() const override {
    return std::make_unique<StatisticsScan>(search_->scored_query());
  }
  [[nodiscard]] std::unique_ptr<Merge> begin_merge(std::vector<std::string> /*results*/) const override {
    return nullptr;
  }

 private:
  std::unique_ptr<Request> search_;
};

}  // namespace

std::uint64_t Statistics::key_of(const Clause& clause, std::string_view term) {
  return XXH3_64bits_withSeed(term.data(), term.size(), clause.kind == Clause::Kind::kTags ? clause.field + 1 : 0);
}

std::string Statistics::encode() const {
  RowEncoder encoder;
  encoder.count(documents);
  encoder.count(length);
  for (const auto& [key, count] : having) {
    encoder.count(key);
    encoder.count(count);
  }
  return encoder.take();
}

bool Statistics::add(std::string_view encoded) {
  RowDecoder decoder(encoded);
  documents += decoder.count();
  length += decoder.count();
  while (!decoder.at_end()) {
    std::uint64_t& count = having[decoder.count()];
    count += decoder.count();
  }
  return decoder.ok();
}

std::unique_ptr<Request> request_statistics(std::unique_ptr<Request> search) {
  return std::make_unique<StatisticsRequest>(std::move(search));
}

}  // namespace redraft::search
