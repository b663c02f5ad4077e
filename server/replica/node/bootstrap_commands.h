#pragma once

#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/replica/disk/snapshot_files.h"
#include "server/replica/session.h"

namespace redraft::replica {

class ClusterMember;
class Node;

// Runs CLUSTER BOOTSTRAP, by which redraft-admin gives a waiting group its cluster: an empty one, or one from restored
// data. Only the member that would bootstrap the group by itself, or that the tool has chosen, accepts either, and only
// while it sees that no other member has a cluster (docs/internals/decisions/0028-restore-over-the-network.md).
class BootstrapCommands {
 public:
  BootstrapCommands(Node& node, ClusterMember& member) : node_(node), member_(member) {}

  // `arguments` begin after the command's name. The reply may come later.
  void run(Session& session, std::span<const std::string_view> arguments);
  void step_done(const BulkDone& done);
  // Called when this node has bootstrapped or joined a cluster. Discards any restored data that it has received.
  void cluster_formed();

 private:
  using Step = IncomingDirectory::Step;

  void take_role(bool is_founder, resp::Writer& reply);
  [[nodiscard]] std::string status() const;
  [[nodiscard]] std::string obstacle() const;
  [[nodiscard]] Result<Step> parse_step(std::span<const std::string_view> arguments) const;
  void submit(SessionId session, Step step);

  Node& node_;
  ClusterMember& member_;
  SessionId sender_ = kNoSession;  // the session that began the newest transfer
};

}  // namespace redraft::replica
