#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/hex.h"
#include "resp/number.h"
#include "server/commands/command_command.h"
#include "server/commands/search/access.h"
#include "server/commands/table.h"
#include "server/commands/table/acl.h"
#include "server/replica/local/acl_log.h"
#include "server/replica/local/handlers.h"
#include "server/replica/settings/settings_file.h"
#include "server/replica/state/acl_file.h"
#include "server/replica/state/own_users.h"
#include "server/replica/state/password_hash.h"

// ACL (redis.io/commands/?group=server). What users may do is cluster state: changes go through the log, answers come
// from what is applied here.

namespace redraft::replica::local {

using commands::AclSelector;
using commands::AclUser;
using commands::AclVerdict;
using commands::Command;

namespace {

constexpr std::string_view kNoFile =
    "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER "
    "command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store "
    "users in the Redis configuration.";

bool channels_by_default(LocalContext& context) {
  return setting_text(context, "acl-pubsub-default") == "allchannels";
}

// Refuses what apply would refuse, then one entry. Behind another change that is still to be applied only that can
// tell.
void change(LocalContext& context, const std::vector<std::string>& words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  const bool at_once = context.change == nullptr && !context.in_transaction;
  if (at_once && !context.session.pending.empty()) return context.actions.change_users(context.session, views);
  const auto level =
      static_cast<std::uint8_t>(context.actions.view().proposed_level);
  if (Status fits = context.actions.users().check(views, channels_by_default(context), level); !fits) {
    return context.reply.error(fits.error().message);
  }
  if (context.change != nullptr) {
    *context.change = words;
    context.change->insert(context.change->begin(), "acl");
    return;
  }
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  context.actions.change_users(context.session, views);
}

// As at a start, a file that leaves the default user without a password does not open a node that has requirepass in
// its configuration. Of two definitions of a user in `load`, the later one counts.
void keep_requirepass(LocalContext& context, std::span<const AclLine> lines, std::vector<std::string>& load) {
  const std::string password = setting_text(context, "requirepass");
  if (password.empty() || context.actions.settings().values().require_pass.empty()) return;
  const auto line = std::ranges::find(lines, "default", &AclLine::name);
  const std::string rules = line == lines.end() ? std::string(kBuiltInDefaultRules) : line->rules;
  if (ends_with_nopass(rules)) load.insert(load.end(), {"default", rules + " #" + requirepass_hash(password)});
}

void list_category(const Command& command, std::uint32_t mask, std::vector<std::string_view>& names) {
  if ((command.categories & mask) != 0) names.push_back(command.name);
}

void answer_selector(LocalContext& context, const AclSelector& selector) {
  context.reply.bulk("commands");
  context.reply.bulk(selector.describe_commands());
  context.reply.bulk("keys");
  context.reply.bulk(selector.describe_keys());
  context.reply.bulk("channels");
  context.reply.bulk(selector.describe_channels());
}

void answer_databases(LocalContext& context, const AclSelector& selector) {
  context.reply.bulk("databases");
  context.reply.bulk(selector.describe_databases());
}

void answer_log_entry(LocalContext& context, const AclLog::Entry& entry, std::uint64_t now_ms) {
  const auto text = [&context](std::string_view name, std::string_view value) {
    context.reply.bulk(name);
    context.reply.bulk(value);
  };
  const auto number = [&context](std::string_view name, std::uint64_t value) {
    context.reply.bulk(name);
    context.reply.integer(static_cast<std::int64_t>(value));
  };
  context.reply.map(10);
  number("count", entry.count);
  text("reason", entry.reason);
  text("context", entry.context);
  text("object", entry.object);
  text("username", entry.username);
  context.reply.bulk("age-seconds");
  context.reply.number(static_cast<double>(now_ms - entry.updated_ms) / 1000);
  text("client-info", entry.client);
  number("entry-id", entry.id);
  number("timestamp-created", entry.created_ms);
  number("timestamp-last-updated", entry.updated_ms);
}

}  // namespace

void acl_whoami(LocalContext& context) {
  context.reply.bulk(context.session.user);
}

void acl_users(LocalContext& context) {
  const auto& users = context.actions.users().all();
  context.reply.array(users.size());
  for (const auto& [name, user] : users) context.reply.bulk(name);
}

void acl_list(LocalContext& context) {
  const auto& users = context.actions.users().all();
  context.reply.array(users.size());
  for (const auto& [name, user] : users) context.reply.bulk("user " + name + " " + user.describe());
}

void acl_getuser(LocalContext& context) {
  const AclUser* user = context.actions.users().find(context.arguments[2]);
  if (user == nullptr) return context.reply.null();
  // Valkey's field "databases" appears only if it matters, and last, because some clients read the reply by position.
  const bool with_databases = !std::ranges::all_of(user->selectors, &AclSelector::all_databases);
  context.reply.map(with_databases ? 7 : 6);
  context.reply.bulk("flags");
  context.reply.set(user->no_password ? 3 : 2);
  context.reply.bulk(user->enabled ? "on" : "off");
  if (user->no_password) context.reply.bulk("nopass");
  context.reply.bulk(user->sanitize_payload ? "sanitize-payload" : "skip-sanitize-payload");
  context.reply.bulk("passwords");
  context.reply.array(user->passwords.size());
  for (const std::string& password : user->passwords) context.reply.bulk(password);
  answer_selector(context, user->selectors.front());
  context.reply.bulk("selectors");
  context.reply.array(user->selectors.size() - 1);
  for (std::size_t i = 1; i < user->selectors.size(); ++i) {
    context.reply.map(with_databases ? 4 : 3);
    answer_selector(context, user->selectors[i]);
    if (with_databases) answer_databases(context, user->selectors[i]);
  }
  if (with_databases) answer_databases(context, user->selectors.front());
}

void acl_setuser(LocalContext& context) {
  std::vector<std::string> words{"setuser", std::string(context.arguments[2])};
  for (const std::string_view rule : context.arguments.subspan(3)) {
    // Redis names the rule as it was given in its answer, so a password that is not there is looked for here.
    const AclUser* user = context.actions.users().find(context.arguments[2]);
    const std::string word = hashed_rule(rule);
    if (rule.starts_with('<') && (user == nullptr || !user->has_password(std::string_view(word).substr(1)))) {
      return context.reply.error("ERR Error in ACL SETUSER modifier '" + std::string(rule) +
                                 "': The password you are trying to remove from the user does not exist");
    }
    words.push_back(word);
  }
  change(context, words);
}

void acl_deluser(LocalContext& context) {
  std::vector<std::string> words{"deluser"};
  for (const std::string_view name : context.arguments.subspan(2)) words.emplace_back(name);
  change(context, words);
}

void acl_cat(LocalContext& context) {
  if (context.arguments.size() > 3) return answer_too_many(context, "ACL");
  if (context.arguments.size() == 2) {
    const auto categories = commands::category_names();
    context.reply.array(categories.size());
    for (const auto& [mask, name] : categories) context.reply.bulk(name);
    return;
  }
  const std::uint32_t mask = commands::acl_category(context.arguments[2]);
  if (mask == 0) return context.reply.error("ERR Unknown category '" + std::string(context.arguments[2]) + "'");
  std::vector<std::string_view> names;
  for (const Command& command : commands::all_commands()) list_category(command, mask, names);
  context.reply.array(names.size());
  for (const std::string_view name : names) context.reply.bulk(name);
}

void acl_dryrun(LocalContext& context) {
  const auto& users = context.actions.users();
  const AclUser* user = users.find(context.arguments[2]);
  if (user == nullptr) return context.reply.error("ERR User '" + std::string(context.arguments[2]) + "' not found");
  const auto request = context.arguments.subspan(3);
  const Command* command = commands::find_command(request);
  if (command == nullptr) {
    return context.reply.error("ERR Command '" + std::string(context.arguments[3]) + "' not found");
  }
  if (!commands::arity_fits(*command, request.size())) {
    return context.reply.error("ERR wrong number of arguments for '" + std::string(command->name) + "' command");
  }
  const commands::AclDatabases databases{
      context.session.db, static_cast<std::size_t>(resp::parse_int64(setting_text(context, "databases")).value_or(16))};
  const AclVerdict verdict = commands::check_acl(*user, *command, request, databases, &context.actions.breather());
  if (verdict.ok()) {
    if (context.actions.may_use_index(*user, *command, request, databases)) return context.reply.ok();
    return context.reply.bulk(commands::kIndexDeniedError.substr(std::string_view("NOPERM ").size()));
  }
  const std::string_view object =
      verdict.denial == commands::AclDenial::kCommand ? std::string_view() : request[verdict.position];
  context.reply.bulk(commands::describe_denial(context.arguments[2], *command, verdict, object));
}

void acl_genpass(LocalContext& context) {
  if (context.arguments.size() > 3) return answer_too_many(context, "ACL");
  std::int64_t bits = 256;
  if (context.arguments.size() == 3) {
    const std::optional<std::int64_t> given = resp::parse_int64(context.arguments[2]);
    if (!given) return context.reply.error(kNotAnInteger);
    bits = *given;
    if (bits <= 0 || bits > 4096) {
      return context.reply.error(
          "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096");
    }
  }
  std::string random(static_cast<std::size_t>(bits + 7) / 8, '\0');
  context.actions.random_bytes(std::span(random.data(), random.size()));
  std::string password = to_hex(random);
  password.resize(static_cast<std::size_t>(bits + 3) / 4);
  context.reply.bulk(password);
}

void acl_log(LocalContext& context) {
  std::size_t count = 10;
  if (context.arguments.size() > 3) return answer_too_many(context, "ACL");
  if (context.arguments.size() == 3) {
    if (argument_is(context, 2, "reset")) {
      context.actions.acl_log().clear();
      return context.reply.ok();
    }
    const std::optional<std::int64_t> given = resp::parse_int64(context.arguments[2]);
    if (!given) return context.reply.error(kNotAnInteger);
    count = *given < 0 ? 0 : static_cast<std::size_t>(*given);
  }
  const auto& entries = context.actions.acl_log().entries();
  count = std::min(count, entries.size());
  const std::uint64_t now_ms = context.actions.view().wall_us / 1000;
  context.reply.array(count);
  for (std::size_t i = 0; i < count; ++i) answer_log_entry(context, entries[i], now_ms);
}

// Replaces all users by those of the file, which has one line "user <name> <rules>" for each.
void acl_load(LocalContext& context) {
  const std::string& path = context.actions.settings().values().acl_file;
  if (path.empty()) return context.reply.error(kNoFile);
  std::optional<std::string> bytes = context.actions.read_config_file(path);
  if (!bytes) return context.reply.error("ERR Error loading ACLs, opening file '" + path + "': cannot be read");
  const Result<std::string> text = saved_text(*std::move(bytes));
  if (!text) return context.reply.error("ERR Error loading ACLs from '" + path + "': " + text.error().message);
  const Result<std::vector<AclLine>> lines = parse_acl_file(*text, path);
  if (!lines) return context.reply.error("ERR " + lines.error().message);
  std::vector<std::string> words{"load"};
  for (const AclLine& line : *lines) {
    words.push_back(line.name);
    words.push_back(line.rules);
  }
  keep_requirepass(context, *lines, words);
  context.actions.acl_file_read(*lines);
  change(context, words);
}

void acl_save(LocalContext& context) {
  const std::string& path = context.actions.settings().values().acl_file;
  if (path.empty()) return context.reply.error(kNoFile);
  std::string text;
  std::vector<AclLine> lines;
  for (const auto& [name, user] : context.actions.users().all()) {
    const std::string rules = user.describe();
    text += "user " + name + " " + rules + "\n";
    lines.push_back({name, hashed_rules(rules)});
  }
  if (Status written = context.actions.write_config_file(path, text); !written) {
    return context.reply.error(
        "ERR There was an error trying to save the ACLs. Please check the server logs for more "
        "information");
  }
  context.actions.acl_file_saved(lines);
  context.reply.ok();
}

void acl_help(LocalContext& context) {
  constexpr auto kLines = std::to_array<std::string_view>({
      "CAT [<category>]",
      "    List all commands that belong to <category>, or all command categories",
      "    when no category is specified.",
      "DELUSER <username> [<username> ...]",
      "    Delete a list of users.",
      "DRYRUN <username> <command> [<arg> ...]",
      "    Returns whether the user can execute the given command without executing the command.",
      "GETUSER <username>",
      "    Get the user's details.",
      "GENPASS [<bits>]",
      "    Generate a secure 256-bit user password. The optional `bits` argument can",
      "    be used to specify a different size.",
      "LIST",
      "    Show users details in config file format.",
      "LOAD",
      "    Reload users from the ACL file.",
      "LOG [<count> | RESET]",
      "    Show the ACL log entries.",
      "SAVE",
      "    Save the current config to the ACL file.",
      "SETUSER <username> <attribute> [<attribute> ...]",
      "    Create or modify a user with the specified attributes.",
      "USERS",
      "    List all the registered usernames.",
      "WHOAMI",
      "    Return the current connection username.",
  });
  answer_help(context, "ACL", kLines);
}

}  // namespace redraft::replica::local
