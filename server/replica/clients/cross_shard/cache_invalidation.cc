#include "server/replica/clients/cross_shard/cache_invalidation.h"

#include <vector>

namespace redraft::replica {

void invalidate_split_reads(Events& events, Session& session, std::string_view queued, bool caching,
                            std::span<const std::string> own_keys) {
  if (session.tracking == nullptr || session.tracking->broadcast || queued.empty()) return;
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  for (CommandHeader header; reader.next(header, arguments);) {
    const commands::Command* const command = commands::find_command(header.id);
    if (command != nullptr) events.remember_read(session, *command, arguments, caching);
  }
  // `invalidate_foreign_keys` does the same for the other shards.
  for (const std::string& key : own_keys) events.invalidate(key);
}

void invalidate_foreign_keys(Events& events, const Session& session, const CrossShardPlan& plan, ShardId self) {
  if (session.tracking == nullptr) return;
  for (const auto& [shard, share] : plan.shares) {
    if (shard == self) continue;
    for (const std::string& key : share.keys) events.invalidate(key);
  }
}

}  // namespace redraft::replica
