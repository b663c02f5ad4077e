#include "server/search/vector/graph.h"

#include <algorithm>
#include <cmath>

namespace redraft::search {
namespace {

GraphOptions clamp_graph_options(GraphOptions options) {
  options.degree = std::clamp<std::size_t>(options.degree, 2, GraphOptions::kDegreeMax);
  options.build_width = std::clamp(options.build_width, options.degree, GraphOptions::kBuildWidthMax);
  return options;
}

}  // namespace

Graph::Graph(VectorStore& vectors, GraphOptions options)
    : options_(clamp_graph_options(options)), nodes_(vectors, options_.degree), linker_(nodes_, options_.build_width) {}

// ---- Background work

bool Graph::should_reclaim() const {
  return nodes_.deleted_count() > nodes_.linked_count() / 10;
}

// A growing graph is measured less often, and not while most vectors must be scanned anyway.
bool Graph::should_tune() const {
  if (!is_large() || nodes_.pending_count() > nodes_.linked_count() || nodes_.entry() == kNoVectorSlot) return false;
  return !tuning_ || untuned_ > nodes_.linked_count() / (nodes_.pending_count() == 0 ? 8 : 3);
}

bool Graph::work_is_left() const {
  return !is_between_jobs() || should_reclaim() || should_tune() || backlog() > 0;
}

bool Graph::is_worth_saving() const {
  if (pass_ != Pass::kNone || tuner_ || !is_large() || nodes_.entry() == kNoVectorSlot) return false;
  if (!work_is_left()) return unsaved_ > nodes_.linked_count() / 64;
  return unsaved_ > std::max(nodes_.linked_count() / 5, vectors_min_);
}

void Graph::note_changes(std::size_t count) {
  untuned_ += count;
  unsaved_ += count;
}

void Graph::work(std::size_t steps) {
  while (steps > 0 && work_is_left()) {
    if (linker_.is_busy()) {
      linker_.work(steps);
    } else if (pass_ != Pass::kNone) {
      continue_pass(steps);
    } else if (!tuner_) {
      begin_job(steps);
    } else if (const std::optional<GraphTuning> tuning = tuner_->work(steps)) {
      tuner_.reset();
      tuning_ = tuning;
      untuned_ = 0;
      unsaved_ = std::max(unsaved_, nodes_.linked_count() / 32 + 1);  // an idle node saves the result
    }
  }
}

// Reclaiming comes first, so the deleted nodes cannot outgrow the graph under any write load.
void Graph::begin_job(std::size_t& steps) {
  if (should_reclaim())
    return begin_pass(3 * nodes_.deleted_count() > 2 * nodes_.linked_count() ? Pass::kClear : Pass::kDoom);
  if (should_tune()) {
    tuner_.emplace(nodes_);
    return;
  }
  if (next_pending_ >= nodes_.slot_end()) next_pending_ = 0;
  const VectorSlot end = next_pending_ + std::min<VectorSlot>(nodes_.slot_end() - next_pending_, 4096);
  next_pending_ = nodes_.next_pending(next_pending_, end);
  spend_steps(steps, 2);
  if (next_pending_ == end) return;
  linker_.insert(next_pending_++);
  spend_steps(steps, nodes_.slot_end() / 8192);
  ++insertions_;
  note_changes(1);
}

void Graph::begin_pass(Pass pass) {
  if (pass == Pass::kDoom) next_entry_ = kNoVectorSlot;
  if (pass == Pass::kRepair && next_entry_ == kNoVectorSlot) pass = Pass::kClear;
  if (pass == Pass::kRepair) nodes_.set_entry(next_entry_);
  if (pass == Pass::kClear) {
    nodes_.set_entry(kNoVectorSlot);
    tuning_.reset();
    ++generation_;
  }
  pass_ = pass;
  passed_ = 0;
}

void Graph::continue_pass(std::size_t& steps) {
  using State = GraphNodes::State;
  if (passed_ == nodes_.slot_end()) {
    return begin_pass(pass_ >= Pass::kFree ? Pass::kNone : static_cast<Pass>(static_cast<int>(pass_) + 1));
  }
  const VectorSlot slot = passed_++;
  const State state = nodes_.state(slot);
  spend_steps(steps, 1);
  if (state < State::kLinked) return;
  if (pass_ == Pass::kDoom && state == State::kDeleted) {
    nodes_.set_state(slot, State::kDoomed);
  } else if (pass_ == Pass::kDoom) {
    if (next_entry_ == kNoVectorSlot || nodes_.level(slot) > nodes_.level(next_entry_)) next_entry_ = slot;
  } else if (pass_ == Pass::kRepair && state != State::kDoomed) {
    linker_.repair(slot);
  } else if (pass_ == Pass::kUnlink && state == State::kDoomed) {
    for (const VectorSlot target : nodes_.links(slot, 0)) {
      if (nodes_.state(target) == State::kLinked && nodes_.in_degree(target) == 1) nodes_.set_pending(target, true);
    }
    spend_steps(steps, nodes_.links(slot, 0).size());
    for (std::size_t level = 0; level <= nodes_.level(slot); ++level) nodes_.set_links(slot, level, {});
  } else if (pass_ == Pass::kClear && state == State::kLinked) {
    nodes_.reset_links(slot);
    nodes_.set_state(slot, State::kUnlinked);
    nodes_.set_pending(slot, true);
  } else if (pass_ == Pass::kClear || (pass_ == Pass::kFree && state == State::kDoomed)) {
    nodes_.free(slot);
    spend_steps(steps, 8);
    note_changes(1);
  }
}

// ---- Queries

std::optional<GraphEffort> Graph::plan(std::size_t count, std::size_t width, std::size_t matches, std::size_t documents,
                                       bool insists) const {
  if (is_hidden_ || !is_large() || nodes_.entry() == kNoVectorSlot) return std::nullopt;
  if (width == 0) width = options_.width;
  if (width == 0 && (!tuning_ || tuning_->margin == 0)) return std::nullopt;
  GraphEffort effort{.count = count, .width = std::max(count, std::min(width, nodes_.linked_count()))};
  if (width == 0) effort = tuning_->effort(count);

  // A filtered scan looks up each match and reads its vector, which takes about as long as two estimates.
  const double share = std::min(1.0, static_cast<double>(matches + 1) / static_cast<double>(documents + 1));
  const double scan = std::min(estimates_for_scan(nodes_.vectors(), nodes_.live_count()),
                               2 * share * static_cast<double>(nodes_.live_count()));
  const double affordable = scan - estimates_for_scan(nodes_.vectors(), nodes_.pending_count());
  const auto hits = static_cast<double>(count);
  const double beam = static_cast<double>(effort.width) + 2 * (hits / share - hits);
  double expected = (beam + 16) * static_cast<double>(options_.degree) / 2;
  if (width == 0) expected = tuning_->estimates * std::pow(std::max(1.0, hits / share / 10), 0.7);
  if (insists) return effort;
  if (expected > affordable) return std::nullopt;
  effort.estimates_max = static_cast<std::size_t>(scan);
  return effort;
}

}  // namespace redraft::search
