#include "server/replica/clients/cross_shard/request_conditions.h"

#include <algorithm>
#include <array>
#include <set>
#include <vector>

#include "base/planted.h"
#include "resp/number.h"
#include "server/commands/memory/memory_demand.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/refusal.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/key_uses.h"
#include "server/replica/clients/cross_shard/script_shares.h"
#include "server/replica/shards/commit/fetched_values.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

// Returns true for a command that gives its second key the value of its first.
bool copies_value(const Command& command) {
  return command.has(commands::kRenamesKey) || command.id == CommandId::kCopy;
}

// Returns how many bytes a command takes from its first key to its second. It is 0 if another shard has the value.
std::uint64_t moved_bytes(const store::Store& store, std::uint32_t db, const Command& command,
                          RequestConditions::Arguments arguments) {
  if (copies_value(command)) return memory_of_key(store, db, arguments[1]);
  if ((command.categories & commands::kSet) != 0) return arguments[3].size();
  const store::Key* const source = store.peek(db, arguments[1]);
  if (source == nullptr || source->type() != store::Type::kList) return 0;
  const auto& list = static_cast<const store::List&>(*source->object());
  const std::array<std::uint32_t, 2> positions{1, 2};
  const bool from_head = commands::use_of_key(command, arguments, positions, 1) == commands::KeyUse::kHead;
  return (from_head ? list.front() : list.back()).size();
}

}  // namespace

std::optional<std::string_view> key_of_id(const Session& session, const Command& command, const RequestKeys& keys) {
  if (!store::IdempotencyTable::read(session.idempotency_key.id()) || planted::is(planted::Bug::kIdFollowsWatch)) {
    return std::nullopt;
  }
  const bool is_exec = command.id == CommandId::kExec;
  if (is_exec ? !session.transaction.writes && !session.transaction.scripts
              : command.is(commands::kReadonly) || command.id == CommandId::kWatch) {
    return std::nullopt;
  }
  if (keys.first() != nullptr) return keys.first()->name;
  const bool fits_any_shard =
      is_exec ? !keys.changes_indexes() && reach_of_queued(session.transaction.commands) == ShardScope::kOneShard
              : commands::is_script_call(command);
  return fits_any_shard ? std::optional(std::string_view()) : std::nullopt;
}

// A shard rehearses the pieces of a single command as a transaction too.
std::string_view error_for(const Command& command, std::string_view reply) {
  constexpr std::string_view kAborted = "-EXECABORT Transaction discarded because of: ";
  reply.remove_prefix(command.id != CommandId::kExec && reply.starts_with(kAborted) ? kAborted.size() : 1);
  return reply.substr(0, reply.find('\r'));
}

RequestConditions::RequestConditions(const Session& session, const Command& command, Arguments arguments,
                                     const CrossShardPlan& plan, ShardId id_shard, StateMachine& state)
    : is_transaction_(command.id == CommandId::kExec) {
  const std::array<std::string_view, 3> transaction{"exec", "", session.transaction.commands};
  fingerprint_ = is_transaction_ ? request_fingerprint(CommandId::kTransaction, transaction)
                                 : request_fingerprint(command.id, arguments);
  for (const auto& [shard, share] : plan.shares) {
    shares_.try_emplace(shard);
    if (plan.split) add_queued(plan.split->commands_of(shard), session.db, shard, state);
  }
  if (!plan.split) {
    is_transaction_ ? add_queued(session.transaction.commands, session.db, store::kNoShard, state)
                    : add_command(command, arguments, session.db, store::kNoShard, state);
  }
  const bool has_parts = plan.split || (plan.mixed && (is_transaction_ || returns_values_));
  may_fail_ = has_parts && (may_grow_ || returns_values_ || may_be_refused_);
  const store::ShardState& shards = state.store()->shards();
  for (const auto& [shard, share] : plan.shares) {
    if (!has_parts || (share.slots.empty() && !may_fail_) || shard == shards.self) continue;
    PartWork work{.db = session.db};
    work.commands = plan.split ? plan.split->commands_of(shard) : plan.mixed->rehearsal_of(shard, shards, session.db);
    work.extension.given = true;
    const std::uint32_t user = session.login.user_id;
    if (state.users().find(user) != nullptr) work.extension.user = state.users().name_of(user);
    shares_[shard].conditions.rehearsal = store::encode(work);
  }
  name_id(session, id_shard);
}

RequestConditions RequestConditions::of_abort(const Session& session, const CrossShardPlan& plan, ShardId id_shard) {
  RequestConditions conditions;
  for (const auto& [shard, share] : plan.shares) conditions.shares_.try_emplace(shard);
  conditions.name_id(session, id_shard);
  return conditions;
}

void RequestConditions::name_id(const Session& session, ShardId id_shard) {
  id_shard_ = id_shard;
  if (id_shard == store::kNoShard) return;
  shares_[id_shard].conditions.once_id = session.idempotency_key.id();
  shares_[id_shard].conditions.resp3 = session.writer().resp3();
}

void RequestConditions::add_queued(std::string_view queued, std::uint32_t db, ShardId shard, StateMachine& state) {
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  store::Steps steps(state.breather());
  for (CommandHeader header; reader.next(header, arguments); steps.step()) {
    if (header.number != 0) continue;
    if (header.id == CommandId::kSelect) {
      const std::uint64_t selected = resp::parse_uint64(arguments[1]).value_or(~std::uint64_t{0});
      if (selected < state.store()->database_count()) db = static_cast<std::uint32_t>(selected);
    }
    add_command(*commands::find_command(header.id), arguments, db, shard, state);
  }
}

// `shard` runs the command. If it is kNoShard, the coordinator does, and the command concerns the shards of its keys.
void RequestConditions::add_command(const Command& command, Arguments arguments, std::uint32_t db, ShardId shard,
                                    StateMachine& state) {
  const store::Store& store = *state.store();
  const ShardId self = store.shards().self;
  const auto owner_of = [&](std::string_view key) { return owner_of_slot(store.shards(), store::slot_of(key)); };
  bool writes = command.is(commands::kWrite);
  bool needs_memory = command.is(commands::kDenyOom);
  if (commands::is_script_call(command)) {
    has_script_ = true;
    writes = commands::script_path(command, arguments, store, state.scripts()) != commands::ScriptPath::kRead;
    needs_memory = writes && (!commands::script_declares_writes(command, arguments, store, state.scripts()) ||
                              commands::script_needs_memory(command, arguments, store, state.scripts()));
    const bool is_function = command.id == CommandId::kFcall || command.id == CommandId::kFcallRo;
    if (is_function && shard != store::kNoShard && store.scripts().function(arguments[1]).function != nullptr) {
      shares_[shard].conditions.functions.emplace_back(arguments[1]);
    }
  }
  const bool is_one_of_several = is_transaction_ || command.id == CommandId::kXreadgroup;
  returns_values_ = returns_values_ || (is_one_of_several && commands::may_return_values(command, arguments));
  may_be_refused_ =
      may_be_refused_ || (is_transaction_ && commands::may_refuse(command) && state.has(Feature::kWholeRefusals));
  if (!writes) return;

  std::set<ShardId> shards{shard};
  if (shard == store::kNoShard) {
    shards.clear();
    for (const std::string_view key : commands::distinct_keys(command, arguments)) shards.insert(owner_of(key));
  }
  const commands::MemoryDemand demand = commands::memory_demand(command, arguments);
  may_grow_ = may_grow_ || (needs_memory && demand.open_ended != 0) || (is_transaction_ && copies_value(command));
  for (const ShardId one : shards) {
    Share& share = shares_[one];
    share.conditions.writes = true;
    // The coordinator checks its own memory as for any write, except that it cannot stop a script's first write.
    share.needs_memory = share.needs_memory || (needs_memory && (one != self || has_script_));
    if (one == self) continue;
    const std::uint64_t bytes = (demand.bytes + demand.stored_bytes) / shards.size();
    share.conditions.bytes += bytes;
    // As on one shard, a transaction has an extra margin, because it may free most of what it adds.
    if (!is_transaction_) share.conditions.required_bytes += bytes;
    share.conditions.replaces =
        !is_transaction_ && (command.growth == commands::Growth::kOverwrites || copies_value(command));
  }

  // A script may copy any of its keys. Only strings count, because a script seldom uses the whole of a collection.
  if (commands::is_script_call(command) && shards.size() > 1) {
    for (const std::string_view name : commands::distinct_keys(command, arguments)) {
      const store::Key* const key = store.peek(db, name);
      if (key != nullptr && key->is_string()) sent_bytes_ += key->string_size();
    }
  }

  // These commands add nothing to a single shard, so they have no demand.
  if ((!copies_value(command) && command.split != commands::Split::kMove) || shards.size() < 2) return;
  Share& target = shares_[owner_of(arguments[2])];
  const std::uint64_t bytes = moved_bytes(store, db, command, arguments);
  target.needs_memory = target.needs_memory || !planted::is(planted::Bug::kConsentUnchecked);
  if (owner_of(arguments[2]) != self) sent_bytes_ += bytes;
  target.conditions.bytes += bytes;
  target.conditions.required_bytes += bytes;
}

void RequestConditions::add_to(Attempts::Requests& requests) const {
  for (const auto& [shard, share] : shares_) {
    const auto request = requests.find(shard);
    if (request == requests.end() || request->second.type != ShardStep::Type::kLock) continue;
    LockConditions conditions = share.conditions;
    conditions.fingerprint = fingerprint_;
    const std::uint64_t beyond_margin =
        conditions.bytes - std::min(conditions.bytes, commands::MemoryLimit::kExtraMargin);
    conditions.required_bytes = std::max(conditions.required_bytes, beyond_margin);
    request->second.set_conditions(conditions);
    request->second.needs_memory = share.needs_memory;
  }
}

bool RequestConditions::rejects_scripts(const CrossShardPlan& plan, const Attempts::Attempt& attempt) {
  return std::ranges::any_of(attempt.parts, [&](const auto& part) {
    const Consent& consent = part.second.answer->consent;
    return !plan.shares.at(part.first).slots.empty() && (!consent.given || consent.rejects_scripts);
  });
}

void RequestConditions::complete(CommitPlan& commit, const Attempts::Attempt& attempt) const {
  const bool gathers = commit.form == CommitPlan::Form::kGather || commit.form == CommitPlan::Form::kMixed;
  commit.extension = {
      .given = true, .fingerprint = fingerprint_, .undoable = has_script_ || may_fail_ || may_be_refused_};
  for (const auto& [shard, part] : attempt.parts) {
    const Consent& consent = part.answer->consent;
    if (!consent.given) continue;
    const bool is_limited = gathers && may_grow_ && consent.free_bytes != Consent::kUnlimited;
    commit.extension.undoable = commit.extension.undoable || is_limited;
    commit.extension.consents[shard] = {
        .wall_offset_ms = consent.wall_offset_ms,
        .uncertainty_ms = std::max<std::int64_t>(part.answer->clock_lead_ms + consent.clock_lead_ms, 0),
        .free_bytes = is_limited ? consent.free_bytes : Consent::kUnlimited};
    commit.parts.at(shard).shift_ms = part.answer->clock_lead_ms;
    if (shard == id_shard_) commit.extension.id_shard = shard;
  }
}

RequestConditions plan_commit(CrossShardPlan& plan, Findings findings, const Session& session, const Command& command,
                              RequestConditions::Arguments arguments, const RequestKeys& keys, StateMachine& state) {
  const store::ShardState& shards = state.store()->shards();
  if (findings.is_aborted()) plan = {};
  plan.shares.try_emplace(shards.self);
  ShardId id_shard = store::kNoShard;
  if (const std::optional<std::string_view> key = key_of_id(session, command, keys)) {
    const ShardId owner = owner_of_slot(shards, store::slot_of(*key));
    std::vector<std::string>& locked = plan.shares[owner].keys;
    if (!std::ranges::binary_search(locked, *key)) locked.emplace(std::ranges::lower_bound(locked, *key), *key);
    if (owner != shards.self) id_shard = owner;
  }
  if (findings.is_aborted()) return RequestConditions::of_abort(session, plan, id_shard);
  const bool may_split_scripts =
      command.id == CommandId::kExec && plan.form == CrossShardPlan::Form::kGather && !findings.gathers_scripts;
  if (may_split_scripts && !planted::is(planted::Bug::kScriptsRunByHalf)) split_by_scripts(plan, session, state);
  return {session, command, arguments, plan, id_shard, state};
}

}  // namespace redraft::replica
