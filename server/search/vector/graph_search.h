#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "server/search/vector/graph_nodes.h"

namespace redraft::search {

// A best-first traversal from the graph's entry point toward a probe. Its beam is the `width` nearest of the nodes that
// it has expanded on the current level. The beam can be widened at any time, and the graph may change between calls.
class GraphWalk {
 public:
  // `nodes` must outlive this object.
  explicit GraphWalk(const GraphNodes& nodes) : nodes_(nodes) {}

  // Requires an entry point. A walk with `hidden` nodes behaves as if the graph lacked them, unless one is the entry
  // point, and as if no node were deleted.
  void start(const GraphNodes::Probe& probe, std::span<const VectorSlot> hidden = {});
  [[nodiscard]] std::size_t level() const { return level_; }
  void descend();
  // Adds a starting point, if the slot has a linked node that the walk has not reached. Requires level 0.
  void start_also_at(VectorSlot slot);

  // Expands nodes until none is nearer than the end of the beam, and returns false if the steps run out first. The
  // width must not shrink within a level.
  [[nodiscard]] bool settle(std::size_t width, std::size_t& steps);
  [[nodiscard]] bool is_exhausted() const { return frontier_.empty(); }
  // Both functions require a walk that is not exhausted.
  [[nodiscard]] double next_distance() const { return frontier_.front().distance; }
  void expand(std::size_t width, std::size_t& steps);

  [[nodiscard]] std::size_t beam_size() const { return beam_.size(); }
  // Returns the nearest expanded node of this level that was not taken yet. It is not deleted, and is not the probe.
  [[nodiscard]] std::optional<Neighbor> take();
  [[nodiscard]] std::size_t estimates() const { return estimates_; }

 private:
  [[nodiscard]] bool visit(VectorSlot slot);
  void estimate_fresh();

  const GraphNodes& nodes_;
  GraphNodes::Probe probe_;
  bool counts_deleted_ = false;
  std::size_t level_ = 0;
  std::size_t estimates_ = 0;
  std::vector<std::uint64_t> visited_;  // a bit for each slot
  std::vector<Neighbor> frontier_;      // a heap with the nearest first
  std::vector<Neighbor> untaken_;       // likewise
  std::vector<Neighbor> expanded_;      // on a level above 0
  std::vector<double> beam_;            // a heap with the farthest first
  std::vector<double> beyond_beam_;     // a heap with the nearest first
  std::vector<VectorSlot> fresh_;
  std::vector<double> distances_;
};

struct GraphEffort {
  std::size_t count = 0;  // the K of the query
  std::size_t width = 0;  // HNSW's ef, at least `count`
  // The search also expands the nodes that are farther than the last hit by less than this share of its distance. A
  // query whose neighbors are hard to tell from other vectors thus gets more work than an easy one.
  double margin = 0;
  std::size_t estimates_max = SIZE_MAX;
};

// Yields the vectors near a query, roughly in ascending order of distance. The caller filters them and keeps the hits.
// The beam widens for each vector that did not fill the caller's page, so the search needs no knowledge of filters, of
// expiry or of documents with several vectors.
class GraphSearch {
 public:
  enum class Outcome : std::uint8_t {
    kMore,
    kFound,   // `found` is within the bound
    kDone,    // the graph is unlikely to have another vector within the bound
    kFailed,  // the search costs too much or cannot reach enough vectors, so the caller must scan
  };

  // Both references must outlive this object. GraphWalk::start explains `hidden`.
  GraphSearch(const GraphNodes& nodes, const Vector& query, GraphEffort effort,
              std::span<const VectorSlot> hidden = {});

  // `bound` is the distance of the caller's hit number `count`, or infinity while it has fewer.
  [[nodiscard]] Outcome advance(double bound, std::size_t& steps);
  [[nodiscard]] Neighbor found() const { return found_; }  // with its exact distance
  [[nodiscard]] std::size_t estimates() const { return walk_.estimates(); }

 private:
  [[nodiscard]] double reach(double bound) const;

  const GraphNodes& nodes_;
  const Vector& query_;
  GraphEffort effort_;
  GraphNodes::Probe probe_;
  GraphWalk walk_;
  Neighbor found_;
  double found_norm_ = 0;
  std::size_t found_count_ = 0;
};

}  // namespace redraft::search
