#pragma once

#include <cstdint>

#include "server/replica/local/client_counts.h"
#include "server/replica/local/node_view.h"
#include "server/replica/local/shards.h"

namespace redraft::replica {

class Node;

// Queries the node's components for the data that node-local commands such as INFO show.
class NodeViews {
 public:
  // `node` must outlive this object.
  explicit NodeViews(Node& node) : node_(node) {}

  // These implement the functions of the same name in `local::Actions`.
  [[nodiscard]] local::NodeView view() const;
  void add_usage(local::NodeView& view);

  [[nodiscard]] local::ClusterLayout layout(const local::NodeView& view) const;

 private:
  void view_raft(local::NodeView& view) const;
  void view_data(local::NodeView& view) const;
  void view_conditions(local::NodeView& view) const;
  [[nodiscard]] local::ClientCounts count_clients();

  Node& node_;
  local::ClientCounts counted_;
  std::uint64_t counted_us_ = 0;
  std::uint64_t next_sample_us_ = 0;
  std::uint64_t index_memory_max_ = UINT64_MAX;  // at the last sample
};

}  // namespace redraft::replica
