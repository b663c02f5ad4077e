#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/client_layer.h"
#include "server/replica/clients/cross_shard/other_shards.h"
#include "server/replica/clients/relay.h"
#include "server/replica/node/job_commands.h"
#include "server/replica/node/leader_spread.h"
#include "server/replica/shards/moves/job_service.h"
#include "server/replica/shards/services/catalog_service.h"
#include "server/replica/shards/services/index_changes.h"
#include "server/replica/shards/services/message_forwarder.h"
#include "server/replica/shards/services/remote_scans.h"
#include "server/replica/shards/services/shard_publisher.h"

namespace redraft::replica {

class Node;

// Owns the services that span all shards but involve no keys: the commands that move slots, the catalog of users and
// settings, PUBLISH, searches, and the placement of leaders. It connects them to this node's clients and peers.
class ShardServices final : public OtherShards, private ShardPublisher::Owner {
 public:
  explicit ShardServices(Node& node);

  // Call it in each event loop iteration, after committed entries were applied.
  void turn();
  // Call it once a second while Raft runs.
  void tick();
  [[nodiscard]] std::uint64_t next_step_us() const {
    return publisher_.work_is_left() ? calls_.now_us() : searches_.next_step_us();
  }

  // Returns nullptr unless this group is a member of a sharded cluster.
  [[nodiscard]] local::ShardCommands* job_commands();
  // Sends a client's kSetSetting or kChangeUsers to the home shard, and answers the client later. Returns false, and
  // does nothing, if the cluster has no other shards.
  bool change_catalog_for(Session& session, commands::CommandId id, std::span<const std::string_view> arguments);

  // OtherShards
  bool change_catalog(std::span<const UserChange> changes, std::function<void(std::string_view reply)> finish) override;
  void change_indexes(Session& session, std::span<const std::string_view> command) override;
  void admin_entry_applied(const Caller& origin, std::string_view reply) override { calls_.applied(origin, reply); }
  void catalog_changed() override { catalog_.note_change(); }
  void publish(const Relay::Message& message, std::optional<MessageRoute> route) override;
  bool count_home_receivers(std::string_view channel, bool sharded,
                            std::function<void(std::uint64_t count)> finish) override;
  bool copy_home_subscribers(std::function<void()> finish) override;
  bool receive_relayed(std::uint64_t from, std::uint64_t boot, std::string_view frame) override;

  // Returns true if the cluster has other shards.
  [[nodiscard]] bool several() const;

 private:
  struct CountReceivers;
  struct CopySubscribers;
  struct CountsVersion {
    std::string leader;         // identifies a group and one of its terms
    std::uint64_t version = 0;  // of that leader's CountHistory

    void fields(auto& codec) { codec(leader, version); }
  };

  void count_receivers(const CountReceivers& request, const ShardCalls::Answer& answer);
  void send_subscribers(const CopySubscribers& request, const ShardCalls::Answer& answer);
  void check_settings();
  void relay(std::string_view batch, std::span<const std::uint64_t> nodes);

  // ShardPublisher::Owner
  void send_to_member(std::uint64_t node, std::string_view batch) override { relay(batch, std::span(&node, 1)); }
  void send_to_members(std::string_view batch) override;
  void send_to_other_shards(std::string_view batch) override;
  void send_to_shard(ShardId shard, std::string_view batch) override;
  void deliver(std::string_view channel, std::string_view text) override;
  void missed(ShardId shard) override;
  void publisher_restarted(ShardId shard) override;

  Node& node_;
  ShardCalls& calls_;
  JobService job_service_{calls_};
  JobCommands job_commands_;
  CatalogService catalog_;
  Searches& searches_;
  RemoteScans remote_scans_;
  IndexChanges index_changes_;
  LeaderSpread spread_{node_};
  MessageForwarder forwarder_;
  ShardPublisher publisher_{*this};
  Relay relay_;           // splits the publisher's batches into frames for the members of this shard
  bool starting_ = true;  // entries that were in the log at startup remain to be applied
  bool settings_checked_ = false;
  std::uint64_t led_term_ = 0;         // the latest term in which this node was the leader
  std::uint64_t ask_home_at_us_ = 0;   // the end of the pause after the home shard has not counted its receivers
  std::uint64_t copy_home_at_us_ = 0;  // the same for `copy_home_subscribers`
  CountsVersion home_counts_;          // of this node's copy of the home shard's subscriber counts
};

}  // namespace redraft::replica
