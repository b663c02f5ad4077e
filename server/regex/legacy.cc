#include "server/regex/legacy.h"

#include <re2/re2.h>

#include <string>
#include <utility>

namespace redraft::regex {

std::shared_ptr<const LegacyRegex> LegacyRegex::compile(std::string_view pattern, Dialect dialect,
                                                        std::size_t memory_max) {
  re2::RE2::Options options;
  if (dialect == Dialect::kBytes) options.set_encoding(re2::RE2::Options::EncodingLatin1);
  options.set_never_capture(dialect == Dialect::kUtf8);
  options.set_log_errors(false);
  options.set_max_mem(static_cast<std::int64_t>(memory_max));
  auto compiled = std::make_unique<const re2::RE2>(std::string(pattern), options);
  return compiled->ok() ? std::make_shared<const LegacyRegex>(std::move(compiled)) : nullptr;
}

LegacyRegex::LegacyRegex(std::unique_ptr<const re2::RE2> compiled) : compiled_(std::move(compiled)) {}

LegacyRegex::~LegacyRegex() = default;

bool LegacyRegex::occurs_in(std::string_view text) const {
  return re2::RE2::PartialMatch({text.data(), text.size()}, *compiled_);
}

}  // namespace redraft::regex
