#include "server/replica/state/state_machine.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/script_inputs.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/out_of_memory.h"
#include "server/commands/evict.h"
#include "server/commands/feature_level.h"
#include "server/commands/memory/charged_execution.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/migrate.h"
#include "server/commands/populate.h"
#include "server/commands/read_meter.h"
#include "server/commands/replicated.h"
#include "server/commands/scripts.h"
#include "server/commands/search/access.h"
#include "server/commands/waiters.h"
#include "server/replica/state/logged_command.h"
#include "server/replica/state/lookahead.h"
#include "server/replica/state/once.h"
#include "server/replica/state/search_changes.h"
#include "server/replica/state/shards/catalog.h"
#include "server/replica/state/shards/move_jobs.h"
#include "server/store/part.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

constexpr std::uint64_t kReserveMax = std::uint64_t{16} << 30;

// An internal replicated setting, not a directive. It holds the encoded range on which the nodes disagree without a
// majority, and is removed when a majority agrees on that range.
constexpr std::string_view kDisputed = "audit-disputed-range";

std::string encode_words(const AuditRange& range) {
  std::vector<std::string> words;
  range.append_words(words);
  std::string text;
  for (const std::string& word : words) store::put_bytes(text, word);
  return text;
}

std::optional<AuditRange> decode_words(std::string_view text) {
  std::vector<std::string_view> words;
  while (!text.empty()) {
    if (!store::take_bytes(text, words.emplace_back())) return std::nullopt;
  }
  std::span<const std::string_view> rest(words);
  return AuditRange::take(rest);
}

void adopt_protocol(const CommandHeader& header, resp::Writer& reply) {
  if ((header.details[0] & kRepliesInResp3) == kRepliesInResp3) reply.set_protocol(resp::Writer::Protocol::kResp3);
}

// Returns false if the command was undone.
[[gnu::noinline]] bool execute_bounded(commands::Context& context) {
  if (commands::is_script_call(*context.command) && needs_undo_log(context))
    return run_undoably(context, false, commands::execute);
  commands::run_within(context, commands::request_memory_max(context), [](commands::Context& inner) {
    inner.budget->refunds_ordinary_writes() ? commands::run_refunding(inner, commands::execute)
                                            : commands::execute(inner);
  });
  return true;
}

}  // namespace

void StateMachine::start(std::unique_ptr<store::Store> store, Fragments fragments, raft::LogIndex applied,
                         raft::Term term, raft::LogIndex log_end) {
  OnOutOfMemory::install();
  static_cast<void>(become(std::move(store), std::move(fragments), applied, term));
  log_end_ = log_end;
}

std::unique_ptr<store::Store> StateMachine::become(std::unique_ptr<store::Store> store, Fragments fragments,
                                                   raft::LogIndex applied, raft::Term term) {
  std::unique_ptr<store::Store> before = std::exchange(store_, std::move(store));
  store_->set_breather(breather_);
  fragments_ = std::move(fragments);
  applied_ = applied;
  applied_term_ = term;
  users_.adopt(store_->users(), store_->setting("acl-pubsub-default") == "allchannels");
  adopt_dispute();
  memory_budget_.load(*store_);
  skipped_.load(*store_);
  outbox_.attach(store_->shards());
  replies_.use_outbox(outbox_);
  record_->end_entry(applied.value);
  return before;
}

// ---- Entries

StateMachine::Effects& StateMachine::apply(const raft::Entry& entry, const Payload* payload,
                                           std::span<const SkipDecision> skips) {
  ensure(entry.index.value == applied_.value + 1, "entries are applied without a gap and once (pitfall G2)");
  const OnOutOfMemory no_recovery(OnOutOfMemory::kAbort);
  effects_ = {};
  applied_ = entry.index;
  applied_term_ = entry.term;
  applied_commands_ = 0;
  record_->begin_entry(applied_.value);
  if (payload != nullptr) {
    store_->set_feature_level(payload->header.feature_level);
    if (has(Feature::kSessionReplyBudget)) store_->session_table().begin_charging();
    if (has(Feature::kExactWatch)) store_->replicate_change_history();
    store_->begin_entry(entry.index.value, payload->header.clock_ms);
    store_->seed_hashes(payload->header.seed);
    if (has(Feature::kClientOnce)) store_->idempotency_table().forget(wall_ms(), id_policy());
    store_->session_table().expire(store_->clock_ms());
    if (entry.type == raft::EntryType::kTermStart) {
      store_->session_table().begin_term(entry.term.value, store_->clock_ms());
      // Drop the blocked clients and incomplete fragments from earlier terms.
      store_->waiters().clear();
      if (has(Feature::kClientOnce)) store_->idempotency_table().end_all_waits();
      fragments_.clear();
      shard_entries_.begin_term();
    }
    apply_commands(*payload, skips);
    if (store_->waiters().any_ready()) serve_expired(*payload);
    memory_budget_.save(*store_);
  }
  record_->end_entry(applied_.value);
  applied_commands_ = ReadPlace::kWhole;
  return effects_;
}

void StateMachine::apply_commands(const Payload& payload, std::span<const SkipDecision> skips) {
  std::uint64_t seed = payload.header.seed;
  std::size_t skips_done = 0;
  lookahead_.begin(payload.commands);
  while (Lookahead::Decoded* const decoded = lookahead_.next()) {
    record_->begin_command();
    if (skips.empty()) lookahead_.prefetch(*store_);  // prefetching would inspect a command that must be skipped
    const std::string_view key = decoded->key_hashes.seed != 0 ? decoded->arguments[1] : std::string_view();
    const SessionMark mark = take_mark(decoded->header);
    const Once once = take_id(decoded->header, decoded->arguments);
    const Applied command{payload.header.node,
                          decoded->header,
                          decoded->arguments,
                          seed,
                          payload.header.clock_ms,
                          payload.header.feature_level,
                          once,
                          once.id.empty() ? decoded->command : nullptr,
                          mark.is_measured};
    Ran ran;
    resp::Writer& reply = replies_.open(command);
    if (!skips.empty() && skips[skips_done].place.position == applied_commands_) [[unlikely]] {
      skip(command, skips[skips_done], reply, ran);
      skips_done = std::min(skips_done + 1, skips.size() - 1);
    } else {
      const store::Store::KnownKey known(*store_, key, decoded->key_hashes);
      mark.term != 0 ? execute_in_session(command, mark, reply, ran) : execute(command, reply, ran);
    }
    record_->end_command();
    ++applied_commands_;
    replies_.close(command, ran);
    seed += 0x9e3779b97f4a7c15u;
  }
  ensure(!lookahead_.malformed(), "a committed entry's commands are well-formed");
}

// The entry's clock may have expired streams on which clients are blocked in XREADGROUP. Serve them here, because an
// entry need not have commands.
void StateMachine::serve_expired(const Payload& payload) {
  const CommandHeader nobody;
  const Applied clock{payload.header.node, nobody, {}, 0, payload.header.clock_ms, payload.header.feature_level};
  Random random(payload.header.clock_ms);
  commands::Context context = this->context(replies_.open(clock), random);
  context.clock_ms = payload.header.clock_ms;
  context.applying = true;
  commands::serve_waiters(context);
  replies_.close(clock, {});
}

commands::Context StateMachine::context(resp::Writer& reply, Random& random, commands::ReadMeter* meter) {
  commands::Context context{*store_, replies_, meter != nullptr ? *meter : breather_, reply, random};
  context.meter = meter;
  context.index = applied_.value;
  context.budget = &memory_budget_;
  context.level = applied_level();  // so that a read-only script behaves like the logged scripts that stored the data
  return context;
}

void StateMachine::execute(const Applied& command, resp::Writer& reply, Ran& ran, commands::ReadMeter* meter) {
  if (!command.once.id.empty()) return execute_once(command, reply, ran);
  record_->name_command(command.header.id);
  if (skipped_.may_refuse(command.clock_ms) && refuse_skipped(command, reply, ran)) return;
  Random random(command.seed);
  commands::Context context = this->context(reply, random, meter);
  context.arguments = command.arguments;
  context.db = command.header.db;
  context.clock_ms = command.clock_ms;
  context.origin = command.caller();
  context.user = command.header.user;
  context.applying = true;
  switch (command.header.id) {
    case CommandId::kShardStep:
      outbox_.begin_command(/*is_from_proxy=*/true);  // a part does not say where its client is
      shard_entries_.apply_step(context);
      break;
    case CommandId::kShardCommit:
      adopt_protocol(command.header, reply);
      context.sees_all_shards = (command.header.details[0] & kSeesAllShards) != 0;
      outbox_.begin_command(context.sees_all_shards);
      shard_entries_.apply_commit(context, ran);
      break;
    case CommandId::kShardMessages:
      outbox_.apply(context, replies_);
      break;
    case CommandId::kPublish:
    case CommandId::kSpublish:  // only a proxied client's is logged, and its shard channels belong to no slot
      context.sees_all_shards = true;
      outbox_.begin_command(/*is_from_proxy=*/true);
      execute_for_client(context, command.header.id, ran);
      break;
    case CommandId::kUnblockWaiter:
      commands::unblock_waiter_command(context);
      break;
    case CommandId::kSetSetting:
      change_settings(context);
      break;
    case CommandId::kChangeUsers:
      change_users(context);
      break;
    case CommandId::kSearchChange:
      apply_search_change(*this, replies_, context, ran);
      break;
    case CommandId::kShardMap:
      shard_entries_.change_map(context);
      break;
    case CommandId::kCatalog:
      adopt_catalog(context, users_, replies_, [this](commands::Context& settings) { change_settings(settings); });
      break;
    case CommandId::kMoveJobs:
      replies_.change_applied(context, apply_job_change(store_->shards(), context.arguments, wall_ms()).encode());
      break;
    case CommandId::kEvict:
      effects_.evicted_keys += commands::evict(context);
      effects_.evicted_bytes += commands::evicted_bytes(context);
      break;
    case CommandId::kGrantMemory:
      commands::grant_memory(context);
      break;
    case CommandId::kScriptInputs:
      commands::change_script_inputs(context);
      break;
    case CommandId::kPopulate:
      commands::populate(context);
      break;
    case CommandId::kDropMigrated:
      commands::drop_migrated(context);
      break;
    case CommandId::kAudit:
      digest(context, command.node);
      break;
    case CommandId::kAuditResult:
      judge(context, command.node);
      break;
    case CommandId::kSkip:
      confirm_skip(context);
      break;
    case CommandId::kPoison:
      poison(context, context.arguments);
      break;
    case CommandId::kProxySession:
      context.arguments[0] == session_change::kScript ? commands::remember_script(context, context.arguments[1])
                                                      : end_session(context);
      break;
    case CommandId::kFragment:
      return add_fragment(context, command, ran);
    case CommandId::kTransaction:
      adopt_protocol(command.header, reply);
      [[fallthrough]];
    default:
      if (store_->shards().active()) {
        context.sees_all_shards = (command.header.details[0] & kSeesAllShards) != 0;
        outbox_.begin_command(context.sees_all_shards);
        if (!shard_entries_.admit(context, command.header.id)) {
          ran.refused = ran.is_misplaced = true;
          break;
        }
        if (context.sees_all_shards && shard_entries_.run_proxied_scripts(context, command.header.id, ran)) break;
      }
      if (memory_budget_.overdrawn() && meter == nullptr) [[unlikely]] {
        return run_overdrawn(context, command.header.id, ran);
      }
      run_unchecked(context, command.header.id, ran);
  }
}

void StateMachine::run_unchecked(commands::Context& context, CommandId id, Ran& ran) {
  if (id != CommandId::kTransaction) return execute_for_client(context, id, ran);
  if (!run_transaction(context)) ran.refused = true;
  ran.selected = context.db;
}

// Executes a client's command, if its user has permission at this point in the log.
void StateMachine::execute_for_client(commands::Context& context, CommandId id, Ran& ran) {
  context.command = commands::find_command(id);
  const bool publishes = id == CommandId::kPublish || id == CommandId::kSpublish;
  ensure(context.command != nullptr && (context.command->handler != nullptr || publishes || context.meter != nullptr),
         "every command in the log is known to every node that applies it");
  if (is_read_only(*context.command)) {
    ran.refused = true;
    return context.reply.error(kReadOnlyError);
  }
  if (!users_.unrestricted(context.user)) {
    if (const std::string why = refusal(context.user, context.db, *context.command, context.arguments); !why.empty()) {
      ran.refused = true;
      replies_.denied(context.db, *context.command, context.arguments, "toplevel");
      return context.reply.error(why);
    }
  }
  if (publishes) return publish(context, *context.command, context.arguments);
  if (context.command->handler == nullptr) return run_on_any_node(*context.command, context.arguments, context.reply);
  if (!commands::is_open_ended(*context.command) && !commands::may_return_values(*context.command, context.arguments) &&
      !memory_budget_.refunds_ordinary_writes()) {
    commands::execute(context);
  } else {
    ran.refused = !execute_bounded(context);
  }
  ran.waits = context.blocked;
  ran.timeout_ms = context.block_timeout_ms;
}

// The reply counts this node's subscribers. A node that may not have them all also uses the counts that the leader has
// logged for scripts. Its reply reaches the client after a failover.
void StateMachine::publish(commands::Context& context, const Command& command, Arguments arguments) {
  const bool sharded = command.id == CommandId::kSpublish;
  // An UndoLog holds the message back while the transaction can be undone.
  const bool may_defer = &context.surroundings != &replies_;
  std::uint64_t receivers = context.surroundings.publish_applied(arguments[1], arguments[2], sharded);
  if (may_defer) receivers = replies_.count_receivers(arguments[1], sharded);
  if (!replies_.knows_receivers()) {
    receivers = std::max(receivers, commands::count_receivers(context, arguments[1], sharded));
  }
  context.reply.integer(static_cast<std::int64_t>(receivers));
}

std::string StateMachine::refusal(std::uint32_t user, std::uint32_t db, const Command& command,
                                  Arguments arguments) const {
  if (users_.unrestricted(user)) return {};
  const commands::AclUser* known = users_.find(user);
  if (known == nullptr) return "NOPERM The user of this command was deleted";
  const commands::AclVerdict verdict =
      commands::check_acl(*known, command, arguments, acl_databases(db), &breather_, applied_level());
  if (!verdict.ok()) return "NOPERM " + commands::describe_denial(users_.name_of(user), command, verdict);
  const bool allowed = commands::may_use_index(*known, *store_, command, arguments, acl_databases(db), breather_);
  return allowed ? std::string() : std::string(commands::kIndexDeniedError);
}

bool StateMachine::reads_every_key(std::uint32_t user, std::uint32_t db, const Command& command,
                                   Arguments arguments) const {
  if (users_.unrestricted(user)) return true;
  const commands::AclUser* known = users_.find(user);
  return known != nullptr && commands::reads_every_key(*known, command, arguments, acl_databases(db));
}

// ---- Fragmented commands

void StateMachine::add_fragment(commands::Context& context, const Applied& command, Ran& ran) {
  ensure(command.arguments.size() == 3, "a fragment has a flag and bytes");
  const auto before = fragments_.all().find(context.origin);
  const std::size_t arrived = before == fragments_.all().end() ? 0 : before->second.size();
  const auto [size, offset] = command.header.details;
  if (offset == arrived) {
    // The size comes from the sender, so reserve no more than the largest possible command.
    fragments_.append(context.origin, command.arguments[2], std::min<std::uint64_t>(size, kReserveMax));
  } else {
    // A fragment is missing. Discard the others, so that they are never mistaken for a whole command.
    static_cast<void>(fragments_.take(context.origin));
  }
  if (command.arguments[1] != "1") {
    context.reply.ok();  // this reply is discarded: a client waits only for the last fragment
    return;
  }
  std::string whole = fragments_.take(context.origin);
  CommandReader reader(whole);
  CommandHeader header;
  std::vector<std::string_view> arguments;
  if (offset != arrived || !reader.next(header, arguments)) {
    context.reply.error("TRYAGAIN only a part of the command arrived, and it was not executed");
    return;
  }
  const SessionMark mark = take_mark(header);
  const Once once = take_id(header, arguments);
  const Applied joined{command.node, header, arguments, command.seed, command.clock_ms, command.level, once};
  mark.term != 0 ? execute_in_session(joined, mark, context.reply, ran) : execute(joined, context.reply, ran);
  ran.whole = std::move(whole);
}

// ---- Commands that crash nodes (docs/internals/decisions/0021-poison-commands.md)

// Skips a command that crashes nodes. The crash may have been for lack of memory, so a large command is not copied.
void StateMachine::skip(const Applied& command, const SkipDecision& decision, resp::Writer& reply, Ran& ran) {
  std::string encoded = fragments_.take(command.caller());
  const std::uint64_t offset = command.header.details[1];
  std::optional<ShardStep> begun;  // the step that this fragment belongs to
  if (command.header.id == CommandId::kFragment && has(Feature::kCrossShardSkips)) {
    begun = read_step_head(offset == 0 ? command.arguments[2] : std::string_view(encoded));
  }
  if (command.header.id == CommandId::kFragment && command.arguments[1] == "1" && offset == encoded.size()) {
    encoded += command.arguments[2];
  } else {
    encoded = std::string();
    append_command(encoded, command.header, command.arguments);
  }
  const std::optional<LoggedCommand> whole = LoggedCommand::read(encoded, 0);
  const CommandHeader& header = whole ? whole->header : command.header;
  skipped_.add(*store_, decision, header, whole ? whole->arguments : command.arguments);
  if (whole && header.id == CommandId::kShardStep) begun = store::decode<ShardStep>(whole->arguments.back());
  if (begun) shard_entries_.skip_step(*begun);
  effects_.skipped.push_back({decision, header.id, std::move(encoded)});
  ran.refused = true;
  reply.error("POISON This command crashed the nodes and was skipped");
}

bool StateMachine::refuse_skipped(const Applied& command, resp::Writer& reply, Ran& ran) {
  const SkippedCommands::Skipped* skipped = skipped_.refusal(command.header, command.arguments, command.clock_ms);
  if (skipped == nullptr) return false;
  static_cast<void>(fragments_.take(command.caller()));
  ran.refused = true;
  reply.error(skipped->error());
  return true;
}

void StateMachine::confirm_skip(const commands::Context& context) {
  const std::optional<SkipDecision> decision = SkipDecision::from_arguments(context.arguments);
  ensure(decision.has_value(), "a skip decision names a command's index and position");
  skipped_.confirm(*store_, decision->place, context.clock_ms);
}

void StateMachine::poison(commands::Context& context, Arguments arguments) {
  replies_.poisoned(arguments);
  context.reply.ok();
}

// ---- The audit (docs/internals/decisions/0009-audit.md)

void StateMachine::digest(const commands::Context& context, std::uint64_t from) {
  Arguments words(context.arguments);
  const std::optional<AuditRange> range = AuditRange::take(words);
  ensure(range.has_value(), "an audit entry names a range that this version knows");
  // Replayed audit entries were checked when they were new. Computing their digests again would slow down startup.
  if (replaying()) return;
  effects_.digests.push_back({from, *range, digest_of(*range)});
}

std::string StateMachine::digest_of(const AuditRange& range) {
  switch (range.kind) {
    case AuditRange::Kind::kKeys:
      return store_->digest_of_range(range.from, range.end, breather_);
    case AuditRange::Kind::kPart:
      return store_->digest_of_part(range.db, range.name, range.first, range.count, breather_);
    case AuditRange::Kind::kRest:
      break;
  }
  std::string unfinished;
  for (const auto& [origin, bytes] : fragments_.all()) unfinished += encode_fragment(origin, bytes);
  unfinished += store_->setting(store::Store::kMemoryBudget).value_or("");
  return store_->digest_of_rest(unfinished, !has(Feature::kClientOnce));
}

void StateMachine::judge(const commands::Context& context, std::uint64_t from) {
  const std::optional<AuditVerdict> verdict = AuditVerdict::read(context.arguments);
  ensure(verdict.has_value(), "an audit result has a format that this version can read");
  const AuditVerdict::Outcome outcome = verdict->outcome();
  const std::string words = encode_words(verdict->range);
  const bool disputed = outcome == AuditVerdict::Outcome::kDisputed;
  const bool settled = !disputed && outcome != AuditVerdict::Outcome::kTooFew && store_->setting(kDisputed) == words;
  if (disputed) store_->set_setting(kDisputed, words);
  if (settled) store_->set_setting(kDisputed, {});
  adopt_dispute();
  effects_.verdicts.push_back({from, *verdict, disputed, settled});
}

void StateMachine::adopt_dispute() {
  const std::optional<std::string> words = store_->setting(kDisputed);
  disputed_ = words ? decode_words(*words) : std::nullopt;
}

// ---- REPLICAOF

bool StateMachine::is_read_only(const commands::Command& command) const {
  if (!store_->follows() || replicating_ || command.id == commands::CommandId::kClusterReplicated) return false;
  return command.is(commands::kWrite) || commands::is_script_call(command);
}

// Starts or stops replicating from `source`. Replies with an error and returns false if that would discard the
// cluster's own data.
bool StateMachine::follow(commands::Context& context, std::string_view source) {
  if (source.empty() && store_->follows()) {
    store_->set_setting(store::Store::kSourcePosition, {});
    store_->drop_staged();
    commands::forget_left_out(*store_);
  }
  if (source.empty() || store_->follows()) return true;
  if (store_->has_data() || !store_->scripts().libraries().empty()) {
    context.reply.error(
        "ERR This cluster has data or functions of its own, which another server's would replace. Empty it first: "
        "FLUSHALL and FUNCTION FLUSH");
    replies_.change_applied(context, context.reply.out());
    return false;
  }
  // Drop any expired keys that remain: nodes differ in which they have freed, and no key expires during REPLICAOF.
  store_->flush_all();
  return true;
}

}  // namespace redraft::replica
