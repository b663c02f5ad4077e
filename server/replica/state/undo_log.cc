#include "server/replica/state/undo_log.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/planted.h"
#include "server/commands/command_command.h"
#include "server/commands/memory/nominal_size.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/shard_access.h"
#include "server/replica/state/entry_payload.h"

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

commands::Context nested_context(const commands::Context& outer, commands::Surroundings& surroundings,
                                 resp::Writer& reply) {
  return {.store = outer.store,
          .surroundings = surroundings,
          .breather = outer.breather,
          .reply = reply,
          .random = outer.random,
          .db = outer.db,
          .clock_ms = outer.clock_ms,
          .index = outer.index,
          .origin = outer.origin,
          .user = outer.user,
          .level = outer.level,
          .applying = true,
          .budget = outer.budget};
}

bool run_undoably(commands::Context& context, bool is_transaction, const std::function<void(commands::Context&)>& run) {
  UndoLog log(context.store, context.surroundings);
  commands::Context inner = nested_context(context, log, context.reply);
  inner.command = context.command;
  inner.arguments = context.arguments;
  inner.may_block = false;
  inner.sees_all_shards = context.sees_all_shards;
  inner.from_source = context.from_source;
  const resp::Writer::Deferred start = context.reply.defer();
  log.begin(inner, context.sees_all_shards ? UndoLog::Mode::kAllShards : UndoLog::Mode::kOneShard);
  run(inner);
  const std::string why = log.active() ? log.script_error(is_transaction) : std::string();
  if (why.empty()) {
    log.finish();
    context.db = inner.db;
  } else {
    log.undo();
    context.reply.rollback(start);
    context.reply.error(why);
  }
  if (context.may_block && context.store.waiters().any_ready()) commands::serve_waiters(context);
  return why.empty();
}

bool changes_node_state(const commands::Command& command) {
  using commands::CommandId;
  if (command.where != commands::Where::kLocal || command.reach == commands::Reach::kAnyShard) return false;
  if (command.id == CommandId::kSelect || command.id == CommandId::kClientOnce) return false;
  return (command.categories & commands::kConnection) != 0 || !UndoLog::can_undo(command, commands::kNewestLevel);
}

bool needs_rehearsal(const commands::Context& context, std::string_view queued) {
  if (!context.has(Feature::kMachineBudget)) return false;
  bool follows_change = false;
  CommandReader reader(queued);
  std::vector<std::string_view> arguments;
  store::Steps steps(context.breather);
  for (CommandHeader header; reader.next(header, arguments); steps.step()) {
    const commands::Command& command = *commands::find_command(header.id);
    if (follows_change && command.where == commands::Where::kLeader) return true;
    follows_change = follows_change || changes_node_state(command);
  }
  return false;
}

// A loaded script stays in the cache, as that of an EVAL does.
bool UndoLog::can_undo(const commands::Command& command, std::uint8_t level) {
  using commands::CommandId;
  if (command.changes_subscriptions() || command.id == CommandId::kScriptFlush) return false;
  if (command.range.first != 0 || command.find_keys != nullptr) return true;
  if (!has(Feature::kAtomicScripts, level)) return !command.is(commands::kWrite);
  if (command.is(commands::kWrite)) {
    return commands::uses_all_keys(command) || (command.categories & commands::kSearchCategory) != 0;
  }
  return command.id != CommandId::kConfigSet && command.id != CommandId::kAclSetuser &&
         command.id != CommandId::kAclDeluser && command.id != CommandId::kAclLoad;
}

void UndoLog::begin(commands::Context& context, Mode mode) {
  mode_ = mode;
  store::Journal::Options options{.is_rehearsal = is_rehearsal(), .is_legacy = !context.has(Feature::kAtomicScripts)};
  if (options.is_legacy || mode == Mode::kCrossShard) {
    options.measure = [&context](const store::Key& key) { return commands::nominal_size(context, key); };
  }
  journal_.emplace(store_, std::move(options));
  if (commands::Effects* const replicas = node_.effects()) effects_before_ = replicas->mark();
  yields_to_ = &context.breather;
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
  if (!script_error(false).empty() || !node_.enter_command(context)) return false;
  // StateMachine::run_transaction restores the position of REPLICAOF.
  if (context.command->id == commands::CommandId::kClusterReplicated && context.argument_count() == 5) return true;
  const bool is_journaled = can_undo(*context.command, context.level);
  const commands::Reach reach = context.command->reach;
  const bool uses_scripts = reach == commands::Reach::kScripts || reach == commands::Reach::kFunctions;
  if (uses_scripts && (!is_journaled || is_rehearsal()) && context.has(Feature::kMachineBudget)) {
    if (scripts_before_.empty()) store_.scripts().encode(scripts_before_);
    return true;
  }
  if (is_journaled) {
    if (journal_->is_legacy()) legacy_save_keys(context);
    return true;
  }
  if (is_rehearsal()) {
    script_out_of_reach("A transaction across shards has a command that cannot be undone");
    return false;
  }
  finish();
  return true;
}

void UndoLog::legacy_save_keys(commands::Context& context) {
  using commands::CommandId;
  if (!context.command->is(commands::kWrite)) return;
  const bool names_database = context.command->id == CommandId::kCopy || context.command->id == CommandId::kMove;
  store::Steps steps(context.breather);
  for (const std::uint32_t position : written_positions(context)) {
    steps.step();
    const std::string_view name = context.arguments[position];
    journal_->legacy_save(context.db, name);
    for (std::uint32_t db = 0; names_database && db < store_.database_count(); ++db) journal_->legacy_save(db, name);
  }
}

void UndoLog::script_out_of_reach(std::string_view why) {
  if (mode_ != Mode::kOneShard && mode_ != Mode::kOneShardRehearsal) abort_request(why);
}

void UndoLog::abort_request(std::string_view error) {
  if (script_error_.empty()) script_error_ = error;
}

void UndoLog::repeat_input(std::string& reply) {
  if (is_rehearsal()) {
    recorded_inputs_.bytes(reply);
    withheld_bytes_ += reply.size();
  } else if (replayed_inputs_.more()) {
    reply = replayed_inputs_.bytes();
  } else {
    node_.repeat_input(reply);
  }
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

void UndoLog::undo() {
  ensure(active(), "only a request whose changes are all known is undone");
  if (!journal_->is_legacy()) {
    if (commands::Effects* const replicas = node_.effects()) replicas->roll_back(effects_before_);
  } else if (commands::Effects* const replicas = effects(); replicas != nullptr && replicas->watching()) {
    // An eviction may have flushed the effects, so a Redis replica gets the restored values after them.
    journal_->for_each_key(
        [&](std::uint32_t db, std::string_view name, std::uint64_t /*bytes*/) { replicas->key_changed(db, name); });
  }
  journal_->undo();
  if (std::string_view encoded = scripts_before_; !encoded.empty()) {
    store_.scripts() = {};
    ensure(store_.scripts().decode(encoded).ok(), "a node can decode the scripts that it has encoded");
  }
  if (commands::Effects* const replicas = node_.effects()) replicas->put_changed_values();
  journal_.reset();
  held_.clear();
  if (budget_ != nullptr) *budget_ = budget_before_;
}

// ---- Events and messages

void UndoLog::finish() {
  journal_.reset();
  for (store::Encoder& chunk : std::exchange(held_, {})) deliver(chunk.take());
}

store::Encoder& UndoLog::hold(Held kind, std::string_view name, std::string_view text, std::uint32_t number) {
  constexpr std::size_t kChunkBytes = std::size_t{1} << 20;
  if (held_.empty() || held_.back().size() >= kChunkBytes) held_.emplace_back();
  return held_.back().number(static_cast<std::uint64_t>(kind)).number(number).bytes(name).bytes(text);
}

void UndoLog::deliver(std::string_view chunk) {
  store::Steps steps(yields_to_);
  for (store::Decoder from(chunk); from.more();) {
    const Held kind = from.enumerator(Held::kMessage);
    const std::uint32_t number = from.number32();
    const std::string_view name = from.bytes();
    const std::string_view text = from.bytes();
    steps.step(text.size());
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
  withheld_bytes_ += name.size() + key.size();
  if (!node_.wants_events()) return;
  hold(Held::kEvent, name, key, db).number(static_cast<std::uint64_t>(event));
}

void UndoLog::notify_fields(std::string_view name, std::string_view key, std::uint32_t db,
                            const commands::EventFields& fields) {
  if (!active()) return node_.notify_fields(name, key, db, fields);
  hold(Held::kFields, name, key, db)(fields);
}

// The result is no count of receivers. Scripts and transactions count them in their own ways.
std::uint64_t UndoLog::publish_applied(std::string_view channel, std::string_view message, bool sharded) {
  if (!active()) return node_.publish_applied(channel, message, sharded);
  withheld_bytes_ += 2 * (channel.size() + message.size());  // it is copied when it is delivered
  hold(Held::kMessage, channel, message, sharded ? 1 : 0);
  return 0;
}

void UndoLog::count_expired_key() {
  if (!is_rehearsal()) node_.count_expired_key();
}

void UndoLog::refused(std::uint32_t db, const commands::Command& command, Arguments arguments) {
  if (!is_rehearsal()) node_.refused(db, command, arguments);
}

}  // namespace redraft::replica
