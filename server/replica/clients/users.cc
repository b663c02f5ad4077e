#include "server/replica/clients/users.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/commands/search/access.h"
#include "server/commands/table.h"
#include "server/replica/local/handlers.h"
#include "server/replica/state/own_users.h"
#include "server/replica/subscribers/pubsub.h"

namespace redraft::replica {

using commands::AclDenial;
using commands::AclUser;
using commands::AclVerdict;
using commands::Command;
using commands::CommandId;

namespace {

constexpr std::string_view kOnlySubscriptions =
    "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context";

bool permitted_while_subscribed(CommandId id) {
  switch (id) {
    case CommandId::kSubscribe:
    case CommandId::kUnsubscribe:
    case CommandId::kPsubscribe:
    case CommandId::kPunsubscribe:
    case CommandId::kSsubscribe:
    case CommandId::kSunsubscribe:
    case CommandId::kPing:
    case CommandId::kQuit:
    case CommandId::kReset:
    case CommandId::kClientProxied:
      return true;
    default:
      return false;
  }
}

AclVerdict verdict_of(const commands::AclUsers& users, std::uint32_t user_id, const Command& command,
                      Users::Arguments arguments, commands::AclDatabases databases, store::Breather& breather) {
  const AclUser* user = users.find(user_id);
  return user == nullptr ? AclVerdict{AclDenial::kCommand, 0}
                         : commands::check_acl(*user, command, arguments, databases, &breather);
}

// Returns true if the credentials that authenticated a client as `before` are also valid for `now`.
bool lets_in(const AclUser& before, const AclUser& now) {
  return now.enabled && (now.no_password || (!before.no_password && before.passwords == now.passwords));
}

std::string_view reason_of(AclDenial denial) {
  if (denial == AclDenial::kDatabase) return "database";
  return denial == AclDenial::kCommand ? "command" : denial == AclDenial::kKey ? "key" : "channel";
}

}  // namespace

bool Users::allows(const Session& session, const Command& command, Arguments arguments,
                   commands::AclDatabases databases) {
  return verdict_of(present(), session.login.user_id, command, arguments, databases, breather_).ok();
}

std::string Users::check(const Session& session, const Command& command, Arguments arguments,
                         commands::AclDatabases databases, Time now) {
  if (session.login.restricted && !command.is(commands::kNoAuth)) {
    const AclVerdict verdict = verdict_of(present(), session.login.user_id, command, arguments, databases, breather_);
    if (!verdict.ok()) {
      const std::string_view context = session.transaction.open ? "multi" : "toplevel";
      note_denial(&session, command, arguments, databases, nullptr, context, now);
      return "NOPERM " + commands::describe_denial(session.user, command, verdict);
    }
  }
  if (session.subscribed() && !session.writer().resp3() && !permitted_while_subscribed(command.id)) {
    return "ERR Can't execute '" + std::string(command.name) + std::string(kOnlySubscriptions);
  }
  if (session.monitor && (command.is(commands::kWrite) || command.is(commands::kReadonly))) {
    return "ERR Replica can't interact with the keyspace";
  }
  return {};
}

void Users::note_denial(const Session* session, const Command& command, Arguments arguments,
                        commands::AclDatabases databases, const store::Store* store, std::string_view context,
                        Time now) {
  if (session == nullptr) return;
  const std::uint32_t user = session->login.user_id;
  AclVerdict verdict = verdict_of(present(), user, command, arguments, databases, breather_);
  if (verdict.ok() && store != nullptr &&
      !commands::may_use_index(*present().find(user), *store, command, arguments, databases, breather_)) {
    verdict = commands::index_denial(command);
  }
  if (verdict.ok()) return;
  local::AclLog::Entry entry;
  entry.reason = reason_of(verdict.denial);
  entry.context = context;
  entry.object = verdict.position == 0 ? command.name : arguments[verdict.position];
  entry.username = session->user;
  entry.client = local::describe_client(*session, now.monotonic_us / 1000);
  log_.add(std::move(entry), now.wall_ms, settings_.values().acllog_max_len);
}

// ---- Logging in

void Users::log_in(Session& session, std::string_view name) {
  const AclUser* user = present().find(name);
  ensure(user != nullptr, "only a user that exists logs in");
  forget(session);
  session.user = name;
  if (session.user != "default") logged_in_.emplace(session.user, session.id());
  session.login.user_id = user->id;
  session.login.restricted = !user->unrestricted();
  session.login.password_hash.clear();
  session.authenticated = true;
  session.parser.set_authenticated(true);  // lifts the low request limits for unauthenticated connections
}

void Users::forget(const Session& session) {
  logged_in_.erase({session.user, session.id()});
}

bool Users::could_log_in_again(const Session& session) const {
  const AclUser* const user = present().find(session.user);
  if (user == nullptr || !user->enabled) return false;
  const bool is_certified = std::ranges::count(session.address().certified_users, session.user) != 0;
  return user->no_password || user->has_password(session.login.password_hash) || is_certified;
}

void Users::deny_all(Session& session) {
  session.login.user_id = UINT32_MAX;
  session.login.restricted = true;
}

void Users::log_out(Session& session) {
  forget(session);
  session.user = "default";
  session.login.user_id = 0;
  session.login.password_hash.clear();
  if (session.address().own_process) {
    session.authenticated = true;
    return session.parser.set_authenticated(true);
  }
  // Ignore the certificate of a proxied connection: it belongs to a node, not to the client.
  for (const std::string& name :
       session.proxy.active ? std::vector<std::string>() : session.address().certified_users) {
    const AclUser* user = known() ? present().find(name) : nullptr;
    if (user != nullptr && user->enabled) return log_in(session, name);
  }
  session.login.restricted = !present().unrestricted(0);
  session.authenticated = known() && present().open_to_strangers();
  // While the users are unknown, lift the request size limits for unauthenticated clients, so that a client with a long
  // request gets -LOADING instead of being disconnected.
  session.parser.set_authenticated(session.authenticated || !known());
}

// ---- Changes

void Users::changed(std::string_view name) {
  if (name == "default") return all_changed({});
  // Until `settle` has taken effect, clients are not checked against the applied users, so the change does not affect
  // them.
  if (!settled()) return;
  std::vector<SessionId> ids;
  for (auto one = logged_in_.lower_bound({std::string(name), 0}); one != logged_in_.end() && one->first == name;
       ++one) {
    ids.push_back(one->second);
  }
  for (const SessionId id : ids) follow_change(*sessions_.find(id));
}

void Users::all_changed(const std::set<std::string>& replaced) {
  if (!settled()) return;
  sessions_.for_each([&](Session& session) {
    if (session.user == "default" || !replaced.contains(session.user)) return follow_change(session);
    if (!session.closing && !session.address().own_process) close_(session);
  });
}

// Closes the connection if its user was deleted, or has lost access to a channel to which the session is subscribed.
void Users::follow_change(Session& session) {
  if (session.address().own_process) return;
  const AclUser* user = users_.find(session.login.user_id);
  if (user != nullptr) session.login.restricted = !user->unrestricted();
  if (!session.authenticated && session.login.user_id == 0 && users_.open_to_strangers()) log_in(session, "default");
  const bool ends = user == nullptr || (session.login.restricted && session.subscribed() && !may_listen(session));
  if (session.closing) return;
  ends ? close_(session) : on_change_(session);
}

bool Users::may_listen(const Session& session) const {
  const AclUser* user = present().find(session.login.user_id);
  const auto all = [&](std::string_view command_name, CommandId id, const Subscriptions::Names& names) {
    // Only channel permissions are checked.
    const Command command{.name = command_name, .id = id, .flags = commands::kNoAuth};
    std::vector<std::string_view> arguments{command_name};
    arguments.insert(arguments.end(), names.begin(), names.end());
    return commands::check_acl(*user, command, arguments, {}, &breather_).ok();
  };
  return all("subscribe", CommandId::kSubscribe, PubSub::names_of(session, PubSub::Kind::kChannel)) &&
         all("psubscribe", CommandId::kPsubscribe, PubSub::names_of(session, PubSub::Kind::kPattern)) &&
         all("ssubscribe", CommandId::kSsubscribe, PubSub::names_of(session, PubSub::Kind::kShardChannel));
}

// ---- Determining the users

void Users::start(const store::Store& store, std::span<const UserChange> log, bool has_cluster) {
  if (!has_cluster) {
    constexpr const char* kChannels = "acl-pubsub-default";
    std::vector<UserChange> own{{true, {kChannels, *settings_.find(kChannels)}},
                                {true, {"requirepass", settings_.values().require_pass}}};
    for (std::vector<std::string>& words : own_user_changes(settings_.values()))
      own.push_back({false, std::move(words)});
    expected_ = users_after(store, own);
    become(State::kExpected);
  } else if (!log.empty() || (provisional_ && !store.users().empty())) {
    expected_ = users_after(store, log);
    become(State::kExpected);
  } else if (!store.users().empty()) {
    become(State::kApplied);
  }
}

void Users::join_cluster() {
  if (state_ != State::kExpected) return;
  state_ = State::kUnknown;
  // Close subscribers and monitors, which could otherwise receive messages that the cluster's users do not permit.
  sessions_.for_each([this](Session& session) {
    if ((session.monitor || session.subscribed()) && !session.closing) close_(session);
  });
}

void Users::keep(commands::AclUsers users) {
  if (state_ == State::kApplied) {
    expected_ = std::move(users);
    state_ = State::kExpected;
  }
  provisional_ = true;
}

void Users::settle(const store::Store& store) {
  if (!provisional_ && !store.users().empty()) become(State::kApplied);
}

void Users::end_provisional(const store::Store& store) {
  if (std::exchange(provisional_, false)) settle(store);
}

void Users::adopt() {
  if (provisional_) return;
  settled() ? all_changed({}) : become(State::kApplied);
}

void Users::become(State state) {
  const commands::AclUsers before = state == State::kApplied ? std::exchange(expected_, {}) : commands::AclUsers();
  state_ = state;
  sessions_.for_each([&](Session& session) {
    if (session.closing || session.address().own_process) return;
    session.authenticated ? recheck(session, before) : admit(session);
  });
}

// Handles a client that connected while the users were unknown.
void Users::admit(Session& session) {
  log_out(session);
  const bool local = session.address().loopback || session.address().unix_socket;
  if (!session.authenticated || session.user != "default" || local || !settings_.values().protected_mode) return;
  session.writer().error(
      "DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the "
      "default user. In this mode connections are only accepted from the loopback interface.");
  close_(session);
}

void Users::recheck(Session& session, const commands::AclUsers& before) {
  const AclUser* was = before.find(session.user);
  const AclUser* now = present().find(session.user);
  if (was == nullptr || now == nullptr || !lets_in(*was, *now)) return close_(session);
  session.login.user_id = now->id;
  session.login.restricted = !now->unrestricted();
  if (!session.login.restricted) return;
  const Command* monitor = commands::find_command(CommandId::kMonitor);
  const bool may_monitor = !session.monitor || verdict_of(present(), now->id, *monitor, {}, {}, breather_).ok();
  if (!may_monitor || (session.subscribed() && !may_listen(session))) close_(session);
}

}  // namespace redraft::replica
