#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "server/store/slot_table.h"

namespace redraft::replica {

// Carries published messages to the nodes of the other shards. A batch of messages goes from the publishing node to its
// leader, from there to the other leaders, and on to their members. The publishing node numbers its
// batches, so each receiving node detects a loss anywhere on that path. A leader that finds a gap first asks the other
// leader to resend its recent batches, because every failover loses some.
class ShardPublisher {
 public:
  using ShardId = store::ShardId;

  // The node's side of the path.
  class Owner {
   public:
    virtual ~Owner() = default;
    // Sends a batch to one member of this shard, or to all other members.
    virtual void send_to_member(std::uint64_t node, std::string_view batch) = 0;
    virtual void send_to_members(std::string_view batch) = 0;
    // Sends a batch from this shard's leader to all other leaders.
    virtual void send_to_other_shards(std::string_view batch) = 0;
    virtual void send_to_shard(ShardId shard, std::string_view batch) = 0;
    virtual void deliver(std::string_view channel, std::string_view text) = 0;
    // Reports that messages from this shard were lost.
    virtual void missed(ShardId shard) = 0;
    // Reports that a node of this shard has restarted. Messages from the moment of its crash may have been lost.
    virtual void publisher_restarted(ShardId shard) = 0;
  };

  // This node's place in the cluster.
  struct Position {
    ShardId shard = store::kNoShard;
    std::uint64_t node = 0;
    std::uint64_t boot = 0;
    std::uint64_t leader = 0;  // 0 if none is known
    std::uint64_t now_us = 0;
  };

  explicit ShardPublisher(Owner& owner) : owner_(owner) {}

  // These three functions only queue their argument, so they may be called while a command runs.
  void publish(std::string_view channel, std::string_view text);
  void receive_from_member(std::string_view batch) { keep(batch, false); }
  void receive_from_shard(std::string_view batch) { keep(batch, true); }

  // Sends and delivers what is queued. Call it in each event loop iteration while the cluster has several shards.
  void turn(const Position& position);
  // Drops all state. Call it instead of `turn` while the cluster has one shard.
  void stop();
  [[nodiscard]] bool work_is_left() const { return !received_.empty(); }

 private:
  struct Received {
    std::string batch;
    bool from_leader = false;      // it came from another shard's leader
    std::uint64_t give_up_us = 0;  // if the batch is held: when the gap before it counts as a loss
  };
  struct Forwarded {
    std::string batch;
    std::uint64_t sent_us = 0;
  };
  struct Source {
    std::uint64_t boot = 0;
    std::uint64_t number = 0;  // of the newest batch that arrived or was reported as lost
  };

  void keep(std::string_view batch, bool from_leader);
  void send_batch(const Position& position);
  void forward(const Position& position, std::string_view batch);
  void receive(const Position& position, const Received& received);
  void resend(const Position& position, ShardId to, std::uint64_t member_for_us);
  void hold(const Position& position, ShardId source, const Received& received);

  Owner& owner_;
  ShardId shard_ = store::kNoShard;  // the shard of which this node has been a member since `listening_since_us_`
  std::uint64_t listening_since_us_ = 0;

  store::Encoder unsent_;      // the channel and text of each message of the next batch
  bool dropped_ = false;       // messages were dropped before those in `unsent_`
  std::uint64_t number_ = 0;   // of the newest batch
  std::uint64_t sent_us_ = 0;  // when that batch was sent
  std::uint64_t announce_at_us_ = 0;

  std::deque<Received> received_;
  std::size_t received_bytes_ = 0;
  // The batches that this leader has recently sent to the other shards.
  std::deque<Forwarded> forwarded_;
  std::size_t forwarded_bytes_ = 0;
  // The batches that follow a gap wait for the resent ones. They are looked at again at `held_until_us_`.
  std::deque<Received> held_;
  std::size_t held_bytes_ = 0;
  std::uint64_t held_until_us_ = 0;
  std::set<ShardId> asked_;  // to resend

  std::map<std::pair<ShardId, std::uint64_t>, Source> sources_;  // by shard and node
};

}  // namespace redraft::replica
