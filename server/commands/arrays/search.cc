// ARGREP.
#include <algorithm>
#include <array>
#include <cstring>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/commands/arguments.h"
#include "server/commands/arrays/access.h"
#include "server/commands/glob.h"
#include "server/commands/refusal.h"
#include "server/commands/regex.h"
#include "server/commands/table/arrays.h"
#include "server/store/breather.h"

namespace redraft::commands {
namespace {

constexpr std::size_t kPredicatesMax = 250;
constexpr std::size_t kRegexBytesMax = 2048;

// Limits the work of one command by counting steps of about 10 ns, so that every node stops at the same point, and
// yields. Each element has an allowance, and a reserve covers those that need more, so the limit stops expensive
// predicates and not large arrays. Log entries depend on the counting, so a change needs a new feature level.
class GrepBudget {
 public:
  explicit GrepBudget(Context& context)
      : context_(context), is_limited_(regex_engine(context) != regex::Engine::kLegacy) {}

  void add_element(std::size_t bytes) {
    const std::uint64_t allowance = 256 + 4 * bytes + 64 * std::min<std::size_t>(bytes, 1 << 20);
    steps_max_ = std::min(steps_max_, spent_ + kReserve) + allowance;
    spend(1);
  }
  // Returns false once the budget is exhausted.
  bool spend(std::uint64_t steps) {
    spent_ += steps;
    context_.work += steps;
    if (spent_ >= next_yield_) {
      next_yield_ = spent_ + kStepsBetweenYields;
      context_.breather.breathe();
    }
    return !exhausted();
  }
  [[nodiscard]] bool exhausted() const { return is_limited_ && spent_ > steps_max_; }

 private:
  static constexpr std::uint64_t kReserve = 50'000'000;
  static constexpr std::uint64_t kStepsBetweenYields = 1 << 16;

  Context& context_;
  bool is_limited_;
  std::uint64_t steps_max_ = kReserve;
  std::uint64_t spent_ = 0;
  std::uint64_t next_yield_ = kStepsBetweenYields;
};

struct GrepPredicate {
  enum class Kind : std::uint8_t { kExact, kSubstring, kGlob, kRegex };
  Kind kind = Kind::kExact;
  std::string_view pattern;
  std::optional<Regex> regex;
};
constexpr auto kPredicateNames = std::to_array<std::string_view>({"exact", "match", "glob", "re"});

struct GrepOptions {
  std::vector<GrepPredicate> predicates;
  bool needs_all = false;
  bool ignore_case = false;
  bool with_values = false;
  std::uint64_t limit = std::numeric_limits<std::uint64_t>::max();
};

// "+" stands for the array's last index, which is not known yet when the arguments are read.
constexpr std::uint64_t kLastIndexBound = store::Array::kIndexMax + 1;

std::optional<std::uint64_t> grep_bound_argument(Context& context, std::size_t i) {
  if (context.argument(i) == "-") return 0;
  if (context.argument(i) == "+") return kLastIndexBound;
  return array_index_argument(context, i);
}

bool add_grep_predicate(Context& context, GrepPredicate::Kind kind, std::string_view pattern, GrepOptions& options) {
  if (options.predicates.size() == kPredicatesMax) {
    context.reply.error("ERR too many predicates, maximum is 250");
    return false;
  }
  if (kind == GrepPredicate::Kind::kRegex && pattern.size() > kRegexBytesMax) {
    context.reply.error("ERR regular expression is too long, maximum is 2048 bytes");
    return false;
  }
  options.predicates.push_back({kind, pattern, std::nullopt});
  return true;
}

// Predicates and options may come in any order. Returns false after replying with an error.
bool parse_grep_options(Context& context, GrepOptions& options) {
  store::Steps steps(context.breather);
  for (std::size_t i = 4; i < context.argument_count(); ++i) {
    steps.step();
    const bool has_value = i + 1 < context.argument_count();
    const auto* const name =
        std::ranges::find_if(kPredicateNames, [&](std::string_view one) { return option_is(context, i, one); });
    if (has_value && name != kPredicateNames.end()) {
      const auto kind = static_cast<GrepPredicate::Kind>(name - kPredicateNames.begin());
      if (!add_grep_predicate(context, kind, context.argument(++i), options)) return false;
    } else if (has_value && option_is(context, i, "limit")) {
      const std::optional<std::uint64_t> limit = array_limit_argument(context, ++i);
      if (!limit) return false;
      options.limit = *limit;
    } else if (option_is(context, i, "and") || option_is(context, i, "or")) {
      options.needs_all = option_is(context, i, "and");
    } else if (option_is(context, i, "withvalues")) {
      options.with_values = true;
    } else if (option_is(context, i, "nocase")) {
      options.ignore_case = true;
    } else {
      answer_syntax_error(context);
      return false;
    }
  }
  if (options.predicates.empty()) answer_syntax_error(context);
  return !options.predicates.empty();
}

// Returns false after replying with an error.
bool compile_grep_regexes(Context& context, GrepOptions& options, GrepBudget& budget) {
  // These two sizes bound the memory of all the command's expressions together.
  Regex::Options shared{.engine = regex_engine(context),
                        .ignore_case = options.ignore_case,
                        .size_max = 1'000'000,
                        .cache_bytes = (std::size_t{16} << 20) / options.predicates.size()};
  for (GrepPredicate& predicate : options.predicates) {
    if (predicate.kind != GrepPredicate::Kind::kRegex) continue;
    Result<Regex> regex =
        Regex::compile(predicate.pattern, shared, [&budget](std::uint64_t steps) { return budget.spend(steps); });
    if (!regex) {
      answer_error(context, regex.error(), "ERR ");
      return false;
    }
    shared.size_max -= regex->size();
    predicate.regex = std::move(*regex);
    context.breather.breathe();
  }
  return true;
}

constexpr std::size_t kGrepSliceBytes = 64 << 10;

bool equals_text(std::string_view text, std::string_view wanted, bool ignore_case, GrepBudget& budget) {
  if (!budget.spend(1) || text.size() != wanted.size()) return false;
  for (std::size_t at = 0; at < text.size(); at += kGrepSliceBytes) {
    const std::string_view a = text.substr(at, kGrepSliceBytes);
    const std::string_view b = wanted.substr(at, kGrepSliceBytes);
    if (!budget.spend(a.size() / 16)) return false;
    if (ignore_case ? !std::ranges::equal(a, b, {}, to_lower, to_lower) : a != b) return false;
  }
  return true;
}

// Searches overlapping windows with memmem, whose time is linear.
bool has_substring(std::string_view text, std::string_view wanted, bool ignore_case, GrepBudget& budget) {
  if (!budget.spend(1) || wanted.size() > text.size()) return false;
  if (wanted.empty()) return true;
  std::string folded_wanted;
  std::string folded_window;
  if (ignore_case) wanted = folded_wanted = lowercase(wanted);
  const std::size_t stride = std::max(kGrepSliceBytes, wanted.size());
  for (std::size_t at = 0; at + wanted.size() <= text.size(); at += stride) {
    std::string_view window = text.substr(at, stride + wanted.size() - 1);
    if (!budget.spend(window.size() / 16)) return false;
    if (ignore_case) window = folded_window = lowercase(window);
    if (memmem(window.data(), window.size(), wanted.data(), wanted.size()) != nullptr) return true;
  }
  return false;
}

bool satisfies_predicate(std::string_view text, GrepPredicate& predicate, bool ignore_case, GrepBudget& budget) {
  if (budget.exhausted()) return false;
  if (predicate.regex) return predicate.regex->occurs_in(text);
  if (predicate.kind == GrepPredicate::Kind::kGlob) {
    const auto spend = [&budget](std::size_t bytes) { return budget.spend(1 + bytes / 4); };
    return glob_matches(predicate.pattern, text, spend, ignore_case);
  }
  if (predicate.kind == GrepPredicate::Kind::kSubstring) {
    return has_substring(text, predicate.pattern, ignore_case, budget);
  }
  return equals_text(text, predicate.pattern, ignore_case, budget);
}

bool satisfies_grep(std::string_view text, GrepOptions& options, GrepBudget& budget) {
  budget.add_element(text.size());
  const auto holds = [&](GrepPredicate& one) { return satisfies_predicate(text, one, options.ignore_case, budget); };
  return options.needs_all ? std::ranges::all_of(options.predicates, holds)
                           : std::ranges::any_of(options.predicates, holds);
}

}  // namespace

void argrep(Context& context) {
  const std::optional<std::uint64_t> from = grep_bound_argument(context, 2);
  if (!from) return;
  const std::optional<std::uint64_t> to = grep_bound_argument(context, 3);
  GrepBudget budget(context);
  GrepOptions options;
  if (!to || !parse_grep_options(context, options) || !compile_grep_regexes(context, options, budget)) return;
  const store::Array* array = nullptr;
  if (!find_array(context, array)) return;
  if (array == nullptr) return context.reply.array(0);

  const auto resolve = [&](std::uint64_t bound) { return bound == kLastIndexBound ? array->length() - 1 : bound; };
  const resp::Writer::Deferred start = context.reply.defer();
  std::uint64_t count = 0;
  for (store::Array::Cursor at(*array, resolve(*from), resolve(*to)); count < options.limit && at.next();) {
    const bool is_match = satisfies_grep(at.value(), options, budget);
    if (budget.exhausted()) {
      context.reply.rollback(start);
      return refuse_command(context, "ERR the predicates need too many steps on this array");
    }
    if (!is_match) continue;
    if (options.with_values) context.reply.array(2);
    answer_unsigned(context, at.index());
    if (options.with_values) context.reply.bulk(at.value());
    ++count;
  }
  context.reply.end_array(start, count);
}

}  // namespace redraft::commands
