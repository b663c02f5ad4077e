#include "server/replica/node/cluster_member.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "server/replica/peers/founding.h"

namespace redraft::replica {
namespace {

// The highest term that an interrupted bootstrap can leave on disk: bootstrapping creates term 1, and a single node
// wins term 2 at once.
constexpr raft::Term kBootstrapTermMax{2};

}  // namespace

void ClusterMember::restore(Recovered& recovered) {
  self_.node = recovered.identity.node_id;
  self_.boot = recovered.identity.boot;
  cluster_ = recovered.identity.cluster_id;
  incarnation_ = raft::Incarnation{recovered.identity.incarnation};
  group_.restore(recovered);
  for (const std::string& warning : recovered.warnings) host_.log(LogLevel::kWarning, warning);
  if (recovered.repair == Repair::kVote) {
    host_.log(LogLevel::kWarning,
              "This node has lost the record of its Raft vote, so it replicates but can never vote again under this "
              "node id. Remove it from the cluster (CLUSTER FORGET), empty its data directory and join it again.");
  } else if (group_.replicated_log().restored().is_copy) {
    host_.log(LogLevel::kWarning,
              fmt::format("The data directory {} is a copy, and may lack writes that this node has acknowledged. The "
                          "node does not count toward quorum until a leader has repaired it. If the other nodes cannot "
                          "elect one, start all voters.",
                          settings_.values().dir));
  } else if (!group_.replicated_log().restored().may_vote) {
    host_.log(LogLevel::kWarning,
              "This node may have lost entries it had acknowledged: it does not vote or count toward quorum until the "
              "leader has replicated them to it again.");
  }
  if (bootstrap_was_interrupted(recovered.identity.founded_alone)) {
    cluster_ = {};
    recovered.identity.cluster_id = {};
  }
  if (cluster_ == ClusterId{}) peers_.bootstrap().forbid(std::move(recovered.bootstrap_refusal));
  peers_.set_own_address(own_address(), own_host_is_guessed());
  peers_.set_identity(recovered.identity);
  identity_ = recovered.identity;
}

void ClusterMember::start(Time now) {
  if (cluster_ != ClusterId{}) {
    begin_raft();
  } else {
    form_cluster(now);
  }
}

void ClusterMember::begin_raft() {
  group_.start(identity_);
  follow_configuration();
  if (group_.disk_full()) group_.feed(raft::DiskRoom{true});
  // A single voter need not wait for an election timeout, because no other node can become the leader.
  if (group_.raft()->configuration().members().size() == 1) group_.feed(raft::Campaign{});
}

void ClusterMember::cluster_id_saved() {
  identity_.cluster_id = cluster_;
  identity_.node_id = self_.node;
  peers_.set_identity(identity_);
  membership_.joined();
  begin_raft();
  if (changes_group()) {
    peers_.set_members(std::exchange(next_members_, {}));
  } else if (!forming_.empty()) {
    group_.mark_bootstrapping();
    group_.feed(raft::Bootstrap{std::exchange(forming_, {})});
  } else {
    clients_.users().join_cluster();
  }
}

// Returns true if this node stopped during a bootstrap, after the cluster id was durable but before the first entry
// was. The node can then safely bootstrap again: it has voted for no other node, and no other node knows the cluster,
// because a configuration is sent to the members only once it is on disk.
bool ClusterMember::bootstrap_was_interrupted(bool alone) const {
  const std::vector<InitialMember>& members = settings_.values().initial_cluster;
  const bool bootstraps =
      alone || std::ranges::all_of(members, [&](const InitialMember& member) { return member.node >= self_.node; });
  const raft::Restored& found = group_.replicated_log().restored();
  const raft::NodeId voted_for = found.hard_state.voted_for;
  const bool empty = found.may_vote && found.entries.empty() && found.snapshot.index.value == 0 &&
                     found.hard_state.term <= kBootstrapTermMax &&
                     (voted_for.value == 0 || voted_for.value == self_.node);
  if (cluster_ == ClusterId{} || !bootstraps || !empty) return false;
  if (members.empty() && !alone) {
    // This is either a single node, or a member of a larger cluster that was restarted without --initial-cluster. Only
    // the operator knows which.
    host_.log(LogLevel::kWarning,
              "The bootstrap of this data directory was interrupted before the first log entry was written, so it "
              "holds no data. Remove the directory and start again, or start with --initial-cluster.");
  }
  return alone || !members.empty();
}

void ClusterMember::bootstrap_again_if_lost() {
  if (group_.raft()->last_index().value != 0 || group_.removed()) return;
  std::optional<raft::Configuration> configuration = peers_.lost_configuration();
  if (!configuration) return;
  host_.log(LogLevel::kWarning,
            "No member has the cluster's first log entry, and no data was written: bootstrapping the cluster again");
  group_.mark_bootstrapping();
  group_.feed(raft::Bootstrap{std::move(*configuration)});
}

// Bootstraps or joins a cluster. A single node bootstraps at once, while a cluster of several nodes waits until each
// initial member has connected once. A node that was started with `join` asks an existing cluster to add it.
void ClusterMember::form_cluster(Time now) {
  if (self_.node == 0 || !settings_.values().join.empty()) {
    // A directory that was meant to bootstrap a cluster, and is now told to join one, gives up its node id.
    if (self_.node != 0) {
      self_.node = 0;
      identity_.node_id = 0;
      peers_.set_identity(identity_);
    }
    std::vector<MemberAddress> contacts;
    if (const auto contact = parse_join(settings_.values().join)) {
      contacts.push_back({contact->host, contact->port, contact->peer_port});
    }
    if (peers_.bootstrap().is_forbidden()) {
      host_.log(LogLevel::kWarning,
                "The data directory has a Redis's files, which this node does not load: it gets its data from the "
                "cluster that it joins. redraft-admin import can load the files into that cluster");
    }
    membership_.join(std::move(contacts));
    return;
  }
  link_to_initial_members();
  const Bootstrap& bootstrap = peers_.bootstrap();
  if (bootstrap.waits()) return host_.log(LogLevel::kWarning, std::string(bootstrap.waiting_reason()));
  if (settings_.values().initial_cluster.size() <= 1) bootstrap_alone(now);
}

void ClusterMember::bootstrap_now(Time now) {
  host_.log(LogLevel::kWarning, "Bootstrapping a new, empty cluster, as CLUSTER BOOTSTRAP EMPTY has asked");
  peers_.bootstrap().permit();
  if (settings_.values().initial_cluster.size() <= 1) return bootstrap_alone(now);
  if (const auto cluster = peers_.bootstrap().try_create(now)) cluster_agreed(cluster->id, cluster->configuration);
}

std::uint64_t ClusterMember::founder_id() const {
  const std::uint64_t configured = settings_.values().node_id;
  return configured != 0 ? configured : std::max<std::uint64_t>(self_.node, 1);
}

void ClusterMember::wait_as_founder() {
  membership_.joined();
  identity_.node_id = self_.node = founder_id();
  peers_.set_members({});
  peers_.set_identity(identity_);
}

void ClusterMember::bootstrap_alone(Time now) {
  const ClusterId cluster = new_group_id(host_, now.wall_ms, own_address().peer_port);
  raft::Member self;
  self.id = raft::NodeId{self_.node};
  self.incarnation = incarnation_;
  self.address = to_text(own_address());
  self.hostname = settings_.values().announce_hostname;
  self.voter = true;
  cluster_agreed(cluster, raft::Configuration(to_hex(cluster), {self}));
}

void ClusterMember::cluster_agreed(const ClusterId& cluster, const raft::Configuration& configuration) {
  if (cluster_ != ClusterId{} || held_) return;
  cluster_ = cluster;
  forming_ = configuration;
  DiskRequest request;
  request.bootstrap = cluster;
  request.bootstraps_alone = configuration.members().size() == 1;
  // The directory of a node that was started with `join` has no node id yet.
  if (!settings_.values().join.empty()) request.assigned_node = self_.node;
  host_.submit(std::move(request));
}

// Returns true if no setting gives the host at which other nodes reach this one.
bool ClusterMember::own_host_is_guessed() const {
  const Values& values = settings_.values();
  const bool listed =
      std::ranges::find(values.initial_cluster, values.node_id, &InitialMember::node) != values.initial_cluster.end();
  return values.announce_ip.empty() && !listed && bound_host(values).empty();
}

MemberAddress ClusterMember::own_address() const {
  const Values& values = settings_.values();
  MemberAddress own;
  for (const InitialMember& member : values.initial_cluster) {
    if (member.node == values.node_id) own = {member.host, member.port, member.peer_port};
  }
  if (own.host.empty()) {
    own.host = own_host_is_guessed() ? "127.0.0.1" : bound_host(values);
    own.port = values.main_port();
    own.peer_port = values.peer_port != 0 ? values.peer_port : static_cast<std::uint16_t>(own.port + kPeerPortOffset);
    // Prefer the host recorded in the Raft configuration to a guessed one, so that a restart with fewer settings does
    // not change this node's address.
    const raft::Member* recorded =
        group_.raft() == nullptr ? nullptr : group_.raft()->configuration().find(raft::NodeId{self_.node});
    const auto known = recorded == nullptr ? std::nullopt : parse_member_address(recorded->address);
    if (known && own_host_is_guessed()) own.host = known->host;
  }
  if (!values.announce_ip.empty()) own.host = values.announce_ip;
  if (values.announce_port != 0) own.port = values.announce_port;
  if (values.announce_bus_port != 0) own.peer_port = values.announce_bus_port;
  return own;
}

void ClusterMember::announce() {
  peers_.set_own_address(own_address(), own_host_is_guessed());
  peers_.announce();
}

std::string ClusterMember::no_leader_reason() const {
  if (group_.halted()) return "is down at this node: " + group_.poison().explain();
  if (peers_.bootstrap().waits()) return "is down. " + std::string(peers_.bootstrap().waiting_reason());
  if (const std::string missing = peers_.missing(); !missing.empty()) return "waits for " + missing;
  const std::string why = membership_.last_error();
  return why.empty() ? why : "is down: " + why;
}

void ClusterMember::link_to_initial_members() {
  std::vector<PeerAddress> members;
  for (const InitialMember& member : settings_.values().initial_cluster) {
    if (member.node == settings_.values().node_id) continue;
    members.push_back({member.node, member.host, member.peer_port});
  }
  peers_.set_members(members);
}

// Connects to every member of the newest configuration and of the newest committed one, because a leaving member is
// needed until its removal is committed. A node that has no configuration on disk yet relies on its settings and on
// members that connect to it (AddressBook::adopt), so that it can answer the leader that sends it the first entry.
void ClusterMember::follow_configuration() {
  const raft::Configuration& configuration = group_.raft()->configuration();
  if (configuration.empty()) {
    link_to_initial_members();
    return;
  }
  peers_.set_own_address(own_address(), own_host_is_guessed());
  group_.snapshots().follow(configuration, raft::NodeId{self_.node});
  // Peers are told the configuration once it is durable here. Until then this function is called again.
  group_.raft_changes().configuration = group_.raft()->durable_index() < group_.raft()->configuration_index();
  if (!group_.raft_changes().configuration)
    peers_.set_configuration(configuration, group_.raft()->committed_configuration());
  std::vector<PeerAddress> members;
  for (const raft::Configuration* one : {&configuration, &group_.raft()->committed_configuration()}) {
    for (const raft::Member& member : one->members()) {
      const std::optional<MemberAddress> address = parse_member_address(member.address);
      const bool listed = std::ranges::find(members, member.id.value, &PeerAddress::node) != members.end();
      if (address && !listed) members.push_back({member.id.value, address->host, address->peer_port});
    }
  }
  peers_.set_members(members);
  // Keep the links to peers that are connected but not in this configuration. A node that catches up passes through old
  // configurations and must not lose its link to the leader, and the first configuration of a restored cluster has no
  // addresses at all.
  if (!group_.removed()) peers_.adopt_connected_peers();
}

// ---- Membership::Node

raft::ProposalStatus ClusterMember::change_members(std::vector<raft::MemberChange> changes) {
  group_.feed(raft::ChangeMembers{std::move(changes)});
  ensure(group_.replicated_log().output().proposal.has_value(), "a proposal is answered in its own step");
  return group_.replicated_log().output().proposal->status;
}

void ClusterMember::answer_change(std::uint64_t session_id, const std::string& error) {
  clients_.answer_later(session_id, [&](resp::Writer& reply) { error.empty() ? reply.ok() : reply.error(error); });
}

// The cluster has assigned a node id to this directory. The id must be durable before the node uses it.
void ClusterMember::assigned(const ClusterId& cluster, std::uint64_t node) {
  if (cluster_ != ClusterId{}) return;
  cluster_ = cluster;
  self_.node = node;
  DiskRequest request;
  request.bootstrap = cluster;
  request.assigned_node = node;
  host_.submit(std::move(request));
}

// Called when the cluster named by --initial-cluster exists but does not accept this data directory under its node id,
// because the directory was emptied or the member was removed. The node gives up the id (storage-faults row 16, pitfall
// D10) and joins under a new one.
void ClusterMember::must_join(const std::string& sentence) {
  if (cluster_ != ClusterId{} || self_.node == 0 || group_.bootstrapping() || held_) return;
  host_.log(LogLevel::kWarning,
            fmt::format("A member rejected node id {}: {}. This node joins as a new member.", self_.node, sentence));
  std::vector<MemberAddress> contacts;
  for (const InitialMember& member : settings_.values().initial_cluster) {
    if (member.node != settings_.values().node_id) contacts.push_back({member.host, member.port, member.peer_port});
  }
  join_under_new_id(std::move(contacts));
}

void ClusterMember::join_under_new_id(std::vector<MemberAddress> contacts) {
  membership_.joined();  // forgets the earlier contacts
  if (self_.node != 0) identity_.claimed_node = std::exchange(self_.node, 0);
  identity_.node_id = 0;
  peers_.set_members({});
  peers_.set_identity(identity_);
  membership_.join(std::move(contacts));
}

// Called when this node learns that it was removed from the cluster. From then on it answers requests only by reporting
// the removal (pitfall D4). Its data directory is kept for the operator to inspect.
void ClusterMember::was_removed(const std::string& sentence) {
  if (group_.removed()) return;
  retire();
  host_.log(LogLevel::kWarning,
            fmt::format("This node was removed from its cluster: {}. It no longer serves requests. To add the machine "
                        "again, stop the node, empty its data directory and start it with --join.",
                        sentence));
}

// ---- GroupChange::Node

void ClusterMember::retire() {
  if (group_.removed()) return;
  group_.leave();
  removal_due_ = true;
  group_.raft_changes().role = true;
}

bool ClusterMember::is_retired() const {
  return !removal_due_ && group_.settled() && !group_.snapshots().busy() && !clients_.config_sync().awaits_leader();
}

void ClusterMember::enter_group(const GroupChange::Destination& destination) {
  // The node-id directive keeps naming the id that the directory had first.
  if (identity_.claimed_node == 0) identity_.claimed_node = identity_.node_id;
  identity_.cluster_id = cluster_ = destination.group;
  identity_.node_id = self_.node = destination.node;
  incarnation_ = destination.incarnation;
  identity_.incarnation = incarnation_.value;
  identity_.founded_alone = false;
  next_members_ = destination.members;
  clients_.users().keep(clients_.users().present());  // until the other group's state has arrived
  group_.start_over(identity_);
  peers_.leave_group();
  DiskRequest request;
  request.change_group = identity_;
  host_.submit(std::move(request));
}

}  // namespace redraft::replica
