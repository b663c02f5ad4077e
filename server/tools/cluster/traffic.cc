#include "server/tools/cluster/traffic.h"

#include <fmt/core.h>

#include <charconv>

#include "base/plain_text.h"
#include "server/commands/letter_case.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/shard_access.h"
#include "server/scripting/sha1.h"
#include "server/store/slot.h"

namespace redraft::tools {
namespace {

using commands::CommandId;

constexpr std::size_t kObstaclesMax = 100;
constexpr std::size_t kFetchedKeysMax = 10'000;
constexpr std::size_t kExampleMax = 100;
constexpr std::string_view kMigrateAdvice = "Migrate the keys one at a time, outside of transactions.";

// Splits `"SET" "key" "a\x00b"` into its unescaped words.
std::vector<std::string> monitored_words(std::string_view text) {
  constexpr std::string_view kEscapes = "nrtab";
  constexpr std::string_view kEscaped = "\n\r\t\a\b";
  std::vector<std::string> words;
  bool quoted = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '"') {
      quoted = !quoted;
      if (quoted) words.emplace_back();
    } else if (quoted && text.substr(i).starts_with("\\x") && i + 3 < text.size()) {
      unsigned byte = 0;
      std::from_chars(text.data() + i + 2, text.data() + i + 4, byte, 16);
      words.back() += static_cast<char>(byte);
      i += 3;
    } else if (quoted && text[i] == '\\' && i + 1 < text.size()) {
      const std::size_t escape = kEscapes.find(text[++i]);
      words.back() += escape == std::string_view::npos ? text[i] : kEscaped[escape];
    } else if (quoted) {
      words.back() += text[i];
    }
  }
  return words;
}

std::string script_name(const commands::Command& command, std::string_view argument) {
  if (command.id == CommandId::kFcall || command.id == CommandId::kFcallRo)
    return "The function " + plain_text(argument.substr(0, kExampleMax));
  if (command.id == CommandId::kEvalsha || command.id == CommandId::kEvalshaRo)
    return "The script " + plain_text(argument.substr(0, kExampleMax));
  const scripting::Sha1Hex digest = scripting::sha1_hex(argument);
  return "The script " + std::string(digest.data(), digest.size());
}

// Returns whether a pattern of SORT names no keys, or only keys with a hash tag for `slot`.
bool pattern_is_within(std::string_view pattern, std::uint32_t slot) {
  const std::size_t star = pattern.find('*');
  const std::size_t open = pattern.find('{');
  const std::size_t close = pattern.find('}', open);
  return star == std::string_view::npos || (close < star && close != open + 1 && store::slot_of(pattern) == slot);
}

}  // namespace

// A line looks like: 1700000000.123456 [0 127.0.0.1:50000] "GET" "key"
void TrafficAnalysis::add_line(std::string_view line) {
  const std::size_t open = line.find('[');
  const std::size_t blank = line.find(' ', open);
  const std::size_t close = line.find("] \"", blank);
  if (close == std::string_view::npos) return;
  const std::string client(line.substr(blank + 1, close - blank - 1));
  if (client != "lua") script_.reset();
  if (client.starts_with("node:")) return;
  const std::vector<std::string> words = monitored_words(line.substr(close + 1));
  Call call{.db = std::string(line.substr(open + 1, blank - open - 1)), .words = {words.begin(), words.end()}};
  call.command = commands::find_command(call.words);
  if (call.command == nullptr || !commands::arity_fits(*call.command, words.size())) return;
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(*call.command, call.words, positions);
  for (const std::uint32_t position : positions) call.keys.push_back(call.words[position]);
  if (client != "lua") return add_client_call(client, call);
  if (script_) add_script_call(call);
}

void TrafficAnalysis::add_client_call(const std::string& client, const Call& call) {
  const CommandId id = call.command->id;
  if (call.command->where == commands::Where::kLeader) ++commands;
  check_sort(call);
  std::set<std::uint32_t> slots;
  for (const std::string_view key : call.keys) {
    // The coordinator has the first key. Only commands that use the others whole can meet cross-shard-max-bytes.
    const bool fetches = call.command->uses.others == commands::KeyUse::kWhole &&
                         call.command->split != commands::Split::kAllOrNone && id != CommandId::kWatch;
    slots.insert(store::slot_of(key));
    if (store::slot_of(key) != store::slot_of(call.keys.front()) && fetched_keys.size() < kFetchedKeysMax && fetches) {
      fetched_keys.emplace(call.db, key);
    }
  }
  if (commands::is_script_call(*call.command)) {
    script_ = {script_name(*call.command, call.words[1]), {call.keys.begin(), call.keys.end()}, std::nullopt};
    if (!call.keys.empty()) script_->slot = store::slot_of(call.keys.front());
  }
  if (id == CommandId::kMigrate && slots.size() > 1) {
    add_obstacle("MIGRATE names keys of several slots.", kMigrateAdvice, call.keys.front());
  }
  if (id == CommandId::kMulti) transactions_[client] = {};
  const auto open = transactions_.find(client);
  if (open == transactions_.end()) {
    if (slots.size() > 1) ++cross_slot_commands;
  } else if (id == CommandId::kExec || id == CommandId::kDiscard) {
    end_transaction(open->second);
    transactions_.erase(open);
  } else {
    open->second.slots.merge(slots);
    open->second.migrates = open->second.migrates || id == CommandId::kMigrate;
    if (commands::uses_all_keys(*call.command)) open->second.whole_keyspace_command = call.command->name;
  }
}

void TrafficAnalysis::end_transaction(const Transaction& transaction) {
  if (transaction.slots.size() > 1) ++cross_slot_commands;
  if (transaction.slots.size() > 1 && transaction.migrates) {
    add_obstacle("A transaction has MIGRATE and keys of several slots.", kMigrateAdvice, {});
  }
  if (!transaction.slots.empty() && !transaction.whole_keyspace_command.empty()) {
    add_obstacle(
        fmt::format("A transaction has both keys and {}, a command for all keys.", transaction.whole_keyspace_command),
        "Send that command outside of the transaction.", {});
  }
}

void TrafficAnalysis::add_script_call(const Call& call) {
  check_sort(call);
  if (commands::uses_all_keys(*call.command)) {
    add_obstacle(
        fmt::format("{} calls {}, which cannot reach the keys of other shards.", script_->name, call.command->name),
        "Send that command from the client instead.", {});
  }
  for (const std::string_view key : call.keys) {
    if (script_->declared.contains(key) || script_->slot == store::slot_of(key)) continue;
    add_obstacle(
        script_->name + " uses undeclared keys outside the slot of its first key.",
        "Declare the keys, or give them and the first declared key a common hash tag. For a queue library, put "
        "a hash tag in its key prefix.",
        key);
  }
}

void TrafficAnalysis::check_sort(const Call& call) {
  if (!call.command->has(commands::kReadsKeysByPattern)) return;
  const auto is = [&](std::size_t i, std::string_view word) {
    return commands::equals_ignoring_case(call.words[i], word);
  };
  for (std::size_t i = 2; i + 1 < call.words.size(); ++i) {
    if (!is(i, "by") && !is(i, "get") && !is(i, "store")) continue;
    const bool is_pattern = !is(i++, "store");
    if (is_pattern && !pattern_is_within(call.words[i], store::slot_of(call.words[1]))) {
      add_obstacle("SORT has a BY or GET pattern outside the slot of its key.",
                   "Give the key and the pattern a common hash tag.", call.words[i]);
    }
  }
}

void TrafficAnalysis::add_obstacle(std::string what, std::string_view advice, std::string_view example) {
  if (obstacles.size() >= kObstaclesMax && !obstacles.contains(what)) {
    what = "Further scripts or commands have obstacles.";
    advice = "Remove the others, and run this check again.";
  }
  const auto [known, is_new] = obstacles.try_emplace(what);
  if (is_new) known->second = {what, std::string(advice), 0, plain_text(example.substr(0, kExampleMax))};
  ++known->second.count;
}

}  // namespace redraft::tools
