#include "tests/generator/grammar.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <optional>
#include <span>
#include <utility>

#include "server/commands/docs.h"

namespace redraft::generator {
namespace {

using enum ValueKind;

// Assigns a kind of value to the arguments with these names, in the commands whose name starts with `prefix`.
struct Binding {
  std::string_view prefix;
  std::string_view names;  // separated by spaces
  ValueKind kind;
};

// The first binding that matches an argument is used. A new argument name in the command table needs a line here.
constexpr auto kBindings = std::to_array<Binding>({
    {"argrep", "start end", kArrayBound},
    {"argrep", "pattern", kRegex},
    {"ar", "index start end", kArrayIndex},
    {"ar", "size", kCount},
    {"ar", "string value", kArrayElement},
    {"bf.", "capacity", kCapacity},
    {"bf.", "data", kBloomChunk},
    {"bf.", "error-rate", kErrorRate},
    {"bf.", "expansion", kCount},
    {"bf.", "item", kMember},
    {"bf.", "iterator", kBloomIterator},
    {"bitfield", "offset", kBitfieldOffset},
    {"bitfield", "value", kInteger},
    {"function|restore", "serialized-value", kFunctionPayload},
    {"getbit", "offset", kBitOffset},
    {"hrandfield", "count", kIndex},
    {"json.num", "value", kJsonNumber},
    {"json.strappend", "value", kJsonString},
    {"json.", "indent newline space", kJsonSpacing},
    {"json.", "path", kJsonPath},
    {"json.", "value", kJson},
    {"lrem", "count", kIndex},
    {"migrate", "timeout", kCount},
    {"setbit", "offset", kBitOffset},
    {"setbit", "value", kBit},
    {"setrange", "offset", kByteOffset},
    {"srandmember", "count", kIndex},
    {"xadd", "id", kNewStreamId},
    {"xcfgset", "idmp-duration idmp-maxsize", kCount},
    {"xidmprecord", "stream-id", kStreamId},
    {"xread", "id", kReadStreamId},
    {"xsetid", "last-id", kNewStreamId},
    {"x", "start end", kStreamBound},
    {"zlexcount", "min max", kLexBound},
    {"zrandmember", "count", kIndex},
    {"zrangebylex", "min max", kLexBound},
    {"zrangestore", "min max", kRangeBound},
    {"zrange", "start stop", kRangeBound},
    {"zremrangebylex", "min max", kLexBound},
    {"zrevrangebylex", "min max", kLexBound},
    {"z", "increment", kFloat},
    {"", "arg", kScriptCall},
    {"", "bit", kBit},
    {"", "by-pattern get-pattern", kSortPattern},
    {"", "consumer pid", kConsumer},
    {"", "count limit len num-matches min-match-len offset frequency entriesread entries-added port slot", kCount},
    {"", "cursor", kCursor},
    {"", "db destination-db index1 index2", kDatabase},
    {"", "empty-string", kEmpty},
    {"", "encoding", kBitfieldType},
    {"", "field member member1 member2 element pivot iid username password auth", kMember},
    {"", "function", kFunction},
    {"", "function-code", kLibraryCode},
    {"", "group", kGroup},
    {"", "host", kHost},
    {"", "id lastid max-deleted-id", kStreamId},
    {"", "ifdeq-digest ifdne-digest", kDigest},
    {"", "increment decrement integer lowerbound upperbound", kInteger},
    {"", "index start stop end rank", kIndex},
    {"", "latitude", kLatitude},
    {"", "library-name", kLibraryName},
    {"", "longitude", kLongitude},
    {"", "milliseconds ms min-idle-time", kMilliseconds},
    {"", "min max", kScoreBound},
    {"", "numkeys numfields numids num-vertices", kListLength},
    {"", "pattern library-name-pattern", kPattern},
    {"", "radius width height", kDistance},
    {"", "score weight float", kFloat},
    {"", "script", kScript},
    {"", "seconds timeout", kSeconds},
    {"", "serialized-value", kPayload},
    {"", "sha1", kSha},
    {"", "subcommand", kHllSubcommand},
    {"", "threshold", kTrimThreshold},
    {"", "ttl", kRestoreTtl},
    {"", "type", kTypeName},
    {"", "unix-time-milliseconds", kUnixMilliseconds},
    {"", "unix-time-seconds", kUnixSeconds},
    {"", "value ifeq-value ifne-value", kValue},
});

// PFSELFTEST has no arguments, ignores the store and runs for a long time. Only the link to a source Redis may send
// CLUSTER REPLICATED; workload.cc imitates that link. Search cursors exist outside the state machine.
constexpr std::string_view kNotGenerated = "pfselftest cluster|replicated ft.cursor|del ft.cursor|read";

bool has_word(std::string_view words, std::string_view word) {
  while (!words.empty()) {
    const std::size_t end = std::min(words.find(' '), words.size());
    if (words.substr(0, end) == word) return true;
    words.remove_prefix(std::min(end + 1, words.size()));
  }
  return false;
}

std::optional<ValueKind> kind_of(std::string_view command, const commands::Argument& argument) {
  if (argument.type == "key") return kKey;
  for (const Binding& binding : kBindings) {
    if (!command.starts_with(binding.prefix) || !has_word(binding.names, argument.name)) continue;
    return binding.kind == kInteger && argument.type == "double" ? kFloat : binding.kind;
  }
  return std::nullopt;
}

Family family_of(const commands::Command& command) {
  constexpr std::array<std::string_view, kTypedFamilies> kGroups{
      "string", "bitmap", "hyperloglog", "list", "set", "hash",  "sorted-set",
      "geo",    "stream", "array",       "json", "bf",  "search"};
  return static_cast<Family>(std::ranges::find(kGroups, commands::docs_of(command).group) - kGroups.begin());
}

std::vector<Rule> read_rules(std::string_view command, std::string_view notation, std::vector<std::string>& missing) {
  std::vector<Rule> rules;
  commands::ArgumentReader reader(notation);
  for (commands::Argument argument; reader.next(argument);) {
    Rule& rule = rules.emplace_back();
    rule.token = argument.token;
    rule.optional = argument.optional;
    rule.repeated = argument.multiple;
    rule.repeats_token = argument.multiple_token;
    rule.parallel = argument.name == "weight" || (argument.name == "id" && command.starts_with("xread"));
    if (argument.type == "block" || argument.type == "oneof") {
      rule.type = argument.type == "block" ? Rule::Type::kSequence : Rule::Type::kOneOf;
      rule.children = read_rules(command, argument.children, missing);
    } else if (const std::optional<ValueKind> kind = kind_of(command, argument);
               kind && (argument.type != "pure-token" || argument.token.empty())) {
      rule.type = Rule::Type::kValue;
      rule.value = *kind;
    } else if (argument.type != "pure-token") {
      missing.push_back(std::string(command) + ": the argument '" + std::string(argument.name) + "' has no binding");
    }
  }
  return rules;
}

// Returns the number of words that a rule produces if each list has one element and all optional parts are left out.
std::size_t required_words(const Rule& rule) {
  if (rule.optional) return 0;
  std::size_t words = rule.type == Rule::Type::kValue ? 1 : 0;
  for (const Rule& child : rule.children) {
    words = rule.type == Rule::Type::kOneOf ? std::max(words, required_words(child)) : words + required_words(child);
  }
  return words + (rule.token.empty() ? 0 : 1);
}

// The notation of GEOSEARCH has an optional centre and then a shape. In fact, every shape but the last, the polygon,
// requires the centre.
void move_centre_into_shapes(std::vector<Rule>& rules) {
  const auto at = std::ranges::find_if(rules, &Rule::optional);
  Rule centre = *at;
  centre.optional = false;
  std::vector<Rule>& shapes = rules.erase(at)->children;
  for (Rule& shape : std::span(shapes).first(shapes.size() - 1)) shape.children.insert(shape.children.begin(), centre);
}

}  // namespace

void add_grammar(const commands::Command& command, std::string_view notation, Grammar& to) {
  CommandGrammar made;
  made.command = &command;
  made.family = family_of(command);
  const std::size_t bar = command.name.find('|');
  made.name.emplace_back(command.name.substr(0, bar));
  if (bar != std::string_view::npos) made.name.emplace_back(command.name.substr(bar + 1));

  const std::size_t known = to.missing.size();
  if (made.family == Family::kSearch) {
    made.arguments.type = Rule::Type::kValue;
    made.arguments.value = kSearchArguments;
    return to.commands.push_back(std::move(made));
  }
  made.arguments.children = read_rules(command.name, notation, to.missing);
  if (command.name.starts_with("geosearch")) move_centre_into_shapes(made.arguments.children);
  if (made.name.size() + required_words(made.arguments) < static_cast<std::size_t>(std::abs(command.arity))) {
    to.missing.push_back(std::string(command.name) + ": the table documents fewer arguments than the arity requires");
  }
  if (to.missing.size() == known) to.commands.push_back(std::move(made));
}

const Grammar& grammar() {
  static const Grammar kGrammar = [] {
    Grammar made;
    for (const commands::Command& command : commands::all_commands()) {
      if (command.handler == nullptr || has_word(kNotGenerated, command.name)) continue;
      add_grammar(command, commands::docs_of(command).arguments, made);
    }
    return made;
  }();
  return kGrammar;
}

bool has_node_local_reply(const commands::Command& command) {
  constexpr std::array<std::string_view, 12> kNames{"clusterscan", "dbsize",       "ft.info",       "json.debug|memory",
                                                    "keys",        "memory|usage", "object|freq",   "object|idletime",
                                                    "randomkey",   "scan",         "script|exists", "script|show"};
  return std::ranges::find(kNames, command.name) != kNames.end();
}

}  // namespace redraft::generator
