#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "server/search/vector/graph_linker.h"
#include "server/search/vector/graph_tuner.h"

namespace redraft::search {

// The parameters of an HNSW field. Values outside the limits are clamped.
struct GraphOptions {
  static constexpr std::size_t kDegreeMax = 128;
  static constexpr std::size_t kBuildWidthMax = 4096;

  std::size_t degree = 16;        // M
  std::size_t build_width = 200;  // EF_CONSTRUCTION
  std::size_t width = 0;          // EF_RUNTIME, or 0
};

// The HNSW graph of one vector field, with its background work: linking new vectors, reclaiming deleted ones, and
// measuring the effort that queries need. README.md describes them.
class Graph {
 public:
  // `vectors` must be empty, must outlive this object, and may change only through `nodes`.
  Graph(VectorStore& vectors, GraphOptions options);

  [[nodiscard]] GraphNodes& nodes() { return nodes_; }
  [[nodiscard]] const GraphNodes& nodes() const { return nodes_; }
  [[nodiscard]] const GraphOptions& options() const { return options_; }

  // A field with fewer distinct vectors links none of them, and is scanned. That is so until this function is called.
  void set_vectors_min(std::size_t count) { vectors_min_ = count; }
  [[nodiscard]] bool is_large() const { return nodes_.live_count() >= vectors_min_; }
  [[nodiscard]] std::size_t backlog() const { return is_large() ? nodes_.pending_count() : 0; }
  [[nodiscard]] bool work_is_left() const;
  void work(std::size_t steps);

  // Returns the effort for a query, or nothing if a scan is better. `width` is the query's EF_RUNTIME, or 0. About
  // `matches` of the index's `documents` pass its filter. With `insists`, the expected cost does not count.
  [[nodiscard]] std::optional<GraphEffort> plan(std::size_t count, std::size_t width, std::size_t matches,
                                                std::size_t documents, bool insists) const;
  // `plan` returns nothing for a hidden graph.
  void set_hidden(bool hidden) { is_hidden_ = hidden; }
  // Changes when all links are discarded, which invalidates the searches in progress.
  [[nodiscard]] std::uint64_t generation() const { return generation_; }
  void count_search() const { ++searches_; }
  [[nodiscard]] std::uint64_t searches() const { return searches_; }
  [[nodiscard]] std::uint64_t insertions() const { return insertions_; }

  // Returns true if enough has changed since `note_saved` to justify writing the whole graph.
  [[nodiscard]] bool is_worth_saving() const;
  void note_saved() { unsaved_ = 0; }

 private:
  friend class GraphReader;
  friend class GraphWriter;
  // A pass visits all slots. The first four reclaim the deleted nodes.
  enum class Pass : std::uint8_t { kNone, kDoom, kRepair, kUnlink, kFree, kClear };

  [[nodiscard]] bool is_between_jobs() const { return pass_ == Pass::kNone && !tuner_ && !linker_.is_busy(); }
  [[nodiscard]] bool should_reclaim() const;
  [[nodiscard]] bool should_tune() const;
  void begin_job(std::size_t& steps);
  void begin_pass(Pass pass);
  void continue_pass(std::size_t& steps);
  void note_changes(std::size_t count);

  GraphOptions options_;
  GraphNodes nodes_;
  GraphLinker linker_;
  std::optional<GraphTuner> tuner_;
  std::optional<GraphTuning> tuning_;
  std::size_t vectors_min_ = SIZE_MAX;
  bool is_hidden_ = false;
  Pass pass_ = Pass::kNone;
  VectorSlot passed_ = 0;
  VectorSlot next_entry_ = kNoVectorSlot;  // the highest node that Pass::kDoom has spared
  VectorSlot next_pending_ = 0;
  std::size_t untuned_ = 0;  // the nodes that were linked or freed since the last tuning
  std::size_t unsaved_ = 0;  // the same since the last save
  std::uint64_t generation_ = 0;
  std::uint64_t insertions_ = 0;
  mutable std::uint64_t searches_ = 0;
};

}  // namespace redraft::search
