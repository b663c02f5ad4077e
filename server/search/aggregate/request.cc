#include "server/search/request.h"

#include <utility>

#include "server/search/aggregate/merge.h"
#include "server/search/aggregate/plan.h"
#include "server/search/aggregate/scan.h"

namespace redraft::search {
namespace aggregate {
namespace {

class AggregateRequest final : public Request {
 public:
  explicit AggregateRequest(Plan plan) : plan_(std::move(plan)) {}

  void limit_memory(MemoryMax max) override { plan_.limits.memory = max; }
  Query* scored_query() override { return plan_.with_scores ? &plan_.query : nullptr; }
  std::unique_ptr<Scan> begin_scan() const override { return make_scan(plan_); }
  std::unique_ptr<Merge> begin_merge(std::vector<std::string> results) const override {
    return make_merge(plan_, std::move(results));
  }
  CursorOptions cursor() const override { return plan_.cursor; }
  std::uint64_t timeout_ms() const override { return plan_.timeout_ms; }

 private:
  Plan plan_;
};

}  // namespace

std::unique_ptr<Request> make_request(Plan plan) {
  return std::make_unique<AggregateRequest>(std::move(plan));
}

}  // namespace aggregate

Result<std::unique_ptr<Request>> parse_aggregate(const Definition& definition, Arguments arguments) {
  Result<aggregate::Plan> plan = aggregate::parse_plan(definition, arguments);
  if (!plan) return plan.error();
  return aggregate::make_request(*std::move(plan));
}

}  // namespace redraft::search
