#include "server/replica/state/undo_log.h"

#include <algorithm>
#include <vector>

#include "base/check.h"
#include "base/planted.h"
#include "server/commands/command_command.h"
#include "server/commands/effects.h"
#include "server/commands/memory/nominal_size.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/shard_access.h"

namespace redraft::replica {

namespace {

std::vector<std::uint32_t> written_positions(const commands::Context& context) {
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(*context.command, context.arguments, positions);
  if (positions.size() < 2) return positions;
  std::vector<std::uint32_t> written;
  for (const commands::FoundKey& key : commands::find_keys_with_flags(*context.command, context.arguments)) {
    if (std::ranges::count(key.flags, "RO") == 0) written.push_back(static_cast<std::uint32_t>(key.position));
  }
  return written.empty() ? positions : written;
}

}  // namespace

// A loaded script stays in the cache, as that of an EVAL does.
bool UndoLog::can_undo(const commands::Command& command) {
  if (command.changes_subscriptions() || command.id == commands::CommandId::kScriptFlush) return false;
  const bool has_keys = command.range.first != 0 || command.find_keys != nullptr;
  return has_keys || !command.is(commands::kWrite);
}

void UndoLog::begin(const commands::Context& context, bool is_rehearsal) {
  journal_.emplace(store_, is_rehearsal);
  is_rehearsal_ = is_rehearsal;
  budget_ = context.budget;
  if (budget_ != nullptr) budget_before_ = *budget_;
}

bool UndoLog::stays_confined(const commands::Context& context) const {
  if (commands::uses_all_keys(*context.command)) return false;
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(*context.command, context.arguments, positions);
  // The patterns of SORT read other keys of the slot, which a lock on single keys does not retain.
  const bool needs_slots = commands::uses_whole_slots(*context.command, context.arguments);
  return std::ranges::all_of(positions, [&](std::uint32_t position) {
    const std::string_view key = context.arguments[position];
    return confinement_->slots.contains(store::slot_of(key)) ||
           (!needs_slots && std::ranges::binary_search(confinement_->keys, key));
  });
}

bool UndoLog::enter_command(commands::Context& context) {
  if (confinement_ != nullptr && context.from_script && !stays_confined(context)) {
    script_out_of_reach(
        "In a transaction across shards, a script attempted to access a key that was not declared and has none of the "
        "hash tags of its keys");
    return false;
  }
  if (!active()) return true;
  if (!script_error(false).empty()) return false;
  if (can_undo(*context.command)) {
    save_keys(context);
    return true;
  }
  if (is_rehearsal_) {
    script_out_of_reach("A transaction across shards has a command that cannot be undone");
    return false;
  }
  finish();
  return true;
}

void UndoLog::save_keys(commands::Context& context) {
  using commands::CommandId;
  if (!context.command->is(commands::kWrite)) return;
  const auto measure = [&context](const store::Key& key) { return commands::nominal_size(context, key); };
  const bool names_database = context.command->id == CommandId::kCopy || context.command->id == CommandId::kMove;
  store::Steps steps(context.breather);
  for (const std::uint32_t position : written_positions(context)) {
    steps.step();
    const std::string_view name = context.arguments[position];
    journal_->save(context.db, name, measure);
    for (std::uint32_t db = 0; names_database && db < store_.database_count(); ++db) journal_->save(db, name, measure);
  }
}

void UndoLog::script_out_of_reach(std::string_view why) {
  if (script_error_.empty()) script_error_ = why;
}

std::string UndoLog::script_error(bool in_transaction) const {
  if (script_error_.empty() || planted::is(planted::Bug::kScriptsRunByHalf)) return {};
  const bool has_code = script_error_.starts_with('-');
  const std::string text = script_error_.substr(has_code ? 1 : 0);
  return (in_transaction ? "EXECABORT Transaction discarded because of: " : has_code ? "" : "ERR ") + text;
}

std::uint64_t UndoLog::own_growth(commands::Context& context) const {
  std::uint64_t before = 0;
  std::uint64_t after = 0;
  journal_->for_each_key([&](std::uint32_t db, std::string_view name, std::uint64_t bytes) {
    if (store_.shards().borrowed_keys.contains(name)) return;
    before += bytes;
    after += commands::nominal_size(context, commands::Place{db, name});
  });
  return after - std::min(after, before);
}

// A Redis replica may have been sent the commands already, so it gets the restored values in the same transaction.
void UndoLog::undo() {
  ensure(active(), "only a request whose changes are all known is undone");
  if (commands::Effects* const replicas = effects(); replicas != nullptr && replicas->watching()) {
    journal_->for_each_key(
        [&](std::uint32_t db, std::string_view name, std::uint64_t /*bytes*/) { replicas->key_changed(db, name); });
  }
  journal_->undo();
  journal_.reset();
  held_ = {};
  if (budget_ != nullptr) *budget_ = budget_before_;
}

// ---- Events and messages

void UndoLog::finish() {
  journal_.reset();
  const std::string held = held_.take();
  for (store::Decoder from(held); from.more();) {
    const Held kind = from.enumerator(Held::kMessage);
    const std::string_view name = from.bytes();
    const std::string_view text = from.bytes();
    const std::uint32_t number = from.number32();
    if (kind == Held::kMessage) {
      node_.publish_applied(name, text, number != 0);
    } else if (kind == Held::kEvent) {
      node_.notify(from.enumerator(commands::Event::kTypeChanged), name, text, number);
    } else {
      node_.notify_fields(name, text, number, from.read<commands::EventFields>());
    }
  }
}

// An eviction that makes room for the request is not undone with it. It precedes the request's own charges.
void UndoLog::notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db) {
  if (event == commands::Event::kEvicted && budget_ != nullptr) budget_before_ = *budget_;
  if (!active() || event == commands::Event::kEvicted) return node_.notify(event, name, key, db);
  if (!node_.wants_events()) return;
  held_.number(static_cast<std::uint64_t>(Held::kEvent)).bytes(name).bytes(key).number(db);
  held_.number(static_cast<std::uint64_t>(event));
}

void UndoLog::notify_fields(std::string_view name, std::string_view key, std::uint32_t db,
                            const commands::EventFields& fields) {
  if (!active()) return node_.notify_fields(name, key, db, fields);
  held_.number(static_cast<std::uint64_t>(Held::kFields)).bytes(name).bytes(key).number(db);
  held_(fields);
}

// The result is no count of receivers. Scripts do not learn that number, and a transaction counts them itself.
std::uint64_t UndoLog::publish_applied(std::string_view channel, std::string_view message, bool sharded) {
  if (!active()) return node_.publish_applied(channel, message, sharded);
  held_.number(static_cast<std::uint64_t>(Held::kMessage)).bytes(channel).bytes(message).number(sharded ? 1 : 0);
  return 0;
}

void UndoLog::count_expired_key() {
  if (!is_rehearsal_) node_.count_expired_key();
}

void UndoLog::refused(std::uint32_t db, const commands::Command& command, Arguments arguments) {
  if (!is_rehearsal_) node_.refused(db, command, arguments);
}

}  // namespace redraft::replica
