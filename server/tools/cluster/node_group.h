#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/tools/cluster/cluster.h"
#include "server/tools/cluster/waiting_node.h"
#include "server/tools/console.h"

// The groups that wait for a cluster (`bootstrap no`), and the steps that bring restored data to one:
//
//   1. NamedNodes::groups (named_nodes.h), and check_is_waiting
//   2. restore offline into a ScratchDirectory (lazy_source.h), with the founder's id as the node's id
//   3. send and install
//   4. wait_until_full and wait_until_healthy (full_group.h), and finish
//
// A command that is run again after an interruption finds in `restore()` how far the earlier run has come.

namespace redraft::tools {

// The nodes of one group. The tool gives the cluster to one of them, the founder, and the others join it.
class NodeGroup {
 public:
  // The members of the founder's initial-cluster, which join it by themselves.
  [[nodiscard]] static NodeGroup of_initial_cluster(const WaitingNode& founder, bool has_cluster);
  // These nodes, whatever their directives say. The first is the founder, and the others must be invited.
  [[nodiscard]] static NodeGroup of_named(std::vector<WaitingNode> nodes);
  // A survivor and the addresses of its former group, which had this many voters.
  [[nodiscard]] static NodeGroup of_survivor(const WaitingNode& survivor, const std::vector<std::string>& addresses,
                                             std::size_t voters);

  [[nodiscard]] WaitingNode& founder() { return nodes_.front(); }
  [[nodiscard]] const WaitingNode& founder() const { return nodes_.front(); }
  [[nodiscard]] bool is_waiting() const;
  [[nodiscard]] std::optional<RestoreRecord> restore() const { return founder().restore(); }
  [[nodiscard]] const std::vector<replica::MemberAddress>& members() const { return members_; }
  [[nodiscard]] std::size_t voters() const { return voters_; }
  // Returns the members' addresses, separated by commas.
  [[nodiscard]] std::string name() const;
  // Returns --timeout, plus time for loading and copying the restored data.
  [[nodiscard]] std::chrono::seconds patience() const;

  // Fails unless all members run, have no data and wait. Gives missing members until --timeout to appear.
  [[nodiscard]] Status check_is_waiting(Console& console);
  // Makes a waiting group an empty cluster.
  [[nodiscard]] Status bootstrap(Console& console);
  // Copies a restored data directory to the founder, which verifies it and keeps waiting.
  [[nodiscard]] Status send(const std::string& directory, RestoreRecord record, Console& console);
  // Makes the founder restart on the files that `restore` describes. This cannot be undone.
  [[nodiscard]] Status install(Console& console);
  [[nodiscard]] Status finish() { return founder().run({"FINISH"}); }

  // Surveys the group that the founder is a member of.
  [[nodiscard]] Result<Cluster> open();
  // Asks the nodes without data to join `group`, which has a leader. A failure shows as a missing member.
  void invite(const Cluster& group);

 private:
  NodeGroup(const WaitingNode& founder, std::vector<replica::MemberAddress> members);

  [[nodiscard]] Status prepare(Console& console);
  [[nodiscard]] Status check_space_of_members(std::uint64_t bytes);

  std::vector<WaitingNode> nodes_;               // the founder is first
  std::vector<replica::MemberAddress> members_;  // in the order of `nodes_`
  std::size_t voters_ = 0;
  bool follows_initial_cluster_ = false;
  bool has_cluster_ = false;  // some member has or is joining one
  std::string sent_;          // the record that `send` has sent
};

// Returns the error for nodes that cannot receive a cluster.
[[nodiscard]] Error does_not_wait(std::string_view nodes, std::string_view reason);

}  // namespace redraft::tools
