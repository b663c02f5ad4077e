#include "server/search/vector/graph_search.h"

#include <algorithm>
#include <cmath>
#include <functional>

namespace redraft::search {
namespace {

template <class Item, class Order>
void push_to_heap(std::vector<Item>& heap, Item item, Order order) {
  heap.push_back(item);
  std::push_heap(heap.begin(), heap.end(), order);
}

template <class Item, class Order>
Item pop_from_heap(std::vector<Item>& heap, Order order) {
  std::pop_heap(heap.begin(), heap.end(), order);
  const Item item = heap.back();
  heap.pop_back();
  return item;
}

}  // namespace

// ---- GraphWalk

void GraphWalk::start(const GraphNodes::Probe& probe, std::span<const VectorSlot> hidden) {
  probe_ = probe;
  counts_deleted_ = !hidden.empty();
  level_ = nodes_.level(nodes_.entry());
  estimates_ = 0;
  visited_.assign(nodes_.slot_end() / 64, 0);
  for (std::vector<Neighbor>* each : {&frontier_, &untaken_, &expanded_}) each->clear();
  beam_.clear();
  beyond_beam_.clear();
  for (const VectorSlot slot : hidden) static_cast<void>(visit(slot));
  static_cast<void>(visit(nodes_.entry()));
  fresh_.assign(1, nodes_.entry());
  estimate_fresh();
}

// All nodes of a level are also on the next one, so their estimates are kept.
void GraphWalk::descend() {
  --level_;
  for (const Neighbor& each : expanded_) push_to_heap(frontier_, each, std::greater());
  expanded_.clear();
  untaken_.clear();
  beam_.clear();
  beyond_beam_.clear();
}

void GraphWalk::start_also_at(VectorSlot slot) {
  visited_.resize(nodes_.slot_end() / 64);
  if (nodes_.state(slot) < GraphNodes::State::kLinked || !visit(slot)) return;
  fresh_.assign(1, slot);
  estimate_fresh();
}

bool GraphWalk::visit(VectorSlot slot) {
  const std::uint64_t bit = std::uint64_t{1} << slot % 64;
  const bool is_new = (visited_[slot / 64] & bit) == 0;
  visited_[slot / 64] |= bit;
  return is_new;
}

void GraphWalk::estimate_fresh() {
  if (distances_.size() < fresh_.size()) distances_.resize(fresh_.size());
  nodes_.estimate(probe_, fresh_, distances_.data());
  estimates_ += fresh_.size();
  for (std::size_t i = 0; i < fresh_.size(); ++i) push_to_heap(frontier_, {distances_[i], fresh_[i]}, std::greater());
}

bool GraphWalk::settle(std::size_t width, std::size_t& steps) {
  while (beam_.size() < width && !beyond_beam_.empty()) {
    push_to_heap(beam_, pop_from_heap(beyond_beam_, std::greater()), std::less());
  }
  while (!frontier_.empty() && (beam_.size() < width || next_distance() < beam_.front())) {
    if (steps == 0) return false;
    expand(width, steps);
  }
  return true;
}

void GraphWalk::expand(std::size_t width, std::size_t& steps) {
  using State = GraphNodes::State;
  const Neighbor next = pop_from_heap(frontier_, std::greater());
  spend_steps(steps, 4);
  // Since the node was reached, it may have been freed, and its slot reused.
  const State state = nodes_.state(next.slot);
  if (state < State::kLinked || (level_ > 0 && nodes_.level(next.slot) < level_)) return;
  if (level_ > 0) expanded_.push_back(next);
  if ((state == State::kLinked || counts_deleted_) && next.slot != probe_.slot) {
    push_to_heap(untaken_, next, std::greater());
    push_to_heap(beam_, next.distance, std::less());
    if (beam_.size() > width) push_to_heap(beyond_beam_, pop_from_heap(beam_, std::less()), std::greater());
  }
  visited_.resize(nodes_.slot_end() / 64);
  const std::span<const VectorSlot> links = nodes_.links(next.slot, level_);
  fresh_.resize(links.size());
  std::size_t count = 0;
  for (const VectorSlot target : links) {
    fresh_[count] = target;
    count += visit(target) ? 1 : 0;
  }
  fresh_.resize(count);
  if (!frontier_.empty()) nodes_.prefetch_links(frontier_.front().slot);
  estimate_fresh();
  spend_steps(steps, fresh_.size() * nodes_.steps_per_estimate());
}

std::optional<Neighbor> GraphWalk::take() {
  if (untaken_.empty()) return std::nullopt;
  return pop_from_heap(untaken_, std::greater());
}

// ---- GraphSearch

GraphSearch::GraphSearch(const GraphNodes& nodes, const Vector& query, GraphEffort effort,
                         std::span<const VectorSlot> hidden)
    : nodes_(nodes), query_(query), effort_(effort), probe_(nodes.probe(query)), walk_(nodes) {
  walk_.start(probe_, hidden);
}

// Returns the distance up to which nodes are expanded. Inner products have no zero point, so their margin is measured
// from the best product that a vector as long as the last hit could have.
double GraphSearch::reach(double bound) const {
  const bool is_product = nodes_.vectors().space().metric == Metric::kIp;
  return bound + effort_.margin * std::max(0.0, is_product ? probe_.norm * found_norm_ - (1 - bound) : bound);
}

GraphSearch::Outcome GraphSearch::advance(double bound, std::size_t& steps) {
  if (nodes_.entry() == kNoVectorSlot) return Outcome::kFailed;
  for (; walk_.level() > 0; walk_.descend()) {
    if (!walk_.settle(effort_.margin > 0 ? 4 : 1, steps)) return Outcome::kMore;
  }
  const std::size_t width = effort_.width + 2 * (found_count_ - std::min(found_count_, effort_.count));
  while (walk_.estimates() <= effort_.estimates_max) {
    if (steps == 0 || !walk_.settle(width, steps)) return Outcome::kMore;
    if (const std::optional<Neighbor> next = walk_.take()) {
      spend_steps(steps, nodes_.steps_per_estimate());
      if (nodes_.state(next->slot) < GraphNodes::State::kLinked) continue;
      const double distance = nodes_.vectors().distance(query_, next->slot, bound);
      if (distance > bound) continue;
      found_ = {distance, next->slot};
      found_norm_ = nodes_.norm(next->slot);
      ++found_count_;
      return Outcome::kFound;
    }
    if (walk_.is_exhausted()) {
      const bool has_seen_enough = walk_.beam_size() >= width || walk_.estimates() >= nodes_.linked_count();
      return has_seen_enough && std::isfinite(bound) ? Outcome::kDone : Outcome::kFailed;
    }
    if (std::isfinite(bound) && (effort_.margin == 0 || walk_.next_distance() >= reach(bound))) return Outcome::kDone;
    walk_.expand(width, steps);
  }
  return Outcome::kFailed;
}

}  // namespace redraft::search
