#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/replica/group/group.h"
#include "server/search/indexes.h"
#include "server/search/vector/graph_cache.h"

namespace redraft::replica {

// Runs the background work of this node's HNSW graphs in short slices of the event loop, and loads and saves their
// cache files through the snapshot thread. No command, search or probe waits for it.
class GraphBuilder {
 public:
  // Sums over the graphs, for INFO.
  struct Totals {
    std::uint64_t vectors = 0;
    std::uint64_t backlog = 0;
    std::uint64_t busy = 0;
    std::uint64_t insertions = 0;
    std::uint64_t searches = 0;
  };

  // All arguments must outlive this object.
  GraphBuilder(const Settings& settings, Host& host, Group& group, search::Indexes& indexes)
      : settings_(settings), host_(host), group_(group), indexes_(indexes) {}

  // Call it once per event loop iteration. A cache file is loaded only if the node `is_current`, because the vectors
  // that the node has not applied yet would count as deleted.
  void turn(bool is_current);
  [[nodiscard]] bool work_is_left() const { return unchecked_ > 0 || reply_.has_value(); }
  // May be called in the middle of a command.
  void bulk_done(BulkDone done) { reply_ = std::move(done); }
  [[nodiscard]] Totals totals();
  [[nodiscard]] bool has_graphs() const { return !fields_.empty(); }

 private:
  struct Field {
    using Id = std::pair<std::uint64_t, std::size_t>;  // of the index, and the position in its schema

    Id id;
    search::Graph* graph = nullptr;
    std::string title;  // for the server log
    std::string file;
    bool is_loaded = false;  // its file was read, or is missing or unusable
  };
  // The one file that is being read or written.
  struct Transfer {
    std::size_t field = 0;
    std::optional<search::GraphReader> reader;
    std::optional<search::GraphWriter> writer;
    std::string piece;
    std::uint64_t offset = 0;
    bool is_at_end = false;
  };

  void list_fields();
  [[nodiscard]] bool yields_to_clients();
  // Returns false if the field's graph has no work that can run now.
  [[nodiscard]] bool work_on(std::size_t position, bool is_current);
  void continue_loading();
  void end_loading(std::string_view failure);
  void continue_saving();
  void handle_reply(const BulkDone& reply);
  void submit(BulkRequest request);

  const Settings& settings_;
  Host& host_;
  Group& group_;
  search::Indexes& indexes_;
  search::Indexes::Version version_;
  std::vector<Field> fields_;
  std::size_t next_field_ = 0;
  std::size_t unchecked_ = 0;  // how many fields may have work
  bool has_stale_files_ = false;
  std::optional<Transfer> transfer_;
  bool awaits_reply_ = false;
  std::optional<BulkDone> reply_;
  std::uint64_t activity_ = 0;  // the applied index plus the passed ReadIndex rounds, in the previous turn
  std::uint64_t rests_until_us_ = 0;
};

}  // namespace redraft::replica
