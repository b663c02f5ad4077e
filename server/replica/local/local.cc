#include "server/replica/local/local.h"

#include <algorithm>
#include <array>

#include "resp/number.h"
#include "server/commands/table/families.h"
#include "server/replica/local/handlers.h"
#include "server/replica/subscribers/tracking.h"

namespace redraft::replica::local {

std::string setting_text(LocalContext& context, std::string_view name) {
  std::optional<std::string> replicated = context.actions.cluster_setting(name);
  if (replicated) return *std::move(replicated);
  const std::string* text = context.actions.settings().find(name);
  return text == nullptr ? std::string() : *text;
}

bool protected_action_allowed(std::string_view setting, const Session& session) {
  return setting == "yes" || (setting == "local" && session.is_local());
}

void answer_help(LocalContext& context, std::string_view container, std::span<const std::string_view> lines) {
  context.reply.array(lines.size() + 3);
  context.reply.simple(std::string(container) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:");
  for (const std::string_view line : lines) context.reply.simple(line);
  context.reply.simple("HELP");
  context.reply.simple("    Print this help.");
}

void answer_too_many(LocalContext& context, std::string_view container) {
  context.reply.error("ERR unknown subcommand or wrong number of arguments for '" + std::string(context.arguments[1]) +
                      "'. Try " + std::string(container) + " HELP.");
}

std::optional<std::uint64_t> timeout_argument(LocalContext& context, std::size_t i) {
  const std::optional<std::int64_t> timeout = resp::parse_int64(context.arguments[i]);
  if (!timeout) {
    context.reply.error("ERR timeout is not an integer or out of range");
    return std::nullopt;
  }
  if (*timeout < 0) {
    context.reply.error("ERR timeout is negative");
    return std::nullopt;
  }
  // As in Redis the moment it ends must fit too.
  if (*timeout > INT64_MAX / 2) {
    context.reply.error("ERR timeout is out of range");
    return std::nullopt;
  }
  return static_cast<std::uint64_t>(*timeout);
}

NodeView view_for(const LocalContext& context) {
  NodeView view = context.actions.view();
  view.cluster_enabled = view.cluster_enabled && !context.session.proxy.active;
  if (!context.session.client_uses_tls()) return view;
  for (MemberView& member : view.members) {
    if (member.tls_port != 0) member.port = member.tls_port;
  }
  return view;
}

bool names_followers(const LocalContext& context) {
  return !context.session.proxy.active;
}

NodeView view_with_usage(const LocalContext& context) {
  NodeView view = view_for(context);
  context.actions.add_usage(view);
  ClientCounts& clients = view.clients;
  if (!context.session.proxy.sharded) clients.elsewhere = {};
  clients.connected -= std::min(clients.connected, clients.elsewhere.connected);
  clients.subscribed -= clients.elsewhere.subscribed;
  clients.elsewhere.tracking =
      std::min<std::uint64_t>(clients.elsewhere.tracking, context.actions.tracking().client_count());
  return view;
}

const MemberView* member_of(const NodeView& view, std::uint64_t node) {
  for (const MemberView& member : view.members) {
    if (member.node == node) return &member;
  }
  return nullptr;
}

const MemberView* self_of(const NodeView& view) {
  for (const MemberView& member : view.members) {
    if (member.self) return &member;
  }
  return nullptr;
}

namespace {

consteval auto make_handlers() {
  std::array<LocalHandler, commands::count_numbers()> handlers{};
  for (const commands::Family& family : commands::kFamilies) {
    for (const commands::Record& record : family.records) {
      handlers[commands::index_of(record.id)] = record.handler.on_node;
    }
  }
  return handlers;
}
constexpr auto kHandlers = make_handlers();

}  // namespace

LocalHandler find_local(commands::CommandId id) {
  const std::size_t index = commands::index_of(id);
  return index < kHandlers.size() ? kHandlers[index] : nullptr;
}

}  // namespace redraft::replica::local
