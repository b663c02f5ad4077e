#include "server/commands/scripts.h"

#include <algorithm>
#include <cctype>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/commands/arguments.h"
#include "server/commands/letter_case.h"
#include "server/commands/read_meter.h"
#include "server/commands/script_host.h"
#include "server/commands/script_run.h"
#include "server/commands/table.h"
#include "server/commands/table/scripting.h"
#include "server/scripting/shebang.h"
#include "server/store/store.h"

namespace redraft::commands {

namespace {

constexpr std::string_view kNoScriptError = "NOSCRIPT No matching script. Please use EVAL.";
constexpr std::size_t kDigestSize = 40;

// A digest as clients send it, in lower case; empty when it is none.
std::string digest_argument(std::string_view sha) {
  std::string lower;
  if (sha.size() != kDigestSize) return lower;
  for (const char c : sha) lower.push_back(to_lower(c));
  return lower;
}

// At apply the script becomes known on every node. What EVAL_RO or a read brought, this node remembers by itself.
void evaluate(Context& context, std::string_view sha, std::string_view body, bool read_only) {
  std::size_t keys = 0;
  if (!take_key_count(context, kNotAnInteger, keys)) return;
  ScriptHost& host = script_host(context);
  std::string error;
  ScriptHost::Script* const script =
      host.prepare(sha, body, shebang_words(context), script_environment(context.level), error);
  if (script == nullptr) return context.reply.error(error);
  if (context.applying && context.meter == nullptr) context.store.scripts().evaluated(sha, body);
  script->writes = run_script(context, {.image = script->image,
                                        .name = sha,
                                        .flags = script->flags,
                                        .read_only = read_only,
                                        .keys = keys,
                                        .writes = script->writes});
}

void evaluate_digest(Context& context, bool read_only) {
  const WatchedRun watched(context);
  const std::string sha = digest_argument(context.argument(1));
  if (sha.empty()) return context.reply.error(kNoScriptError);
  std::size_t keys = 0;
  if (!take_key_count(context, kNotAnInteger, keys)) return;
  if (const std::string* const body = context.store.scripts().body(sha)) {
    return evaluate(context, sha, *body, read_only);
  }
  if (context.meter != nullptr) context.meter->set_long();  // the client's own node may know the script
  ScriptHost::Script* const known = context.applying ? nullptr : script_host(context).find(sha);
  if (known == nullptr) return context.reply.error(kNoScriptError);
  const std::string kept = known->body;
  evaluate(context, sha, kept, read_only);
}

void evaluate_body(Context& context, bool read_only) {
  const WatchedRun watched(context);
  // A copy, since a script may be run inside what waits for it to breathe.
  const std::string sha(script_host(context).digest_of(context.argument(1)));
  evaluate(context, sha, context.argument(1), read_only);
}

ScriptPath path_of(std::uint32_t flags, bool writes) {
  if ((flags & scripting::kNoWrites) != 0) return ScriptPath::kRead;
  return writes ? ScriptPath::kLog : ScriptPath::kTry;
}

ScriptPath path_of_body(std::string_view sha, std::string_view body, ScriptHost& host) {
  if (const ScriptHost::Script* const known = host.find(sha)) return path_of(known->flags, known->writes);
  scripting::Shebang shebang;
  std::string error;
  if (!scripting::read_script_shebang(body, shebang, error)) return ScriptPath::kRead;
  return path_of(shebang.flags, false);
}

// The flags of a function, or those in a script's first line. Nothing if it declares none or is unknown.
std::optional<std::uint32_t> declared_script_flags(const Command& command, std::span<const std::string_view> arguments,
                                                   const store::Store& store, ScriptHost& host) {
  if (command.id == CommandId::kFcall) {
    const store::Scripts::Found found = store.scripts().function(arguments[1]);
    return found.function != nullptr ? std::optional(found.function->flags) : std::nullopt;
  }
  std::string_view body;
  if (command.id == CommandId::kEval) {
    body = arguments[1];
  } else if (command.id == CommandId::kEvalsha) {
    const std::string sha = digest_argument(arguments[1]);
    const std::string* const stored = store.scripts().body(sha);
    const ScriptHost::Script* const known = stored == nullptr ? host.find(sha) : nullptr;
    if (stored != nullptr) body = *stored;
    if (known != nullptr) body = known->body;
  }
  scripting::Shebang shebang;
  std::string error;
  if (!scripting::read_script_shebang(body, shebang, error)) return std::nullopt;
  return (shebang.flags & scripting::kCompatible) == 0 ? std::optional(shebang.flags) : std::nullopt;
}

}  // namespace

void eval(Context& context) {
  evaluate_body(context, false);
}
void eval_ro(Context& context) {
  evaluate_body(context, true);
}
void evalsha(Context& context) {
  evaluate_digest(context, false);
}
void evalsha_ro(Context& context) {
  evaluate_digest(context, true);
}

void script_exists(Context& context) {
  context.reply.array(context.argument_count() - 2);
  for (std::size_t i = 2; i < context.argument_count(); ++i) {
    const std::string sha = digest_argument(context.argument(i));
    const bool exists = (context.has(Feature::kRedis8Scripts) || sha == context.argument(i)) &&
                        (context.store.scripts().body(sha) != nullptr || script_host(context).find(sha) != nullptr);
    context.reply.integer(exists ? 1 : 0);
  }
}

std::vector<std::string> known_scripts(Context& context) {
  std::set<std::string> digests;
  std::vector<std::string> bodies;
  for (const std::string_view argument : context.arguments.subspan(2)) {
    const std::string sha = digest_argument(argument);
    if (!digests.insert(sha).second) continue;
    if (const std::string* const body = context.store.scripts().body(sha)) {
      bodies.push_back(*body);
    } else if (const ScriptHost::Script* const known = script_host(context).find(sha)) {
      bodies.push_back(known->body);
    }
  }
  return bodies;
}

void cache_script(Context& context, std::string_view body) {
  ScriptHost& host = script_host(context);
  const std::string sha(host.digest_of(body));
  std::string error;  // SCRIPT EXISTS then reports the script as missing
  static_cast<void>(host.prepare(sha, body, shebang_words(context), script_environment(context.level), error));
}

void script_show(Context& context) {
  const std::string sha = digest_argument(context.argument(2));
  if (const std::string* const body = context.store.scripts().body(sha)) return context.reply.bulk(*body);
  const ScriptHost::Script* const known = script_host(context).find(sha);
  known != nullptr ? context.reply.bulk(known->body) : context.reply.error("NOSCRIPT No matching script.");
}

void script_flush(Context& context) {
  const bool valid =
      context.argument_count() == 2 ||
      (context.argument_count() == 3 && (option_is(context, 2, "sync") || option_is(context, 2, "async")));
  if (!valid) return context.reply.error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  context.store.scripts().flush_scripts();
  script_host(context).forget_scripts();
  context.reply.ok();
}

// At apply on every node; asked of a follower, on that one, as with a script that EVAL brings there.
void script_load(Context& context) {
  ScriptHost& host = script_host(context);
  const std::string_view body = context.argument(2);
  const std::string sha(host.digest_of(body));
  std::string error;
  const bool valid = context.applying ? host.check(sha, body, shebang_words(context), error)
                                      : host.prepare(sha, body, shebang_words(context),
                                                     script_environment(context.level), error) != nullptr;
  if (!valid) return context.reply.error(error);
  if (context.applying) context.store.scripts().load(sha, body);
  context.reply.bulk(sha);
}

void remember_script(Context& context, std::string_view body) {
  ScriptHost& host = script_host(context);
  const std::string sha(host.digest_of(body));
  std::string error;
  if (host.check(sha, body, shebang_words(context), error)) context.store.scripts().evaluated(sha, body);
}

// What is unknown now may be known when it runs: the EVAL, SCRIPT LOAD or FUNCTION LOAD before it is on its way.
ScriptPath script_path(const Command& command, std::span<const std::string_view> arguments, const store::Store& store,
                       ScriptHost& host) {
  switch (command.id) {
    case CommandId::kEval:
      return path_of_body(host.digest_of(arguments[1]), arguments[1], host);
    case CommandId::kEvalsha: {
      const std::string sha = digest_argument(arguments[1]);
      if (const ScriptHost::Script* const known = host.find(sha)) return path_of_body(sha, known->body, host);
      const std::string* const body = store.scripts().body(sha);
      return body == nullptr ? ScriptPath::kTry : path_of_body(sha, *body, host);
    }
    case CommandId::kFcall: {
      const store::Scripts::Found found = store.scripts().function(arguments[1]);
      if (found.function == nullptr) return ScriptPath::kTry;
      return path_of(found.function->flags, host.function_writes(store::function_key(found.function->name)));
    }
    default:
      return ScriptPath::kRead;
  }
}

bool script_needs_memory(const Command& command, std::span<const std::string_view> arguments, const store::Store& store,
                         ScriptHost& host) {
  const std::optional<std::uint32_t> flags = declared_script_flags(command, arguments, store, host);
  return flags && (*flags & (scripting::kNoWrites | scripting::kAllowOom)) == 0;
}

bool script_declares_writes(const Command& command, std::span<const std::string_view> arguments,
                            const store::Store& store, ScriptHost& host) {
  const std::optional<std::uint32_t> flags = declared_script_flags(command, arguments, store, host);
  return flags && (*flags & scripting::kNoWrites) == 0;
}

bool changes_scripts(const Command& command) {
  return command.id == CommandId::kScriptLoad || command.id == CommandId::kScriptFlush;
}

std::string_view body_for_log(const Command& command, std::span<const std::string_view> arguments,
                              const store::Store& store, ScriptHost& host) {
  if (command.id != CommandId::kEvalsha && command.id != CommandId::kEvalshaRo) return {};
  const std::string sha = digest_argument(arguments[1]);
  if (store.scripts().body(sha) != nullptr) return {};
  const ScriptHost::Script* const known = host.find(sha);
  return known == nullptr ? std::string_view() : std::string_view(known->body);
}

}  // namespace redraft::commands
