#include "server/search/vector/graph_tuner.h"

#include <algorithm>
#include <array>
#include <cmath>

namespace redraft::search {
namespace {

constexpr std::size_t kTunerSamples = 128;
constexpr std::size_t kTunerNeighbors = 10;
constexpr std::size_t kTunerMissesMax = kTunerSamples * kTunerNeighbors / 100;
// Queries may be harder than the stored vectors, so even a graph that needs no margin for those gets a small one.
constexpr double kFirstMargin = 0.12;
constexpr std::size_t kFirstWidth = 32;
constexpr double kMarginFactor = 1.2;

}  // namespace

GraphEffort GraphTuning::effort(std::size_t count) const {
  const double growth = margin / kFirstMargin;
  const auto width = static_cast<std::size_t>(kFirstWidth * growth * std::sqrt(growth));
  return {count, width + 2 * (count - std::min(count, kTunerNeighbors)), margin};
}

// An estimate waits for a random place in memory, and maintains the heaps.
double estimates_for_scan(const VectorStore& vectors, std::size_t count) {
  const auto blocks = static_cast<double>(vectors.coarse_blocks());
  return static_cast<double>(count) * (blocks + 2) / (1.5 * blocks + 12);
}

double GraphTuner::bound() const {
  return nearest_.size() < nearest_max_ ? VectorStore::kNoBound : nearest_.back().distance;
}

void GraphTuner::keep(Neighbor neighbor) {
  if (neighbor.distance > bound()) return;
  nearest_.insert(std::upper_bound(nearest_.begin(), nearest_.end(), neighbor), neighbor);
  if (nearest_.size() > nearest_max_) nearest_.pop_back();
}

std::optional<GraphTuning> GraphTuner::work(std::size_t& steps) {
  if (nodes_.linked_count() <= kFirstWidth) return GraphTuning();
  while (steps > 0) {
    if (margin_ == 0) {
      query_ ? continue_scan(steps) : draw_sample(steps);
      if (!query_ && samples_.size() == kTunerSamples) margin_ = kFirstMargin;
      continue;
    }
    continue_search(steps);
    const double mean = static_cast<double>(estimates_) / kTunerSamples;
    if (mean > estimates_for_scan(nodes_.vectors(), nodes_.linked_count())) return GraphTuning();
    if (misses_ > kTunerMissesMax) {
      margin_ *= kMarginFactor;
      if (margin_ > GraphTuning::kMarginMax) return GraphTuning();
      searched_ = misses_ = estimates_ = 0;
    } else if (searched_ == kTunerSamples) {
      return GraphTuning{margin_, mean};
    }
  }
  return std::nullopt;
}

void GraphTuner::draw_sample(std::size_t& steps) {
  spend_steps(steps, 1);
  const VectorSlot slot = random_.below(nodes_.slot_end());
  if (nodes_.state(slot) < GraphNodes::State::kLinked || slot == nodes_.entry()) return;
  samples_.push_back({{slot}});
  nearest_max_ = samples_.size() % 2 == 0 ? kTunerNeighbors : 2 * kTunerNeighbors;
  query_ = nodes_.vectors().vector_at(slot);
  nearest_.clear();
  scanned_ = 0;
}

void GraphTuner::continue_scan(std::size_t& steps) {
  std::array<VectorSlot, 128> slots;
  std::array<double, slots.size()> distances;
  const std::size_t count_max = std::clamp<std::size_t>(512 / nodes_.vectors().steps_per_distance(), 1, slots.size());
  std::size_t count = 0;
  for (std::size_t i = 0; i < count_max && scanned_ < nodes_.slot_end(); ++i, ++scanned_) {
    if (nodes_.state(scanned_) >= GraphNodes::State::kLinked && scanned_ != samples_.back().hidden[0]) {
      slots[count++] = scanned_;
    }
  }
  nodes_.vectors().distances(*query_, std::span(slots).first(count), distances, bound());
  for (std::size_t i = 0; i < count; ++i) keep({distances[i], slots[i]});
  spend_steps(steps, 4 + count * nodes_.vectors().steps_per_distance());
  if (scanned_ < nodes_.slot_end()) return;
  samples_.back().radius = bound();
  for (std::size_t i = 0; i + kTunerNeighbors < nearest_.size(); ++i)
    samples_.back().hidden.push_back(nearest_[i].slot);
  query_.reset();
}

void GraphTuner::continue_search(std::size_t& steps) {
  const Sample& sample = samples_[searched_];
  if (!search_) {
    query_ = nodes_.vectors().vector_at(sample.hidden[0]);
    nearest_max_ = kTunerNeighbors;
    nearest_.clear();
    GraphEffort effort = GraphTuning{margin_}.effort(kTunerNeighbors);
    effort.estimates_max = static_cast<std::size_t>(estimates_for_scan(nodes_.vectors(), nodes_.linked_count()));
    search_.emplace(nodes_, *query_, effort, sample.hidden);
    spend_steps(steps, 20 * nodes_.steps_per_estimate() + nodes_.slot_end() / 8192);
  }
  const GraphSearch::Outcome outcome = search_->advance(bound(), steps);
  if (outcome == GraphSearch::Outcome::kFound) keep(search_->found());
  if (outcome == GraphSearch::Outcome::kFound || outcome == GraphSearch::Outcome::kMore) return;
  estimates_ += search_->estimates();
  if (outcome == GraphSearch::Outcome::kFailed) {
    estimates_ += static_cast<std::size_t>(estimates_for_scan(nodes_.vectors(), nodes_.linked_count()));
  } else {
    for (const Neighbor& each : nearest_) misses_ += each.distance > sample.radius ? 1 : 0;
  }
  search_.reset();
  ++searched_;
}

}  // namespace redraft::search
