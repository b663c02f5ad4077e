#include "server/search/aggregate/merge.h"

#include <optional>
#include <utility>

#include "server/search/aggregate/partial_result.h"
#include "server/search/aggregate/reply_rows.h"
#include "server/search/aggregate/sorter.h"
#include "server/search/aggregate/stage.h"
#include "server/search/rows/encoding.h"

namespace redraft::search::aggregate {
namespace {

class RowMerge final : public Merge {
 public:
  RowMerge(const Plan& plan, std::vector<std::string> results)
      : plan_(plan),
        budget_(plan.limits, plan.limits.merge_bytes),
        results_(std::move(results)),
        input_(budget_),
        output_(plan.layout, budget_) {
    for (const std::string& result : results_) budget_.hold_input(result.size());
    for (auto step = plan.merge_steps.rbegin(); step != plan.merge_steps.rend(); ++step) {
      stages_.push_back(make_stage(*step, first_stage(), budget_, total_));
    }
  }

  Result<Progress> advance(std::size_t steps) override {
    const std::size_t steps_before = budget_.steps();
    while (budget_.ok()) {
      budget_.begin_row();
      budget_.charge(1);
      if (!read_result() && !feed_row() && !drain_stage()) return Progress::kDone;
      if (budget_.ok() && budget_.steps() - steps_before >= steps) return Progress::kMore;
    }
    return budget_.error();
  }

  void write(resp::Writer& reply, std::size_t rows_max) override {
    output_.write(reply, total_, plan_.cursor.rows == 0 ? output_.size() : rows_max);
  }

  std::size_t rows_left() const override { return output_.size(); }
  std::size_t memory() const override { return budget_.memory(); }

 private:
  Stage& first_stage() { return stages_.empty() ? output_ : *stages_.back(); }

  // Each of these three functions does a little work, or returns false if its part of the merge is over.
  bool read_result() {
    if (results_read_ == results_.size()) return false;
    if (!reader_) reader_.emplace(results_[results_read_], budget_);
    if (reader_->read_into(input_)) return true;
    total_ += reader_->total();
    reader_.reset();
    ++results_read_;
    return true;
  }

  bool feed_row() {
    if (results_.empty()) return false;
    const std::optional<Sorter::Record> record = input_.next();
    if (!record) {
      input_.clear();
      budget_.release_input(results_.back().size());
      results_.pop_back();
      --results_read_;
      return true;
    }
    RowDecoder decoder(record->payload);
    Row row = decoder.row();
    budget_.charge(2 + row.size(), record->payload.size());
    if (!decoder.ok() || !decoder.at_end() || row.size() != plan_.scan_width) budget_.fail(kMalformedResult);
    if (budget_.ok()) first_stage().push(std::move(row));
    return true;
  }

  bool drain_stage() {
    if (stages_.empty()) return false;
    if (!stages_.back()->drain()) stages_.pop_back();
    return true;
  }

  const Plan& plan_;
  Budget budget_;
  std::vector<std::string> results_;  // input_ borrows from them
  std::size_t results_read_ = 0;
  std::optional<PartialReader> reader_;
  Sorter input_;
  ReplyRows output_;
  std::vector<std::unique_ptr<Stage>> stages_;  // in reverse order; a drained stage is removed
  std::uint64_t total_ = 0;
};

}  // namespace

std::unique_ptr<Merge> make_merge(const Plan& plan, std::vector<std::string> results) {
  return std::make_unique<RowMerge>(plan, std::move(results));
}

}  // namespace redraft::search::aggregate
