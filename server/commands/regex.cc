#include "server/commands/regex.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "server/commands/regex_syntax.h"

namespace redraft::commands {

// The translation alone decides whether an expression is accepted. Both engines have room for all that it accepts.
Result<Regex> Regex::compile(std::string_view pattern, const Options& options, regex::Matcher::Spend spend) {
  constexpr std::size_t kSizeMax = 100'000;
  const Result<TranslatedRegex> translated =
      translate_regex(pattern, options.ignore_case, std::min(options.size_max, kSizeMax), options.engine);
  if (!translated) return translated.error();
  Regex compiled;
  compiled.size_ = translated->size;
  if (options.engine == regex::Engine::kLegacy) {
    const std::size_t memory_max = (512 << 10) + translated->size * 128;
    compiled.legacy_ = regex::LegacyRegex::compile(translated->pattern, regex::Dialect::kBytes, memory_max);
    compiled.spend_ = std::move(spend);
  } else if (std::optional<regex::Program> program =
                 regex::Program::compile(translated->pattern, regex::Dialect::kBytes)) {
    compiled.program_ = std::make_unique<const regex::Program>(std::move(*program));
    compiled.matcher_ = std::make_unique<regex::Matcher>(*compiled.program_, options.cache_bytes, std::move(spend));
  }
  if (!compiled.legacy_ && !compiled.matcher_) {
    return Error{ErrorCode::kUnsupported, "invalid regular expression: Out of memory"};
  }
  return compiled;
}

bool Regex::occurs_in(std::string_view text) {
  if (matcher_) return matcher_->occurs_in(text);
  return spend_(text.size() * size_ / 4) && legacy_->occurs_in(text);
}

}  // namespace redraft::commands
