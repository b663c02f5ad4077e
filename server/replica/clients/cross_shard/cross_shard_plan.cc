#include "server/replica/clients/cross_shard/cross_shard_plan.h"

#include <algorithm>
#include <utility>

#include "server/commands/scripts.h"
#include "server/commands/shard_access.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

bool queues_migrate(std::string_view queued) {
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  for (CommandHeader header; reader.next(header, arguments);) {
    if (header.id == CommandId::kMigrate) return true;
  }
  return false;
}

void add_foreign_watches(const Session& session, CrossShardPlan& plan) {
  for (const Watched& watched : session.watched) {
    if (watched.shard == store::kNoShard) continue;
    CrossShardPlan::Share& share = plan.shares[watched.shard];
    share.keys.push_back(watched.key);
    const commands::WatchedKey& seen = watched.seen;
    append_command(share.watched,
                   {.number = seen.index, .db = seen.db, .details = {seen.absent ? 1U : 0U, seen.deadline_ms}},
                   std::array<std::string_view, 1>{watched.key});
  }
}

// Any shard can coordinate a command for all shards, so a retry might not find its CLIENT ONCE id.
std::optional<SplitPlan> split_of(const Session& session, const Command& command, CrossShardPlan::Arguments arguments,
                                  const store::Store& store, const std::vector<ShardId>& all) {
  if (!all.empty() && !session.idempotency_key.empty()) return std::nullopt;
  const auto owner_of = [&](std::string_view key) { return owner_of_slot(store.shards(), store::slot_of(key)); };
  // A flush at the main port deletes only this shard's keys. The other shards take part to drop the search indexes.
  const ShardId self = store.shards().self;
  const SplitPlan::Layout layout{owner_of, self, all.empty() || session.proxy.active ? all : std::vector{self}};
  if (command.id != CommandId::kExec) return SplitPlan::of_command(command, arguments, session.db, layout);
  if (session.transaction.local) return std::nullopt;
  return SplitPlan::of_transaction(session.transaction.commands, session.db, store.database_count(), layout);
}

LockScope lock_scope_of(ShardScope reach) {
  if (reach == ShardScope::kOneShard) return LockScope::kKeys;
  return reach == ShardScope::kScripts ? LockScope::kScripts : LockScope::kWholeShard;
}

}  // namespace

ShardScope reach_of_request(const Session& session, const Command& command, CrossShardPlan::Arguments arguments) {
  return command.id == CommandId::kExec ? reach_of_queued(session.transaction.commands) : reach_of(command, arguments);
}

ShardId owner_of_slot(const store::ShardState& shards, std::uint32_t slot) {
  if (shards.slots.serves(slot)) return shards.self;
  const ShardId owner = shards.slots.at(slot).owner;
  return owner == shards.self ? store::kNoShard : owner;
}

std::uint64_t cross_shard_max_bytes(const store::Store& store) {
  return store.setting_number("cross-shard-max-bytes", std::uint64_t{8} << 20);
}

std::string_view CrossShardPlan::restriction(const Session& session, const Command& command, const RequestKeys& keys) {
  if (keys.changes_indexes()) return commands::kNestedIndexChangeError;
  if (keys.uses_all_keys() && !session.proxy.active && command.id == CommandId::kExec) {
    return "CROSSSLOT A transaction with keys on several shards cannot also have a command for all keys";
  }
  const bool migrates = command.id == CommandId::kMigrate ||
                        (command.id == CommandId::kExec && queues_migrate(session.transaction.commands));
  if (migrates) return "CROSSSLOT Keys in request don't hash to the same slot";
  return {};
}

CrossShardPlan CrossShardPlan::of(const Session& session, const Command& command, Arguments arguments,
                                  const RequestKeys& keys, const store::Store& store, std::string own_watched,
                                  bool may_read, const std::vector<ShardId>& all) {
  const store::ShardState& shards = store.shards();
  const bool is_transaction = command.id == CommandId::kExec;

  CrossShardPlan plan;
  plan.shares[shards.self].watched = std::move(own_watched);
  for (const RequestKeys::Key& key : keys.keys()) {
    if (key.watched && !shards.slots.serves(key.slot)) continue;
    plan.shares[owner_of_slot(shards, key.slot)].keys.emplace_back(key.name);
  }
  for (const ShardId shard : all) plan.shares.try_emplace(shard);
  if (!all.empty()) plan.reach = reach_of_request(session, command, arguments);
  if (is_transaction) add_foreign_watches(session, plan);
  for (auto& [shard, share] : plan.shares) {
    std::ranges::sort(share.keys);
    share.keys.erase(std::unique(share.keys.begin(), share.keys.end()), share.keys.end());
  }
  const bool is_script = commands::is_script_call(command);
  plan.needs_memory = is_transaction ? session.transaction.needs_memory
                      : is_script    ? !command.is(commands::kReadonly)
                                     : command.is(commands::kDenyOom);

  if (command.id == CommandId::kWatch) {
    plan.form = Form::kWatch;
  } else if (!all.empty() && !is_transaction && !command.is(commands::kWrite) && !commands::changes_scripts(command)) {
    plan.form = Form::kQuery;
    for (auto& [shard, share] : plan.shares) append_command(share.probes, {.id = command.id}, arguments);
  } else if (may_read && command.is(commands::kReadonly) && !is_script) {
    plan.form = Form::kRead;
  } else {
    plan.split = split_of(session, command, arguments, store, all);
  }
  if (plan.split) plan.form = Form::kSplit;
  return plan;
}

Attempts::Requests CrossShardPlan::requests(const store::Store& store, std::uint32_t db, bool wait) const {
  const bool locks = form == Form::kSplit || form == Form::kGather;
  const ShardStep::Type lock_free = form == Form::kQuery ? ShardStep::Type::kQuery : ShardStep::Type::kRead;
  Attempts::Requests requests;
  for (const auto& [shard, share] : shares) {
    const bool is_own = shard == store.shards().self;
    if (is_own && !locks && form != Form::kQuery) continue;
    requests[shard] = {.type = locks ? ShardStep::Type::kLock : lock_free,
                       .scope = lock_scope_of(reach),
                       .wait = locks && wait,
                       .fetch = !is_own && (form == Form::kRead || form == Form::kGather),
                       .needs_memory = !is_own && needs_memory,
                       .db = db,
                       .max_bytes = cross_shard_max_bytes(store),
                       .keys = share.keys,
                       .watched = share.watched,
                       .probes = share.probes};
  }
  return requests;
}

}  // namespace redraft::replica
