#include <optional>

#include "base/check.h"
#include "base/planted.h"
#include "resp/number.h"
#include "server/commands/evict.h"
#include "server/commands/memory/charged_execution.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/refusal.h"
#include "server/commands/replicated.h"
#include "server/commands/scripts.h"
#include "server/commands/search/access.h"
#include "server/commands/watch.h"
#include "server/replica/state/queued_changes.h"
#include "server/replica/state/shards/part_runner.h"
#include "server/replica/state/state_machine.h"

// Runs EXEC, either at apply on every node or after a read barrier on one node. It checks the watched keys and then
// runs the queued commands, each of which is encoded as it would be on its own (redis-semantics, "Transactions").

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

// SELECT inside a transaction affects the state: later queued commands run in that database on every node.
std::uint32_t select_queued(const store::Store& store, std::span<const std::string_view> arguments, resp::Writer& reply,
                            std::uint32_t db) {
  const std::optional<std::int64_t> wanted = resp::parse_int64(arguments[1]);
  if (!wanted) {
    reply.error("ERR invalid DB index");
    return db;
  }
  if (*wanted < 0 || *wanted >= static_cast<std::int64_t>(store.database_count())) {
    reply.error("ERR DB index is out of range");
    return db;
  }
  reply.ok();
  return static_cast<std::uint32_t>(*wanted);
}

// Without kMachineBudget: replaces the last queued command's reply, which starts at `start` and offset `begin`, with an
// error if the transaction's reply, which starts at offset `first`, has grown too large. The command has still run.
void legacy_bound_reply(commands::Context& context, std::size_t first, std::size_t begin,
                        resp::Writer::Deferred start) {
  if (context.has(Feature::kMachineBudget)) return;
  const std::uint64_t size = context.reply.size();
  const std::uint64_t bytes_max = commands::transient_max(context);
  const bool is_small = size - begin <= 2 * commands::kReplyDropped.size();
  if (is_small || size - first <= bytes_max || begin - first <= bytes_max / 2) return;
  context.reply.rollback(start);
  context.reply.error(commands::kReplyDropped);
}

bool is_node_local(const Command& command) {
  return command.where == commands::Where::kLocal || command.id == CommandId::kUnwatch;
}

// Returns true if the nominal size of the command's reply is the same on every node.
bool has_replicated_reply(const commands::Context& context, const Command& command) {
  if (command.where != commands::Where::kLeader || (command.categories & commands::kSearchCategory) != 0) return false;
  return command.range.first != 0 || command.find_keys != nullptr || command.is(commands::kWrite) ||
         command.id == CommandId::kKeys || (command.id == CommandId::kScan && context.has(Feature::kSmallCursors));
}

// Returns true if a transaction that has run the command can be discarded only by undoing it.
bool has_effect(const Command& command) {
  return !command.is(commands::kReadonly) && command.id != CommandId::kClientOnce && command.id != CommandId::kSelect &&
         command.id != CommandId::kClusterReplicated;
}

// Returns the error if a queued command has lacked memory. A script can return any error, and reports its own limits.
std::string_view shortage_in(const Command& command, std::string_view reply, bool is_too_large) {
  if (commands::is_script_call(command)) return is_too_large ? commands::kOverFreeMemory : std::string_view();
  return reply.starts_with("-OOM ") ? reply.substr(1, reply.find('\r') - 1) : std::string_view();
}

// A batch from the source of REPLICAOF begins with its starting position in the source's stream and its database.
struct SourceBatch {
  std::string from;
  std::uint32_t db = 0;
};
std::optional<SourceBatch> batch_of(std::string_view queued) {
  CommandReader reader(queued);
  CommandHeader header;
  std::vector<std::string_view> arguments;
  const bool is_batch =
      reader.next(header, arguments) && header.id == CommandId::kClusterReplicated && arguments.size() == 5;
  if (!is_batch) return std::nullopt;
  return SourceBatch{std::string(arguments[2]),
                     static_cast<std::uint32_t>(resp::parse_uint64(arguments[4]).value_or(0))};
}

struct MemoryUse {
  bool open_ended = false;    // a command can add an amount that the leader did not know (commands::MemoryDemand)
  bool needs_memory = false;  // a command is refused when memory is full
};
MemoryUse memory_use_of(std::string_view queued, store::Breather& breather) {
  MemoryUse use;
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  store::Steps steps(breather);
  for (CommandHeader header; reader.next(header, arguments); steps.step()) {
    const Command* const command = commands::find_command(header.id);
    ensure(command != nullptr, "a queued command is in the table of every node that applies it");
    use.open_ended = use.open_ended || commands::memory_demand(*command, arguments).open_ended != 0;
    use.needs_memory = use.needs_memory || command->is(commands::kDenyOom);
  }
  return use;
}

struct QueuedCommands {
  std::size_t count = 0;
  bool has_script = false;
  bool has_local = false;
  bool may_be_ended = false;  // a limit or a refusal may end the transaction after it has had an effect
};
// `is_bounded` says whether the replies have a limit.
QueuedCommands survey_queued(const commands::Context& context, bool is_bounded, store::Breather& breather,
                             std::vector<std::string_view>& arguments) {
  QueuedCommands queued;
  CommandReader reader(context.arguments[2]);
  store::Steps steps(breather);
  bool follows_effect = false;
  for (CommandHeader header; reader.next(header, arguments); ++queued.count, steps.step()) {
    const Command* const command = commands::find_command(header.id);
    ensure(command != nullptr, "a queued command is in the table of every node that applies it");
    queued.has_script = queued.has_script || commands::is_script_call(header.id);
    queued.has_local = queued.has_local || command->where == commands::Where::kLocal;
    queued.may_be_ended = queued.may_be_ended || queued.has_script ||
                          (commands::may_refuse(*command) && commands::undoes_refusals(context)) ||
                          (is_bounded && follows_effect && commands::may_return_values(*command, arguments));
    follows_effect = follows_effect || has_effect(*command);
  }
  ensure(!reader.malformed(), "an entry's queued commands are well-formed");
  return queued;
}

void for_each_watched(std::string_view seen, store::Breather& breather, auto visit) {
  CommandReader reader(seen);
  std::vector<std::string_view> key;
  store::Steps steps(breather);
  for (CommandHeader header; reader.next(header, key); steps.step()) {
    const auto [absent, deadline_ms] = header.details;
    visit(
        commands::WatchedKey{
            .db = header.db, .absent = absent != 0, .deadline_ms = deadline_ms, .index = header.number},
        key[0]);
  }
}

}  // namespace

struct StateMachine::TransactionPlan {
  enum class Way : std::uint8_t {
    kDirectly,        // nothing can end it halfway, or it must not be undone, or its caller can undo it
    kWithUndoLog,     // it is undone if a limit or a refusal ends it
    kAfterRehearsal,  // it has commands that cannot be undone, so a dry run without them decides whether it runs
  };

  // Decides the outcome if a queued command lacks memory. Redis never refuses a command for that once EXEC has begun,
  // so the others should not run without it.
  enum class OnShortage : std::uint8_t {
    kNothing,  // the replies are not measured
    kDiscard,  // no command has had an effect, so the transaction is discarded even without an undo log
    kUndo,     // the transaction is undone if it has an undo log, and otherwise only that command fails
  };

  Way way = Way::kDirectly;
  OnShortage on_shortage = OnShortage::kNothing;
  std::uint32_t db = 0;          // where the first command runs
  bool lacks_memory = false;     // scripts are to act as if memory were full
  std::size_t count = 0;         // known in advance, because inserting the array header later would move all replies
  std::uint64_t memory_max = 0;  // for all commands together
  std::vector<std::string_view> arguments = {};  // of one command at a time; all passes share its allocation
};

// Runs a client's command or transaction after the writes before it have overdrawn the memory budget. An open-ended
// write evicts keys first. If none can be evicted, memory counts as full, and what Redis refuses then is refused before
// it has any effect.
void StateMachine::run_overdrawn(commands::Context& context, CommandId id, Ran& ran) {
  MemoryUse use;
  if (commands::net_growth_budget(context) == nullptr) return run_unchecked(context, id, ran);
  if (id == CommandId::kTransaction) {
    use = memory_use_of(context.arguments[2], breather_);
  } else if (const Command* const command = commands::find_command(id)) {
    use.open_ended = commands::memory_demand(*command, context.arguments).open_ended != 0;
  }
  if (use.open_ended && memory_budget_.evicts()) effects_.evicted_keys += commands::evict_overdraft(context);
  const bool is_full = use.open_ended && memory_budget_.overdrawn();
  if (is_full && use.needs_memory) {
    ran.refused = true;
    return context.reply.error("EXECABORT Transaction discarded because of: " + std::string(commands::kOverBudget));
  }
  scripts_.set_entry_lacks_memory(is_full);
  run_unchecked(context, id, ran);
  scripts_.set_entry_lacks_memory(false);
}

bool StateMachine::watched_changed(std::string_view seen) const {
  bool changed = false;
  for_each_watched(seen, breather_, [&](const commands::WatchedKey& watched, std::string_view key) {
    changed = changed || watched.db >= store_->database_count() || commands::watched_key_changed(*store_, watched, key);
  });
  return changed;
}

store::Change StateMachine::check_watched(const commands::Context& context, std::string_view seen) const {
  if (context.applying && !context.has(Feature::kExactWatch)) {
    return watched_changed(seen) ? store::Change::kYes : store::Change::kNo;
  }
  commands::WatchCheck check(*store_);
  for_each_watched(seen, breather_,
                   [&](const commands::WatchedKey& watched, std::string_view key) { check.add(watched, key); });
  return check.finish();
}

bool StateMachine::run_transaction(commands::Context& context) {
  const bool lacks_memory = context.arguments.size() == 4 && context.arguments[3] == kLacksMemory;
  ensure(context.arguments.size() == 3 || lacks_memory,
         "a logged transaction has its watched keys and queued commands");
  const bool judged = planted::is(planted::Bug::kWatchAtProposal);
  const store::Change change = judged ? store::Change::kNo : check_watched(context, context.arguments[1]);
  if (change == store::Change::kYes) context.reply.null_array();
  if (change == store::Change::kUnknown) {
    context.reply.error("EXECABORT Transaction discarded because of: " + std::string(commands::kWatchLost));
  }
  if (change != store::Change::kNo) return true;
  // A REPLICAOF batch is applied only if the cluster is at the batch's starting position in the source's stream. It
  // therefore takes effect once, regardless of which node proposed it and how often.
  const std::optional<SourceBatch> batch = batch_of(context.arguments[2]);
  const bool fits = !batch || (store_->follows() && batch->db < store_->database_count() &&
                               store_->setting(store::Store::kSourcePosition).value_or("") == batch->from);
  if (!fits) {
    context.reply.null_array();
    return true;
  }
  replicating_ = batch.has_value();
  context.from_source = replicating_ && context.has(Feature::kSourceExemptions);
  commands::MemoryBudget* const budget = commands::net_growth_budget(context);
  const bool is_charged = budget != nullptr && memory_use_of(context.arguments[2], breather_).open_ended;
  const commands::MemoryBudget::ExtraMargin margin(is_charged ? budget : nullptr);
  const bool is_kept = run_queued_commands(context, batch ? batch->db : context.db,
                                           lacks_memory || (context.applying && scripts_.lacks_memory(true)));
  replicating_ = false;
  if (batch && !is_kept) store_->set_setting(store::Store::kSourcePosition, batch->from);
  return is_kept;
}

void StateMachine::run_permitted_commands(commands::Context& context, std::uint32_t db) {
  permitted_ = true;
  run_queued_commands(context, db, false);
  permitted_ = false;
}

void StateMachine::run_permitted_command(commands::Context& context, std::uint64_t bytes_max) {
  const Command& command = *context.command;
  const Arguments arguments = context.arguments;
  if (command.id == CommandId::kClientOnce) return context.reply.ok();
  // The replies may become replicated state, so every node answers PING and ECHO, and not only the client's.
  if (command.reach == commands::Reach::kAnyShard) return run_on_any_node(command, arguments, context.reply);
  if (command.id == CommandId::kSelect) {
    context.db = select_queued(*store_, arguments, context.reply, context.db);
    return;
  }
  const resp::Writer::Deferred start = context.reply.defer();
  const std::size_t begin = context.reply.size();
  run_queued(context, command, arguments, bytes_max);
  legacy_bound_reply(context, 0, begin, start);
}

// Answers PING, ECHO or TIME with a reply that has the same nominal size on every node.
void StateMachine::run_on_any_node(const Command& command, Arguments arguments, resp::Writer& reply) {
  if (command.id == CommandId::kTime) {
    std::string digits_of_this_node;
    resp::Writer uncounted(digits_of_this_node, reply.protocol());
    replies_.run_on_node(command, arguments, uncounted);
    return reply.append(digits_of_this_node);
  }
  if (arguments.size() > 2) return reply.error("ERR wrong number of arguments for 'ping' command");
  arguments.size() == 2 ? reply.bulk(arguments[1]) : reply.simple("PONG");
}

std::uint64_t StateMachine::transaction_memory_max(const commands::Context& context) const {
  const std::uint64_t bytes = commands::request_memory_max(context);
  if (!permitted_ || bytes == commands::kNoTransientMax) return bytes;
  return shard_entries_.was_rehearsed() ? commands::kNoTransientMax : bytes / kCopiesOfPartReplies;
}

void StateMachine::rehearse(UndoLog& log, const std::function<void()>& run) {
  commands::ScriptHost::Watcher* const watcher = scripts_.watcher();
  scripts_.set_watcher(nullptr);
  rehearses_ = true;
  run();
  rehearses_ = false;
  log.undo();
  scripts_.set_watcher(watcher);
}

StateMachine::TransactionPlan StateMachine::plan_transaction(const commands::Context& context, std::uint32_t db,
                                                             bool lacks_memory) {
  using OnShortage = TransactionPlan::OnShortage;
  TransactionPlan plan{.db = db, .lacks_memory = lacks_memory, .memory_max = transaction_memory_max(context)};
  const bool is_bounded = plan.memory_max != commands::kNoTransientMax;
  const QueuedCommands queued = survey_queued(context, is_bounded, breather_, plan.arguments);
  plan.count = queued.count;
  if (context.applying && context.has(Feature::kMachineBudget)) {
    plan.on_shortage = permitted_ || queued.has_script ? OnShortage::kUndo : OnShortage::kDiscard;
  }
  // Another shard may have run its share already.
  if (permitted_ || !needs_undo_log(context)) return plan;
  // The link of REPLICAOF sends a batch again only if memory was lacking.
  if (replicating_ && (!is_bounded || queued.has_script)) return plan;
  if (queued.has_local && !replicating_ && needs_rehearsal(context, context.arguments[2])) {
    plan.way = TransactionPlan::Way::kAfterRehearsal;
  } else if (queued.may_be_ended || memory_budget_.has_extra_margin()) {
    plan.way = TransactionPlan::Way::kWithUndoLog;
  }
  return plan;
}

// This function and the three ways return false if the transaction was discarded or undone.
bool StateMachine::run_queued_commands(commands::Context& context, std::uint32_t db, bool lacks_memory) {
  TransactionPlan plan = plan_transaction(context, db, lacks_memory);
  switch (plan.way) {
    case TransactionPlan::Way::kWithUndoLog:
      return run_with_undo_log(context, plan);
    case TransactionPlan::Way::kAfterRehearsal:
      return run_after_rehearsal(context, plan);
    case TransactionPlan::Way::kDirectly:
      break;
  }
  return run_in_order(context, plan);
}

bool StateMachine::run_with_undo_log(commands::Context& context, TransactionPlan& plan) {
  return run_undoably(context, true, [&](commands::Context& inner) { run_in_order(inner, plan); });
}

bool StateMachine::run_after_rehearsal(commands::Context& context, TransactionPlan& plan) {
  UndoLog log(*store_, context.surroundings);
  UnreadReply reply(context.reply.protocol());
  commands::Context inner = nested_context(context, log, reply.writer);
  inner.command = context.command;
  inner.arguments = context.arguments;
  inner.sees_all_shards = context.sees_all_shards;
  const bool spans_shards = context.sees_all_shards || shard_entries_.defers_waiters();
  log.begin(inner, spans_shards ? UndoLog::Mode::kRehearsal : UndoLog::Mode::kOneShardRehearsal);
  const Random random = context.random;
  rehearse(log, [&] { run_in_order(inner, plan); });
  context.random = random;
  if (const std::string error = log.script_error(true); !error.empty()) {
    context.reply.error(error);
    return false;
  }
  // After HELLO, the replies have another size on the client's node.
  plan.memory_max = commands::kNoTransientMax;
  plan.on_shortage = TransactionPlan::OnShortage::kNothing;
  return run_in_order(context, plan);
}

bool StateMachine::run_in_order(commands::Context& context, TransactionPlan& plan) {
  using OnShortage = TransactionPlan::OnShortage;
  const bool is_surrounded = shard_entries_.defers_waiters() || store_->journal() != nullptr;
  const resp::Writer::Deferred whole = context.reply.defer();
  const std::size_t first = context.reply.size();
  const std::uint32_t first_db = context.db;
  std::uint32_t db = plan.db;
  std::uint64_t memory_left = plan.memory_max;
  OnShortage on_shortage = plan.on_shortage;
  context.reply.array(plan.count);
  scripts_.set_entry_lacks_memory(plan.lacks_memory);
  CommandReader reader(context.arguments[2]);
  std::vector<std::string_view>& arguments = plan.arguments;
  store::Steps steps(breather_);
  for (CommandHeader header; reader.next(header, arguments);) {
    steps.step();
    const Command* command = commands::find_command(header.id);
    context.db = db;
    if (command->id == CommandId::kSelect) {
      if (context.has(Feature::kAclDatabases) && refuse_queued(context, *command, arguments)) continue;
      db = select_queued(*store_, arguments, context.reply, db);
      continue;
    }
    if (command->id == CommandId::kClientOnce || (rehearses_ && is_node_local(*command))) {
      context.reply.ok();
      continue;
    }
    if (refuse_queued(context, *command, arguments)) continue;
    const resp::Writer::Deferred start = context.reply.defer();
    const std::size_t begin = context.reply.size();
    const std::size_t offset = context.reply.out().size();
    context.command = command;
    context.arguments = arguments;
    if (is_surrounded && !context.surroundings.enter_command(context)) break;
    std::string refusal;
    commands::collect_refusal(context, refusal);
    header.number == kForAllNodes ? run_change_for_all(context, *command, arguments)
                                  : run_queued(context, *command, arguments, memory_left);
    context.refusal = nullptr;
    if (!refusal.empty()) context.surroundings.abort_request('-' + refusal);
    if (is_surrounded) context.surroundings.leave_command(context);
    const std::string_view reply = std::string_view(context.reply.out()).substr(offset);
    if (!rehearses_) replies_.queued_ran(context, *command, arguments, reply);
    if (on_shortage != OnShortage::kNothing && has_replicated_reply(context, *command)) {
      const std::uint64_t bytes = context.reply.nominal_size(start);
      const std::string error(shortage_in(*command, reply, bytes > memory_left));
      if (!error.empty() && store_->journal() != nullptr) {
        context.surroundings.abort_request('-' + error);
      } else if (!error.empty() && on_shortage == OnShortage::kDiscard) {
        context.reply.rollback(whole);
        context.reply.error("EXECABORT Transaction discarded because of: " + error);
        scripts_.set_entry_lacks_memory(false);
        context.db = first_db;
        return false;
      }
      if (memory_left != commands::kNoTransientMax) memory_left -= std::min(bytes, memory_left);
    }
    if (on_shortage == OnShortage::kDiscard && has_effect(*command)) on_shortage = OnShortage::kUndo;
    legacy_bound_reply(context, first, begin, start);
    if (scripts_.wants_log()) return true;  // the whole transaction will run again as a log entry
  }
  scripts_.set_entry_lacks_memory(false);
  context.may_block = true;
  if (!is_surrounded) commands::serve_waiters(context);
  context.db = db;
  return true;
}

void StateMachine::run_queued(commands::Context& context, const Command& command, Arguments arguments,
                              std::uint64_t bytes_max) {
  if (command.where == commands::Where::kForward) return publish(context, command, arguments);
  if (command.id == CommandId::kTime && context.has(Feature::kMeasuredReads)) {
    return run_on_any_node(command, arguments, context.reply);
  }
  if (is_node_local(command)) {
    replies_.run_on_node(command, arguments, context.reply);
    return;
  }
  context.may_block = false;
  const std::size_t begin = context.reply.out().size();
  const auto run = [this](commands::Context& queued) {
    if (memory_budget_.has_extra_margin()) return commands::execute_charged(queued);
    memory_budget_.refunds_ordinary_writes() ? commands::run_refunding(queued, commands::execute)
                                             : commands::execute(queued);
  };
  if (commands::is_script_call(command) && needs_undo_log(context)) {
    run_undoably(context, false, commands::execute);  // the transaction cannot be undone, but its script can
  } else if (context.applying && !commands::is_script_call(command)) {
    commands::run_within(context, bytes_max, run);
  } else {
    const std::uint64_t memory_left = context.memory_left;
    run(context);
    context.memory_left = memory_left;
  }
  const std::string_view reply = context.from_source ? std::string_view(context.reply.out()).substr(begin) : "";
  const bool is_sent_again = reply.starts_with("-OOM ") && (store_->journal() != nullptr || !has_effect(command));
  if (reply.starts_with('-') && !is_sent_again) {
    commands::count_left_out(*store_);
  }
}

void StateMachine::run_change_for_all(commands::Context& context, const Command& command, Arguments arguments) {
  if (command.id == CommandId::kDebug) return poison(context, arguments);
  context.arguments = as_own_entry(command.id, arguments);
  command.id == CommandId::kConfigSet ? change_settings(context) : change_users(context);
}

// Refuses a queued command if the user's permissions have changed since it was queued. The other commands still run.
bool StateMachine::refuse_queued(commands::Context& context, const Command& command, Arguments arguments) {
  if (replicating_ || permitted_) return false;
  if (is_read_only(command)) return context.reply.error(kReadOnlyError), true;
  if (users_.unrestricted(context.user)) return false;
  const commands::AclUser* user = users_.find(context.user);
  const commands::AclVerdict verdict =
      user == nullptr
          ? commands::AclVerdict{commands::AclDenial::kCommand, 0}
          : commands::check_acl(*user, command, arguments, acl_databases(context.db), &breather_, context.level);
  if (verdict.ok()) {
    if (commands::may_use_index(*user, *store_, command, arguments, acl_databases(context.db), breather_)) return false;
    if (!rehearses_) replies_.denied(context.db, command, arguments, "multi");
    return context.reply.error(commands::kIndexDeniedError), true;
  }
  if (!rehearses_) replies_.denied(context.db, command, arguments, "multi");
  const std::string_view why = verdict.denial == commands::AclDenial::kCommand
                                   ? "no permission to execute the command or subcommand"
                               : verdict.denial == commands::AclDenial::kDatabase ? "no permission"
                               : verdict.denial == commands::AclDenial::kKey
                                   ? "no permission to touch the specified keys"
                                   : "no permission to access one of the channels used as arguments to the command";
  context.reply.error(
      "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This command is "
      "no longer allowed for the following reason: " +
      std::string(why));
  return true;
}

}  // namespace redraft::replica
