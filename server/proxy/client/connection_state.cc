#include "server/proxy/client/connection_state.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "resp/request.h"
#include "server/commands/letter_case.h"
#include "server/commands/local_replies.h"
#include "server/commands/scripts.h"
#include "server/commands/watch.h"
#include "server/proxy/memory/buffers.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;
using commands::equals_ignoring_case;

// Limits on the requests that are kept for replay at a new leader. If the leader changes, a connection that has
// exceeded kTransactionMax or kOptionRequestsMax is closed. If it has exceeded kWatchMax, its next EXEC runs nothing.
constexpr std::size_t kWatchMax = std::size_t{4} << 20;  // of descriptions, which are up to four times the requests
constexpr std::size_t kOptionRequestsMax = 1024;

bool may_change_state(const commands::Command& command) {
  constexpr std::uint32_t kCategories =
      commands::kConnection | commands::kPubsubCategory | commands::kTransactionCategory;
  if ((command.categories & kCategories) != 0) {
    return command.id != CommandId::kPing && command.where != commands::Where::kForward;
  }
  return command.is(commands::kAdmin) ? command.id == CommandId::kMonitor || command.id == CommandId::kReplconf
                                      : &command == &kUnknownCommand;
}

bool has_word(ConnectionState::Arguments arguments, std::string_view word) {
  return std::ranges::any_of(arguments, [word](std::string_view one) { return equals_ignoring_case(one, word); });
}

using Step = ConnectionState::Step;

void add_step(std::vector<Step>& steps, std::string request, std::size_t replies = 1,
              Step::Kind kind = Step::Kind::kRequired) {
  if (!request.empty()) steps.push_back({std::move(request), replies, kind});
}

}  // namespace

std::string ConnectionState::substitute(const commands::Command& command, Arguments arguments) {
  if (command.id == CommandId::kClientReply && (has_word(arguments, "off") || has_word(arguments, "skip"))) {
    return resp::encode_request({"CLIENT", "REPLY", "ON"});
  }
  if (command.id != CommandId::kReplconf || arguments.size() % 2 == 0) return {};
  for (std::size_t i = 1; i < arguments.size(); i += 2) {
    if (equals_ignoring_case(arguments[i], "ack")) return resp::encode_request(arguments.first(i));
  }
  return {};
}

// ---- Requests

bool ConnectionState::concerns(const commands::Command& command) const {
  return transaction_.open || skips_this_ || !once_.empty() || !caching_.empty() || may_change_state(command);
}

void ConnectionState::apply(const commands::Command& command, Arguments arguments) {
  if (queues(command)) {
    queue(command, arguments);
  } else if (command.id == CommandId::kExec) {
    for (const Change& change : begin_exec()) {
      const std::vector<std::string_view> words(change.words.begin(), change.words.end());
      run(*commands::find_command(words), words);
    }
  } else {
    run(command, arguments);
  }
  end_request(command);
}

void ConnectionState::fail(const commands::Command& command, Arguments arguments, std::string_view reply) {
  if (reply.starts_with("-EXECABORT ") || (command.id == CommandId::kExec && transaction_.open)) {
    end_transaction();
  } else if (transaction_.open) {
    // Redis refuses a nested MULTI and a WATCH without aborting the transaction.
    const bool harmless = !queues(command) && reply.starts_with("-ERR ");
    if (!harmless) transaction_ = {.open = true, .aborted = true, .requests = {}, .changes = {}};
  } else {
    forget_id();
    if (command.id == CommandId::kClientOnce) once_ = resp::encode_request(arguments);
  }
  end_request(command);
}

std::vector<ConnectionState::Change> ConnectionState::begin_exec() {
  std::vector<Change> changes = std::move(transaction_.changes);
  if (transaction_.open) end_transaction();
  return changes;
}

void ConnectionState::run(const commands::Command& command, Arguments arguments) {
  if (!transaction_.open && command.id != CommandId::kMulti) forget_id();
  if (command.container == CommandId::kClient) return client(command, arguments);
  const Arguments names = arguments.subspan(1);
  switch (command.id) {
    case CommandId::kAuth:
      login_ = resp::encode_request(arguments);
      login_ticket_ = {};
      return;
    case CommandId::kHello:
      return hello(arguments);
    case CommandId::kSelect:
      database_ = arguments[1];
      return;
    case CommandId::kReset:
      return reset();
    case CommandId::kMonitor:
      monitors_ = true;
      return;
    case CommandId::kMulti:
      transaction_.open = true;
      return;
    case CommandId::kDiscard:
      if (transaction_.open) end_transaction();
      return;
    case CommandId::kWatch:
      return watch();
    case CommandId::kUnwatch:
      watch_ = {};
      return;
    case CommandId::kSubscribe:
      return subscribe(kChannels, names);
    case CommandId::kPsubscribe:
      return subscribe(kPatterns, names);
    case CommandId::kSsubscribe:
      return subscribe(kShardChannels, names);
    case CommandId::kUnsubscribe:
      return unsubscribe(kChannels, names);
    case CommandId::kPunsubscribe:
      return unsubscribe(kPatterns, names);
    case CommandId::kSunsubscribe:
      return unsubscribe(kShardChannels, names);
    default:
      break;
  }
  if (command.id == CommandId::kReplconf && substitute(command, arguments).empty()) {
    remember(replication_, resp::encode_request(arguments));
  }
  incomplete_ = incomplete_ || &command == &kUnknownCommand;
}

void ConnectionState::end_request(const commands::Command& command) {
  skips_this_ = std::exchange(skips_next_, false);
  if (!transaction_.open && command.container != CommandId::kClient) caching_.clear();
}

void ConnectionState::hello(Arguments arguments) {
  if (arguments.size() > 1) resp3_ = arguments[1] == "3";
  for (std::size_t i = 2; i < arguments.size(); ++i) {
    if (equals_ignoring_case(arguments[i], "auth") && i + 2 < arguments.size()) {
      login_ = resp::encode_request({"AUTH", arguments[i + 1], arguments[i + 2]});
      login_ticket_ = {};
      i += 2;
    } else if (equals_ignoring_case(arguments[i], "setname") && i + 1 < arguments.size()) {
      name_from_hello_ = arguments[++i];
    }
  }
  // Such a name is restored with HELLO, because the user may lack the permission for CLIENT SETNAME.
  if (!name_from_hello_) return;
  settings_["setname"] = resp::encode_request({"HELLO", resp3_ ? "3" : "2", "SETNAME", *name_from_hello_});
}

void ConnectionState::client(const commands::Command& command, Arguments arguments) {
  if (command.id == CommandId::kClientReply) {
    if (equals_ignoring_case(arguments[2], "on")) replies_off_ = skips_this_ = false;
    if (equals_ignoring_case(arguments[2], "off")) replies_off_ = true;
    if (equals_ignoring_case(arguments[2], "skip") && !replies_off_) skips_next_ = true;
  } else if (command.id == CommandId::kClientOnce) {
    has_id_ = true;
    once_ = resp::encode_request(arguments);
  } else if (command.id == CommandId::kClientTracking) {
    track(arguments);
  } else if (command.id == CommandId::kClientCaching) {
    caching_ = resp::encode_request(arguments);
  } else if (command.id == CommandId::kClientCapa) {
    if (has_word(arguments, "redirect")) settings_["capa"] = resp::encode_request({"CLIENT", "CAPA", "REDIRECT"});
  } else if (command.id == CommandId::kClientImportSource) {
    import_source_ = equals_ignoring_case(arguments[2], "on");
  } else if (command.id == CommandId::kClientSetinfo) {
    settings_[commands::lowercase(arguments[2])] = resp::encode_request(arguments);
  } else if (command.id == CommandId::kClientSetname || command.id == CommandId::kClientNoEvict ||
             command.id == CommandId::kClientNoTouch) {
    settings_[std::string(command.name.substr(command.name.find('|') + 1))] = resp::encode_request(arguments);
    if (command.id == CommandId::kClientSetname) name_from_hello_.reset();
    if (command.id == CommandId::kClientNoTouch) no_touch_ = equals_ignoring_case(arguments[2], "on");
  }
}

void ConnectionState::track(Arguments arguments) {
  const bool on = equals_ignoring_case(arguments[2], "on");
  caching_.clear();
  redirects_tracking_ = on && has_word(arguments, "redirect");
  broadcasts_ = on && has_word(arguments, "bcast");
  if (!broadcasts_) tracking_.clear();
  if (on) remember(tracking_, resp::encode_request(arguments));
}

// Remembers a request for replay at a new leader, for commands whose effects accumulate, such as REPLCONF.
void ConnectionState::remember(std::vector<std::string>& requests, std::string request) {
  std::erase(requests, request);
  if (requests.size() < kOptionRequestsMax) return requests.push_back(std::move(request));
  incomplete_ = true;
}

void ConnectionState::watch() {
  if (transaction_.open) return;
  watch_.active = true;
  ++watch_.undescribed;
}

// As in Redis, RESET keeps the library's name and version and the client's capabilities.
void ConnectionState::reset() {
  ConnectionState fresh;
  fresh.settings_ = std::move(settings_);
  std::erase_if(fresh.settings_,
                [](const auto& setting) { return !setting.first.starts_with("lib-") && setting.first != "capa"; });
  fresh.replication_ = std::move(replication_);
  fresh.gets_login_tickets_ = gets_login_tickets_;
  fresh.receives_invalidations_ = receives_invalidations_;
  fresh.skips_this_ = skips_this_;
  *this = std::move(fresh);
}

void ConnectionState::subscribe(Kind kind, Arguments names) {
  names_[kind].insert(names.begin(), names.end());
}

void ConnectionState::unsubscribe(Kind kind, Arguments names) {
  if (names.empty()) names_[kind].clear();
  for (const std::string_view name : names) {
    if (const auto found = names_[kind].find(name); found != names_[kind].end()) names_[kind].erase(found);
  }
}

void ConnectionState::queue(const commands::Command& command, Arguments arguments) {
  if (transaction_.aborted) return;
  transaction_.writes = transaction_.writes || !command.is(commands::kReadonly);
  transaction_.has_script = transaction_.has_script || commands::is_script_call(command);
  transaction_.has_local_reply = transaction_.has_local_reply || commands::has_local_reply(command);
  if (command.id == CommandId::kClientOnce) {
    has_id_ = true;
  } else if (&command == &kUnknownCommand) {
    incomplete_ = true;
  } else if (may_change_state(command)) {
    transaction_.changes.push_back({transaction_.count, {arguments.begin(), arguments.end()}});
  }
  ++transaction_.count;
  if (transaction_.too_long) return;
  const std::string replaced = substitute(command, arguments);
  std::size_t size = transaction_.requests.size();
  for (const std::string_view argument : arguments) size += argument.size();
  transaction_.too_long = size > kTransactionMax;
  if (transaction_.too_long) return std::string().swap(transaction_.requests);
  move_to_end(transaction_.requests, replaced.empty() ? resp::encode_request(arguments) : replaced);
}

void ConnectionState::end_transaction() {
  std::string().swap(transaction_.requests);
  transaction_ = {};
  watch_ = {};
  forget_id();
}

void ConnectionState::forget_id() {
  has_id_ = false;
  once_.clear();
}

// ---- Notes: push messages from the leader to the proxy

void ConnectionState::describe_watches(std::string_view description) {
  if (watch_.undescribed == 0 || watch_.description.size() + description.size() > kWatchMax) return;
  --watch_.undescribed;
  watch_.description += description;
}

void ConnectionState::break_watch() {
  watch_ = {.broken = watch_.broken || watch_.active};
}

// ---- Queries

bool ConnectionState::subscribed() const {
  return std::ranges::any_of(names_, [](const Names& names) { return !names.empty(); });
}

std::size_t ConnectionState::confirmations(const commands::Command& command, Arguments arguments) const {
  const std::size_t named = arguments.size() - 1;
  const auto named_or_all = [&](Kind kind) {
    return named != 0 ? named : std::max<std::size_t>(1, names_[kind].size());
  };
  switch (command.id) {
    case CommandId::kSubscribe:
    case CommandId::kPsubscribe:
    case CommandId::kSsubscribe:
      return named;
    case CommandId::kUnsubscribe:
      return named_or_all(kChannels);
    case CommandId::kPunsubscribe:
      return named_or_all(kPatterns);
    case CommandId::kSunsubscribe:
      return named_or_all(kShardChannels);
    default:
      return 0;
  }
}

std::string ConnectionState::reply_to_cancelled_exec() const {
  if (transaction_.aborted) return "-EXECABORT Transaction discarded because of previous errors.\r\n";
  return "-EXECABORT Transaction discarded because of: " + std::string(commands::kWatchLost) + "\r\n";
}

std::string_view ConnectionState::cache_flush() const {
  if (resp3_ && (receives_invalidations_ || !tracking_.empty())) return ">2\r\n$10\r\ninvalidate\r\n_\r\n";
  if (receives_invalidations_ && subscribed()) return "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n$-1\r\n";
  return {};
}

bool ConnectionState::queues(const commands::Command& command) const {
  using enum CommandId;
  return transaction_.open && command.id != kExec && command.id != kDiscard && command.id != kMulti &&
         command.id != kWatch && command.id != kReset && command.id != kQuit;
}

bool ConnectionState::reads_plainly() const {
  return !incomplete_ && !no_touch_ && !import_source_ && !muted() && !monitors_ && tracking_.empty() && !subscribed();
}

// ---- A change of leader

// A connection in MONITOR mode cannot move to a new leader, because it would miss commands. Nor can one that uses
// CLIENT TRACKING REDIRECT, because the target connection may have stayed with the previous leader.
bool ConnectionState::can_rebuild() const {
  return !incomplete_ && !transaction_.too_long && (is_deferred_ || (!monitors_ && !redirects_tracking_));
}

std::vector<ConnectionState::Step> ConnectionState::rebuild(const Move& move) {
  ensure(can_rebuild(), "only a state that is known in full is restored");
  std::vector<Step> steps;
  const auto add = [&](std::string request, std::size_t replies = 1, Step::Kind kind = Step::Kind::kRequired) {
    add_step(steps, std::move(request), replies, kind);
  };
  if (has_login_ticket()) {  // if the leader refuses it, the password decides
    add(protocol::encode(protocol::RestoreLogin{login_ticket_.user, login_ticket_.ticket, logged_in()}), 1,
        Step::Kind::kMayFail);
  }
  add(login_);
  if (resp3_) add(resp::encode_request({"HELLO", "3"}));
  for (const auto& [name, request] : settings_) add(request);
  // This fails if import-mode has been turned off meanwhile, and then the flag has no effect anyway.
  if (import_source_) add(resp::encode_request({"CLIENT", "IMPORT-SOURCE", "ON"}), 1, Step::Kind::kMayFail);
  if (!database_.empty()) add(resp::encode_request({"SELECT", database_}));
  for (const std::string& request : replication_) add(request);
  for (const std::string& request : tracking_) add(request);
  restore_watches(move, steps);
  add(move.set_position);
  constexpr std::array<std::string_view, kKinds> kSubscribe{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"};
  for (std::size_t kind = 0; kind < kKinds; ++kind) {
    if (names_[kind].empty()) continue;
    std::vector<std::string_view> words{kSubscribe[kind]};
    words.insert(words.end(), names_[kind].begin(), names_[kind].end());
    add(resp::encode_request(words), names_[kind].size());
  }
  add(move.check_missed, 1, Step::Kind::kMessageCheck);
  add(move.replay);
  if (monitors_) add(resp::encode_request({"MONITOR"}));
  is_deferred_ = false;
  restore_preparation(steps);
  return steps;
}

std::vector<ConnectionState::Step> ConnectionState::rebuild_after_deferral() {
  std::vector<Step> steps;
  restore_watches({}, steps);
  restore_preparation(steps);
  return steps;
}

void ConnectionState::restore_watches(const Move& move, std::vector<Step>& steps) {
  const auto add_check = [&steps](const auto& request) {
    add_step(steps, protocol::encode(request), 1, Step::Kind::kWatchCheck);
  };
  if (!is_watching()) return;
  if (!watch_.broken && watch_.undescribed == 0) {
    return add_check(protocol::RestoreWatches{watch_.description, watch_.verified});
  }
  break_watch();
  if (move.reports_lost_watches) add_check(protocol::CheckWatched{});
}

void ConnectionState::restore_preparation(std::vector<Step>& steps) const {
  add_step(steps, caching_);
  add_step(steps, once_, 1, has_id_ ? Step::Kind::kRequired : Step::Kind::kMayFail);
  if (transaction_.open) add_step(steps, resp::encode_request({"MULTI"}));
  add_step(steps, transaction_.requests, transaction_.count, Step::Kind::kMayFail);
  // Abort the transaction at the new leader too, by sending an invalid request that every server refuses.
  if (transaction_.aborted) add_step(steps, resp::encode_request({"DISCARD", "aborted"}), 1, Step::Kind::kMayFail);
}

}  // namespace redraft::proxy
