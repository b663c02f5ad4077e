#include "server/search/vector/graph_linker.h"

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "base/random.h"

namespace redraft::search {
namespace {

constexpr std::size_t kExtraStartsMax = 64;

bool has_link(std::span<const VectorSlot> links, VectorSlot target) {
  return std::find(links.begin(), links.end(), target) != links.end();
}

}  // namespace

void GraphLinker::work(std::size_t& steps) {
  while (job_ != Job::kNone && steps > 0) {
    if (choice_ == Choice::kNone) {
      job_ == Job::kInsert ? continue_insert(steps) : continue_repair(steps);
    } else if (!unestimated_.empty()) {
      estimate_candidates(steps);
    } else if (!candidates_.empty() && chosen_.size() < limit_) {
      judge_candidate(steps);
    } else {
      spend_steps(steps, 4 + limit_);
      end_choice();
    }
  }
}

// ---- Inserting

void GraphLinker::insert(VectorSlot slot) {
  nodes_.set_state(slot, GraphNodes::State::kLinked);
  if (nodes_.entry() == kNoVectorSlot) nodes_.set_entry(slot);
  job_ = Job::kInsert;
  slot_ = slot;
  extra_starts_ = 0;
  has_neighbors_ = false;
  walk_.start(nodes_.probe(slot));
}

void GraphLinker::continue_insert(std::size_t& steps) {
  level_ = walk_.level();
  if (level_ > nodes_.level(slot_)) {
    if (walk_.settle(1, steps)) walk_.descend();
  } else if (!has_neighbors_) {
    if (!walk_.settle(width_, steps)) return;
    // Deletions or a stale cache file can cut the entry point off. New links must then lead back to the other nodes.
    const bool is_cut_off = walk_.is_exhausted() && 2 * walk_.estimates() < nodes_.linked_count();
    if (level_ == 0 && is_cut_off && ++extra_starts_ <= kExtraStartsMax) {
      return walk_.start_also_at(Random(nodes_.fingerprint(slot_) + extra_starts_).below(nodes_.slot_end()));
    }
    begin_choice(Choice::kNeighbors, slot_, nodes_.degree());
    while (const std::optional<Neighbor> next = candidates_.size() < width_ ? walk_.take() : std::nullopt) {
      candidates_.push_back(*next);
    }
    std::ranges::reverse(candidates_);
    spend_steps(steps, candidates_.size());
  } else if (!neighbors_.empty()) {
    const VectorSlot neighbor = neighbors_.back();
    if (links_back_) neighbors_.pop_back();
    std::exchange(links_back_, !links_back_) ? add_link(neighbor, slot_, steps) : add_link(slot_, neighbor, steps);
  } else if (level_ > 0) {
    has_neighbors_ = false;
    walk_.descend();
  } else {
    if (nodes_.level(slot_) > nodes_.level(nodes_.entry())) nodes_.set_entry(slot_);
    nodes_.set_pending(slot_, false);
    job_ = Job::kNone;
  }
}

void GraphLinker::add_link(VectorSlot from, VectorSlot to, std::size_t& steps) {
  spend_steps(steps, 2);
  const std::span<const VectorSlot> links = nodes_.links(from, level_);
  if (has_link(links, to)) return;
  if (links.size() < nodes_.links_max(level_)) return nodes_.append_link(from, level_, to);
  begin_choice(Choice::kShrink, from, links.size());
  unestimated_.assign(links.begin(), links.end());
  unestimated_.push_back(to);
}

// ---- Repairing

void GraphLinker::repair(VectorSlot slot) {
  job_ = Job::kRepair;
  slot_ = slot;
  level_ = nodes_.level(slot) + 1;
}

void GraphLinker::continue_repair(std::size_t& steps) {
  if (level_ == 0) {
    job_ = Job::kNone;
    return;
  }
  const auto is_doomed = [this](VectorSlot slot) { return nodes_.state(slot) == GraphNodes::State::kDoomed; };
  const std::span<const VectorSlot> links = nodes_.links(slot_, --level_);
  spend_steps(steps, 2 + links.size() / 4);
  if (std::ranges::none_of(links, is_doomed)) return;
  begin_choice(Choice::kReplacements, slot_, links.size());
  for (const VectorSlot target : links) {
    if (!is_doomed(target)) {
      chosen_.push_back(target);
    } else if (unestimated_.size() < 4 * nodes_.links_max(0)) {
      for (const VectorSlot next : nodes_.links(target, level_)) {
        if (next != slot_ && !is_doomed(next) && !has_link(links, next)) unestimated_.push_back(next);
      }
    }
  }
  spend_steps(steps, unestimated_.size());
  std::ranges::sort(unestimated_);
  unestimated_.erase(std::unique(unestimated_.begin(), unestimated_.end()), unestimated_.end());
  if (2 * chosen_.size() < links.size() && nodes_.state(slot_) == GraphNodes::State::kLinked) {
    nodes_.set_pending(slot_, true);
  }
}

// ---- Choosing links

void GraphLinker::begin_choice(Choice choice, VectorSlot base, std::size_t limit) {
  choice_ = choice;
  base_ = base;
  limit_ = limit;
  candidates_.clear();
  chosen_.clear();
  rejected_.clear();
}

void GraphLinker::estimate_candidates(std::size_t& steps) {
  std::array<double, 40> distances;
  const std::span<const VectorSlot> batch =
      std::span(unestimated_).last(std::min(unestimated_.size(), distances.size()));
  nodes_.estimate(nodes_.probe(base_), batch, distances.data());
  for (std::size_t i = 0; i < batch.size(); ++i) candidates_.push_back({distances[i], batch[i]});
  spend_steps(steps, batch.size() * (1 + nodes_.steps_per_estimate()));
  unestimated_.resize(unestimated_.size() - batch.size());
  if (unestimated_.empty()) std::sort(candidates_.begin(), candidates_.end(), std::greater());
}

// HNSW's heuristic: a candidate is redundant if it is nearer to a chosen node than to the base.
void GraphLinker::judge_candidate(std::size_t& steps) {
  const Neighbor candidate = candidates_.back();
  candidates_.pop_back();
  const GraphNodes::Probe probe = nodes_.probe(candidate.slot);
  std::array<double, 4> distances;
  for (std::span<const VectorSlot> rest = chosen_; !rest.empty();) {
    const std::size_t count = std::min(rest.size(), distances.size());
    nodes_.estimate(probe, rest.first(count), distances.data());
    spend_steps(steps, 1 + count * nodes_.steps_per_estimate() / 2);  // these vectors are in the processor's cache
    if (*std::min_element(distances.begin(), distances.begin() + count) < candidate.distance) {
      return rejected_.push_back(candidate.slot);
    }
    rest = rest.subspan(count);
  }
  chosen_.push_back(candidate.slot);
}

void GraphLinker::end_choice() {
  const Choice choice = std::exchange(choice_, Choice::kNone);
  if (choice == Choice::kNeighbors) {
    neighbors_.assign(chosen_.rbegin(), chosen_.rend());
    has_neighbors_ = true;
    return;
  }
  if (choice == Choice::kReplacements) {
    // The node keeps its number of links, or the graph would get thinner with each repair.
    rejected_.resize(std::min(rejected_.size(), limit_ - chosen_.size()));
    chosen_.insert(chosen_.end(), rejected_.begin(), rejected_.end());
  } else if (level_ == 0) {
    keep_reachable();
  }
  nodes_.set_links(base_, level_, chosen_);
}

// Keeps a link that is the last one to its target. In a full list it replaces one of the longest links.
void GraphLinker::keep_reachable() {
  const std::span<const VectorSlot> before = nodes_.links(base_, 0);
  const auto needs_link = [&](VectorSlot slot) { return nodes_.in_degree(slot) <= (has_link(before, slot) ? 1u : 0u); };
  for (const Neighbor& unjudged : candidates_) rejected_.push_back(unjudged.slot);
  for (const VectorSlot slot : rejected_) {
    if (!needs_link(slot)) continue;
    if (chosen_.size() < limit_) {
      chosen_.push_back(slot);
      continue;
    }
    const auto end = chosen_.rbegin() + static_cast<std::ptrdiff_t>(limit_ / 4);
    if (const auto spare = std::find_if_not(chosen_.rbegin(), end, needs_link); spare != end) *spare = slot;
  }
}

}  // namespace redraft::search
