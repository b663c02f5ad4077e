#pragma once

#include <cstddef>
#include <vector>

#include "server/admin/full_group.h"

namespace redraft::admin {

// The nodes of --nodes, and their division into groups (docs/operate/recovery.md, "Name the nodes").
class NamedNodes {
 public:
  using Sizes = std::vector<std::size_t>;  // the voters of each shard; 0 where that is unknown

  // Without --nodes, takes the node of the common options. Waits up to --timeout for nodes that are starting.
  [[nodiscard]] static Result<NamedNodes> ask(const Arguments& arguments, Console& console);

  [[nodiscard]] bool any_has_data() const;
  // Returns the sizes in the interrupted restore that these nodes take part in. The result is empty if only an unnamed
  // founder can tell. Fails if a node has data that no restore can have brought.
  [[nodiscard]] Result<Sizes> sizes_of_begun_restore() const;

  // Returns a group for each of `sizes`, or as many as the nodes tell if that is empty. Fails if a group is smaller
  // than its size, or than --voters if that is given. Changes no node.
  [[nodiscard]] Result<std::vector<NodeGroup>> groups(const Sizes& sizes, Console& console) const;

 private:
  using Nodes = std::vector<WaitingNode>;

  [[nodiscard]] Result<std::vector<Nodes>> divide(Sizes sizes) const;
  [[nodiscard]] Result<NodeGroup> group_of(Nodes nodes, std::size_t size, Console& console) const;
  [[nodiscard]] Result<WaitingNode> find_initial_founder(WaitingNode named) const;

  std::vector<Nodes> lists_;  // one for each --nodes
  Nodes all_;
  std::size_t voters_ = 0;  // --voters
};

}  // namespace redraft::admin
