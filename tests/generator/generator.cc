#include "tests/generator/generator.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <string_view>
#include <utility>

#include "tests/generator/documents.h"

namespace redraft::generator {
namespace {

struct Weight {
  std::string_view command;
  std::size_t weight;
};
constexpr std::size_t kReadWeight = 16;
constexpr std::size_t kWriteWeight = 40;
// Commands that build values or move them between keys are frequent. Commands that visit every hash slot or compile a
// script are slow, and therefore rare.
constexpr auto kWeights = std::to_array<Weight>({
    {"bf.madd", 120},
    {"clusterscan", 2},
    {"copy", 100},
    {"dbsize", 4},
    {"dump", 50},
    {"eval", 70},
    {"flushall", 1},
    {"flushdb", 1},
    {"ft.aggregate", 100},
    {"ft.create", 80},
    {"ft.drop", 4},
    {"ft.dropindex", 12},
    {"ft.search", 200},
    {"function|delete", 2},
    {"function|flush", 1},
    {"function|load", 6},
    {"function|restore", 2},
    {"geoadd", 160},
    {"hset", 160},
    {"json.set", 320},
    {"keys", 2},
    {"pfadd", 120},
    {"randomkey", 2},
    {"restore", 60},
    {"rpush", 160},
    {"sadd", 200},
    {"scan", 2},
    {"script|flush", 1},
    {"script|load", 2},
    {"set", 120},
    {"xadd", 480},
    {"xdel", 100},
    {"xsetid", 100},
    {"xgroup|create", 120},
    {"xreadgroup", 240},
    {"zadd", 320},
});

std::size_t weight_of(const CommandGrammar& syntax) {
  const auto* const found = std::ranges::find(kWeights, syntax.command->name, &Weight::command);
  if (found != kWeights.end()) return found->weight;
  const std::size_t weight = syntax.command->is(commands::kWrite) ? kWriteWeight : kReadWeight;
  return syntax.family == Family::kAny ? weight / 2 : weight;
}

void collect_tokens(const Rule& rule, std::vector<std::string_view>& tokens) {
  if (!rule.token.empty()) tokens.push_back(rule.token);
  for (const Rule& child : rule.children) collect_tokens(child, tokens);
}

}  // namespace

Generator::Generator(Choices& choices, Values& values, Family families_end) : choices_(choices), values_(values) {
  const auto family_count = static_cast<std::size_t>(families_end);
  if (choices_.one_in(8)) {
    for (std::size_t family = 0; family < family_count; ++family) families_.push_back(static_cast<Family>(family));
  } else {
    do {
      families_.push_back(static_cast<Family>(choices_.below(family_count)));
    } while (families_.size() < 3 && choices_.one_in(2));
  }
  if (std::ranges::count(families_, Family::kSearch) > 0)
    families_.insert(families_.end(), {Family::kHash, Family::kJson});
  bulk_rarity_ = choices_.pick(std::array<std::uint64_t, 4>{0, 0, 200, 30});

  // A single choice seeds the selection of the commands to leave out, so that it uses only two bytes of a fuzzer's
  // input.
  Random omissions(choices_.below(1 << 16));
  for (const CommandGrammar& syntax : grammar().commands) {
    const bool wanted = syntax.family == Family::kAny || std::ranges::count(families_, syntax.family) > 0;
    if (omissions.below(6) != 0 && wanted) deck_.insert(deck_.end(), weight_of(syntax), &syntax);
  }
}

Request Generator::next() {
  return generate(false);
}

const CommandGrammar& Generator::pick_command(bool in_script) {
  // Below feature level 3, a script that reads node-local state makes the nodes diverge.
  const bool avoid_node_local = in_script && level_ < commands::kThirdLevel;
  for (;;) {
    const CommandGrammar& syntax = *choices_.pick(deck_);
    if (syntax.command->level > level_ || (avoid_node_local && has_node_local_reply(*syntax.command))) continue;
    return syntax;
  }
}

Request Generator::generate(bool in_script) {
  const CommandGrammar& syntax = pick_command(in_script);
  Draft draft;
  draft.command = syntax.command->name;
  draft.words.reserve(8);
  draft.words.assign(syntax.name.begin(), syntax.name.end());
  draft.family = syntax.family == Family::kAny ? choices_.pick(families_) : syntax.family;
  draft.in_script = in_script;
  expand(syntax.arguments, draft);
  if (choices_.one_in(16)) mutate(syntax, draft.words);
  return {syntax.command, std::move(draft.words)};
}

void Generator::expand(const Rule& rule, Draft& draft) {
  const bool is_script_call = rule.type == Rule::Type::kValue && rule.value == ValueKind::kScriptCall;
  const bool omitted = rule.optional && !is_script_call && !choices_.one_in(rule.repeated ? 2 : 3);
  const std::size_t length = omitted ? 0 : rule.repeated ? pick_length(rule, draft) : 1;
  if (rule.repeated) {
    if (draft.length_at) draft.words[*std::exchange(draft.length_at, std::nullopt)] = std::to_string(length);
    draft.last_length = length;
  }
  const bool bulk = length > 8;
  if (bulk) values_.begin_bulk();
  for (std::size_t i = 0; i < length; ++i) {
    if (!rule.token.empty() && (i == 0 || rule.repeats_token)) draft.words.emplace_back(rule.token);
    expand_once(rule, draft);
  }
  if (bulk) values_.end_bulk();
}

void Generator::expand_once(const Rule& rule, Draft& draft) {
  switch (rule.type) {
    case Rule::Type::kValue:
      return add_value(rule.value, draft);
    case Rule::Type::kOneOf:
      return expand(choices_.pick(rule.children), draft);
    case Rule::Type::kSequence:
      for (const Rule& child : rule.children) expand(child, draft);
  }
}

std::size_t Generator::pick_length(const Rule& rule, const Draft& draft) {
  if (rule.parallel) return draft.last_length;
  const Rule& element = rule.children.empty() ? rule : rule.children.back();
  if (element.type == Rule::Type::kValue && element.value == ValueKind::kLatitude) {
    return 2 + choices_.below(6);  // the vertices of a polygon
  }
  const bool holds_data = element.type == Rule::Type::kValue && draft.family != Family::kString &&
                          (element.value == ValueKind::kMember || element.value == ValueKind::kValue);
  if (holds_data && bulk_rarity_ != 0 && choices_.one_in(bulk_rarity_)) {
    return 9 + choices_.below(choices_.one_in(4) ? 600 : 150);
  }
  return choices_.one_in(2) ? 2 + choices_.below(3) : 1;
}

void Generator::add_value(ValueKind kind, Draft& draft) {
  if (kind == ValueKind::kKey) {
    draft.words.push_back(choices_.one_in(24) ? any_key() : values_.key(draft.family));
  } else if (kind == ValueKind::kListLength) {
    draft.length_at = draft.words.size();
    draft.words.emplace_back();
  } else if (kind == ValueKind::kSearchArguments) {
    std::ranges::move(search_arguments(draft.command, choices_), std::back_inserter(draft.words));
  } else if (kind != ValueKind::kScriptCall) {
    draft.words.push_back(values_.make(kind));
  } else if (draft.in_script) {
    draft.words.push_back(values_.make(ValueKind::kValue));
  } else {
    Words call = generate(true).words;
    draft.words.push_back(std::to_string(call.size()));
    std::ranges::move(call, std::back_inserter(draft.words));
  }
}

// Mutates a command's words. The name and a valid arity are preserved, because a node checks both before a command
// reaches the state machine.
void Generator::mutate(const CommandGrammar& syntax, Words& words) {
  std::vector<std::string_view> tokens{"UNKNOWN"};
  collect_tokens(syntax.arguments, tokens);
  const std::size_t first = syntax.name.size();
  const auto fits = [&](std::size_t size) { return commands::arity_fits(*syntax.command, size); };
  do {
    const std::size_t at = first + choices_.below(words.size() - first + 1);
    const auto position = words.begin() + static_cast<std::ptrdiff_t>(at);
    const std::uint64_t source = choices_.below(3);
    std::string word = source == 0 ? values_.extreme() : std::string(choices_.pick(tokens));
    if (source == 1 && words.size() > first) word = words[first + choices_.below(words.size() - first)];
    const std::uint64_t how = choices_.below(4);
    if (at == words.size() || how == 0) {
      if (fits(words.size() + 1)) words.insert(position, std::move(word));
    } else if (how == 1 && fits(words.size() - 1)) {
      words.erase(position);
    } else if (how == 2 && fits(at)) {
      words.resize(at);
    } else {
      *position = std::move(word);
    }
  } while (choices_.one_in(3));
}

}  // namespace redraft::generator
