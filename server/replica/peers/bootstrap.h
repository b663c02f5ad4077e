#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/configuration.h"
#include "server/replica/cluster_id.h"
#include "server/replica/host.h"
#include "server/replica/peers/address_book.h"
#include "server/replica/peers/advertised_address.h"
#include "server/replica/peers/link_errors.h"
#include "server/replica/peers/link_table.h"
#include "wal/data_directory.h"

namespace redraft::replica {

// Builds the first Raft configuration from the handshakes of the members in initial-cluster, and reports what a new
// cluster is waiting for.
//
// The member with the lowest id bootstraps the cluster, once it has completed a handshake with every initial member and
// none of them has a cluster. A wiped node alone therefore cannot create a second cluster (storage-faults row 16,
// pitfall D10). With `bootstrap no` it also waits for the operator, because the group may have lost its data.
class Bootstrap {
 public:
  struct NewCluster {
    ClusterId id;
    raft::Configuration configuration;
  };

  Bootstrap(Host& host, const Settings& settings, const wal::Identity& identity, const LinkTable& table,
            const AdvertisedAddress& own, const AddressBook& addresses, const LinkErrors& errors)
      : host_(host),
        settings_(settings),
        identity_(identity),
        table_(table),
        own_(own),
        addresses_(addresses),
        errors_(errors) {}

  // Returns true while this node has no cluster, is not joining one, and is kept from bootstrapping by `bootstrap no`
  // or by `forbid`.
  [[nodiscard]] bool waits() const;
  // The first sentence says what is wrong, and the rest what to do.
  [[nodiscard]] std::string_view waiting_reason() const;
  // Keeps this node out of any new cluster, unless the reason is empty. The node may still join an existing cluster.
  void forbid(std::string reason) { refusal_ = std::move(reason); }
  [[nodiscard]] bool is_forbidden() const { return !refusal_.empty(); }
  // Overrides `bootstrap no` for this process.
  void permit() { permitted_ = true; }
  // Returns an empty string if this node is the one to bootstrap the cluster, and is connected to all other initial
  // members, none of which has a cluster. Otherwise returns the reason.
  [[nodiscard]] std::string obstacle() const;
  // Names a connected peer that has a cluster, in a sentence. The result is empty if there is none.
  [[nodiscard]] std::string peer_with_cluster() const;
  // Returns a cluster with a new random id if this node can bootstrap one now.
  [[nodiscard]] std::optional<NewCluster> try_create(Time now);
  // Rebuilds the first Raft configuration, if this node bootstrapped the cluster and no member has ever had an entry.
  [[nodiscard]] std::optional<raft::Configuration> lost_configuration() const;
  // Describes the members that the bootstrap waits for. The result is empty if it waits for none.
  [[nodiscard]] std::string missing() const;
  // Logs every five seconds which members the bootstrap is still waiting for.
  void warn_if_waiting(Time now);

 private:
  [[nodiscard]] bool is_permitted() const {
    return !is_forbidden() && (permitted_ || *settings_.find("bootstrap") == "yes");
  }
  [[nodiscard]] std::vector<raft::Member> initial_members(const std::function<bool(const Peer&)>& fits) const;

  Host& host_;
  const Settings& settings_;
  const wal::Identity& identity_;
  const LinkTable& table_;
  const AdvertisedAddress& own_;
  const AddressBook& addresses_;
  const LinkErrors& errors_;
  std::uint64_t warned_us_ = 0;
  bool permitted_ = false;
  std::string refusal_;
};

}  // namespace redraft::replica
