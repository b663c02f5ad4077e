#include "server/search/scan/vector_sources.h"

#include <algorithm>
#include <array>
#include <optional>
#include <vector>

#include "server/search/syntax.h"

namespace redraft::search {

// Slots whose documents are still to be listed. Any number of documents can share one vector.
class NearSlots {
 public:
  explicit NearSlots(const VectorStore& vectors) : vectors_(vectors) {}

  [[nodiscard]] bool empty() const { return slots_.empty(); }
  [[nodiscard]] std::size_t batch_size() const {
    return std::clamp<std::size_t>(1024 / vectors_.steps_per_distance(), 8, kBatchMax);
  }
  // Both functions require an empty list. `slots` has at most `batch_size` elements.
  void add(VectorSlot slot) { slots_.push_back(slot); }
  void add_within(const Vector& vector, double radius, std::span<const VectorSlot> slots, std::size_t& steps) {
    std::array<double, kBatchMax> distances;
    vectors_.distances(vector, slots, distances, radius);
    for (std::size_t i = 0; i < slots.size(); ++i) {
      if (distances[i] <= radius) slots_.push_back(slots[i]);
    }
    charge_steps(steps, 2 + slots.size() * vectors_.steps_per_distance());
  }

  void list(std::vector<DocumentId>& ids) {
    for (const std::size_t size_max = ids.size() + kBatchMax; !slots_.empty() && ids.size() < size_max;) {
      from_ = vectors_.list_owners(slots_.back(), from_, ids);
      if (from_ != VectorStore::kNoOwner) continue;
      slots_.pop_back();
      from_ = 0;
    }
  }

 private:
  static constexpr std::size_t kBatchMax = 256;

  const VectorStore& vectors_;
  std::vector<VectorSlot> slots_;
  DocumentId from_ = 0;  // among the owners of the last slot
};

namespace {

class VectorSource final : public CandidateSource {
 public:
  VectorSource(const VectorStore& vectors, const Vector& vector, const double& radius)
      : vectors_(vectors), vector_(vector), radius_(radius), end_(vectors.slot_end()), near_(vectors) {}

  bool read(std::vector<DocumentId>& ids, std::size_t& steps) override {
    if (near_.empty()) {
      if (from_ >= std::min(end_, vectors_.slot_end())) return false;
      from_ = vectors_.used_slots(from_, near_.batch_size(), slots_);
      near_.add_within(vector_, radius_, slots_, steps);
    }
    near_.list(ids);
    return true;
  }

 private:
  const VectorStore& vectors_;
  const Vector& vector_;
  const double& radius_;
  VectorSlot from_ = 0;
  VectorSlot end_;
  std::vector<VectorSlot> slots_;
  NearSlots near_;
};

}  // namespace

// Scans the pending vectors, and then searches the graph. In that order it cannot miss a vector that is linked
// meanwhile.
class GraphPasses::Source final : public CandidateSource {
 public:
  Source(GraphPasses& passes, const Graph& graph, const Vector& vector, GraphEffort effort, const BestHits& hits)
      : passes_(passes),
        graph_(graph),
        generation_(graph.generation()),
        vector_(vector),
        effort_(effort),
        hits_(hits),
        end_(graph.nodes().pending_count() == 0 ? 0 : graph.nodes().slot_end()),
        near_(graph.nodes().vectors()) {}

  bool read(std::vector<DocumentId>& ids, std::size_t& steps) override {
    if (graph_.generation() != generation_) return give_up();
    if (near_.empty()) {
      const double bound = hits_.last_number();
      passes_.horizon_ = std::min(passes_.horizon_, bound);
      if (from_ < end_) {
        scan_pending(bound, steps);
      } else if (!search(bound, steps)) {
        return false;
      }
    }
    near_.list(ids);
    return true;
  }

 private:
  void scan_pending(double bound, std::size_t& steps) {
    const VectorSlot end = from_ + std::min<VectorSlot>(end_ - from_, 16384);
    slots_.clear();
    while (slots_.size() < near_.batch_size() && (from_ = graph_.nodes().next_pending(from_, end)) < end) {
      slots_.push_back(from_++);
    }
    charge_steps(steps, 4);
    near_.add_within(vector_, bound, slots_, steps);
  }

  bool search(double bound, std::size_t& steps) {
    if (!search_) search_.emplace(graph_.nodes(), vector_, effort_);
    const GraphSearch::Outcome outcome = search_->advance(bound, steps);
    if (outcome == GraphSearch::Outcome::kFailed) return give_up();
    if (outcome == GraphSearch::Outcome::kFound) near_.add(search_->found().slot);
    if (outcome == GraphSearch::Outcome::kDone) graph_.count_search();
    return outcome != GraphSearch::Outcome::kDone;
  }

  bool give_up() {
    passes_.has_failed_ = true;
    passes_.passes_left_ = 0;
    return false;
  }

  GraphPasses& passes_;
  const Graph& graph_;
  std::uint64_t generation_;
  const Vector& vector_;
  GraphEffort effort_;
  const BestHits& hits_;
  VectorSlot from_ = 0;
  VectorSlot end_;
  std::vector<VectorSlot> slots_;
  NearSlots near_;
  std::optional<GraphSearch> search_;
};

std::unique_ptr<CandidateSource> open_vector_source(const VectorStore& vectors, const Vector& vector,
                                                    const double& radius) {
  return std::make_unique<VectorSource>(vectors, vector, radius);
}

std::unique_ptr<CandidateSource> GraphPasses::open(const IndexData& index, const Nearest& nearest, std::size_t matches,
                                                   const BestHits& hits) {
  horizon_ = VectorStore::kNoBound;
  has_failed_ = false;
  const Graph* const graph = index.fields()[nearest.field].graph.get();
  if (graph == nullptr || passes_left_ == 0 || nearest.policy == Nearest::Policy::kScan) return nullptr;
  const std::optional<GraphEffort> effort = graph->plan(nearest.count, nearest.width, matches, index.counts().indexed,
                                                        nearest.policy == Nearest::Policy::kGraph);
  if (!effort) return nullptr;
  --passes_left_;
  return std::make_unique<Source>(*this, *graph, *nearest.vector, *effort, hits);
}

}  // namespace redraft::search
