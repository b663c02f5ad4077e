#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/client/client.h"
#include "server/http/members.h"

namespace redraft::tools {

// A member, as the cluster describes it and as it describes itself.
struct Node {
  http::Member member;           // from Cluster::view
  client::Endpoint endpoint;     // where the node was asked
  http::Info info;               // empty if the node did not answer
  std::string error;             // why it did not answer
  bool is_loading = false;       // it did not answer because it loads its data
  bool is_behind_proxy = false;  // its address leads to the leader, because of `redirect-mode proxy`

  [[nodiscard]] bool answered() const { return !info.empty(); }
  // Returns whether the node takes part in the cluster and is not drained, as far as the leader and this program can
  // tell.
  [[nodiscard]] bool is_healthy() const;
  [[nodiscard]] bool is_drained() const;
  // Returns the release, or an empty string if it is unknown.
  [[nodiscard]] std::string version() const;
  [[nodiscard]] std::string commit() const;
  // Returns the highest feature level that the node supports, or 0 if that is unknown.
  [[nodiscard]] int level() const;
  [[nodiscard]] std::string name() const { return "node " + member.id; }
};

// A running cluster, or one shard of it, found through any of its nodes.
class Cluster {
 public:
  // Connects to a node, and runs `survey`.
  [[nodiscard]] static Result<Cluster> open(const client::Endpoint& first);

  // Queries all members, in parallel. Invalidates the references to nodes. Fails only if no known node answers.
  [[nodiscard]] Status survey();

  [[nodiscard]] const std::vector<Node>& nodes() const { return nodes_; }
  // Returns the INFO of the leader, or of another node if the leader did not answer.
  [[nodiscard]] const http::Info& view() const { return view_; }
  // Returns the node from which `view` comes.
  [[nodiscard]] const client::Endpoint& endpoint() const { return endpoint_; }
  // Returns the groups of the cluster according to `view`.
  [[nodiscard]] std::shared_ptr<const client::ClusterIdentity> identity() const;
  [[nodiscard]] bool first_is_removed() const { return first_is_removed_; }
  // Returns whether this group was a shard, but is detached or fenced or has left. It does not speak for the others.
  [[nodiscard]] bool is_outside() const;
  // Returns null if no leader is known.
  [[nodiscard]] const Node* leader() const;
  [[nodiscard]] std::size_t voters_up() const;
  // Finds a member by its id or its address.
  [[nodiscard]] Result<const Node*> find(std::string_view name) const;
  // Returns the number of committed entries that the node has not applied.
  [[nodiscard]] double lag_of(const Node& node) const;

  // Sends a request to the node of `endpoint`. After a lost connection or a leader change, sends it again until the
  // timeout, so running it twice must do no harm. May call `survey`.
  [[nodiscard]] Result<resp::Reply> call(const client::Request& request);
  // Returns the leader's current INFO, or another node's while no leader answers. May call `survey`. A single section
  // comes from the node of `endpoint`, whether it leads or not.
  [[nodiscard]] Result<http::Info> info(const std::string& section = {});
  // Polls `info` until the condition holds. `what` completes the error "Timed out waiting until".
  [[nodiscard]] Status wait_until(std::string_view what, const std::function<bool(const http::Info&)>& condition,
                                  const std::string& section = {});

 private:
  explicit Cluster(const client::Endpoint& first) : first_(first), endpoint_(first) {}

  [[nodiscard]] Status ask_any_node();
  void ask_members();

  client::Endpoint first_;  // from the command line
  bool first_is_removed_ = false;
  client::Endpoint endpoint_;
  http::Info view_;
  std::vector<Node> nodes_;
  std::optional<client::Client> client_;  // connected to `endpoint_`
};

}  // namespace redraft::tools
