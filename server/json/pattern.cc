#include "server/json/pattern.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <string>
#include <utility>
#include <vector>

namespace redraft::json {
namespace {

Error unsupported_pattern(std::string_view why) {
  return {ErrorCode::kUnsupported, std::string("invalid regular expression: ").append(why)};
}

// Returns the number of the range of code points with stable case pairs that has `code`, or -1.
int stable_range(std::uint32_t code) {
  constexpr std::array<std::pair<std::uint32_t, std::uint32_t>, 6> kRanges{
      {{0, 0x17f}, {0x391, 0x3a9}, {0x3b1, 0x3c9}, {0x400, 0x45f}, {0x3000, 0x9fff}, {0xac00, 0xd7a3}}};
  const auto* const found =
      std::ranges::find_if(kRanges, [code](const auto& range) { return code >= range.first && code <= range.second; });
  return found == kRanges.end() ? -1 : static_cast<int>(found - kRanges.begin());
}

// Requires valid UTF-8.
bool has_stable_case(std::string_view text) {
  if (text.contains("\\x{")) return false;
  int previous = 0;
  bool after_hyphen = false;
  while (!text.empty()) {
    const std::uint32_t code = regex::take_utf8(text);
    const int range = stable_range(code);
    if (range < 0 || (after_hyphen && range > previous)) return false;
    after_hyphen = code == '-';
    if (!after_hyphen) previous = range;
  }
  return true;
}

// Returns the position after the character class that begins at `at`.
std::size_t skip_class(std::string_view text, std::size_t at) {
  at += text.substr(at).starts_with("[^") ? 2u : 1u;
  for (const std::size_t first = at; at < text.size() && (text[at] != ']' || at == first);) {
    const std::size_t name_end = text.substr(at).starts_with("[:") ? text.find(":]", at + 2) : std::string_view::npos;
    at = name_end != std::string_view::npos ? name_end + 2 : at + (text[at] == '\\' ? 2 : 1);
  }
  return at + 1;
}

// Returns the largest count of the repetition at the start of `text` and its length, which is 0 if there is none.
std::pair<std::size_t, std::size_t> repetition(std::string_view text) {
  const std::size_t close = text.find_first_not_of("0123456789,", 1);
  if (close == std::string_view::npos || text[close] != '}') return {};
  std::size_t low = 0;
  std::size_t high = 0;
  const char* const comma = std::from_chars(text.data() + 1, text.data() + close, low).ptr;
  if (*comma == ',') std::from_chars(comma + 1, text.data() + close, high);
  return {std::clamp<std::size_t>(std::max(low, high), 1, Pattern::kWeightMax), close + 1};
}

// Bounds the size of the compiled program from the text alone, so that it is the same for both engines.
Result<std::size_t> weigh(std::string_view text) {
  for (std::size_t at = text.find('\\'); at < text.size() - 1; at = text.find('\\', at + 2)) {
    if (std::string_view("pPCQ").contains(text[at + 1])) {
      return unsupported_pattern(std::string(text.substr(at, 2)).append(" is not supported"));
    }
  }
  std::vector<std::size_t> starts;  // the total weight where each open group began
  std::size_t total = 0;
  std::size_t last = 0;  // the weight of what a repetition would repeat
  for (std::size_t at = 0; at < text.size() && total <= Pattern::kWeightMax;) {
    const std::string_view rest = text.substr(at);
    if (const auto [count, length] = rest[0] == '{' ? repetition(rest) : std::pair<std::size_t, std::size_t>();
        length != 0) {
      total += last * (count - 1) + length;
      last *= count;
      at += length;
      continue;
    }
    std::size_t length = rest[0] == '[' ? skip_class(text, at) - at : rest[0] == '\\' ? 2 : 1;
    if (rest.starts_with("\\x{")) length = std::min(rest.find('}'), rest.size()) + 1;
    while (length < rest.size() && (rest[length] & 0xc0) == 0x80) ++length;
    if (rest.starts_with("(?")) {
      if (rest.substr(2).starts_with('<') || rest.substr(2).starts_with('P'))
        return unsupported_pattern("groups cannot have names");
      const std::string_view flags = rest.substr(2, rest.find_first_of(":)") - 2);
      if (flags.contains('i') && !has_stable_case(text)) {
        return unsupported_pattern("(?i) supports only common Latin, Greek and Cyrillic letters");
      }
      if (rest.substr(2 + flags.size()).starts_with(')')) {  // a repetition after it applies to what came before
        at += flags.size() + 3;
        continue;
      }
    }
    if (rest[0] == '(') starts.push_back(total);
    total += length;
    last = rest[0] == '*' || rest[0] == '+' || rest[0] == '?' ? last + 1 : length;
    if (rest[0] == ')' && !starts.empty()) {
      last = total - starts.back();
      starts.pop_back();
    }
    at += length;
  }
  if (total > Pattern::kWeightMax) return unsupported_pattern("the pattern is too large");
  return total + 1;
}

}  // namespace

Result<Pattern> Pattern::compile(std::string_view text, Budget& budget, regex::Engine engine) {
  if (text.size() > kWeightMax) return unsupported_pattern("the pattern is too large");
  budget.spend(1000 + text.size() * (1 + text.size() / 8));
  const Result<std::size_t> weight = weigh(text);
  if (!weight) return weight.error();
  if (!budget.spend(*weight * 100)) return too_many_steps();
  Pattern pattern;
  pattern.weight_ = *weight;
  if (engine == regex::Engine::kLegacy) {
    // RE2 gets more memory than a pattern of this weight can need, so that only the checks above refuse a valid one.
    pattern.legacy_ = regex::LegacyRegex::compile(text, regex::Dialect::kUtf8, (1 << 20) + *weight * 1024);
  } else if (std::optional<regex::Program> program = regex::Program::compile(text, regex::Dialect::kUtf8)) {
    pattern.program_ = std::make_shared<const regex::Program>(std::move(*program));
  }
  if (pattern.legacy_ || pattern.program_) return pattern;
  return Error{ErrorCode::kInvalid, "invalid regular expression: syntax error"};
}

PatternSearch::PatternSearch(Pattern pattern, Budget& budget) : pattern_(std::move(pattern)), budget_(budget) {
  constexpr std::size_t kCacheBytes = 1 << 20;
  if (!pattern_.program_) return;
  matcher_.emplace(*pattern_.program_, kCacheBytes, [&budget](std::uint64_t steps) { return budget.spend(steps); });
}

bool PatternSearch::occurs_in(std::string_view text) {
  if (matcher_) return matcher_->occurs_in(text);
  // The charge is for RE2's worst case. One match cannot yield, so it has a limit of its own, which is about a second.
  constexpr std::uint64_t kMatchStepsMax = 32'000'000;
  const std::uint64_t steps = 10 + text.size() * pattern_.weight_ / 4;
  if (steps > kMatchStepsMax) return budget_.exhaust(), false;
  return budget_.spend(steps) && pattern_.legacy_->occurs_in(text);
}

}  // namespace redraft::json
