#include <algorithm>
#include <array>

#include "resp/number.h"
#include "server/commands/table/connection.h"
#include "server/proxy_protocol/ids.h"
#include "server/replica/local/client_filter.h"
#include "server/replica/local/handlers.h"
#include "server/replica/state/shards/replaced_groups.h"
#include "server/replica/subscribers/pubsub.h"

namespace redraft::replica::local {

namespace {

// Redis answers out of a buffer of this size, which `obl` tells of, and puts what does not fit into a list: `oll` and
// `omem`. Here it is all one buffer.
constexpr std::size_t kFixedBuffer = std::size_t{16} << 10;

// redis.io/commands/client-list has the fields.
std::string line_of(const Session& session, std::uint64_t now_ms) {
  const auto seconds_since = [now_ms](std::uint64_t then_ms) {
    return now_ms < then_ms ? 0 : (now_ms - then_ms) / 1000;
  };
  const auto listens = [&session](PubSub::Kind kind) { return PubSub::names_of(session, kind).size(); };
  const std::size_t unparsed = session.input.size();
  const std::size_t unsent = session.unsent();
  const bool listed = unsent > kFixedBuffer;
  std::string line;
  const auto field = [&line](std::string_view name, std::string_view value) {
    if (!line.empty()) line += ' ';
    line += name;
    line += '=';
    line += value;
  };
  const auto number = [&field](std::string_view name, std::uint64_t value) { field(name, std::to_string(value)); };
  number("id", session.client_id());
  field("addr", session.address().peer);
  field("laddr", session.address().local);
  field("fd", std::to_string(session.address().fd));
  field("name", session.name);
  number("age", seconds_since(session.connected_ms));
  number("idle", seconds_since(session.active_ms));
  field("flags", client_flags(session));
  number("db", session.db);
  number("sub", listens(PubSub::Kind::kChannel));
  number("psub", listens(PubSub::Kind::kPattern));
  number("ssub", listens(PubSub::Kind::kShardChannel));
  field("multi", session.transaction.open ? std::to_string(session.transaction.count) : "-1");
  number("watch", session.watched.size());
  number("qbuf", unparsed);
  number("qbuf-free", session.input.capacity() - session.input.size());
  number("argv-mem", 0);
  number("multi-mem", session.transaction.commands.size());
  number("rbs", session.output().capacity());
  number("rbp", session.output().capacity());
  number("obl", listed ? 0 : unsent);
  number("oll", listed ? 1 : 0);
  number("omem", listed ? unsent : 0);
  number("omem-shared", 0);
  number("omem-unshared", listed ? unsent : 0);
  number("tot-mem", session.memory());
  field("events", unsent > 0 ? "rw" : "r");
  field("cmd", session.last_command);
  field("user", session.user);
  field("redir", session.tracking == nullptr ? "-1" : std::to_string(session.tracking->redirect));
  number("resp", session.writer().resp3() ? 3 : 2);
  field("lib-name", session.options.library_name);
  field("lib-ver", session.options.library_version);
  number("io-thread", 0);  // a connection is not bound to one I/O thread
  number("tot-net-in", session.traffic.bytes_in());
  number("tot-net-out", session.bytes_out);
  number("tot-cmds", session.traffic.executed() - (session.waits() ? 1 : 0));  // counted once it is unblocked
  number("read-events", session.traffic.reads());
  number("avg-pipeline-len-sum", session.traffic.commands());
  number("avg-pipeline-len-cnt", session.traffic.pipelines());
  field("capa",
        client_capabilities(session));  // Valkey's field comes last, so that the others are where Redis has them
  return line + "\n";
}

std::optional<bool> on_or_off(LocalContext& context) {
  if (argument_is(context, 2, "on")) return true;
  if (argument_is(context, 2, "off")) return false;
  context.reply.error(kSyntaxError);
  return std::nullopt;
}

}  // namespace

std::string describe_client(const Session& session, std::uint64_t now_ms) {
  std::string line = line_of(session, now_ms);
  line.pop_back();
  return line;
}

void client_id(LocalContext& context) {
  context.reply.integer(static_cast<std::int64_t>(context.session.client_id()));
}

// The token of a lock that its last write took (docs/develop/locks.md).
void client_lastindex(LocalContext& context) {
  const std::uint64_t token = context.session.writes.last_token;
  const std::uint64_t offset = token_offset(context.actions.cluster_setting(kReplacedGroups).value_or(""));
  context.reply.integer(static_cast<std::int64_t>(token == 0 ? 0 : token + offset));
}

void client_getname(LocalContext& context) {
  if (context.session.name.empty()) return context.reply.null();
  context.reply.bulk(context.session.name);
}

void client_setname(LocalContext& context) {
  if (!printable_word(context.arguments[2])) {
    return context.reply.error("ERR Client names cannot contain spaces, newlines or special characters.");
  }
  context.session.name = std::string(context.arguments[2]);
  context.reply.ok();
}

// redis.io/commands/client-setinfo, new in 7.2
void client_setinfo(LocalContext& context) {
  std::string* field = nullptr;
  if (argument_is(context, 2, "lib-name")) field = &context.session.options.library_name;
  if (argument_is(context, 2, "lib-ver")) field = &context.session.options.library_version;
  const std::string attribute(context.arguments[2]);
  if (field == nullptr) return context.reply.error("ERR Unrecognized option '" + attribute + "'");
  if (!printable_word(context.arguments[3])) {
    return context.reply.error("ERR " + attribute + " cannot contain spaces, newlines or special characters.");
  }
  *field = std::string(context.arguments[3]);
  context.reply.ok();
}

void client_info(LocalContext& context) {
  context.reply.verbatim("txt", line_of(context.session, context.actions.view().monotonic_ms));
}

void client_list(LocalContext& context) {
  const std::uint64_t now_ms = context.actions.view().monotonic_ms;
  std::string text;
  // Redis's form, with ids only, lists the clients in the order of the ids, and accepts any integer.
  const auto is_integer = [](std::string_view word) { return resp::parse_int64(word).has_value(); };
  if (context.arguments.size() >= 4 && argument_is(context, 2, "id") &&
      std::ranges::none_of(context.arguments.subspan(3), ClientFilter::is_option)) {
    const std::span<const std::string_view> ids = context.arguments.subspan(3);
    if (!std::ranges::all_of(ids, is_integer)) return context.reply.error("ERR Invalid client ID");
    store::Steps steps(context.actions.breather());
    for (const std::string_view id : ids) {
      steps.step();
      const Session* session = context.actions.find_session(static_cast<std::uint64_t>(*resp::parse_int64(id)));
      if (session != nullptr) text += line_of(*session, now_ms);
    }
    return context.reply.verbatim("txt", text);
  }
  const std::optional<ClientFilter> filter = ClientFilter::parse(context, false);
  if (!filter) return;
  context.actions.each_session([&](Session& session) {
    if (filter->matches(session)) text += line_of(session, now_ms);
  });
  context.reply.verbatim("txt", text);
}

// redis.io/commands/client-kill: the old form with one address, or options.
void client_kill(LocalContext& context) {
  const bool old_form = context.arguments.size() == 3;
  // The old form means ADDR, and does not skip the caller.
  LocalContext as_filter = context;
  const std::array<std::string_view, 4> by_address{"client", "kill", "addr", context.arguments[2]};
  if (old_form) as_filter.arguments = by_address;
  const std::optional<ClientFilter> filter = ClientFilter::parse(as_filter, !old_form);
  if (!filter) return;
  std::vector<std::uint64_t> chosen;
  context.actions.each_session([&](Session& session) {
    if (filter->matches(session)) chosen.push_back(session.client_id());
  });
  const std::uint64_t caller = context.session.client_id();
  const std::string counted = ':' + std::to_string(chosen.size()) + "\r\n";
  const std::string reply = !old_form ? counted : chosen.empty() ? "-ERR No such client\r\n" : "+OK\r\n";
  bool is_revoked = false;
  if (std::optional<KillScope> scope = filter->scope()) {
    // An address that was found here belongs to no client elsewhere. A proxied client's id outlasts its address.
    const bool is_found = !scope->address.empty() && !chosen.empty();
    if (is_found && chosen.size() == 1) {
      scope->address.clear();
      scope->client_id = chosen.front();
    }
    const Kill kill{*scope, context.in_transaction ? "" : reply, std::ranges::count(chosen, caller) != 0};
    is_revoked = (!is_found || std::ranges::any_of(chosen, protocol::is_proxied_id)) &&
                 context.actions.revoke_logins(context.session, kill);
  }
  // The reply first: killing the caller itself must not lose it.
  const bool replies_later = is_revoked && !context.in_transaction;
  if (!replies_later) context.reply.raw(reply);
  for (const std::uint64_t id : chosen) {
    Session* session = context.actions.find_session(id);
    if (session != nullptr && !(replies_later && id == caller)) context.actions.kill(*session);
  }
}

void client_unblock(LocalContext& context) {
  bool with_error = false;
  if (context.arguments.size() > 4) return context.reply.error(kSyntaxError);
  if (context.arguments.size() == 4) {
    if (argument_is(context, 3, "error")) {
      with_error = true;
    } else if (!argument_is(context, 3, "timeout")) {
      return context.reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    }
  }
  const std::optional<std::int64_t> id = resp::parse_int64(context.arguments[2]);
  if (!id) return context.reply.error(kNotAnInteger);
  Session* session = context.actions.find_session(static_cast<std::uint64_t>(*id));
  const bool unblocked = session != nullptr && context.actions.unblock(*session, with_error);
  context.reply.integer(unblocked ? 1 : 0);
}

void client_pause(LocalContext& context) {
  PauseMode mode = PauseMode::kAll;
  if (context.arguments.size() == 4) {
    if (argument_is(context, 3, "write")) {
      mode = PauseMode::kWrite;
    } else if (!argument_is(context, 3, "all")) {
      return context.reply.error("ERR CLIENT PAUSE mode must be WRITE or ALL");
    }
  } else if (context.arguments.size() > 4) {
    return context.reply.error(kSyntaxError);
  }
  const std::optional<std::uint64_t> timeout_ms = timeout_argument(context, 2);
  if (!timeout_ms) return;
  context.actions.pause(mode, context.actions.view().monotonic_ms + *timeout_ms);
  context.reply.ok();
}

void client_unpause(LocalContext& context) {
  context.actions.unpause();
  context.reply.ok();
}

// redis.io/commands/client-reply: only ON is answered.
void client_reply(LocalContext& context) {
  if (argument_is(context, 2, "on")) {
    context.session.options.reply_mode = ReplyMode::kOn;
    context.session.silent = false;  // this very reply is the first that goes out again
    context.reply.ok();
  } else if (argument_is(context, 2, "off")) {
    context.session.options.reply_mode = ReplyMode::kOff;
  } else if (argument_is(context, 2, "skip")) {
    if (context.session.options.reply_mode != ReplyMode::kOff) {
      context.session.options.reply_mode = ReplyMode::kSkip;
    }
  } else {
    context.reply.error(kSyntaxError);
  }
}

// As redis-py, node-redis, go-redis and Lettuce ask for it. What is sent then is in node/maintenance.h.
void client_maint_notifications(LocalContext& context) {
  constexpr std::array<std::pair<std::string_view, Notices>, 5> kEndpointTypes{{{"internal-ip", Notices::kByAddress},
                                                                                {"external-ip", Notices::kByAddress},
                                                                                {"internal-fqdn", Notices::kByHostname},
                                                                                {"external-fqdn", Notices::kByHostname},
                                                                                {"none", Notices::kUnnamed}}};
  const std::optional<bool> on = on_or_off(context);
  if (!on) return;
  Notices notices = Notices::kByAddress;
  if (context.arguments.size() > 3) {
    const auto* const type = std::ranges::find_if(
        kEndpointTypes, [&](const auto& one) { return equals_ignoring_case(context.arguments.back(), one.first); });
    if (context.arguments.size() != 5 || !argument_is(context, 3, "moving-endpoint-type") ||
        type == kEndpointTypes.end()) {
      return context.reply.error(kSyntaxError);
    }
    notices = type->second;
  }
  if (*on && !context.reply.resp3()) {
    return context.reply.error("ERR Maintenance notifications require RESP3: send HELLO 3 first");
  }
  // A proxied client stays where it is when the leader changes, so there is nothing to announce.
  context.session.options.notices = *on && !context.session.proxy.active ? notices : Notices::kNone;
  context.reply.ok();
}

void client_no_evict(LocalContext& context) {
  const std::optional<bool> on = on_or_off(context);
  if (!on) return;
  context.session.no_evict = *on;
  context.reply.ok();
}

void client_no_touch(LocalContext& context) {
  const std::optional<bool> on = on_or_off(context);
  if (!on) return;
  context.session.options.no_touch = *on;
  context.reply.ok();
}

// Unknown capabilities are ignored, so that a client can announce the same ones to every server.
void client_capa(LocalContext& context) {
  for (std::size_t i = 2; i < context.arguments.size(); ++i) {
    if (argument_is(context, i, "redirect")) context.session.options.follows_redirects = true;
  }
  context.reply.ok();
}

void client_import_source(LocalContext& context) {
  if (!argument_is(context, 2, "off") && setting_text(context, "import-mode") != "yes") {
    return context.reply.error("ERR Server is not in import mode");
  }
  const std::optional<bool> on = on_or_off(context);
  if (!on) return;
  context.session.options.import_source = *on;
  context.reply.ok();
}

void client_help(LocalContext& context) {
  constexpr auto kLines = std::to_array<std::string_view>({
      "CACHING (YES|NO)",
      "    Enable/disable tracking of the keys for next command in OPTIN/OPTOUT modes.",
      "CAPA <capability> [<capability> ...]",
      "    Declare what the client can handle. With REDIRECT, a follower names the leader in its errors.",
      "GETREDIR",
      "    Return the client ID we are redirecting to when tracking is enabled.",
      "GETNAME",
      "    Return the name of the current connection.",
      "ID",
      "    Return the ID of the current connection.",
      "INFO",
      "    Return information about the current client connection.",
      "KILL <ip:port>",
      "    Kill connection made from <ip:port>.",
      "KILL <option> <value> [<option> <value> [...]]",
      "    Kill connections. Options are:",
      "    * ADDR (<ip:port>|<unixsocket>:0)",
      "      Kill connections made from the specified address",
      "    * LADDR (<ip:port>|<unixsocket>:0)",
      "      Kill connections made to specified local address",
      "    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
      "      Kill connections by type.",
      "    * USER <username>",
      "      Kill connections authenticated by <username>.",
      "    * SKIPME (YES|NO)",
      "      Skip killing current connection (default: yes).",
      "    * ID <client-id> [<client-id> ...], NAME <name>, IP <ip>, DB <db>, FLAGS <flags>, CAPA <letters>,",
      "      LIB-NAME <name>, LIB-VER <version>",
      "      Kill connections that have this property.",
      "    * MAXAGE <seconds>, IDLE <seconds>",
      "      Kill connections that have been open, or idle, for at least this long.",
      "    The prefix NOT- inverts an option, except for SKIPME, MAXAGE and IDLE.",
      "LIST [<option> <value> ...]",
      "    Return information about client connections. The options are those of KILL.",
      "UNPAUSE",
      "    Stop the current client pause, resuming traffic.",
      "PAUSE <timeout> [WRITE|ALL]",
      "    Suspend all, or just write, clients for <timeout> milliseconds.",
      "REPLY (ON|OFF|SKIP)",
      "    Control the replies sent to the current connection.",
      "SETNAME <name>",
      "    Assign the name <name> to the current connection.",
      "SETINFO <option> <value>",
      "    Set client meta attr. Options are:",
      "    * LIB-NAME: the client lib name.",
      "    * LIB-VER: the client lib version.",
      "UNBLOCK <clientid> [TIMEOUT|ERROR]",
      "    Unblock the specified blocked client.",
      "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]",
      "         [OPTIN] [OPTOUT] [NOLOOP]",
      "    Control server assisted client side caching.",
      "TRACKINGINFO",
      "    Report tracking status for the current connection.",
      "NO-EVICT (ON|OFF)",
      "    Protect current client connection from eviction.",
      "NO-TOUCH (ON|OFF)",
      "    Will not touch LRU/LFU stats when this mode is on.",
      "IMPORT-SOURCE (ON|OFF)",
      "    Let this connection read expired keys while import-mode is enabled.",
  });
  answer_help(context, "CLIENT", kLines);
}

}  // namespace redraft::replica::local
