#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "resp/writer.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/local/actions.h"
#include "server/replica/session.h"
#include "server/store/lock_table.h"

namespace redraft::replica {

class CommitProtocol;

// Serves `REPLCONF shards STEP`, with which a tool locks all shards so that their snapshots begin at one instant
// (docs/internals/shard-backups.md). The locks belong to an attempt that never commits. They end when the tool
// disconnects, and at the latest a second after the last shard has granted its lock. A shard also releases
// its lock if it cannot reach this one.
class BackupLocks : private ClientComponent {
 public:
  BackupLocks(const ClientServices& services, const local::Actions& actions, CommitProtocol& protocol);

  void serve(const Session& session, std::string_view step, resp::Writer& reply);
  void release(SessionId session);
  void turn();

  // Returns true if this shard is locked as a whole by the log entry at `index`.
  [[nodiscard]] bool is_locked_at(std::uint64_t index) const;
  // Writes this shard's number, the slots that it serves, and all slots that it knows to be assigned.
  void describe_shard(resp::Writer& reply) const;

 private:
  struct Held {
    store::AttemptId attempt;
    std::uint64_t until_us = 0;  // 0 until all shards are locked
  };

  [[nodiscard]] bool may_sync(const Session& session) const;
  void prepare(resp::Writer& reply);
  [[nodiscard]] std::vector<store::ShardId> shards_to_save() const;
  void list_leaders(const Session& session, resp::Writer& reply) const;
  void lock(SessionId session, resp::Writer& reply);

  const local::Actions& actions_;
  CommitProtocol& protocol_;
  std::map<SessionId, Held> held_;
  std::uint64_t prepared_until_us_ = 0;
};

}  // namespace redraft::replica
