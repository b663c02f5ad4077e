#include "server/replica/clients/cross_shard/cross_shard_plan.h"

#include <algorithm>
#include <utility>

#include "server/commands/scripts.h"
#include "server/commands/shards/key_uses.h"
#include "server/commands/shards/shard_access.h"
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

SplitPlan::Layout layout_of(const Session& session, const store::ShardState& shards, const std::vector<ShardId>& all,
                            const ShardNetwork& network) {
  const auto owner_of = [&shards](std::string_view key) { return owner_of_slot(shards, store::slot_of(key)); };
  // A flush at the main port deletes only this shard's keys. The other shards take part to drop the search indexes.
  return {.owner_of = owner_of,
          .home = shards.self,
          .all = all.empty() || session.proxy.active ? all : std::vector{shards.self},
          .merges_scans = !all.empty() && all_shards_have(Feature::kSmallCursors, network)};
}

// A read that uses whole values fetches them. The owners run the other reads themselves.
void plan_read(CrossShardPlan& plan, const Session& session, const Command& command,
               CrossShardPlan::Arguments arguments, const SplitPlan::Layout& layout) {
  plan.form = CrossShardPlan::Form::kRead;
  if (command.uses.first != commands::KeyUse::kWhole) {
    plan.split = SplitPlan::of_command(command, arguments, session.db, layout);
  }
  for (auto& [shard, share] : plan.shares) {
    FetchRequest request{.resp3 = session.writer().resp3()};
    if (plan.split) request.commands = plan.split->commands_of(shard);
    if (!plan.split) request.whole_types = commands::types_used_by(command);
    share.fetch = store::encode(request);
  }
}

void plan_locks(CrossShardPlan& plan, const Session& session, const Command& command,
                CrossShardPlan::Arguments arguments, std::uint32_t db_count, const SplitPlan::Layout& layout) {
  const bool is_transaction = command.id == CommandId::kExec;
  // Any shard can coordinate a command for all shards, so a retry might not find its CLIENT ONCE id.
  if (!layout.all.empty() && !session.idempotency_key.empty()) return;
  if (!is_transaction) {
    plan.split = SplitPlan::of_command(command, arguments, session.db, layout);
  } else if (!session.transaction.local) {
    plan.split = SplitPlan::of_transaction(session.transaction.commands, session.db, db_count, layout);
  }
  if (plan.split) plan.form = CrossShardPlan::Form::kSplit;
  if (plan.split || !layout.all.empty()) return;
  plan.mixed = is_transaction ? MixedPlan::of_transaction(session.transaction.commands, session.db, db_count, layout)
                              : MixedPlan::of_command(command, arguments, session.db, layout);
  if (!plan.mixed) return;
  plan.form = CrossShardPlan::Form::kMixed;
  for (const auto& [shard, request] : plan.mixed->fetches) plan.shares[shard].fetch = store::encode(request);
  for (const auto& [shard, probes] : plan.mixed->probes) plan.shares[shard].probes = probes;
}

LockScope lock_scope_of(ShardScope reach) {
  if (reach == ShardScope::kOneShard) return LockScope::kKeys;
  return reach == ShardScope::kWholeShards ? LockScope::kWholeShard : LockScope::kScripts;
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

std::uint64_t fetched_bytes(const Attempts::Attempt& attempt) {
  std::uint64_t bytes = 0;
  for (const auto& [shard, part] : attempt.parts) bytes += part.request.fetch ? part.answer->data.size() : 0;
  return bytes;
}

std::uint64_t cross_shard_max_bytes(const store::Store& store) {
  return store.setting_number("cross-shard-max-bytes", std::uint64_t{8} << 20);
}

std::string_view CrossShardPlan::restriction(const Session& session, const Command& command, const RequestKeys& keys,
                                             bool for_all_shards) {
  if (keys.changes_indexes()) return commands::kNestedIndexChangeError;
  if (keys.uses_all_keys() && !session.proxy.active && !for_all_shards && command.id == CommandId::kExec) {
    return "CROSSSLOT A transaction with keys on several shards cannot also have a command for all keys";
  }
  const bool migrates = command.id == CommandId::kMigrate ||
                        (command.id == CommandId::kExec && queues_migrate(session.transaction.commands));
  if (migrates) return "CROSSSLOT Keys in request don't hash to the same slot";
  return {};
}

CrossShardPlan CrossShardPlan::of(const Session& session, const Command& command, Arguments arguments,
                                  const RequestKeys& keys, const store::Store& store, std::string own_watched,
                                  bool may_read, const std::vector<ShardId>& all, const ShardNetwork& network) {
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

  if (command.id == CommandId::kWatch) {
    plan.form = Form::kWatch;
  } else if (!all.empty() && !is_transaction && !command.is(commands::kWrite) && !commands::changes_scripts(command)) {
    plan.form = Form::kQuery;
    for (auto& [shard, share] : plan.shares) append_command(share.probes, {.id = command.id}, arguments);
  } else if (may_read && command.is(commands::kReadonly) && !is_script) {
    plan_read(plan, session, command, arguments, layout_of(session, shards, all, network));
  } else {
    plan_locks(plan, session, command, arguments, store.database_count(), layout_of(session, shards, all, network));
  }
  return plan;
}

std::uint64_t CrossShardPlan::fetched_bytes_max(const store::Store& store) const {
  constexpr std::uint64_t kBeyondAnyMemory = std::uint64_t{1} << 40;
  return split ? kBeyondAnyMemory : cross_shard_max_bytes(store);
}

Attempts::Requests CrossShardPlan::requests(const store::Store& store, std::uint32_t db, bool wait,
                                            std::uint64_t allowance) const {
  const bool locks = takes_locks();
  const ShardStep::Type lock_free = form == Form::kQuery ? ShardStep::Type::kQuery : ShardStep::Type::kRead;
  Attempts::Requests requests;
  for (const auto& [shard, share] : shares) {
    const bool is_own = shard == store.shards().self;
    if (is_own && !locks && form != Form::kQuery) continue;
    const bool fetches =
        !is_own && (form == Form::kRead || form == Form::kGather || (form == Form::kMixed && !share.fetch.empty()));
    requests[shard] = {.type = locks ? ShardStep::Type::kLock : lock_free,
                       .scope = lock_scope_of(reach),
                       .wait = locks ? wait : fetches,
                       .fetch = fetches,
                       .db = db,
                       .max_bytes = std::min(allowance, fetched_bytes_max(store)),
                       .keys = share.keys,
                       .slots = share.slots,
                       .watched = share.watched,
                       .data = fetches ? share.fetch : std::string(),
                       .probes = share.probes};
  }
  return requests;
}

const ReplyLayout* CrossShardPlan::awaited_replies() const {
  if (mixed) return mixed->awaits_replies ? &mixed->replies : nullptr;
  return split ? &split->replies() : nullptr;
}

// Each shard must first receive, log and apply its share, so a large request gets more time. A shard may also have to
// elect another leader first.
std::uint64_t CrossShardPlan::delivery_patience_us(const Attempts::Attempt& attempt, const LinkWindow& window,
                                                   const Settings& settings) const {
  std::uint64_t bytes = fetched_bytes(attempt) + (mixed ? mixed->steps.size() : 0);
  for (const auto& [shard, part] : attempt.parts) bytes += split ? split->commands_of(shard).size() : 0;
  return Group::kDoubtAfter_us + failover_us(settings) +
         std::max(bytes / LinkWindow::kSlowestBytesPerUs, window.delay_us());
}

void CrossShardPlan::join_read(const Attempts::Attempt& attempt, ShardId self, commands::Context& context,
                               Group& group) const {
  run_read_share(context, split->commands_of(self), group);
  const std::string own = std::exchange(context.reply.out(), {});
  PartReplies replies{{self, own}};
  for (const auto& [shard, part] : attempt.parts) replies.emplace(shard, part.answer->data);
  if (!split->replies().join(replies, 0, context.reply)) context.reply.error("ERR A shard has sent a malformed reply");
}

}  // namespace redraft::replica
