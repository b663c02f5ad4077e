#pragma once

#include <cstddef>
#include <vector>

#include "server/search/vector/graph_search.h"

namespace redraft::search {

// Chooses the links of one node at a time. A job can be interrupted after every few dozen distances, because with long
// vectors it takes milliseconds. Meanwhile nodes may be added and deleted, but no link may change.
class GraphLinker {
 public:
  // `nodes` must outlive this object. `width` is HNSW's efConstruction.
  GraphLinker(GraphNodes& nodes, std::size_t width) : nodes_(nodes), width_(width), walk_(nodes) {}

  // Both functions begin a job, and require that none is in progress.
  // Links a pending node with its nearest nodes, in both directions. It keeps the links that it has.
  void insert(VectorSlot slot);
  // Replaces a node's links to doomed nodes with links to their neighbors. A node that loses most links becomes
  // pending.
  void repair(VectorSlot slot);

  [[nodiscard]] bool is_busy() const { return job_ != Job::kNone; }
  void work(std::size_t& steps);

 private:
  enum class Job : std::uint8_t { kNone, kInsert, kRepair };
  // The choice among the candidates for one list of links.
  enum class Choice : std::uint8_t { kNone, kNeighbors, kShrink, kReplacements };

  void continue_insert(std::size_t& steps);
  void continue_repair(std::size_t& steps);
  void add_link(VectorSlot from, VectorSlot to, std::size_t& steps);
  void begin_choice(Choice choice, VectorSlot base, std::size_t limit);
  void estimate_candidates(std::size_t& steps);
  void judge_candidate(std::size_t& steps);
  void end_choice();
  void keep_reachable();

  GraphNodes& nodes_;
  std::size_t width_;
  GraphWalk walk_;

  Job job_ = Job::kNone;
  VectorSlot slot_ = kNoVectorSlot;
  std::size_t level_ = 0;
  std::size_t extra_starts_ = 0;
  bool has_neighbors_ = false;         // for `level_`
  std::vector<VectorSlot> neighbors_;  // the ones that are not linked with `slot_` yet
  bool links_back_ = false;            // the next link leads from the last of `neighbors_` to `slot_`

  Choice choice_ = Choice::kNone;
  VectorSlot base_ = kNoVectorSlot;
  std::size_t limit_ = 0;
  std::vector<VectorSlot> unestimated_;
  std::vector<Neighbor> candidates_;  // with the nearest last
  std::vector<VectorSlot> chosen_;
  std::vector<VectorSlot> rejected_;  // with the nearest first
};

}  // namespace redraft::search
