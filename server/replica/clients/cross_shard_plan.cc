#include "server/replica/clients/cross_shard_plan.h"

#include <algorithm>
#include <utility>

#include "server/commands/scripts.h"
#include "server/commands/streams.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

bool would_block(const Command& command, std::span<const std::string_view> arguments) {
  if (command.id == CommandId::kXread || command.id == CommandId::kXreadgroup) return commands::xread_blocks(arguments);
  return command.is(commands::kBlocking);
}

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

}  // namespace

std::uint64_t cross_shard_max_bytes(const store::Store& store) {
  return store.setting_number("cross-shard-max-bytes", std::uint64_t{8} << 20);
}

std::string_view CrossShardPlan::restriction(const Session& session, const Command& command, Arguments arguments,
                                             const RequestKeys& keys) {
  if (keys.uses_all_keys()) {
    return "CROSSSLOT A transaction with keys on several shards cannot also have a command for all keys";
  }
  const bool migrates = command.id == CommandId::kMigrate ||
                        (command.id == CommandId::kExec && queues_migrate(session.transaction.commands));
  if (migrates || would_block(command, arguments)) return "CROSSSLOT Keys in request don't hash to the same slot";
  return {};
}

CrossShardPlan CrossShardPlan::of(const Session& session, const Command& command, Arguments arguments,
                                  const RequestKeys& keys, const store::Store& store, std::string own_watched,
                                  bool may_read) {
  const store::ShardState& shards = store.shards();
  const auto owner_of_slot = [&](std::uint32_t slot) {
    if (shards.slots.serves(slot)) return shards.self;
    const ShardId owner = shards.slots.at(slot).owner;
    return owner == shards.self ? store::kNoShard : owner;
  };
  const auto owner_of = [&](std::string_view key) { return owner_of_slot(store::slot_of(key)); };
  const bool is_transaction = command.id == CommandId::kExec;

  CrossShardPlan plan;
  plan.shares[shards.self].watched = std::move(own_watched);
  for (const RequestKeys::Key& key : keys.keys()) {
    if (!key.watched || shards.slots.serves(key.slot)) plan.shares[owner_of_slot(key.slot)].keys.emplace_back(key.name);
  }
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
  } else if (may_read && command.is(commands::kReadonly) && !is_script) {
    plan.form = Form::kRead;
  } else if (!is_transaction && (session.idempotency_key.empty() || command.name == "mset")) {
    plan.split = SplitPlan::of_command(command, arguments, session.db, owner_of);
  } else if (is_transaction && session.idempotency_key.empty() && !session.transaction.local) {
    // CLIENT ONCE rules out this form, because it needs the whole reply in the entry that commits.
    plan.split = SplitPlan::of_transaction(session.transaction.commands, session.db, store.database_count(),
                                           shards.self, owner_of);
  }
  if (plan.split) plan.form = Form::kSplit;
  return plan;
}

Attempts::Requests CrossShardPlan::requests(const store::Store& store, std::uint32_t db, bool wait) const {
  const bool locks = form == Form::kSplit || form == Form::kGather;
  Attempts::Requests requests;
  for (const auto& [shard, share] : shares) {
    const bool is_own = shard == store.shards().self;
    if (is_own && !locks) continue;
    requests[shard] = {.type = locks ? ShardStep::Type::kLock : ShardStep::Type::kRead,
                       .wait = locks && wait,
                       .fetch = !is_own && (form == Form::kRead || form == Form::kGather),
                       .needs_memory = !is_own && needs_memory,
                       .db = db,
                       .max_bytes = cross_shard_max_bytes(store),
                       .keys = share.keys,
                       .watched = share.watched};
  }
  return requests;
}

}  // namespace redraft::replica
