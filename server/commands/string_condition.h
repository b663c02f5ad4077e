#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/commands/context.h"
#include "server/commands/string_text.h"

namespace redraft::commands {

// The condition under which SET and DELEX change a key: the string's value or digest equals, or differs from, the
// operand (redis.io/commands/set).
struct StringCondition {
  enum class Kind : std::uint8_t { kNone, kEqual, kNotEqual, kDigestEqual, kDigestNotEqual };
  Kind kind = Kind::kNone;
  std::string_view operand;

  [[nodiscard]] bool given() const { return kind != Kind::kNone; }
};

// Parses IFEQ, IFNE, IFDEQ or IFDNE. Entries without kSetConditions recognize none of them.
[[nodiscard]] StringCondition::Kind condition_kind(const Context& context, std::string_view option);
// If the condition has a malformed digest, replies with an error and returns false.
[[nodiscard]] bool check_digest(Context& context, const StringCondition& condition);
// Evaluates the condition. A missing key differs from every value and every digest.
[[nodiscard]] bool holds(Context& context, StringText& text, const StringCondition& condition);

[[nodiscard]] bool equals(Context& context, StringText& text, std::string_view value);
// Returns the value's 64-bit XXH3 hash in hexadecimal. The key must exist.
[[nodiscard]] std::string digest_of(Context& context, StringText& text);

}  // namespace redraft::commands
