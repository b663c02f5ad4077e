#include "server/search/aggregate/scan.h"

#include <algorithm>
#include <bitset>
#include <map>
#include <optional>

#include "server/search/aggregate/first_rows.h"
#include "server/search/aggregate/partial_result.h"
#include "server/search/index/index.h"
#include "server/search/index/index_data.h"
#include "server/search/rows/encoding.h"
#include "server/search/scan/matcher.h"
#include "server/store/store.h"

namespace redraft::search::aggregate {
namespace {

class RowScan final : public Scan, private HitSink {
 public:
  explicit RowScan(const Plan& plan) : plan_(plan), budget_(plan.limits, plan.limits.scan_bytes) {
    start(16 + plan.rows_needed.value_or(0) / 4);
  }

  Result<Progress> advance(Index& index, const store::Store& store, std::size_t steps) override {
    store_ = &store;
    breather_ = &index.data().breather();
    const Result<Progress> progress = matcher_->advance(index, store, steps, *this);
    if (!budget_.ok()) return budget_.error();
    if (!progress || *progress == Progress::kMore || !first_rows_ || first_rows_->is_complete()) return progress;
    start(8 * first_rows_->spare());  // the growth ends the restarts under any write load
    return Progress::kMore;
  }

  std::string take_result() override {
    if (first_rows_) first_rows_->write(writer_);
    return writer_.take(total_);
  }

 private:
  static constexpr std::size_t kIdsPerBlock = 512;
  static constexpr std::size_t kBlockBytes = 112;  // of a node of filtered_out_

  void start(std::size_t spare_rows) {
    matcher_.emplace(plan_.query, plan_.with_scores);
    if (plan_.rows_needed) first_rows_.emplace(*plan_.rows_needed, spare_rows, budget_);
    budget_.release(filtered_out_.size() * kBlockBytes);
    filtered_out_.clear();
    total_ = 0;
  }

  std::size_t add(const Hit& hit) override {
    if (!budget_.ok()) return 1;
    const std::size_t steps_before = budget_.steps();
    budget_.begin_row();
    Row row = load(hit);
    const auto passes = [&](const Compute& step) { return step.run(row, budget_); };
    if (std::ranges::all_of(plan_.scan_steps, passes)) {
      keep(hit, row);
    } else if (first_rows_ || plan_.stops_after) {
      const auto [block, is_new] = filtered_out_.try_emplace(hit.id / kIdsPerBlock);
      block->second.set(hit.id % kIdsPerBlock);
      if (is_new) budget_.hold(kBlockBytes);
    }
    return budget_.steps() - steps_before;
  }

  void remove(DocumentId id) override {
    const auto block = filtered_out_.find(id / kIdsPerBlock);
    if (block != filtered_out_.end() && block->second.test(id % kIdsPerBlock)) {
      block->second.reset(id % kIdsPerBlock);
      return;
    }
    if (first_rows_ || plan_.stops_after) --total_;
    if (first_rows_) return first_rows_->remove(id);
    const std::size_t size_before = writer_.size();
    writer_.remove(id);
    budget_.hold(writer_.size() - size_before);
  }

  [[nodiscard]] bool is_full() const override { return plan_.stops_after && total_ >= *plan_.stops_after; }

  Row load(const Hit& hit) {
    Row row(plan_.scan_width);
    const store::Key* key = nullptr;
    std::size_t bytes = 0;
    LoadWork work{.breather = breather_, .memory_max = plan_.limits.memory};
    store::Steps steps(breather_);
    for (const Source& source : plan_.sources) {
      if (key == nullptr && source.needs_key()) {
        key = store_->peek(0, hit.key);
        ensure(key != nullptr, "a matching document exists");
      }
      row[source.slot] = source.read(hit, key, work, budget_);
      steps.step(row[source.slot].memory());
      if (work.error) budget_.fail(work.error->message);
      if (work.steps > plan_.limits.load_steps) budget_.fail(kTooManySteps);
      bytes += row[source.slot].memory();
      if (!budget_.check_row_size(bytes)) break;
    }
    budget_.charge(4 + plan_.sources.size() + work.steps, bytes);
    return row;
  }

  void keep(const Hit& hit, const Row& row) {
    if (!budget_.ok()) return;
    std::string sort_key = plan_.first_sort.key_of(row);
    if (plan_.query.nearest) append_sort_key(sort_key, Value(hit.distances[0]));
    if (plan_.stops_after) append_position(sort_key, rows_found_++);
    sort_key.append(hit.key);
    if (first_rows_ || plan_.stops_after) ++total_;
    if (first_rows_ && !first_rows_->wants(sort_key)) return;

    RowEncoder encoded;
    encoded.row(row);
    budget_.charge(2, sort_key.size() + encoded.size());
    if (first_rows_) return first_rows_->add(hit.id, std::move(sort_key), encoded.take());
    const std::size_t size_before = writer_.size();
    writer_.add(hit.id, sort_key, encoded.take());
    budget_.hold(writer_.size() - size_before);
  }

  const Plan& plan_;
  Budget budget_;
  std::optional<Matcher> matcher_;
  const store::Store* store_ = nullptr;  // both are valid during `advance`
  store::Breather* breather_ = nullptr;
  PartialWriter writer_;

  // These serve Plan::rows_needed and Plan::stops_after. A withdrawn hit lowers the total only if it had passed the
  // filters.
  std::optional<FirstRows> first_rows_;
  std::map<DocumentId, std::bitset<kIdsPerBlock>> filtered_out_;
  std::uint64_t total_ = 0;
  std::uint64_t rows_found_ = 0;  // including the withdrawn ones
};

}  // namespace

std::unique_ptr<Scan> make_scan(const Plan& plan) {
  return std::make_unique<RowScan>(plan);
}

}  // namespace redraft::search::aggregate
