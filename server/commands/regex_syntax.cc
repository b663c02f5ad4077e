#include "server/commands/regex_syntax.h"

#include <algorithm>
#include <bitset>
#include <optional>
#include <utility>
#include <vector>

#include "base/hex.h"
#include "server/commands/letter_case.h"
#include "server/regex/code_set.h"

namespace redraft::commands {
namespace {

using ByteSet = std::bitset<256>;

// `bounds` holds the first and the last byte of each range.
ByteSet byte_ranges(std::string_view bounds) {
  ByteSet set;
  for (; bounds.size() >= 2; bounds.remove_prefix(2)) {
    const std::size_t last = static_cast<unsigned char>(bounds[1]);
    for (std::size_t byte = static_cast<unsigned char>(bounds[0]); byte <= last; ++byte) set.set(byte);
  }
  return set;
}

std::optional<ByteSet> named_byte_class(std::string_view name) {
  const std::optional<regex::CodeSet> codes = regex::CodeSet::named(name);
  if (!codes || name == "ascii" || name == "word") return std::nullopt;  // POSIX lacks these two
  ByteSet set;
  for (std::uint32_t byte = 0; byte < 0x80; ++byte) set[byte] = codes->contains(byte);
  return set;
}

// Reads the expression once from left to right, with a stack of the open groups.
class RegexTranslator {
 public:
  RegexTranslator(std::string_view pattern, bool ignore_case, std::size_t size_max, regex::Engine engine)
      : rest_(pattern), size_max_(size_max), engine_(engine) {
    groups_.emplace_back().ignore_case = ignore_case;
  }

  Result<TranslatedRegex> translate() {
    while (!rest_.empty() && error_.empty()) read_token();
    close_implicit_groups();
    if (groups_.size() > 1) fail("Missing ')'");
    if (highest_reference_ > captures_) fail("Invalid back reference");
    Piece whole = finish(groups_.back());
    if (whole.size > size_max_) fail("Out of memory", ErrorCode::kUnsupported);
    if (!error_.empty()) return Error{error_code_, "invalid regular expression: " + std::string(error_)};
    if (highest_reference_ >= 0) {
      return Error{ErrorCode::kInvalid, "regular expression backreferences are not supported"};
    }
    return TranslatedRegex{std::move(whole.text), whole.size};
  }

 private:
  static constexpr std::size_t kRepeatsMax = 255;
  static constexpr std::size_t kUnbounded = kRepeatsMax + 2;

  // Translated text. The default is the empty expression, to which a repetition without an operand applies.
  struct Piece {
    std::string text = "(?:)";
    std::size_t size = 1;
    bool has_count = false;  // contains a repetition in braces
  };
  struct Group {
    Piece before{"", 0, false};
    std::optional<Piece> last;  // the operand of a following repetition
    bool ignore_case = false;
    bool excludes_newline = false;  // from ".", and for the legacy engine also from negated sets
    bool is_implicit = false;       // opened by flags such as (?i); ends with the enclosing group
  };

  void fail(std::string_view reason, ErrorCode code = ErrorCode::kInvalid) {
    if (!error_.empty()) return;
    error_ = reason;
    error_code_ = code;
  }
  bool take(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }
  char take_byte() {
    const char byte = rest_.front();
    rest_.remove_prefix(1);
    return byte;
  }

  void read_token() {
    switch (const char c = take_byte()) {
      case '(':
        return open_group();
      case ')':
        if (std::ranges::count(groups_, false, &Group::is_implicit) == 1) return add_byte(c);
        close_implicit_groups();
        return close_group();
      case '|':
        commit_last(groups_.back());
        groups_.back().before.text += '|';
        ++groups_.back().before.size;
        return;
      case '*':
        return repeat(0, kUnbounded);
      case '+':
        return repeat(1, kUnbounded);
      case '?':
        return repeat(0, 1);
      case '{':
        return read_count();
      case '[':
        return read_bracket();
      case '.':
        return add_set(ByteSet().set('\n', groups_.back().excludes_newline), true);
      case '^':
        return add({"(?:^)"});
      case '$':
        return add({"(?:$)"});
      case '\\':
        return read_escape();
      default:
        return add_byte(c);
    }
  }

  // ---- Sequences and groups

  void commit_last(Group& group) {
    if (!group.last) return;
    group.before.text += group.last->text;
    group.before.size += group.last->size;
    group.before.has_count = group.before.has_count || group.last->has_count;
    group.last.reset();
  }

  Piece finish(Group& group) {
    commit_last(group);
    return {"(?:" + group.before.text + ")", group.before.size + 1, group.before.has_count};
  }

  void add(Piece piece) {
    commit_last(groups_.back());
    groups_.back().last = std::move(piece);
  }

  void open_group() {
    Group group;
    group.ignore_case = groups_.back().ignore_case;
    group.excludes_newline = groups_.back().excludes_newline;
    if (!take("?")) {
      ++captures_;
    } else if (!read_flags(group)) {
      return fail("Invalid regexp");
    }
    groups_.push_back(std::move(group));
  }

  // Reads what follows "(?", up to the colon or the closing parenthesis.
  bool read_flags(Group& group) {
    for (bool on = true; !rest_.empty();) {
      const char flag = take_byte();
      if (flag == ':') return true;
      if (flag == '#') rest_.remove_prefix(std::min(rest_.find(')'), rest_.size()));
      group.is_implicit = flag == ')';
      if (group.is_implicit) return true;
      if (flag == 'i') group.ignore_case = on;
      if (flag == 'n') group.excludes_newline = on;
      if (flag == '-') on = false;
      // The flags r and U choose between matches, which does not matter here.
      if (std::string_view("in-rU#").find(flag) == std::string_view::npos) return false;
    }
    return false;
  }

  void close_group() {
    Piece piece = finish(groups_.back());
    groups_.pop_back();
    add(std::move(piece));
  }

  void close_implicit_groups() {
    while (groups_.back().is_implicit) close_group();
  }

  // ---- Repetitions

  // Returns at most kRepeatsMax + 1.
  std::optional<std::size_t> take_count() {
    std::optional<std::size_t> count;
    while (!rest_.empty() && rest_.front() >= '0' && rest_.front() <= '9') {
      count = std::min(count.value_or(0) * 10 + static_cast<std::size_t>(take_byte() - '0'), kRepeatsMax + 1);
    }
    return count;
  }

  void read_count() {
    const std::optional<std::size_t> low = take_count();
    const bool has_comma = take(",");
    const std::optional<std::size_t> high = has_comma ? take_count() : low;
    if (low > kRepeatsMax || high > kRepeatsMax) return fail("Maximum repetition in {} larger than 255");
    if (high && low > high) return fail("Invalid contents of {}");
    if (rest_.empty()) return fail("Missing '}'");
    const bool is_approximate = std::string_view("+-#~<id s").contains(rest_.front());
    if (is_approximate) return fail("Invalid contents of {}", ErrorCode::kUnsupported);
    if ((!low && !has_comma) || !take("}")) return fail("Invalid contents of {}");
    repeat(low.value_or(0), high.value_or(kUnbounded));
  }

  void repeat(std::size_t low, std::size_t high) {
    // A question mark asks for the shortest match, which does not matter here.
    if (!take("?") && (rest_.starts_with('*') || rest_.starts_with('+'))) {
      return fail("Invalid use of repetition operators");
    }
    const Piece operand = groups_.back().last.value_or(Piece{});
    const std::size_t copies = std::max<std::size_t>(high == kUnbounded ? low : high, 1);
    Piece repeated{"(?:", (operand.size + 1) * copies, operand.has_count || copies > 1};
    repeated_size_ += repeated.size - operand.size;
    if (repeated_size_ > size_max_) return fail("Out of memory", ErrorCode::kUnsupported);
    if (operand.has_count) {
      // The engines refuse nested counts whose product exceeds 1000, so the outer ones are written out.
      for (std::size_t i = 0; i < copies && high > 0; ++i) {
        const bool loops = high == kUnbounded && i + 1 == copies;
        repeated.text += operand.text;
        repeated.text += i < low ? (loops ? "+" : "") : (loops ? "*" : "?");
      }
    } else {
      repeated.text += operand.text + "{" + std::to_string(low) + ",";
      repeated.text += (high == kUnbounded ? "" : std::to_string(high)) + "}";
    }
    repeated.text += ')';
    groups_.back().last = std::move(repeated);
  }

  // ---- Bytes and sets of bytes

  void add_byte(char byte) { add_set(ByteSet().set(static_cast<unsigned char>(byte)), false); }

  void add_set(ByteSet set, bool negated) {
    for (std::size_t upper = 'A'; groups_.back().ignore_case && upper <= 'Z'; ++upper) {
      const std::size_t lower = upper + ('a' - 'A');
      if (set[upper] || set[lower]) set.set(upper).set(lower);
    }
    if (negated && groups_.back().excludes_newline && engine_ == regex::Engine::kLegacy) set.set('\n');
    if (negated) set.flip();
    if (set.none()) return add({"[^\\x00-\\xff]"});
    Piece piece{"[", 0, false};
    const auto put = [&](std::size_t byte) { piece.text += {'\\', 'x', kHexDigits[byte / 16], kHexDigits[byte % 16]}; };
    for (std::size_t byte = 0; byte < set.size(); ++byte) {
      if (!set[byte]) continue;
      put(byte);
      while (byte + 1 < set.size() && set[byte + 1]) ++byte;
      piece.text += '-';
      put(byte);
      ++piece.size;
    }
    piece.text += ']';
    add(std::move(piece));
  }

  // A backslash has no special meaning in brackets.
  void read_bracket() {
    const bool negated = take("^");
    ByteSet set;
    for (bool first = true; error_.empty() && (first || !take("]")); first = false) {
      if (rest_.empty()) return fail("Missing ']'");
      set |= read_bracket_item(first);
    }
    add_set(set, negated);
  }

  ByteSet read_bracket_item(bool first) {
    if (rest_.size() >= 3 && rest_[1] == '-' && rest_[2] != ']') {
      const ByteSet range = byte_ranges(std::string{rest_[0], rest_[2]});
      rest_.remove_prefix(3);
      if (range.none()) fail("Invalid character range");
      return range;
    }
    if (take("[.") || take("[=")) {
      fail("Unknown collating element");
      return {};
    }
    if (take("[:")) {
      const std::size_t end = rest_.find(':');
      const std::optional<ByteSet> named = named_byte_class(rest_.substr(0, end));
      rest_.remove_prefix(std::min(end, rest_.size()));
      if (!named || !take(":]")) fail("Unknown character class name");
      return named.value_or(ByteSet());
    }
    const char byte = take_byte();
    if (byte == '-' && !first && !rest_.empty() && rest_.front() != ']') fail("Invalid character range");
    return ByteSet().set(static_cast<unsigned char>(byte));
  }

  void read_escape() {
    if (rest_.empty()) return fail("Trailing backslash");
    const char c = take_byte();
    if (const std::size_t at = std::string_view("tnrfae").find(c); at != std::string_view::npos) {
      return add_byte("\t\n\r\f\a\x1b"[at]);
    }
    if (to_lower(c) == 'd') return add_set(byte_ranges("09"), c == 'D');
    if (to_lower(c) == 's') return add_set(byte_ranges("\t\r  "), c == 'S');
    if (to_lower(c) == 'w') return add_set(byte_ranges("09AZaz__"), c == 'W');
    if (c == 'b') return add({"(?:\\b|^|$)", 5});  // TRE counts both ends of the text as word boundaries
    if (c == '<' || c == '>') return add({{'(', '?', ':', '\\', engine_ == regex::Engine::kLegacy ? 'b' : c, ')'}});
    if (c == 'B') return add({"(?:\\B)"});
    if (c == 'x') return read_hex_escape();
    if (c == 'Q') {
      while (!rest_.empty() && !take("\\E")) add_byte(take_byte());
    } else if (c >= '0' && c <= '9') {
      highest_reference_ = std::max(highest_reference_, c - '0');
      add({});
    } else {
      add_byte(c);
    }
  }

  // Reads up to two digits, or any number of digits in braces. The byte keeps its case, and a value above 255 matches
  // nothing.
  void read_hex_escape() {
    const bool braced = take("{");
    std::size_t value = 0;
    for (int digits = 0; !rest_.empty() && (braced || digits < 2); ++digits) {
      const std::size_t digit = std::string_view(kHexDigits).find(to_lower(rest_.front()));
      if (digit == std::string_view::npos) break;
      value = std::min<std::size_t>(value * 16 + digit, 256);
      rest_.remove_prefix(1);
    }
    if (braced && !take("}")) return fail("Missing '}'");
    const bool ignore_case = std::exchange(groups_.back().ignore_case, false);
    value < 256 ? add_byte(static_cast<char>(value)) : add_set({}, false);
    groups_.back().ignore_case = ignore_case;
  }

  std::string_view rest_;
  std::size_t size_max_;
  regex::Engine engine_;
  std::size_t repeated_size_ = 0;  // the size that all repetitions so far have added
  std::vector<Group> groups_;      // the first is the whole expression
  std::string_view error_;         // the first error
  ErrorCode error_code_ = ErrorCode::kInvalid;
  int captures_ = 0;
  int highest_reference_ = -1;
};

}  // namespace

Result<TranslatedRegex> translate_regex(std::string_view pattern, bool ignore_case, std::size_t size_max,
                                        regex::Engine engine) {
  if (pattern.empty()) return Error{ErrorCode::kInvalid, "regular expression is empty"};
  return RegexTranslator(pattern, ignore_case, size_max, engine).translate();
}

}  // namespace redraft::commands
