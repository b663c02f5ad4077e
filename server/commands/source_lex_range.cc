#include "server/commands/source_lex_range.h"

#include <string>
#include <string_view>

#include "server/commands/keyspace.h"

namespace redraft::commands {
namespace {

bool is_in_lex_order(Context& context, const store::SortedSet& set) {
  std::string previous;
  bool ordered = true;
  Breaths breaths(context);
  set.visit(0, set.size(), false, [&](std::string_view member, double /*score*/) {
    breaths.step();
    ordered = previous <= member;
    previous = member;
    return ordered;
  });
  return ordered;
}

// Returns false if the first member is after the range or the last member is before it. Redis then picks no members.
bool ends_enclose_range(const store::SortedSet& set, const TextRange& range) {
  bool enclose = true;
  set.visit(0, 1, false, [&](std::string_view first, double /*score*/) { return enclose = !range.is_after(first); });
  set.visit(set.size() - 1, 1, false,
            [&](std::string_view last, double /*score*/) { return enclose = enclose && !range.is_before(last); });
  return enclose;
}

// Picks members as Redis does in a listpack: scans to the start of the range, skips `offset` members without comparing
// them, and takes members until one is past the end of the range.
Ranks scan_like_a_listpack(Context& context, const store::SortedSet& set, const LexQuery& query) {
  std::uint64_t passed = 0;
  std::uint64_t taken = 0;
  std::int64_t to_skip = query.offset;
  bool entered = false;
  Breaths breaths(context);
  set.visit(0, set.size(), query.backwards, [&](std::string_view member, double /*score*/) {
    breaths.step();
    const bool too_near = query.backwards ? query.range.is_after(member) : query.range.is_before(member);
    const bool too_far = query.backwards ? query.range.is_before(member) : query.range.is_after(member);
    if (!entered && !too_near && too_far) return false;
    entered = entered || !too_near;
    if (!entered || to_skip > 0) {
      if (entered) --to_skip;
      ++passed;
      return true;
    }
    if (too_far || static_cast<std::int64_t>(taken) == query.limit) return false;
    ++taken;
    return true;
  });
  if (taken == 0) return {};
  return {query.backwards ? set.size() - passed - taken : passed, taken};
}

}  // namespace

bool needs_source_lex_range(const Context& context, const store::SortedSet& set) {
  if (!context.from_source) return false;
  double lowest = 0;
  bool differ = false;
  set.visit(0, 1, false, [&](std::string_view /*member*/, double score) { return lowest = score, true; });
  set.visit(set.size() - 1, 1, false,
            [&](std::string_view /*member*/, double score) { return differ = score != lowest; });
  return differ;
}

std::optional<Ranks> source_lex_range(Context& context, const store::SortedSet& set, const LexQuery& query) {
  if (query.offset < 0 || !ends_enclose_range(set, query.range)) return Ranks{};
  if (set.encoding() == "listpack" || is_in_lex_order(context, set)) return scan_like_a_listpack(context, set, query);
  context.reply.error("ERR the source's result is unknown: a lexicographical range in a large set with unequal scores");
  return std::nullopt;
}

}  // namespace redraft::commands
