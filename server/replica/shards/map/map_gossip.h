#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/replica/shards/link/shard_network.h"
#include "server/replica/shards/map/shard_reports.h"
#include "server/replica/shards/shard_map.h"

namespace redraft::replica {

// Spreads the map. A leader sends its shard's description to all other leaders when it changes, and logs the
// descriptions that it receives. Heartbeats carry digests, by which a leader finds what it has missed. A node that has
// no leader asks other shards itself, so that its redirects stay current.
class MapGossip {
 public:
  MapGossip(ShardMap& map, ShardReports& reports, ShardNetwork& network, Group& group, const Time& now);

  // Call it after entries were applied. Requires that the map is attached.
  void turn();
  // Keeps what is new in `update`, and logs it if this node leads.
  void learn(const MapUpdate& update);
  // Returns when another shard has last answered a pull.
  [[nodiscard]] std::uint64_t answered_us() const { return answered_us_; }

 private:
  void lead();
  void broadcast(const std::string& message);
  void log_news();
  void receive_heartbeat(ShardId from, store::Decoder& message);
  void pull(ShardId from);
  [[nodiscard]] std::string newer_than(std::string_view versions);
  [[nodiscard]] std::uint64_t cluster_digest() const;
  [[nodiscard]] std::uint64_t versions_digest();

  ShardMap& map_;
  ShardReports& reports_;
  ShardNetwork& network_;
  Group& group_;
  const Time& now_;

  ShardDescription::Version published_;
  ClusterRecord published_cluster_;
  std::uint64_t seen_changes_ = 0;
  std::uint64_t heartbeat_us_ = 0;  // when the next heartbeat is due
  std::uint64_t heard_us_ = 0;      // when the last heartbeat arrived
  std::uint64_t pull_us_ = 0;       // the earliest time for the next pull that is not urgent
  std::uint64_t answered_us_ = 0;
  ShardId pulled_ = store::kNoShard;
};

}  // namespace redraft::replica
