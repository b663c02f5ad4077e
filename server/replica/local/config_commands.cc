#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "server/commands/table/server.h"
#include "server/replica/local/handlers.h"
#include "server/replica/local/shard_commands.h"
#include "server/replica/metrics/latency_monitor.h"
#include "server/replica/settings/secrets.h"
#include "server/replica/settings/settings_file.h"
#include "server/replica/settings/settings_table.h"
#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/config_record.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica::local {

namespace {

// The words of a directive in a file: several for those that take several, else one in quotes if it needs them.
std::string file_line(const Directive& directive, const std::string& text) {
  const std::string line(directive.name);
  const auto needs_quotes = [](unsigned char c) { return c <= ' ' || c == '"' || c == '\'' || c == '\\' || c == '#'; };
  const bool plain = std::ranges::none_of(text, needs_quotes) && !text.empty();
  if (plain || (directive.is(Directive::kMultiArgument) && !text.empty())) return line + " " + text;
  return line + " " + replica::quoted(text);
}

// Returns the value that CONFIG GET shows for a directive whose value in this node's configuration is `own`.
std::string shown_value(LocalContext& context, std::string_view name, const std::string& own) {
  const Directive& directive = *find_directive(name);
  // Valkey's tools ask how many databases a slot has keys in.
  if (directive.name == "cluster-databases") return setting_text(context, "databases");
  if (!directive.is(Directive::kCluster)) return own;
  return context.actions.cluster_setting(directive.stored_name())
      .value_or(directive.search_record.empty() ? own : std::string(directive.text));
}

// Returns a value without its secret. As in Redis, a client that names one of Redis's passwords in full gets it.
std::string public_value(const Directive& directive, std::string value, bool is_named_in_full) {
  if (!directive.is(Directive::kSensitive) || directive.name == "masteruser" || value.empty()) return value;
  if (is_named_in_full && !is_redraft_secret(directive.name)) return value;
  return hidden_form(directive.name, value);
}

// A tool may send back all that CONFIG GET returned. A directive that needs a restart is accepted if it stays the same.
bool keeps_value(LocalContext& context, const Directive& directive, std::string_view text) {
  if (directive.is(Directive::kCluster)) return false;
  const Settings& settings = context.actions.settings();
  const Result<std::string> canonical = settings.canonical_form(directive.name, text);
  return canonical.ok() && *canonical == shown_value(context, directive.name, *settings.find(directive.name));
}

// Returns the changed directive that most likely caused an error of Actions::try_settings.
std::string_view directive_to_blame(std::span<const std::string_view> changed, const Error& error) {
  const auto found = std::ranges::find_if(changed, [&error](std::string_view name) {
    if (error.code == ErrorCode::kInUse) return name == "port" || name == "tls-port" || name == "bind";
    return name == "maxclients" || name == "port" || name == "bind" || name.starts_with("tls-");
  });
  return found != changed.end() ? *found : changed.back();
}

// Returns why the cluster cannot use this canonical value now, or an empty string if it can.
std::string_view why_unusable(LocalContext& context, std::string_view name, std::string_view value) {
  if (name == "requirepass" && !why_not_secret(value).empty()) return why_not_secret(value);
  if (find_directive(name)->is(Directive::kSensitive) && is_hidden_form(value)) return why_not_secret(value);
  // The secret decides at the start whether the peer port opens, and to whom.
  if (name == "cluster-secret" && value.empty() != context.actions.settings().values().cluster_secret.empty()) {
    return "the secret can be replaced at run time, but adding or removing it needs a restart";
  }
  // Changing only the leader's value could lock the other nodes or the proxies out.
  if (context.session.proxy.active && is_redraft_secret(name)) {
    return "each node has its own value. Set it at the main port of each node";
  }
  if (name == "cluster-follower-slots" && value == "yes" && has_several_shards(context.actions)) {
    return "it cannot be used with several shards";
  }
  return {};
}

// Returns true if this node setting is to be set on all nodes, because its client sees them as one Redis.
bool is_set_for_all(LocalContext& context, const Directive& directive) {
  return context.session.proxy.active && can_be_shared(directive);
}

// Returns why a client that sees several shards as one Redis may not change this directive, or an empty string.
std::string_view why_not_for_all_shards(LocalContext& context, const Directive& directive) {
  if (!context.session.proxy.active || !has_several_shards(context.actions)) return {};
  if (directive.is(Directive::kCluster) || directive.is(Directive::kImmutable)) return {};
  if (!can_be_shared(directive)) return "each node has its own value. Set it at the main port of each node";
  return {};
}

// Returns the arguments of CONFIG SET, with each `from-config NAME` replaced by that name and its configured value.
std::vector<std::string_view> with_configured_values(LocalContext& context) {
  std::vector<std::string_view> arguments(context.arguments.begin(), context.arguments.end());
  for (std::size_t i = 2; i + 1 < arguments.size(); i += 2) {
    if (!argument_is(context, i, kFromConfig)) continue;
    arguments[i] = arguments[i + 1];
    const Settings& settings = context.actions.settings();
    if (settings.known(arguments[i])) arguments[i + 1] = settings.configured_or_default(arguments[i]);
  }
  return arguments;
}

// Returns the arguments of CONFIG SET without the secrets that a tool sends back as CONFIG GET has shown them.
std::vector<std::string_view> without_hidden_values(LocalContext& context) {
  std::vector<std::string_view> kept(context.arguments.begin(), context.arguments.begin() + 2);
  for (std::size_t i = 2; i < context.arguments.size(); i += 2) {
    const auto pair = context.arguments.subspan(i, std::min<std::size_t>(2, context.arguments.size() - i));
    const Directive* const directive = is_hidden_form(pair.back()) ? find_directive(pair.front()) : nullptr;
    const auto shown = [&] {
      const std::string value =
          shown_value(context, directive->name, *context.actions.settings().find(directive->name));
      return public_value(*directive, value, false);
    };
    if (directive == nullptr || pair.back() != shown()) kept.insert(kept.end(), pair.begin(), pair.end());
  }
  return kept;
}

// Returns a line of a file as CONFIG REWRITE treats it. `NAME-file PATH` counts as NAME with the content of that file.
std::optional<std::vector<std::string>> words_to_rewrite(LocalContext& context, const std::string& line) {
  std::optional<std::vector<std::string>> words = split_quoted(directive_text(line));
  const std::string_view secret = words && words->size() == 2 ? secret_in_file(words->front()) : "";
  if (secret.empty()) return words;
  const Result<std::string> text = saved_text(context.actions.read_config_file(words->back()).value_or(""));
  return std::vector{std::string(secret), text ? std::string(secret_of_text(*text)) : ""};
}

}  // namespace

void config_get(LocalContext& context) {
  std::map<std::string, std::string> found;
  store::Breather& breather = context.actions.breather();
  for (const std::string_view pattern : context.arguments.subspan(2)) {
    context.actions.settings().match(pattern, found, &breather);
    breather.breathe();
  }
  context.reply.map(found.size());
  for (const auto& [name, text] : found) {
    context.reply.bulk(name);
    const bool is_named_in_full = std::ranges::count(context.arguments.subspan(2), name) != 0;
    context.reply.bulk(public_value(*find_directive(name), shown_value(context, name, text), is_named_in_full));
  }
}

// All or nothing, as Redis 7: names first, then every value is checked, then all are set. Cluster settings follow by
// one entry of the log, checked before it is proposed.
void config_set(LocalContext& given) {
  const std::vector<std::string_view> changes = without_hidden_values(given);
  if (changes.size() == 2 && given.change != nullptr) return;
  LocalContext context = given;
  context.arguments = changes;
  Settings& settings = context.actions.settings();
  const std::vector<std::string_view> arguments = with_configured_values(context);
  if (arguments.size() % 2 != 0) return context.reply.error(kSyntaxError);
  const auto failed = [&context](std::string_view name, std::string_view why) {
    context.reply.error("ERR CONFIG SET failed (possibly related to argument '" + std::string(name) + "') - " +
                        std::string(why));
  };
  std::vector<const Directive*> directives;
  for (std::size_t i = 2; i < arguments.size(); i += 2) {
    const Directive* directive = find_directive(arguments[i]);
    if (directive == nullptr) {
      return context.reply.error("ERR Unknown option or number of arguments for CONFIG SET - '" +
                                 std::string(arguments[i]) + "'");
    }
    if (directive->is(Directive::kImmutable) && !keeps_value(context, *directive, arguments[i + 1])) {
      return failed(arguments[i], "can't set immutable config");
    }
    if (directive->is(Directive::kProtected) &&
        !protected_action_allowed(*settings.find("enable-protected-configs"), context.session)) {
      return failed(arguments[i], "can't set protected config");
    }
    if (directive->name == "dir") return failed(arguments[i], "the data directory cannot be changed at run time");
    if (std::ranges::find(directives, directive) != directives.end()) {
      return failed(arguments[i], "duplicate parameter");
    }
    directives.push_back(directive);
  }
  const auto reverts = [&context](std::size_t n) { return argument_is(context, 2 * n + 2, kFromConfig); };
  const auto is_stored = [&context](const Directive& directive) {
    return !context.actions.cluster_setting(shared_setting_name(directive)).value_or("").empty();
  };
  std::vector<std::pair<std::string, std::string>> replicated;
  for (std::size_t n = 0; n < directives.size(); ++n) {
    if (reverts(n) && context.in_transaction) return context.reply.error(kNotInTransaction);
    Result<std::string> text = settings.canonical_form(directives[n]->name, arguments[2 * n + 3]);
    if (!text) return failed(directives[n]->name, text.error().message);
    if (const std::string_view why = why_unusable(context, directives[n]->name, *text); !why.empty()) {
      return failed(directives[n]->name, why);
    }
    if (const std::string_view why = why_not_for_all_shards(context, *directives[n]); !why.empty()) {
      return failed(directives[n]->name, why);
    }
    if (directives[n]->is(Directive::kCluster)) replicated.emplace_back(directives[n]->stored_name(), *text);
    const std::string shared = shared_setting_name(*directives[n]);
    // A follower may not have applied the stored value yet.
    const bool may_be_stored = can_be_shared(*directives[n]) && context.actions.view().leader != 0;
    if (reverts(n) && (may_be_stored || is_stored(*directives[n]))) {
      replicated.emplace_back(shared, "");
    } else if (!reverts(n) && is_set_for_all(context, *directives[n])) {
      replicated.emplace_back(shared, shared_setting_record(*text, context.actions.view().wall_us));
    }
  }
  const auto password = std::ranges::find(replicated, "requirepass", &std::pair<std::string, std::string>::first);
  if (password != replicated.end()) context.actions.password_requested(password->second);
  if (context.change != nullptr) {
    if (replicated.empty()) return;
    if (replicated.size() != directives.size()) return context.reply.error(kNotInTransaction);
    if (password != replicated.end()) password->second = hashed_requirepass(password->second);
    *context.change = {"config", "set"};
    for (const auto& [name, text] : replicated) context.change->insert(context.change->end(), {name, text});
    return;
  }
  if (!replicated.empty() && context.in_transaction) return context.reply.error(kNotInTransaction);
  std::vector<std::pair<std::string_view, std::string>> before;
  std::vector<std::string_view> changed;
  const auto take_back = [&] {
    for (const auto& [name, text] : before) ensure(settings.set(name, text).ok(), "a text that was in force is valid");
  };
  for (std::size_t n = 0; n < directives.size(); ++n) {
    if (directives[n]->is(Directive::kCluster) || directives[n]->is(Directive::kImmutable)) continue;
    if (reverts(n) ? is_stored(*directives[n]) : is_set_for_all(context, *directives[n])) continue;
    before.emplace_back(directives[n]->name, *settings.find(directives[n]->name));
    changed.push_back(directives[n]->name);
    Status set = settings.change(directives[n]->name, arguments[2 * n + 3]);
    if (set) set = settings.check_ratios();
    if (!set) {
      take_back();
      return failed(directives[n]->name, set.error().message);
    }
  }
  if (const Status tried = changed.empty() ? Status(Done{}) : context.actions.try_settings(changed); !tried) {
    take_back();
    return failed(directive_to_blame(changed, tried.error()), tried.error().message);
  }
  for (std::size_t n = 0; n < directives.size(); ++n) {
    if (reverts(n) && !is_stored(*directives[n])) settings.revert(directives[n]->name);
  }
  for (const auto& [name, text] : before) context.actions.setting_changed(name);
  if (!replicated.empty()) return context.actions.set_cluster_settings(context.session, replicated);
  context.reply.ok();
}

// redis.io/commands/config-resetstat: what counts events goes to zero, what describes the present stays.
void config_resetstat(LocalContext& context) {
  Statistics& statistics = context.actions.statistics();
  const auto restart = [](Statistics::Rate& rate) {
    rate.total = 0;
    rate.last_total = 0;
  };
  statistics.connections_received = 0;
  statistics.connections_rejected = 0;
  for (Statistics::Rate* rate : {&statistics.commands, &statistics.bytes_in, &statistics.bytes_out, &statistics.batches,
                                 &statistics.batched_commands, &statistics.read_rounds, &statistics.syncs}) {
    restart(*rate);
  }
  statistics.marked_reads = 0;
  statistics.expired_keys = 0;
  statistics.expired_fields = 0;
  statistics.expired_keys_active = 0;
  statistics.expired_fields_active = 0;
  statistics.expire_cycle_ns = 0;
  statistics.pipelines = 0;
  statistics.turns_with_pipelines = 0;
  statistics.saves = 0;
  statistics.input_limit_disconnections = 0;
  statistics.keyspace_hits = 0;
  statistics.keyspace_misses = 0;
  statistics.evicted_keys = 0;
  statistics.evicted_scripts = 0;
  statistics.lazyfreed_objects = 0;
  statistics.error_replies = 0;
  statistics.output_limit_disconnections = 0;
  statistics.evicted_clients = 0;
  statistics.peak_memory = 0;
  std::ranges::fill(statistics.per_command, Statistics::PerCommand{});
  statistics.errors.clear();
  context.actions.latency().reset_commands();
  context.actions.command_log(CommandLog::Kind::kSlow).reset_totals();
  context.reply.ok();
}

// Keeps the file's comments and order, replaces lines whose value has changed, and adds the node settings that the file
// did not name under Redis's own marker. Cluster settings are not added, since the log keeps them.
void config_rewrite(LocalContext& context) {
  Settings& settings = context.actions.settings();
  if (settings.config_file().empty()) {
    return context.reply.error("ERR The server is running without a config file");
  }
  constexpr std::string_view kMarker = "# Generated by CONFIG REWRITE";
  const std::string old_text = context.actions.read_config_file(settings.config_file()).value_or("");
  if (old_text.size() > kTextFileMax) return context.reply.error("ERR Rewriting config file: it is larger than 64 MB");
  struct ReplacedLine {
    const Directive* directive;
    std::string before;
    std::string after;
  };
  std::vector<ReplacedLine> replaced;
  std::string text;
  bool marked = false;
  std::set<const Directive*> written;
  for (std::size_t begin = 0; begin < old_text.size();) {
    const std::size_t end = std::min(old_text.find('\n', begin), old_text.size());
    const std::string line = old_text.substr(begin, end - begin);
    begin = end + 1;
    marked = marked || line == kMarker;
    const std::optional<std::vector<std::string>> words = words_to_rewrite(context, line);
    const Directive* directive = words && !words->empty() ? find_directive(words->front()) : nullptr;
    if (directive == nullptr) {
      text += line + "\n";
    } else if (directive->is(Directive::kCluster)) {
      const Result<std::string> before = canonical_text(*directive, std::span(*words).subspan(1), {});
      const std::optional<std::string> after = directive->search_record.empty()
                                                   ? context.actions.cluster_setting(directive->name)
                                                   : shown_value(context, directive->name, {});
      const bool stays = !before || !after || *before == *after ||
                         (directive->name == "requirepass" && hashed_requirepass(*before) == *after);
      text += (stays ? line : file_line(*directive, *after)) + "\n";
      if (!stays) replaced.push_back({directive, *before, *after});
    } else if (written.insert(directive).second) {
      const std::string& value = *settings.find(directive->name);
      const Result<std::string> before = canonical_text(*directive, std::span(*words).subspan(1), directive->text);
      const bool stays = is_redraft_secret(directive->name) && before && *before == value;
      text += (stays ? line : file_line(*directive, value)) + "\n";
      replaced.push_back({directive, before ? *before : value, value});
    }
  }
  for (const Directive& directive : all_directives()) {
    const std::string& value = *settings.find(directive.name);
    // These two limits grow with the data unless they are set, so setting one to its default value is a change.
    const bool is_fixed_limit = directive.name.starts_with("snapshot-log-") && settings.given(directive.name);
    const bool is_default = value == directive.text && !is_fixed_limit;
    if (directive.is(Directive::kCluster) || is_default || !written.insert(&directive).second) continue;
    if (!marked) text += std::string(kMarker) + "\n";
    marked = true;
    text += file_line(directive, value) + "\n";
    replaced.push_back({&directive, value, value});
  }
  Status done = context.actions.write_config_file(settings.config_file(), text);
  if (!done) return context.reply.error(done.error().message);
  for (const auto& [directive, before, after] : replaced) {
    settings.note_rewritten(directive->name);
    const std::string name = line_name(*directive);
    if (!name.empty()) context.actions.config_line_rewritten(name, before, after);
  }
  context.reply.ok();
}

void config_help(LocalContext& context) {
  constexpr auto kLines = std::to_array<std::string_view>({
      "GET <pattern>",
      "    Return parameters matching the glob-like <pattern> and their values.",
      "SET <directive> <value>",
      "    Set the configuration <directive> to <value>.",
      "RESETSTAT",
      "    Reset statistics reported by the INFO command.",
      "REWRITE",
      "    Rewrite the configuration file.",
  });
  answer_help(context, "CONFIG", kLines);
}

}  // namespace redraft::replica::local
