#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "server/search/vector/graph.h"

// The contents of a graph's cache file, which README.md specifies. The file names vectors by their fingerprints, so it
// fits any later or earlier state of the field as far as the vectors are the same. While a writer or a reader exists,
// Graph::work must not be called. Vectors may be added and removed.
namespace redraft::search {

class GraphWriter {
 public:
  // `graph` must outlive this object.
  explicit GraphWriter(const Graph& graph) : graph_(graph) {}

  // Appends the next block to `bytes`, which takes some microseconds. Returns false after the last one.
  [[nodiscard]] bool write_block(std::string& bytes);

 private:
  enum class Part : std::uint8_t { kHeader, kNodes, kLinks };

  const Graph& graph_;
  Part part_ = Part::kHeader;
  VectorSlot next_ = 0;
  VectorSlot end_ = 0;
};

// Gives a graph without links those of a cache file. Vectors that the file lacks stay pending, and so do vectors that
// have lost many of their neighbors.
class GraphReader {
 public:
  enum class Outcome : std::uint8_t { kMore, kNeedsBytes, kDone, kUnusable };

  // `graph` must outlive this object.
  explicit GraphReader(Graph& graph) : graph_(graph), nodes_(graph.nodes()) {}

  // Takes the next bytes of the file, in pieces of any size.
  void feed(std::string_view bytes);
  // Reads one block. After kDone the graph can be searched.
  [[nodiscard]] Outcome read_block();
  // Discards the links that were read. Call it if the reader ends without kDone.
  void abandon();

 private:
  enum class Part : std::uint8_t { kHeader, kNodes, kLinks, kCheck };

  [[nodiscard]] bool read_header(std::string_view block);
  [[nodiscard]] bool read_nodes(std::string_view block);
  [[nodiscard]] bool read_links(std::string_view block);
  [[nodiscard]] bool check_some();

  Graph& graph_;
  GraphNodes& nodes_;
  std::string bytes_;
  std::size_t consumed_ = 0;
  Part part_ = Part::kHeader;
  std::optional<GraphTuning> tuning_;
  std::size_t untuned_ = 0;
  std::size_t stored_end_ = 0;    // the writer's slots are below this number
  std::deque<VectorSlot> slots_;  // by the writer's slots; kNoVectorSlot if the vector is gone
  std::size_t stored_count_ = 0;
  std::size_t next_ = 0;  // the writer's slot in Part::kLinks, and this graph's in Part::kCheck
  VectorSlot entry_ = kNoVectorSlot;
};

}  // namespace redraft::search
