#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "server/replica/shards/link/shard_network.h"
#include "server/replica/state/shards/map_records.h"

namespace redraft::replica {

// One message on a link between shards (docs/internals/shard-map.md).
struct ShardEnvelope {
  enum class Kind : std::uint8_t {
    kMessage = 1,
    kRequest = 2,
    kResponse = 3,
    kProbe = 4,       // asks whether the receiver leads shard `to`
    kLeader = 5,      // answers a probe: the sender leads
    kFollower = 6,    // the sender does not lead; the payload is the leader's address, if it is known
    kWrongShard = 7,  // the sender is not a member of the shard that was addressed
    kExpelled = 8,    // the receiver's shard has been removed from the cluster
    kRelay = 16,      // the payload is an envelope for the leader of shard `to`, which the receiver is to forward
  };

  Kind kind = Kind::kMessage;
  std::uint64_t cluster = 0;       // the sender's ClusterRecord::id
  ShardId from = store::kNoShard;  // kNoShard if the sender's group is not a shard
  ShardId to = store::kNoShard;    // kNoShard addresses the group of the node that was dialled
  std::uint64_t term = 0;          // 0 unless the sender leads
  std::uint32_t level = 0;         // the feature level that all members of the sender's group support
  std::uint8_t channel = 0;
  std::uint64_t call = 0;  // numbers a request; repeated in its response or refusal
  std::string_view payload = {};

  void fields(auto& codec) {
    codec(store::at_most(kind, Kind::kRelay), cluster, store::at_most(from, kShardIdMax),
          store::at_most(to, kShardIdMax), term, level, channel, call, payload);
  }
  // Ignores the bytes after the payload, so that later releases can add fields.
  [[nodiscard]] static std::optional<ShardEnvelope> parse(std::string_view bytes) {
    ShardEnvelope envelope;
    return store::Decoder(bytes)(envelope).ok() ? std::optional(envelope) : std::nullopt;
  }
};

}  // namespace redraft::replica
