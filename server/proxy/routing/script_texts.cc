#include "server/proxy/routing/script_texts.h"

#include <vector>

#include "resp/parser.h"
#include "resp/request.h"
#include "server/commands/command.h"
#include "server/commands/letter_case.h"
#include "server/scripting/sha1.h"

namespace redraft::proxy {
namespace {

// Beyond this size all scripts are forgotten. The client may then get NOSCRIPT, as after an eviction in Redis.
constexpr std::size_t kScriptBytesMax = std::size_t{1} << 20;
constexpr std::size_t kBytesPerScript = 256;

}  // namespace

std::string ScriptTexts::prepare(std::string_view requests, ShardId shard) {
  std::string prepared;
  auto parser = resp::RequestParser::without_limits();
  for (; parser.parse(requests) == resp::RequestParser::Outcome::kRequest; requests.remove_prefix(parser.consumed())) {
    const std::span<const std::string_view> arguments = parser.arguments();
    const commands::Command* const command = commands::find_command(arguments);
    const bool valid = command != nullptr && commands::arity_fits(*command, arguments.size());
    using enum commands::CommandId;
    const commands::CommandId id = valid ? command->id : kNone;
    if (id == kScriptFlush) clear();
    if (id == kEval || id == kEvalRo) remember(arguments[1], shard);
    const auto script =
        id == kEvalsha || id == kEvalshaRo ? scripts_.find(commands::lowercase(arguments[1])) : scripts_.end();
    if (script == scripts_.end() || !script->second.shards.insert(shard).second) {
      prepared.append(requests.substr(0, parser.consumed()));
      continue;
    }
    std::vector<std::string_view> words(arguments.begin(), arguments.end());
    words[0] = id == kEvalsha ? "EVAL" : "EVAL_RO";
    words[1] = script->second.text;
    prepared += resp::encode_request(words);
  }
  return prepared;
}

void ScriptTexts::remember(std::string_view text, ShardId shard) {
  if (text.size() > kScriptBytesMax) return;
  const scripting::Sha1Hex digits = scripting::sha1_hex(text);
  const std::string sha(digits.begin(), digits.end());
  if (!scripts_.contains(sha)) {
    if (bytes_ > kScriptBytesMax) clear();
    bytes_ += text.size() + kBytesPerScript;
    scripts_[sha].text = text;
  }
  scripts_[sha].shards.insert(shard);
}

void ScriptTexts::forget(ShardId shard) {
  for (auto& [sha, script] : scripts_) script.shards.erase(shard);
}

void ScriptTexts::clear() {
  scripts_.clear();
  bytes_ = 0;
}

}  // namespace redraft::proxy
