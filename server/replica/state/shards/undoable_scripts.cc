// Keeps a script that needs another shard from running by half (docs/internals/shards.md, "Undoing a request").

#include <optional>
#include <utility>
#include <vector>

#include "server/commands/scripts.h"
#include "server/replica/state/queued_changes.h"
#include "server/replica/state/shards/shard_entries.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

namespace {

struct QueuedScripts {
  bool any = false;
  bool follow_irreversible = false;  // a script comes after a command that cannot be undone
};

QueuedScripts find_queued_scripts(std::string_view queued, const commands::Context& context) {
  QueuedScripts scripts;
  bool is_irreversible = false;
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  store::Steps steps(context.breather);
  for (CommandHeader header; reader.next(header, arguments); steps.step()) {
    const commands::Command& command = *commands::find_command(header.id);
    if (commands::is_script_call(command)) scripts = {true, is_irreversible};
    is_irreversible = is_irreversible || header.number == kForAllNodes || !UndoLog::can_undo(command, context.level);
  }
  return scripts;
}

}  // namespace

// Returns true after an error reply if the transaction could not be undone when one of its scripts fails.
bool ShardEntries::refuse_irreversible(commands::Context& context, std::string_view queued) {
  if (!find_queued_scripts(queued, context).follow_irreversible) return false;
  context.reply.error(
      "EXECABORT Transaction discarded because of: With several shards, a script cannot follow a change of "
      "subscriptions, functions, users or settings, or SCRIPT FLUSH");
  return true;
}

bool ShardEntries::run_proxied_scripts(commands::Context& context, commands::CommandId id, Ran& ran) {
  const bool is_transaction = id == commands::CommandId::kTransaction;
  if (is_transaction && !find_queued_scripts(context.arguments[2], context).any) return false;
  if (is_transaction && refuse_irreversible(context, context.arguments[2])) {
    ran.refused = true;
    return true;
  }
  if (context.has(Feature::kAtomicScripts)) return false;
  const bool is_kept = run_undoably(context, is_transaction, [&](commands::Context& inner) {
    state_.memory_budget().overdrawn() ? state_.run_overdrawn(inner, id, ran) : state_.run_unchecked(inner, id, ran);
  });
  if (!is_kept) {
    ran.refused = true;
    ran.selected.reset();
  }
  return true;
}

// Runs a participant's commands. With the same lock, their rehearsal has the same user, random numbers and keys.
std::string ShardEntries::run_part(commands::Context& context, UndoLog& log, const PartWork& work,
                                   const store::Lock& lock) {
  if (work.extension.given) {  // a user who was deleted meanwhile may do nothing in scripts
    const store::Store::Users& users = context.store.users();
    const auto user = users.find(work.extension.user);
    if (!users.empty()) context.user = user == users.end() ? context.store.next_user() : user->second.id;
  }
  if (context.store.rewound_ms() != 0) {
    log.confine_to(lock);
    context.random = Random(Random(lock.index ^ context.store.hash_seed()).next());
  }
  Ran unused;
  return run_commands(context, log, work, unused);
}

// Runs a part before its lock is taken, and undoes it. Returns the client's error reply if it could not run whole.
std::string ShardEntries::rehearse(commands::Context& context, const AttemptId& id, std::string_view part,
                                   const store::Lock& lock) {
  const std::optional<PartWork> work = store::decode<PartWork>(part);
  if (!work || work->db >= context.store.database_count()) return "-ERR A shard has sent a malformed request\r\n";
  UndoLog log(context.store, replies_);
  log.begin(context, UndoLog::Mode::kRehearsal);
  context.store.rewind(lock.clock_ms);
  if (reply_bytes_.size() > 2 * shards().locks.all().size()) {
    std::erase_if(reply_bytes_, [this](const auto& one) { return shards().locks.find(one.first) == nullptr; });
  }
  state_.rehearse(log, [&] { reply_bytes_[id] = run_part(context, log, *work, lock).size(); });
  context.store.rewind(0);
  const std::string why = log.script_error(true);
  std::string inputs = log.take_inputs();
  if (why.empty() && (!inputs.empty() || context.has(Feature::kMachineBudget))) {
    context.store.script_inputs().rehearsed[id] = std::move(inputs);
  }
  return why.empty() ? why : '-' + why + "\r\n";
}

}  // namespace redraft::replica
