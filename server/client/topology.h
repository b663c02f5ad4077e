#pragma once

#include <optional>
#include <string>
#include <vector>

#include "resp/reply_reader.h"
#include "server/client/client.h"
#include "server/store/slot_set.h"

namespace redraft::client {

// A shard in the reply to CLUSTER SHARDS, which is where the tools learn who serves a slot.
struct ShardRoute {
  store::SlotSet slots;
  std::optional<ServerAddress> leader;
  std::vector<ServerAddress> addresses;  // of all its nodes
  std::vector<std::string> names;        // as in http::Shard
};

// Reads the reply that the node `asked` has given to CLUSTER SHARDS.
[[nodiscard]] std::vector<ShardRoute> routes_of(const resp::Reply& reply, const Endpoint& asked);

}  // namespace redraft::client
