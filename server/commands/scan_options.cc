#include "server/commands/scan_options.h"

#include <algorithm>

#include "server/commands/arguments.h"
#include "server/commands/glob.h"
#include "server/commands/read_meter.h"

namespace redraft::commands {

namespace {

// The limit of CLUSTERSCAN, and of all scans without kSmallCursors.
constexpr std::int64_t kCountMax = 10000;

}  // namespace

bool ScanOptions::matches(std::string_view text) const {
  if (pattern) count_glob(*context, *pattern, text);
  return !pattern || (!matches_nothing && glob_matches(*pattern, text, steps));
}

std::optional<ScanOptions> parse_scan_options(Context& context, std::size_t first, bool knows_type) {
  ScanOptions options;
  options.context = &context;
  options.steps = store::Steps(context.breather);
  for (std::size_t i = first; i < context.argument_count(); ++i) {
    const bool has_value = i + 1 < context.argument_count();
    const bool no_values = option_is(context, i, "novalues") && context.has(Feature::kHscanNoValues);
    if (no_values || (option_is(context, i, "noscores") && context.has(Feature::kRedis8Scans))) {
      if (context.command->name != (no_values ? "hscan" : "zscan")) {
        context.reply.error(no_values ? "ERR NOVALUES option can only be used in HSCAN"
                                      : "ERR NOSCORES option can only be used in ZSCAN");
        return std::nullopt;
      }
      options.no_values = true;
      continue;
    }
    if (has_value && option_is(context, i, "count")) {
      const std::optional<std::int64_t> count = integer_argument(context, ++i);
      if (!count) return std::nullopt;
      if (*count < 1) {
        answer_syntax_error(context);
        return std::nullopt;
      }
      const bool is_honoured = context.has(Feature::kSmallCursors) && context.command->name != "clusterscan";
      options.count = static_cast<std::size_t>(is_honoured ? *count : std::min(*count, kCountMax));
    } else if (has_value && option_is(context, i, "match")) {
      const std::string_view pattern = context.argument(++i);
      options.pattern.reset();
      if (pattern != "*") options.pattern = pattern;
    } else if (has_value && knows_type && option_is(context, i, "type")) {
      options.type = context.argument(++i);
    } else {
      answer_syntax_error(context);
      return std::nullopt;
    }
  }
  options.matches_nothing =
      options.pattern && context.has(Feature::kRedis8Scans) && glob_has_too_many_stars(*options.pattern, options.steps);
  return options;
}

}  // namespace redraft::commands
