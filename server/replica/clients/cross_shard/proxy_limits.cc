#include "server/replica/clients/cross_shard/proxy_limits.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "server/commands/letter_case.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/script_trial.h"
#include "server/commands/shards/shard_access.h"
#include "server/replica/clients/script_input_source.h"
#include "server/replica/state/shards/map_records.h"

namespace redraft::replica {
namespace {

constexpr std::string_view kDescribesOneNodeError =
    "ERR This command concerns one node, and the cluster has several shards. Send it to the main port of each shard";
constexpr std::string_view kNotQueuedForAllError =
    "ERR This command concerns other shards, so it is not allowed inside a transaction at the proxy port";
constexpr std::string_view kTooLargeForTrialError =
    "CROSSSLOT The script may delete undeclared keys of other shards, and its keys are too large to find out which. "
    "Pass "
    "them in KEYS, or use a hash tag";
constexpr std::string_view kDebugKeyElsewhereError = "CROSSSLOT DEBUG cannot inspect a key of another shard";

// A connection that always has requests in flight forgets the counts of its earlier transactions beyond this number.
constexpr std::size_t kHomeReceiversKept = 4096;

}  // namespace

bool ProxyLimits::is_home() const {
  return home_shard(state_.store()->shards()) == state_.store()->shards().self;
}

std::optional<bool> ProxyLimits::check(Session& session, const commands::Command& command, Arguments arguments) {
  if (!state_.store()->shards().several || !group_.leading()) return std::nullopt;
  if (command.id == commands::CommandId::kMulti && session.proxy.link != nullptr && !session.transaction.open) {
    auto& counts = session.proxy.link->home_receivers;
    if (session.pending.empty() || counts.size() > kHomeReceiversKept) counts.clear();
  }
  if (command.where == commands::Where::kForward) {
    const bool holds = hold_for_receivers(session, arguments[1], command.id == commands::CommandId::kSpublish);
    return holds ? std::optional(false) : std::nullopt;
  }
  if (commands::is_script_call(command)) {
    return hold_for_subscribers(session, command, arguments) ? false : check_script(session, command, arguments);
  }
  const std::string_view why = local_error(session, command, arguments);
  return why.empty() ? std::nullopt : std::optional(refusals_.refuse(session, &command, why));
}

std::optional<bool> ProxyLimits::check_script(Session& session, const commands::Command& command, Arguments arguments) {
  ProxyLink* const link = session.proxy.link.get();
  if (link == nullptr || link->prepared_request == session.command_number) return std::nullopt;
  if (session.proxy.misrouted || (!session.idempotency_key.empty() && idempotency_.has_run(session)))
    return std::nullopt;
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(command, arguments, positions);
  const bool is_elsewhere =
      !positions.empty() && !state_.store()->shards().slots.serves(store::slot_of(arguments[positions.front()]));
  if (is_elsewhere && !session.transaction.open) return std::nullopt;  // it will be redirected
  const RunningRead trial(group_.poison().reads(), command.id, session.db, arguments);
  if (trial.refused()) return std::nullopt;
  std::string unread;
  resp::Writer reply(unread, resp::Writer::Protocol::kResp2);
  Random random(state_.applied().value);
  commands::Context context = state_.context(reply, random);
  context.command = &command;
  context.arguments = arguments;
  context.db = session.transaction.selected_db.value_or(session.db);
  context.clock_ms = state_.store()->clock_ms();
  context.user = session.login.user_id;
  if (!commands::needs_trial(context)) return std::nullopt;
  if (!session.pending.empty()) {  // the trial must see the client's earlier writes
    session.hold(Hold::kOrder);
    return false;
  }
  commands::TrialResult result = commands::run_trial(context);
  if (result.needs_all_keys) return refusals_.refuse(session, &command, commands::kAllKeysInScriptError.substr(1));
  if (result.too_large) return refusals_.refuse(session, &command, kTooLargeForTrialError);
  link->prepared_request = session.command_number;
  link->undeclared_keys = std::move(result.deleted_elsewhere);
  return std::nullopt;
}

std::string_view ProxyLimits::local_error(const Session& session, const commands::Command& command,
                                          Arguments arguments) const {
  using commands::Reach;
  const store::SlotTable& slots = state_.store()->shards().slots;
  const bool is_debug = command.id == commands::CommandId::kDebug;
  const Reach reach = is_debug ? commands::debug_reach(arguments) : command.reach;
  if (reach == Reach::kOneNode && slots.served().count() != store::kSlotCount) return kDescribesOneNodeError;
  if (is_debug && reach == Reach::kKeys) {
    const bool has_several = commands::equals_ignoring_case(arguments[1], "digest-value");
    const auto is_served = [&slots](std::string_view key) { return slots.serves(store::slot_of(key)); };
    if (!std::ranges::all_of(has_several ? arguments.subspan(2) : arguments.subspan(2, 1), is_served)) {
      return kDebugKeyElsewhereError;
    }
  }
  const bool counts_subscribers = reach == Reach::kChannels && !command.changes_subscriptions();
  const bool reaches_others = reach == Reach::kEveryLeader || (counts_subscribers && !is_home());
  return session.transaction.open && reaches_others && !command.is(commands::kNoMulti) ? kNotQueuedForAllError
                                                                                       : std::string_view();
}

// A script computes its channels, so it needs all counts. One copy serves all requests that have arrived before it.
bool ProxyLimits::hold_for_subscribers(Session& session, const commands::Command& command, Arguments arguments) {
  ProxyLink* const link = session.proxy.link.get();
  const std::uint64_t request_begin = session.traffic.bytes_in() - session.input.size();
  if (link == nullptr || request_begin + session.parser.consumed() <= link->counted_input || is_home()) return false;
  if (!script_may_count_subscribers(group_, command, arguments)) return false;
  const auto finish = [this, id = session.id(), number = session.command_number] {
    Session* const caller = sessions_.find(id);
    if (caller != nullptr && caller->command_number < number) ready_.resume(*caller, Hold::kShards);
  };
  if (!other_shards_->copy_home_subscribers(finish)) return false;
  link->counted_input = session.traffic.bytes_in();
  session.hold(Hold::kShards);
  return true;
}

// Proxied clients subscribe at the home shard, but a transaction runs on the shard of its keys.
bool ProxyLimits::hold_for_receivers(Session& session, std::string_view channel, bool sharded) {
  ProxyLink* const link = session.proxy.link.get();
  if (!session.transaction.open || link == nullptr || link->prepared_request == session.command_number) return false;
  auto name = std::pair(sharded, std::string(channel));
  const auto finish = [this, id = session.id(), number = session.command_number, name](std::uint64_t count) {
    Session* const publisher = sessions_.find(id);
    if (publisher == nullptr || publisher->command_number >= number) return;
    publisher->proxy.link->home_receivers[name] = count;
    ready_.resume(*publisher, Hold::kShards);
  };
  if (is_home() || !other_shards_->count_home_receivers(channel, sharded, finish)) return false;
  link->prepared_request = session.command_number;
  link->undeclared_keys.clear();
  session.hold(Hold::kShards);
  return true;
}

}  // namespace redraft::replica
