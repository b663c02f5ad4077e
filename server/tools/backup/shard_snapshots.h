#pragma once

#include <cstdint>
#include <vector>

#include "base/result.h"
#include "server/client/client.h"
#include "server/store/slot_set.h"

namespace redraft::tools {

// A connection on which a shard's leader is about to send its snapshot in pieces (sync_reply.h).
struct ShardStream {
  std::uint32_t shard = 0;
  client::Client client;
  store::SlotSet slots = {};  // that the shard serves in the snapshot
};

// Makes the leaders of all shards begin a snapshot at one instant (docs/internals/shard-backups.md), and returns their
// connections in the order of the shards. `server` is any node, and `format` has the options of REPLCONF that choose
// the form of the files. Tries again for some seconds if a leader is missing or changes.
[[nodiscard]] Result<std::vector<ShardStream>> begin_shard_snapshots(const client::Login& login,
                                                                     const client::ServerAddress& server,
                                                                     const client::Request& format);

[[nodiscard]] Error error_of_shard(std::uint32_t shard, const Error& error);
// Returns the error for --allow-stale in a cluster with several shards.
[[nodiscard]] Error stale_needs_single_shard();

}  // namespace redraft::tools
