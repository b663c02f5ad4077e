#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/slot_table.h"

namespace redraft::replica {

using store::ShardId;

// Says which component of the receiving node a message is for. The numbers are part of the peer protocol.
enum class ShardChannel : std::uint8_t {
  kMap = 1,         // descriptions of shards, and heartbeats
  kMembership = 2,  // shards and nodes that join or leave, and the assignment of slots
  kCatalog = 3,     // cluster-wide users and settings
  kPublish = 4,
  kCommit = 5,   // two-phase commit and cross-shard reads
  kJobs = 6,     // the commands that start, list and cancel slot moves
  kImport = 7,   // the keys of moving slots, and steps of kCommit that must not overtake a large one
  kSearch = 8,   // the scans of search indexes
  kIndexes = 9,  // changes of the definitions of search indexes
};

// How a node reaches the leaders of the cluster's shards, including its own. Messages of any size are accepted. They
// may be lost, delayed, duplicated or reordered, or reach a node that no longer leads. Callbacks run between log
// entries, never from within `send` or `call`, and only once the node has loaded its data.
class ShardNetwork {
 public:
  using Receive = std::function<void(ShardId from, std::string_view message)>;
  // Receives the response to a call, or nothing if its outcome is unknown: it has timed out or lost its link.
  using Finish = std::function<void(std::optional<std::string_view> response)>;
  using Respond = std::function<void(std::string response)>;
  using Serve = std::function<void(std::string_view request, Respond respond)>;

  // Where clients reach a shard's last known leader.
  struct Endpoint {
    std::string host;
    std::string hostname;
    std::uint16_t port = 0;
    std::uint16_t tls_port = 0;
    std::string node_name;   // the 40 digits of CLUSTER NODES
    std::uint64_t term = 0;  // in which it leads; 0 if unknown
  };

  // Which group is which shard of which cluster.
  struct Identity {
    std::string text;         // "shard:cluster:group"; empty if it is not known
    std::uint32_t level = 0;  // the feature level that all of the group's members support
  };

  // Carries the cluster-wide users and settings to a group that joins or is reattached, and to a shard that becomes
  // home.
  struct CatalogTransfer {
    std::function<std::string()> save;  // runs on the sending leader
    // Runs on the receiving leader, possibly more than once. It logs its entries, which the change of membership then
    // follows, or returns false if the bytes are malformed.
    std::function<bool(std::string_view, bool reattaches)> load;
  };

  virtual ~ShardNetwork() = default;

  // Sends a message from this shard's leader to the leader of `to`. Only a node that leads receives messages.
  virtual void send(ShardId to, ShardChannel channel, std::string message) = 0;
  virtual void listen(ShardChannel channel, Receive receive) = 0;
  // Returns true while large messages wait for the link to the present leader of `to`.
  [[nodiscard]] virtual bool is_congested(ShardId to) = 0;

  // Sends a request from any node to the leader of `to`, waiting for a link and a leader if necessary. The request is
  // served at most once. `respond` may be called in a later event loop iteration.
  virtual void call(ShardId to, ShardChannel channel, std::string request, std::uint64_t timeout_us, Finish finish) = 0;
  virtual void serve(ShardChannel channel, Serve serve) = 0;

  virtual void transfer_catalog(CatalogTransfer transfer) = 0;

  // Returns the cluster's shards in ascending order, including this one.
  [[nodiscard]] virtual std::vector<ShardId> shards() const = 0;
  [[nodiscard]] virtual ShardId home() const = 0;
  // Returns true only if the shard is known to have been removed from the cluster.
  [[nodiscard]] virtual bool has_left(ShardId shard) const = 0;
  // Returns true if the leader of another shard answers this node at present, directly or through a relay.
  [[nodiscard]] virtual bool reaches(ShardId shard) const = 0;
  // Returns the feature level that the shard's leader has last reported to this node or in the map, or 0.
  [[nodiscard]] virtual std::uint32_t level_of(ShardId shard) const = 0;
  // Returns the shard of the node with these 40 digits, or kNoShard.
  [[nodiscard]] virtual ShardId shard_of_node(std::string_view node_name) const = 0;
  [[nodiscard]] virtual std::optional<Endpoint> leader_of(ShardId shard) const = 0;
  // kNoShard stands for this node's group. Its cluster is 0 unless it may speak for a shard.
  [[nodiscard]] virtual Identity identity_of(ShardId shard) const = 0;
  // Returns the owners of the slots. Without a leader, that includes moves that this node has only heard of.
  [[nodiscard]] virtual std::map<ShardId, store::SlotSet> slots_by_owner() const = 0;
  // Returns how many slots the running jobs of all shards still have to move, as far as this node knows.
  [[nodiscard]] virtual std::uint32_t slots_moving() const = 0;
  // Returns the shard's ShardState::last_job, as of the state that `slots_moving` counts.
  [[nodiscard]] virtual std::uint64_t last_job_of(ShardId shard) const = 0;
};

}  // namespace redraft::replica
