#include "server/commands/string_condition.h"

#include <xxhash.h>

#include <algorithm>
#include <memory>

#include "server/commands/arguments.h"
#include "server/commands/keyspace.h"

namespace redraft::commands {

namespace {

using Kind = StringCondition::Kind;

constexpr std::size_t kDigestDigits = 16;

bool is_digit(char c) {
  return (c >= '0' && c <= '9') || (to_lower(c) >= 'a' && to_lower(c) <= 'f');
}

// Calls visit(offset, piece) for each piece of the string in order, until it returns false. Copies nothing, and yields
// to Raft between pieces.
template <class Visit>
void for_each_piece(Context& context, StringText& text, Visit visit) {
  Breaths breaths(context);
  for (std::size_t offset = 0; offset < text.size();) {
    const std::string_view piece = text.piece(offset);
    if (!visit(offset, piece)) return;
    offset += piece.size();
    breaths.count(kScanWork, piece.size());
  }
}

}  // namespace

Kind condition_kind(const Context& context, std::string_view option) {
  if (!context.has(Feature::kSetConditions)) return Kind::kNone;
  if (equals_ignoring_case(option, "ifeq")) return Kind::kEqual;
  if (equals_ignoring_case(option, "ifne")) return Kind::kNotEqual;
  if (equals_ignoring_case(option, "ifdeq")) return Kind::kDigestEqual;
  if (equals_ignoring_case(option, "ifdne")) return Kind::kDigestNotEqual;
  return Kind::kNone;
}

bool check_digest(Context& context, const StringCondition& condition) {
  if (condition.kind != Kind::kDigestEqual && condition.kind != Kind::kDigestNotEqual) return true;
  // Redis checks only the length. An operand with other characters differs from every digest.
  const bool has_valid_characters =
      context.has(Feature::kRedis8Strings) || std::ranges::all_of(condition.operand, is_digit);
  if (condition.operand.size() == kDigestDigits && has_valid_characters) return true;
  context.reply.error("ERR must be exactly 16 hexadecimal characters");
  return false;
}

bool holds(Context& context, StringText& text, const StringCondition& condition) {
  switch (condition.kind) {
    case Kind::kEqual:
      return text.present() && equals(context, text, condition.operand);
    case Kind::kNotEqual:
      return !text.present() || !equals(context, text, condition.operand);
    case Kind::kDigestEqual:
      return text.present() && equals_ignoring_case(condition.operand, digest_of(context, text));
    case Kind::kDigestNotEqual:
      return !text.present() || !equals_ignoring_case(condition.operand, digest_of(context, text));
    case Kind::kNone:
      break;
  }
  return true;
}

bool equals(Context& context, StringText& text, std::string_view value) {
  if (text.size() != value.size()) return false;
  bool equal = true;
  for_each_piece(context, text, [&](std::size_t offset, std::string_view piece) {
    return equal = value.substr(offset, piece.size()) == piece;
  });
  return equal;
}

std::string digest_of(Context& context, StringText& text) {
  const std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> state(XXH3_createState(), XXH3_freeState);
  XXH3_64bits_reset(state.get());
  for_each_piece(context, text, [&](std::size_t, std::string_view piece) {
    XXH3_64bits_update(state.get(), piece.data(), piece.size());
    return true;
  });
  std::uint64_t digest = XXH3_64bits_digest(state.get());
  std::string digits(kDigestDigits, '0');
  for (auto digit = digits.rbegin(); digit != digits.rend(); ++digit, digest >>= 4) {
    *digit = "0123456789abcdef"[digest & 15];
  }
  return digits;
}

}  // namespace redraft::commands
