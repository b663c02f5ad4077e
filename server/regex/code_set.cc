#include "server/regex/code_set.h"

#include <array>

namespace redraft::regex {
namespace {

// Every `stride`th code from `first` to `last` folds to the code at the same distance from `folded`.
struct CaseRun {
  std::uint32_t first;
  std::uint32_t last;
  std::uint32_t folded;
  std::uint32_t stride;
};

// Unicode's simple case folding for the letters that `with_other_cases` names. Log entries depend on this table, so a
// change needs a new feature level.
constexpr auto kCaseRuns = std::to_array<CaseRun>(
    {{0x41, 0x5a, 0x61, 1},      {0xb5, 0xb5, 0x3bc, 1},     {0xc0, 0xd6, 0xe0, 1},      {0xd8, 0xde, 0xf8, 1},
     {0x100, 0x12e, 0x101, 2},   {0x132, 0x136, 0x133, 2},   {0x139, 0x147, 0x13a, 2},   {0x14a, 0x176, 0x14b, 2},
     {0x178, 0x178, 0xff, 1},    {0x179, 0x17d, 0x17a, 2},   {0x17f, 0x17f, 0x73, 1},    {0x181, 0x181, 0x253, 1},
     {0x182, 0x184, 0x183, 2},   {0x186, 0x186, 0x254, 1},   {0x187, 0x187, 0x188, 1},   {0x189, 0x18a, 0x256, 1},
     {0x18b, 0x18b, 0x18c, 1},   {0x18e, 0x18e, 0x1dd, 1},   {0x18f, 0x18f, 0x259, 1},   {0x190, 0x190, 0x25b, 1},
     {0x191, 0x191, 0x192, 1},   {0x193, 0x193, 0x260, 1},   {0x194, 0x194, 0x263, 1},   {0x196, 0x196, 0x269, 1},
     {0x197, 0x197, 0x268, 1},   {0x198, 0x198, 0x199, 1},   {0x19c, 0x19c, 0x26f, 1},   {0x19d, 0x19d, 0x272, 1},
     {0x19f, 0x19f, 0x275, 1},   {0x1a0, 0x1a4, 0x1a1, 2},   {0x1a6, 0x1a6, 0x280, 1},   {0x1a7, 0x1a7, 0x1a8, 1},
     {0x1a9, 0x1a9, 0x283, 1},   {0x1ac, 0x1ac, 0x1ad, 1},   {0x1ae, 0x1ae, 0x288, 1},   {0x1af, 0x1af, 0x1b0, 1},
     {0x1b1, 0x1b2, 0x28a, 1},   {0x1b3, 0x1b5, 0x1b4, 2},   {0x1b7, 0x1b7, 0x292, 1},   {0x1b8, 0x1b8, 0x1b9, 1},
     {0x1bc, 0x1bc, 0x1bd, 1},   {0x1c4, 0x1c4, 0x1c6, 1},   {0x1c5, 0x1c5, 0x1c6, 1},   {0x1c7, 0x1c7, 0x1c9, 1},
     {0x1c8, 0x1c8, 0x1c9, 1},   {0x1ca, 0x1ca, 0x1cc, 1},   {0x1cb, 0x1db, 0x1cc, 2},   {0x1de, 0x1ee, 0x1df, 2},
     {0x1f1, 0x1f1, 0x1f3, 1},   {0x1f2, 0x1f4, 0x1f3, 2},   {0x1f6, 0x1f6, 0x195, 1},   {0x1f7, 0x1f7, 0x1bf, 1},
     {0x1f8, 0x1fe, 0x1f9, 2},   {0x220, 0x220, 0x19e, 1},   {0x23d, 0x23d, 0x19a, 1},   {0x243, 0x243, 0x180, 1},
     {0x345, 0x345, 0x3b9, 1},   {0x391, 0x3a1, 0x3b1, 1},   {0x3a3, 0x3a9, 0x3c3, 1},   {0x3c2, 0x3c2, 0x3c3, 1},
     {0x3d0, 0x3d0, 0x3b2, 1},   {0x3d1, 0x3d1, 0x3b8, 1},   {0x3d5, 0x3d5, 0x3c6, 1},   {0x3d6, 0x3d6, 0x3c0, 1},
     {0x3f0, 0x3f0, 0x3ba, 1},   {0x3f1, 0x3f1, 0x3c1, 1},   {0x3f4, 0x3f4, 0x3b8, 1},   {0x3f5, 0x3f5, 0x3b5, 1},
     {0x400, 0x40f, 0x450, 1},   {0x410, 0x42f, 0x430, 1},   {0x1c80, 0x1c80, 0x432, 1}, {0x1c81, 0x1c81, 0x434, 1},
     {0x1c82, 0x1c82, 0x43e, 1}, {0x1c83, 0x1c84, 0x441, 1}, {0x1c85, 0x1c85, 0x442, 1}, {0x1c86, 0x1c86, 0x44a, 1},
     {0x1e9e, 0x1e9e, 0xdf, 1},  {0x1fbe, 0x1fbe, 0x3b9, 1}, {0x2126, 0x2126, 0x3c9, 1}, {0x212a, 0x212a, 0x6b, 1},
     {0x212b, 0x212b, 0xe5, 1}});

// Adds the folded code for each code in the set, or with `unfold` the codes that fold to it.
CodeSet add_case_partners(const CodeSet& set, bool unfold) {
  std::vector<CodeSet::Range> ranges = set.ranges();
  for (const CaseRun& run : kCaseRuns) {
    const std::uint32_t from = unfold ? run.folded : run.first;
    const std::uint32_t to = unfold ? run.first : run.folded;
    for (const auto& [first, last] : set.ranges()) {
      for (std::uint32_t code = std::max(first, from); code <= std::min(last, from + run.last - run.first); ++code) {
        if ((code - from) % run.stride == 0) ranges.emplace_back(code - from + to, code - from + to);
      }
    }
  }
  return CodeSet(std::move(ranges));
}

}  // namespace

CodeSet::CodeSet(std::vector<Range> ranges) {
  std::ranges::sort(ranges);
  for (const Range& range : ranges) {
    if (ranges_.empty() || range.first > ranges_.back().second + 1) {
      ranges_.push_back(range);
    } else {
      ranges_.back().second = std::max(ranges_.back().second, range.second);
    }
  }
}

CodeSet CodeSet::of_bounds(std::string_view bounds) {
  std::vector<Range> ranges;
  for (; bounds.size() >= 2; bounds.remove_prefix(2)) {
    ranges.emplace_back(static_cast<unsigned char>(bounds[0]), static_cast<unsigned char>(bounds[1]));
  }
  return CodeSet(std::move(ranges));
}

std::optional<CodeSet> CodeSet::named(std::string_view name) {
  constexpr auto kClasses = std::to_array<std::pair<std::string_view, std::string_view>>({
      {"alnum", "09AZaz"},
      {"alpha", "AZaz"},
      {"ascii", {"\0\x7f", 2}},
      {"blank", "\t\t  "},
      {"cntrl", {"\0\x1f\x7f\x7f", 4}},
      {"digit", "09"},
      {"graph", "!~"},
      {"lower", "az"},
      {"print", " ~"},
      {"punct", "!/:@[`{~"},
      {"space", "\t\r  "},
      {"upper", "AZ"},
      {"word", "09AZaz__"},
      {"xdigit", "09AFaf"},
  });
  for (const auto& [known, bounds] : kClasses) {
    if (name == known) return of_bounds(bounds);
  }
  return std::nullopt;
}

CodeSet CodeSet::complement() const {
  CodeSet others;
  std::uint32_t next = 0;
  for (const auto& [first, last] : ranges_) {
    if (first > next) others.ranges_.emplace_back(next, first - 1);
    next = last + 1;
  }
  if (next <= kCodeMax) others.ranges_.emplace_back(next, kCodeMax);
  return others;
}

CodeSet CodeSet::with_other_cases() const {
  return add_case_partners(add_case_partners(*this, false), true);
}

}  // namespace redraft::regex
