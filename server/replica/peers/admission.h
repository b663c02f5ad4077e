#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "raft/configuration.h"
#include "raft/handshake.h"
#include "server/commands/feature_level.h"
#include "server/replica/host.h"
#include "server/replica/peers/link_table.h"
#include "wal/data_directory.h"

namespace redraft::replica {

// Returns the cluster id as handshakes carry it, or an empty string if the node has no cluster.
[[nodiscard]] std::string cluster_hex(const wal::Identity& identity);

// Decides whether a peer may keep its link. Each reason is a phrase whose subject is the peer, such as "was removed
// from this cluster".
class Admission {
 public:
  struct Rejection {
    Refusal code = Refusal::kOther;
    std::string reason;
  };

  Admission(Host& host, const wal::Identity& identity, LinkTable& table)
      : host_(host), identity_(identity), table_(table) {}

  // `committed` is the newest configuration that is known to be committed.
  void set_configuration(const raft::Configuration& configuration, const raft::Configuration& committed) {
    configuration_ = configuration;
    committed_ = committed;
  }
  [[nodiscard]] const raft::Configuration& configuration() const { return configuration_; }
  void require_level(std::uint8_t level) { required_level_ = level; }
  [[nodiscard]] std::uint8_t required_level() const { return required_level_; }

  // Runs the handshake checks that need no authentication. Returns the reason for refusing, or an empty string.
  [[nodiscard]] std::string check_handshake(const raft::Handshake& peer) const;
  // Checks an authenticated peer against the Raft configuration.
  [[nodiscard]] std::optional<Rejection> check_membership(const raft::Handshake& peer) const;
  // Checks that an authenticated peer's release can apply this group's entries. Returns an empty string if it can.
  [[nodiscard]] std::string check_level(const raft::Handshake& peer) const;
  // Checks that an authenticated peer does not run on a copy of a member's data directory. Returns an empty string if
  // nothing indicates that.
  [[nodiscard]] std::string check_duplicate(const PeerLink& link);

 private:
  // A process that was refused because another process is running as the same member.
  struct Copy {
    std::uint64_t refused_us = 0;  // when the process was first refused
    bool confirmed = false;        // the admitted process sent a frame after the refusal, so both were running
  };

  [[nodiscard]] const PeerLink* duplicate_of(const PeerLink& link) const;

  Host& host_;
  const wal::Identity& identity_;
  LinkTable& table_;
  raft::Configuration configuration_;
  raft::Configuration committed_;
  std::uint8_t required_level_ = commands::kFloorLevel;
  std::map<std::uint64_t, std::map<std::string, Copy>> copies_;  // by node, then by address and boot number
};

}  // namespace redraft::replica
