#include "server/commands/shards/script_trial.h"

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/commands/letter_case.h"
#include "server/commands/memory/memory_budget.h"
#include "server/commands/memory/nominal_size.h"
#include "server/commands/script_calls.h"
#include "server/commands/script_run.h"
#include "server/commands/shards/key_transfer.h"
#include "server/commands/shards/shard_access.h"

namespace redraft::commands {
namespace {

constexpr std::uint64_t kTrialCopiedBytesMax = std::uint64_t{2} << 20;
constexpr std::uint64_t kTrialMemoryMax = std::uint64_t{64} << 20;
constexpr std::uint64_t kTrialStepsMax = 30'000'000;

// "flush" also finds a name that a script joins from two strings.
bool is_keyspace_word(std::string_view word) {
  constexpr std::array<std::string_view, 8> kWords{"keys",  "scan",    "dbsize",   "randomkey",
                                                   "flush", "flushdb", "flushall", "swapdb"};
  return std::ranges::any_of(kWords, [word](std::string_view known) { return equals_ignoring_case(word, known); });
}

bool is_deletion_word(std::string_view word) {
  return equals_ignoring_case(word, "del") || equals_ignoring_case(word, "unlink");
}

bool is_pubsub_word(std::string_view word) {
  return equals_ignoring_case(word, "publish") || equals_ignoring_case(word, "spublish") ||
         equals_ignoring_case(word, "pubsub");
}

// Looks at the string literals that consist of one word, and at the text that follows them.
ScriptHost::Clues find_clues(std::string_view code) {
  constexpr std::size_t kArgumentsMax = 200;
  const auto is_letter = [](char c) { return to_lower(c) >= 'a' && to_lower(c) <= 'z'; };
  ScriptHost::Clues clues;
  for (std::size_t at = 0; at < code.size(); ++at) {
    if (code[at] != '\'' && code[at] != '"' && code[at] != '[') continue;
    std::size_t end = at + 1;
    while (end < code.size() && is_letter(code[end])) ++end;
    if (end == code.size() || code[end] != (code[at] == '[' ? ']' : code[at])) continue;
    const std::string_view word = code.substr(at + 1, end - at - 1);
    clues.names_keyspace_command = clues.names_keyspace_command || is_keyspace_word(word);
    clues.names_pubsub_command = clues.names_pubsub_command || is_pubsub_word(word);
    if (!is_deletion_word(word)) continue;
    const std::string_view arguments = code.substr(end, kArgumentsMax);
    if (arguments.find("..") < arguments.find(')')) clues.deletes_computed_keys = true;
  }
  return clues;
}

struct TrialCode {
  const scripting::Image* image = nullptr;
  std::string name;
  std::uint32_t flags = 0;
  bool function = false;
  ScriptHost::Clues clues;
};

std::optional<TrialCode> function_for_trial(Context& context, ScriptHost& host) {
  const store::Scripts::Found found = context.store.scripts().function(context.argument(1));
  if (found.function == nullptr) return std::nullopt;
  const scripting::Image& image = host.prepare_library(found.library_name, *found.library, context.breather);
  std::optional<ScriptHost::Clues>& clues = host.prepared_library(found.library_name).clues;
  if (!clues) clues = find_clues(found.library->code);
  return TrialCode{&image, found.function->name, found.function->flags, true, *clues};
}

std::optional<TrialCode> script_for_trial(Context& context, ScriptHost& host) {
  const bool has_body = context.command->id == CommandId::kEval || context.command->id == CommandId::kEvalRo;
  std::string sha = has_body ? std::string(host.digest_of(context.argument(1))) : lowercase(context.argument(1));
  ScriptHost::Script* script = host.find(sha);
  const std::string* const stored = script == nullptr ? context.store.scripts().body(sha) : nullptr;
  if (script == nullptr && (has_body || stored != nullptr)) {
    std::string error;
    script = host.prepare(sha, has_body ? context.argument(1) : std::string_view(*stored), shebang_words(context),
                          script_environment(context.level), error);
  }
  if (script == nullptr) return std::nullopt;
  if (!script->clues) script->clues = find_clues(script->body);
  return TrialCode{&script->image, std::move(sha), script->flags, false, *script->clues};
}

std::optional<TrialCode> code_for_trial(Context& context) {
  ScriptHost& host = script_host(context);
  return context.command->name.starts_with("fcall") ? function_for_trial(context, host)
                                                    : script_for_trial(context, host);
}

// Names that a script computes from a key with a hash tag are assumed to have that tag.
bool may_delete_elsewhere(const TrialCode& code, std::span<const std::string_view> declared) {
  return code.clues.deletes_computed_keys && !declared.empty() && declared[0].find('{') == std::string_view::npos;
}

// Runs a script's calls in a store of its own, into which it copies each key when the script first names it.
class TrialCalls final : public scripting::Outside, private Surroundings {
 public:
  TrialCalls(Context& real, std::uint32_t flags, std::span<const std::string_view> declared)
      : real_(real),
        declared_(declared.begin(), declared.end()),
        store_({.databases = real.store.database_count(), .hash_seed = real.store.hash_seed()}),
        context_{store_, *this, real.breather, real.reply, real.random},
        calls_(context_like(real), host_, flags, real.command->is(kReadonly)) {
    store_.set_feature_level(real.level);
    store_.set_setting(store::Store::kWallOffset, std::to_string(real.store.wall_offset_ms()));
    store_.begin_entry(1, real.store.clock_ms());
    if (real.budget != nullptr) context_.budget = &budget_.emplace(*real.budget);
  }

  [[nodiscard]] bool has_skipped_a_value() const { return has_skipped_; }
  [[nodiscard]] TrialResult result() const {
    if (needs_others_ || !only_deletes_ || declared_.empty()) return {.needs_all_keys = needs_others_};
    return {.deleted_elsewhere = {elsewhere_.begin(), elsewhere_.end()}};
  }

  Called call(std::span<const std::string_view> given, resp::Writer& reply) override {
    std::span<const std::string_view> arguments = given;
    const Command* const command = calls_.find(arguments);
    if (command != nullptr && arity_fits(*command, arguments.size())) {
      // A queued script may still move to the shard of its first key.
      const bool stays_with_key =
          !declared_.empty() && slot_of_matches(*command, arguments) == store::slot_of(real_.argument(3));
      needs_others_ = !stays_with_key && needs_other_shards(real_.store.shards(), *command, arguments) &&
                      refusal(real_.user, calls_.selected_db(), *command, arguments).empty();
      if (needs_others_ || command->id == CommandId::kDebug) return {Called::Kind::kStop, {}};
      copy_keys(*command, arguments);
    }
    return calls_.call(given, reply);
  }
  bool may_call(std::span<const std::string_view> arguments, bool& known) override {
    return calls_.may_call(arguments, known);
  }
  bool has_command(std::span<const std::string_view> arguments) override { return calls_.has_command(arguments); }
  void log(int /*level*/, std::string_view /*line*/) override {}
  bool go_on() override { return calls_.go_on() && store_.used_memory() < kTrialMemoryMax; }

 private:
  Context& context_like(Context& real) {
    if (const ScriptHost::Node* const node = commands::script_host(real).node()) {
      store_.script_inputs().renamed_commands = node->renamed_commands();
    }
    context_.db = real.db;
    context_.clock_ms = real.store.clock_ms();
    context_.index = 1;
    context_.user = real.user;
    context_.level = real.level;
    context_.applying = true;
    return context_;
  }

  void copy_keys(const Command& command, std::span<const std::string_view> arguments) {
    const std::uint32_t db = calls_.selected_db();
    std::vector<std::uint32_t> positions;
    find_key_positions(command, arguments, positions);
    for (const std::uint32_t position : positions) {
      const std::string_view name = arguments[position];
      if (!real_.store.shards().slots.serves(store::slot_of(name)) && !declared_.contains(name)) {
        elsewhere_.emplace(name);
        only_deletes_ = only_deletes_ && is_deletion_word(command.name);
      }
      const store::Key* const key = real_.store.peek(db, name);
      if (key == nullptr || real_.store.has_expired(*key) || !copied_.emplace(db, name).second) continue;
      const std::uint64_t size = nominal_size(real_, *key);
      if (copied_bytes_ + size > kTrialCopiedBytesMax) {
        has_skipped_ = true;
        continue;
      }
      copied_bytes_ += size;
      store::Encoder encoded;
      encode_key(real_.store, db, name, key, encoded, real_.breather);
      const KeyLoading loading{.accept = [](std::uint32_t, std::string_view) { return true; }};
      static_cast<void>(load_keys(store_, encoded.take(), loading, real_.breather));  // or it counts as missing
    }
  }

  // Surroundings
  resp::Writer* waiting_client(const Origin& /*origin*/) override { return nullptr; }
  void notify(Event /*event*/, std::string_view /*name*/, std::string_view /*key*/, std::uint32_t /*db*/) override {}
  [[nodiscard]] std::string refusal(std::uint32_t user, std::uint32_t db, const Command& command,
                                    std::span<const std::string_view> arguments) const override {
    if ((command.categories & kSearchCategory) != 0) return "NOPERM the copies have no search indexes";
    return real_.surroundings.refusal(user, db, command, arguments);
  }

  Context& real_;
  std::set<std::string_view> declared_;
  store::Store store_;
  std::optional<MemoryBudget> budget_;
  ScriptHost host_;  // has no watcher, so MONITOR and the statistics omit the calls
  Context context_;
  ScriptCalls calls_;
  std::set<std::pair<std::uint32_t, std::string>> copied_;
  std::uint64_t copied_bytes_ = 0;
  std::set<std::string> elsewhere_;  // the undeclared keys of other shards that the script has named
  bool only_deletes_ = true;         // those keys
  bool needs_others_ = false;
  bool has_skipped_ = false;
};

}  // namespace

bool needs_trial(Context& context) {
  std::size_t keys = 0;
  const std::optional<TrialCode> code = take_key_count(context, {}, keys) ? code_for_trial(context) : std::nullopt;
  if (!code) return false;
  return code->clues.names_keyspace_command || may_delete_elsewhere(*code, context.arguments.subspan(3, keys)) ||
         std::ranges::any_of(context.arguments.subspan(3), is_keyspace_word);
}

bool may_count_subscribers(Context& context) {
  const std::optional<TrialCode> code = code_for_trial(context);
  // An unknown script may be loaded by an earlier request of the same pipeline.
  return !code || code->clues.names_pubsub_command || std::ranges::any_of(context.arguments.subspan(3), is_pubsub_word);
}

TrialResult run_trial(Context& context) {
  std::size_t keys = 0;
  const std::optional<TrialCode> code = take_key_count(context, {}, keys) ? code_for_trial(context) : std::nullopt;
  ensure(code.has_value(), "only a script that needs a trial gets one");
  TrialCalls outside(context, code->flags, context.arguments.subspan(3, keys));
  scripting::Budget budget = script_budget(context);
  budget.steps = std::min(budget.steps, kTrialStepsMax);
  const scripting::Invocation invocation{.name = code->name,
                                         .keys = context.arguments.subspan(3, keys),
                                         .arguments = context.arguments.subspan(3 + keys),
                                         .budget = budget,
                                         .numbers = script_numbers(context.level)};
  scripting::Machine& machine = script_host(context).machine();
  static_cast<void>(code->function ? machine.run_function(*code->image, invocation, outside, context.reply)
                                   : machine.run_script(*code->image, invocation, outside, context.reply));
  TrialResult result = outside.result();
  // The clues of a library may be those of another function.
  result.too_large = outside.has_skipped_a_value() && !code->function && may_delete_elsewhere(*code, invocation.keys);
  return result;
}

}  // namespace redraft::commands
