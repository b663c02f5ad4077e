#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "server/replica/clients/client_layer.h"
#include "server/replica/disk/storage.h"
#include "server/replica/group/group.h"
#include "server/replica/metrics/timings.h"
#include "server/replica/node/bootstrap_commands.h"
#include "server/replica/node/cluster_member.h"
#include "server/replica/node/degraded_leader.h"
#include "server/replica/node/health_check.h"
#include "server/replica/node/leader_priority.h"
#include "server/replica/node/maintenance.h"
#include "server/replica/node/node_actions.h"
#include "server/replica/node/shard_services.h"
#include "server/replica/node/skip_requests.h"
#include "server/replica/peers/membership.h"
#include "server/replica/peers/peers.h"
#include "server/replica/replica.h"
#include "server/replica/settings/settings.h"
#include "server/replica/shards/commit/commit_protocol.h"
#include "server/replica/shards/map/control_plane.h"
#include "server/replica/statistics.h"

namespace redraft::replica {

// The implementation of a Replica. It holds what exists once per process: the node's identity, its links to the other
// nodes, its settings and its shutdown state. It owns the group and the clients and drives them in each event loop
// iteration. It runs no commands itself.
class Node final : public Peers::Listener {
 public:
  Node(Settings& settings, Host& host, std::uint64_t seed, Time now);

  void start(std::unique_ptr<Recovered> recovered);
  void observe(Time now) { now_ = now; }
  void advance(Time now);
  void end_turn();
  void disk_done(DiskDone done);
  void terminate(int exit_status);
  [[nodiscard]] bool save_before_exit();
  // Handles SHUTDOWN. With `now`, the node does not wait for another node to become the leader. The session gets a
  // reply only if the shutdown is aborted.
  void shut_down(Session& session, bool now);
  // Handles SHUTDOWN ABORT. Returns false if no shutdown is in progress or it is too late to abort.
  [[nodiscard]] bool abort_shutdown();
  void loading_progress(std::uint64_t bytes_read, std::uint64_t bytes_total) { loading_ = {bytes_read, bytes_total}; }

  struct Loading {
    std::uint64_t bytes_read = 0;
    std::uint64_t bytes_total = 0;
  };
  [[nodiscard]] const Loading& loading() const { return loading_; }
  [[nodiscard]] Phase phase() const { return phase_; }
  [[nodiscard]] const Time& now() const { return now_; }
  [[nodiscard]] const Time& started() const { return started_; }
  [[nodiscard]] const Self& self() const { return member_.self(); }
  [[nodiscard]] const ClusterId& cluster() const { return member_.cluster(); }

  [[nodiscard]] Host& host() { return host_; }
  [[nodiscard]] Settings& settings() { return settings_; }
  [[nodiscard]] Statistics& statistics() { return statistics_; }
  [[nodiscard]] Timings& timings() { return timings_; }
  [[nodiscard]] Peers& peers() { return peers_; }
  [[nodiscard]] Membership& membership() { return membership_; }
  [[nodiscard]] Group& group() { return group_; }
  [[nodiscard]] ControlPlane& control_plane() { return control_plane_; }
  [[nodiscard]] ShardNetwork& shard_network() { return control_plane_.network(); }
  [[nodiscard]] CommitProtocol& commit_protocol() { return commit_protocol_; }
  [[nodiscard]] ClientLayer& clients() { return clients_; }
  [[nodiscard]] ShardServices& shard_services() { return shard_services_; }
  [[nodiscard]] SkipRequests& skip_requests() { return skip_requests_; }
  [[nodiscard]] BootstrapCommands& bootstrap_commands() { return bootstrap_commands_; }
  [[nodiscard]] const HealthCheck& health() const { return health_; }
  [[nodiscard]] bool avoids_leading() const { return degraded_leader_.avoids_leading(); }

  // Called when a setting has changed this node's advertised address or hostname.
  void announce() { member_.announce(); }
  // Called when a setting of the replication link (REPLICAOF) has changed, so that the host reconnects.
  void reconnect_source() { source_.clear(); }

  // Peers::Listener
  void peer_message(raft::Envelope envelope) override;
  void peer_ready(std::uint64_t node) override;
  void peer_lost(std::uint64_t node) override;
  void peer_refused(std::uint64_t node) override;
  void peer_status(std::uint64_t node, const PeerStatus& status) override;
  void transfer_asked(std::uint64_t to_node) override;
  void drain_asked(bool drained) override;
  void settings_forwarded(SharedBytes command) override;
  void audit_reported(std::uint64_t node, std::uint64_t index, std::string digest) override {
    group_.audit_reported(node, index, std::move(digest));
  }
  void halt_reported(std::uint64_t node, std::string_view report) override {
    group_.poison().report_from(node, report);
  }
  void poison_reads_reported(std::uint64_t node, std::string_view reads) override {
    group_.poison().reads_from(node, reads);
  }
  void cluster_agreed(const ClusterId& cluster, const raft::Configuration& configuration) override {
    member_.cluster_agreed(cluster, configuration);
  }
  void bulk_frame(std::uint64_t from, SharedBytes frame) override { group_.bulk_frame(from, frame); }
  void relay_ready(std::uint64_t node) override { clients_.events().relay_ready(node); }
  void relay_frame(std::uint64_t from, std::uint64_t boot, SharedBytes frame) override {
    clients_.events().relay_frame(from, boot, std::move(frame));
  }

 private:
  static constexpr std::uint64_t kStopBound_us = 1'000'000;  // the longest wait at shutdown if no node can take over

  void apply_committed();
  void settle_role();
  void follow_source();
  void follow_leader_priority();
  void sample_statistics();
  void ask_to_wake();
  void transfer_leadership();
  void steer_proxy();
  void continue_shutdown();
  [[nodiscard]] bool has_handed_over();
  void stop_host(int exit_status);
  void shut_down_diverged();

  Settings& settings_;
  Host& host_;
  Time now_;
  Time started_;
  Phase phase_ = Phase::kLoading;
  Loading loading_;
  Statistics statistics_;
  Timings timings_;

  NodeActions actions_{*this};
  ClusterMember member_;
  Peers peers_;
  Membership membership_;
  Group group_;
  ControlPlane control_plane_{settings_,         host_,          peers_, membership_, group_, member_,
                              member_.cluster(), member_.self(), now_};
  CommitProtocol commit_protocol_{settings_, host_, group_, control_plane_.network(), now_};
  ClientLayer clients_;
  LeaderPriority leader_priority_;
  HealthCheck health_{*this};
  DegradedLeader degraded_leader_{*this};
  Maintenance maintenance_{*this, actions_};
  SkipRequests skip_requests_{group_.poison(), clients_};
  ShardServices shard_services_{*this};
  BootstrapCommands bootstrap_commands_{*this, member_};

  std::string source_;     // the source of REPLICAOF that the host was told to connect to
  bool diverged_ = false;  // the state has diverged, and the clients were closed
  std::uint64_t last_status_us_ = 0;
  std::uint64_t last_sample_us_ = 0;
  std::uint64_t stopping_since_us_ = 0;
  std::uint64_t redirects_until_us_ = 0;  // a former leader closes no client of its main port before this time
  // Set when the node begins to close its clients. The shutdown can then no longer be aborted.
  std::uint64_t exit_by_us_ = 0;
  int exit_status_ = 0;
  std::uint32_t exit_saves_ = 0;              // the saves that the shutdown still waits for
  bool stopped_ = false;                      // the host was told to stop
  std::vector<std::uint64_t> shutting_down_;  // the sessions that sent SHUTDOWN
};

}  // namespace redraft::replica
