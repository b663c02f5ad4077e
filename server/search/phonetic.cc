#include "server/search/phonetic.h"

#include <algorithm>
#include <array>
#include <cstdint>

namespace redraft::search {
namespace {

constexpr std::size_t kSoundBytesMax = 4;
constexpr std::size_t kSoundedBytesMax = 1024;  // the rest of a longer word is ignored

// The origin that a rule assumes. A word is German if it begins with "sch", Scottish if it begins with "mc", and Slavic
// if it has "w", "k" or "cz".
enum class Origin : std::uint8_t { kAny, kGerman, kScottish, kNotSlavic };

// The first rule that fits turns its `letters` into its `code`, and a letter without a rule is silent. `before` and
// `after` list alternatives. In them, `^` and `$` are the ends of the word, `V` is a vowel, `C` is any other character,
// and `.` is any character.
struct SoundRule {
  std::string_view before;
  std::string_view letters;
  std::string_view after;
  std::string_view code;
  Origin origin = Origin::kAny;
};

// clang-format off
constexpr auto kSoundRules = std::to_array<SoundRule>({
    {"^", "a", "", "A"},
    {"", "bb", "", "P"}, {"", "b", "", "P"},

    {"ba|ma", "ch", "er", "K"}, {"Ca", "ch", "C|a|o|u|y|$", "K"}, {"^", "ca", "esar", "S"}, {"", "ch", "ia", "K"},
    {".", "ch", "ae", "K"}, {"^", "ch", "ore", "X"}, {"^", "ch", "arac|aris|or|ym|em", "K"},
    {"", "ch", "", "K", Origin::kGerman}, {"or", "ch", "es|id", "K"}, {"ar", "ch", "it", "K"}, {"", "ch", "t|s", "K"},
    {"^|a|o|u|e", "ch", "l|r|n|m|b|h|f|v|w|$", "K"}, {"", "ch", "", "K", Origin::kScottish},
    {"", "ch", "", "X"}, {"wi", "c", "z", "K"}, {"", "cz", "", "S"}, {"", "cci", "a", "X"},
    {"^m", "c", "ce|ci", "K"}, {"^m", "cc", "", "K"}, {"", "cc", "hu", "K"},
    {"^a", "cci", "", "KS"}, {"^a", "cce", "", "KS"}, {"^a", "cch", "", "KS"}, {"u", "cce", "e|s", "KS"},
    {"", "cci", "", "X"}, {"", "cce", "", "X"}, {"", "cch", "", "X"}, {"", "cc", "", "K"},
    {"", "ck", "", "K"}, {"", "cg", "", "K"}, {"", "cq", "", "K"}, {"", "c", "i|e|y", "S"}, {"", "c", "", "K"},

    {"", "dg", "i|e|y", "J"}, {"", "dg", "", "TK"}, {"", "dt", "", "T"}, {"", "dd", "", "T"}, {"", "d", "", "T"},
    {"^", "e", "", "A"},
    {"", "ff", "", "F"}, {"", "f", "", "F"},

    {"^", "g", "n", ""}, {"C", "gh", "", "K"}, {"^", "gh", "i", "J"}, {"b.|h.|d.|b..|h..|d..|b...|h...", "gh", "", ""},
    {"c.u|g.u|l.u|r.u|t.u", "gh", "", "F"}, {"i", "gh", "", ""}, {"", "gh", "", "K"},
    {"^V", "gn", "", "KN"}, {"", "gn", "ey", "KN"}, {"", "gn", "", "N", Origin::kNotSlavic}, {"", "gn", "", "KN"},
    {"", "gl", "i", "KL"}, {"^", "g", "y|es|ep|eb|el|ey|ib|il|in|ie|ei|er", "K"},
    {"", "g", "e|i|y", "K", Origin::kGerman}, {"a|o", "gg", "i", "K", Origin::kGerman},
    {"^dan|^ran|^man|e|i", "g", "er", "J"}, {"e|i|r|o", "g", "y", "J"}, {"", "g", "er|y|et", "K"},
    {"", "g", "e|i", "J"}, {"a|o", "gg", "i", "J"}, {"", "gg", "", "K"}, {"", "g", "", "K"},

    {"^|V", "h", "V", "H"},
    {"^", "i", "", "A"},
    {"^", "j", "ose$", "H"}, {"", "j", "ose|$", "J"}, {"^", "jj", "", "J"}, {"^", "j", "", "J"},
    {"s|k|l", "jj", "", ""}, {"s|k|l", "j", "", ""}, {"", "j", "l|t|k|s|n|m|b|z", ""}, {"", "jj", "", "J"},
    {"", "j", "", "J"},
    {"^", "k", "n", ""}, {"", "kk", "", "K"}, {"", "k", "", "K"},
    {"", "ll", "", "L"}, {"", "l", "", "L"},
    {"u", "mb", "$|er", "M"}, {"", "mm", "", "M"}, {"", "m", "", "M"},
    {"", "nn", "", "N"}, {"", "n", "", "N"},
    {"^", "o", "", "A"},
    {"^", "p", "n|s", ""}, {"", "ph", "", "F"}, {"", "pp", "", "P"}, {"", "pb", "", "P"}, {"", "p", "", "P"},
    {"", "qq", "", "K"}, {"", "q", "", "K"},
    {"meie|maie", "r", "$", "R"}, {"ie", "r", "$", "", Origin::kNotSlavic}, {"", "rr", "", "R"}, {"", "r", "", "R"},

    {"i|y", "s", "l", ""}, {"^", "s", "ugar", "X"}, {"", "sh", "eim|oek|olm|olz", "S"}, {"", "sh", "", "X"},
    {"", "sch", "oo|uy|ed|em", "SK"}, {"", "sch", "", "X"}, {"", "sc", "i|e|y", "S"}, {"", "sc.", "", "SK"},
    {"", "sc", "", "SK"}, {"ai|oi", "s", "$", ""}, {"", "ss", "", "S"}, {"", "sz", "", "S"}, {"", "s", "", "S"},

    {"", "t", "ion|ia", "X"}, {"", "tch", "", "X"}, {"", "th", "om|am", "T"}, {"", "th", "", "T", Origin::kGerman},
    {"", "tt", "h", "T", Origin::kGerman}, {"", "th", "", "0"}, {"", "tt", "h", "0"}, {"", "tt", "", "T"},
    {"", "td", "", "T"}, {"", "t", "", "T"},

    {"^", "u", "", "A"},
    {"", "vv", "", "F"}, {"", "v", "", "F"},
    {"^", "w", "r", ""}, {"", "wr", "", "R"}, {"^", "wicz", "", "ATS"}, {"^", "witz", "", "ATS"},
    {"^", "w", "V|h", "A"}, {"", "w", "", "", Origin::kGerman}, {"", "wicz", "", "TS"}, {"", "witz", "", "TS"},
    {"^", "x", "", "S"}, {"au|ou", "x", "$", ""}, {"", "xc", "", "KS"}, {"", "xx", "", "KS"}, {"", "x", "", "KS"},
    {"^", "y", "", "A"},
    {"", "zh", "", "J"}, {"", "zz", "", "S"}, {"", "z", "", "S"},
});
// clang-format on

// `word` has `^` and `$` at its ends.
bool fits_at(std::string_view word, std::size_t at, std::string_view pattern) {
  if (at > word.size() || pattern.size() > word.size() - at) return false;
  return std::ranges::equal(pattern, word.substr(at, pattern.size()), [](char wanted, char found) {
    if (wanted != 'V' && wanted != 'C' && wanted != '.') return wanted == found;
    const bool is_vowel = std::string_view("aeiouy").contains(found);
    return found != '^' && found != '$' && (wanted == '.' || is_vowel == (wanted == 'V'));
  });
}

// Returns true if one of the alternatives begins at `at`, or with `ends_there` ends before it.
bool any_fits(std::string_view word, std::size_t at, std::string_view alternatives, bool ends_there) {
  for (;;) {
    const std::string_view pattern = alternatives.substr(0, alternatives.find('|'));
    if (fits_at(word, ends_there ? at - pattern.size() : at, pattern)) return true;
    if (pattern.size() == alternatives.size()) return false;
    alternatives.remove_prefix(pattern.size() + 1);
  }
}

}  // namespace

std::string double_metaphone(std::string_view word) {
  const std::string text = std::string("^").append(word.substr(0, kSoundedBytesMax)).append("$");
  const bool is_slavic = text.find_first_of("wk") != std::string::npos || text.contains("cz");
  const std::array<bool, 4> has_origin = {true, word.starts_with("sch"), word.starts_with("mc"), !is_slavic};
  const auto first_letter = [](const SoundRule& rule) { return rule.letters[0]; };
  std::string code;
  for (std::size_t at = 1; at + 1 < text.size() && code.size() < kSoundBytesMax;) {
    const auto first = std::ranges::lower_bound(kSoundRules, text[at], {}, first_letter);
    const auto end = std::ranges::upper_bound(kSoundRules, text[at], {}, first_letter);
    const auto rule = std::find_if(first, end, [&](const SoundRule& each) {
      return has_origin[static_cast<std::size_t>(each.origin)] && fits_at(text, at, each.letters) &&
             any_fits(text, at, each.before, true) && any_fits(text, at + each.letters.size(), each.after, false);
    });
    if (rule != end) code.append(rule->code);
    at += rule != end ? rule->letters.size() : 1;
  }
  return code.substr(0, kSoundBytesMax);
}

}  // namespace redraft::search
