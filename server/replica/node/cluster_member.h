#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "raft/membership.h"
#include "server/replica/clients/client_layer.h"
#include "server/replica/group/group.h"
#include "server/replica/host.h"
#include "server/replica/peers/membership.h"
#include "server/replica/peers/peers.h"
#include "server/replica/settings/settings.h"
#include "server/replica/shards/map/group_change.h"

namespace redraft::replica {

// This node as a member of its cluster. It owns the node's identity, bootstraps or joins a cluster, keeps the peer
// links in line with the Raft configuration, and notices the node's removal. `Membership` makes the configuration
// changes.
class ClusterMember final : public Membership::Node, public GroupChange::Node {
 public:
  // All arguments must outlive this object. The constructor only stores them, so they may be constructed later.
  ClusterMember(const Settings& settings, Host& host, Peers& peers, Membership& membership, Group& group,
                ClientLayer& clients)
      : settings_(settings), host_(host), peers_(peers), membership_(membership), group_(group), clients_(clients) {}

  // The node's identity and the cluster id are all zero while the data directory is loading.
  [[nodiscard]] const Self& self() const { return self_; }
  [[nodiscard]] const ClusterId& cluster() const { return cluster_; }

  // Restores the node's identity and the group from the data directory.
  void restore(Recovered& recovered);
  // Starts Raft if this node has a cluster, and otherwise begins to bootstrap or join one. Call it after `restore`.
  void start(Time now);
  // Called when all initial members have agreed on a new cluster. Its id is written to the data directory.
  void cluster_agreed(const ClusterId& cluster, const raft::Configuration& configuration);
  // Called once the id of this node's cluster is durable. Starts Raft.
  void cluster_id_saved();
  // Bootstraps again if the cluster's first entry was lost before any other member had it. Raft must be running.
  void bootstrap_again_if_lost();
  // Ends the wait that `bootstrap no` causes, and bootstraps an empty cluster. Bootstrap::obstacle must be empty.
  void bootstrap_now(Time now);
  // The following two make a node without a cluster ignore initial-cluster and `join` until it restarts. It then waits
  // as the only initial member, or for CLUSTER MEET from a member.
  void wait_as_founder();
  void wait_for_invitation() { join_under_new_id({}); }
  // Returns the id that this node has if it bootstraps a cluster.
  [[nodiscard]] std::uint64_t founder_id() const;
  // A node that is held neither bootstraps nor joins a cluster, because its data directory is about to be replaced.
  void hold(bool held) { held_ = held; }
  [[nodiscard]] bool is_held() const { return held_; }

  // Updates the peer links after the Raft configuration has changed.
  void follow_configuration();
  // Called when a setting has changed this node's advertised address or hostname.
  void announce();
  // Returns true once after this node was removed from its cluster.
  [[nodiscard]] bool consume_removal() { return std::exchange(removal_due_, false); }
  // Returns the reason why no leader is known, as the end of the sentence "The cluster ...". It may be empty.
  [[nodiscard]] std::string no_leader_reason() const;

  // Membership::Node
  [[nodiscard]] const raft::Raft* raft() const override { return group_.removed() ? nullptr : group_.raft(); }
  [[nodiscard]] raft::ProposalStatus change_members(std::vector<raft::MemberChange> changes) override;
  void answer_change(std::uint64_t session, const std::string& error) override;
  void assigned(const ClusterId& cluster, std::uint64_t node) override;
  void was_removed(const std::string& sentence) override;
  void must_join(const std::string& sentence) override;

  // GroupChange::Node
  void retire() override;
  [[nodiscard]] bool is_retired() const override;
  void enter_group(const GroupChange::Destination& destination) override;
  void group_entered() override { clients_.users().end_provisional(*group_.state().store()); }
  // Returns true between `enter_group` and `cluster_id_saved`.
  [[nodiscard]] bool changes_group() const { return !next_members_.empty(); }

 private:
  void begin_raft();
  void form_cluster(Time now);
  void bootstrap_alone(Time now);
  void join_under_new_id(std::vector<MemberAddress> contacts);
  [[nodiscard]] bool bootstrap_was_interrupted(bool alone) const;
  void link_to_initial_members();
  [[nodiscard]] bool own_host_is_guessed() const;
  [[nodiscard]] MemberAddress own_address() const;

  const Settings& settings_;
  Host& host_;
  Peers& peers_;
  Membership& membership_;
  Group& group_;
  ClientLayer& clients_;

  Self self_;
  raft::Incarnation incarnation_;
  ClusterId cluster_{};
  wal::Identity identity_;
  raft::Configuration forming_;            // the initial configuration, if this node bootstraps the cluster
  std::vector<PeerAddress> next_members_;  // of the group that this node is entering
  bool held_ = false;
  bool removal_due_ = false;  // this node was removed from the cluster, and its clients have yet to be told
};

}  // namespace redraft::replica
