#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "server/replica/clients/relay.h"
#include "server/replica/state/replies.h"
#include "server/replica/state/user_changes.h"

namespace redraft::replica {

class Session;

// The part of this node through which users, settings, indexes and published messages reach the cluster's other shards.
class OtherShards {
 public:
  virtual ~OtherShards() = default;

  // Sends changes of users and settings to the home shard, and later passes the encoded reply to `finish`. Returns
  // false, and does nothing, if the cluster has no other shards.
  virtual bool change_catalog(std::span<const UserChange> changes,
                              std::function<void(std::string_view reply)> finish) = 0;
  // Runs an FT.* write on all shards. Holds the session, which has nothing pending, and answers it later.
  virtual void change_indexes(Session& session, std::span<const std::string_view> command) = 0;
  // Reports the reply of an applied command whose first argument is kAdminRequester.
  virtual void admin_entry_applied(const Caller& origin, std::string_view reply) = 0;
  // Reports that this group has applied a change of users or settings.
  virtual void catalog_changed() = 0;

  // Relays a message to the subscribers of the other shards, if there are any. `route` is set if the message comes from
  // a log entry, which every member reports.
  virtual void publish(const Relay::Message& message, std::optional<MessageRoute> route) = 0;
  // Asks the home shard's leader how many of its clients would receive a message, and later passes that to `finish`.
  // Returns false, and does nothing, if that leader cannot be asked now.
  virtual bool count_home_receivers(std::string_view channel, bool sharded,
                                    std::function<void(std::uint64_t count)> finish) = 0;
  // Updates this leader's copy of the home shard's subscriber counts, and later calls `finish`, also if that has
  // failed. Returns false, and does nothing, if the home shard's leader cannot be asked now.
  virtual bool copy_home_subscribers(std::function<void()> finish) = 0;
  // Returns true if this relay frame from another member carries messages between shards, and consumes it.
  virtual bool receive_relayed(std::uint64_t from, std::uint64_t boot, std::string_view frame) = 0;
};

}  // namespace redraft::replica
