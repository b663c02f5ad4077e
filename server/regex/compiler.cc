#include <map>
#include <utility>

#include "server/regex/program.h"

namespace redraft::regex {
namespace {

template <class Predicate>
constexpr std::int32_t positions_where(Predicate holds) {
  constexpr std::array kNeighbors{Neighbor::kEdge, Neighbor::kNewline, Neighbor::kWord, Neighbor::kOther};
  std::int32_t bits = 0;
  for (const Neighbor before : kNeighbors) {
    for (const Neighbor after : kNeighbors) bits |= holds(before, after) ? position_bit(before, after) : 0;
  }
  return bits;
}

constexpr std::int32_t positions_after(Neighbor wanted) {
  return positions_where([wanted](Neighbor before, Neighbor /*after*/) { return before == wanted; });
}

constexpr std::int32_t positions_before(Neighbor wanted) {
  return positions_where([wanted](Neighbor /*before*/, Neighbor after) { return after == wanted; });
}

constexpr std::int32_t kTextStart = positions_after(Neighbor::kEdge);
constexpr std::int32_t kTextEnd = positions_before(Neighbor::kEdge);
constexpr std::int32_t kLineStart = kTextStart | positions_after(Neighbor::kNewline);
constexpr std::int32_t kLineEnd = kTextEnd | positions_before(Neighbor::kNewline);
constexpr std::int32_t kWordStart = positions_before(Neighbor::kWord) & ~positions_after(Neighbor::kWord);
constexpr std::int32_t kWordEnd = positions_after(Neighbor::kWord) & ~positions_before(Neighbor::kWord);

// Reads the pattern once from left to right, with a stack of the open groups, and emits Thompson's construction. Jumps
// are relative, so the instructions of an operand can be moved and copied.
class Compiler {
 public:
  Compiler(std::string_view pattern, Dialect dialect) : rest_(pattern), groups_(1) { program_.dialect = dialect; }

  std::optional<Program> run() {
    while (!rest_.empty() && !failed_) read_token();
    if (failed_ || groups_.size() > 1) return std::nullopt;
    join_alternatives();
    code_.push_back({Type::kMatch});
    program_.is_anchored = is_anchored();
    program_.instructions = std::move(code_);
    divide_into_classes();
    return std::move(program_);
  }

 private:
  using Type = Instruction::Type;
  static constexpr std::size_t kCountMax = 1000;  // also of the product of nested counts
  static constexpr std::size_t kNoMax = ~std::size_t{0};

  struct Flags {
    bool ignore_case = false;
    bool multiline = false;
    bool dot_matches_newline = false;
  };
  // The instructions from `start` to the end of the code.
  struct Operand {
    std::size_t start = 0;
    std::size_t count = 1;  // the largest product of nested counts in it
  };
  struct Group {
    Flags flags = {};
    Operand whole = {};
    std::size_t alternative_start = 0;
    std::vector<std::size_t> exits = {};  // the jumps at the ends of the earlier alternatives
    std::optional<Operand> last = {};     // what a repetition would repeat
  };

  Flags& flags() { return groups_.back().flags; }
  [[nodiscard]] bool next_is_in(std::string_view characters) const {
    return !rest_.empty() && characters.contains(rest_.front());
  }
  bool take(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }
  std::uint32_t take_code() {
    if (rest_.empty()) return fail(), 0;
    if (program_.dialect == Dialect::kUtf8) return take_utf8(rest_);
    const std::uint32_t byte = static_cast<unsigned char>(rest_.front());
    rest_.remove_prefix(1);
    return byte;
  }
  std::optional<std::uint32_t> take_digit(std::uint32_t base) {
    if (!next_is_in(std::string_view("0123456789abcdefABCDEF").substr(0, base == 16 ? 22 : base))) return std::nullopt;
    const std::uint32_t digit = take_code();
    return digit <= '9' ? digit - '0' : (digit | 0x20) - 'a' + 10;
  }
  void fail() { failed_ = true; }
  static std::int32_t distance(std::size_t from, std::size_t to) {
    return static_cast<std::int32_t>(to) - static_cast<std::int32_t>(from);
  }

  void read_token() {
    const bool follows_repetition = std::exchange(after_repetition_, false);
    if (const auto counts = take_repetition()) {
      take("?");  // asks for the shortest match, which does not matter here
      after_repetition_ = true;
      follows_repetition ? fail() : repeat(counts->first, counts->second);
    } else if (take("(")) {
      open_group();
    } else if (take(")")) {
      close_group();
    } else if (take("|")) {
      start_alternative();
    } else if (take("[")) {
      add_set(read_bracket());
    } else if (take(".")) {
      add_set(CodeSet::of_bounds(flags().dot_matches_newline ? "" : "\n\n").complement());
    } else if (const std::optional<std::int32_t> positions = take_assertion()) {
      add({Type::kAssert, *positions});
      if (*positions != kTextStart && *positions != kTextEnd) program_.looks_behind = true;
    } else if (const std::optional<CodeSet> set = take_class_escape()) {
      add_set(*set);
    } else {
      const std::uint32_t code = read_character();
      add_set(cased(CodeSet({{code, code}}), false));
    }
    if (code_.size() > Program::kInstructionsMax) fail();
  }

  std::optional<std::int32_t> take_assertion() {
    if (take("^")) return flags().multiline ? kLineStart : kTextStart;
    if (take("$")) return flags().multiline ? kLineEnd : kTextEnd;
    if (take("\\A")) return kTextStart;
    if (take("\\z")) return kTextEnd;
    if (take("\\b")) return kWordStart | kWordEnd;
    const bool is_bytes = program_.dialect == Dialect::kBytes;
    if (take("\\B")) return ~(kWordStart | kWordEnd | (is_bytes ? kTextStart | kTextEnd : 0));
    if (is_bytes && take("\\<")) return kWordStart;
    if (is_bytes && take("\\>")) return kWordEnd;
    return std::nullopt;
  }

  void add(Instruction instruction) {
    groups_.back().last = Operand{code_.size()};
    code_.push_back(instruction);
  }

  // ---- Groups

  void open_group() {
    Flags inner = flags();
    if (take("?")) {
      read_flags(inner);
      if (take(")")) {
        flags() = inner;
        return;
      }
      if (!take(":")) return fail();
    }
    groups_.push_back({.flags = inner, .whole = {code_.size()}, .alternative_start = code_.size()});
  }

  void read_flags(Flags& changed) {
    for (const bool on : {true, false}) {
      if (!on && !take("-")) return;
      if (!on && !next_is_in("imsU")) return fail();
      while (next_is_in("imsU")) {  // U chooses between matches, which does not matter here
        const std::uint32_t flag = take_code();
        if (flag == 'i') changed.ignore_case = on;
        if (flag == 'm') changed.multiline = on;
        if (flag == 's') changed.dot_matches_newline = on;
      }
    }
  }

  void start_alternative() {
    Group& group = groups_.back();
    const Instruction fork{Type::kFork, distance(group.alternative_start, code_.size() + 2)};
    code_.insert(code_.begin() + static_cast<std::ptrdiff_t>(group.alternative_start), fork);
    group.exits.push_back(code_.size());
    code_.push_back({Type::kJump});
    group.alternative_start = code_.size();
    group.last.reset();
  }

  void join_alternatives() {
    for (const std::size_t exit : groups_.back().exits) code_[exit].operand = distance(exit, code_.size());
  }

  void close_group() {
    if (groups_.size() == 1) return fail();
    join_alternatives();
    const Operand whole = groups_.back().whole;
    groups_.pop_back();
    set_last(whole);
  }

  void set_last(Operand operand) {
    Group& group = groups_.back();
    group.last = operand;
    group.whole.count = std::max(group.whole.count, operand.count);
  }

  // ---- Repetitions

  // A number has no leading zero and at most nine digits.
  std::optional<std::size_t> take_count() {
    const std::size_t digits = std::min(rest_.find_first_not_of("0123456789"), rest_.size());
    if (digits == 0 || digits > 9 || (digits > 1 && rest_.front() == '0')) return std::nullopt;
    std::size_t count = 0;
    while (const std::optional<std::uint32_t> digit = take_digit(10)) count = count * 10 + *digit;
    return count;
  }

  // Returns the smallest and the largest count. A brace that starts no well-formed repetition is a literal.
  std::optional<std::pair<std::size_t, std::size_t>> take_repetition() {
    if (take("*")) return {{0, kNoMax}};
    if (take("+")) return {{1, kNoMax}};
    if (take("?")) return {{0, 1}};
    const std::string_view before = rest_;
    if (const std::optional<std::size_t> low = take("{") ? take_count() : std::nullopt) {
      if (take("}")) return {{*low, *low}};
      if (take(",}")) return {{*low, kNoMax}};
      const std::optional<std::size_t> high = take(",") ? take_count() : std::nullopt;
      if (high && take("}")) return {{*low, *high}};
    }
    rest_ = before;
    return std::nullopt;
  }

  void repeat(std::size_t low, std::size_t high) {
    if (!groups_.back().last || low > high) return fail();
    const Operand operand = *groups_.back().last;
    const std::size_t copies = std::max<std::size_t>(high == kNoMax ? low : high, 1);
    const std::vector<Instruction> body(code_.begin() + static_cast<std::ptrdiff_t>(operand.start), code_.end());
    if (operand.count * copies > kCountMax || body.size() * copies > Program::kInstructionsMax) return fail();
    set_last({operand.start, operand.count * copies});
    code_.resize(operand.start);
    if (high == 0) return;
    const std::size_t end = operand.start + copies * body.size() + (copies - low) + (high == kNoMax ? 1 : 0);
    for (std::size_t copy = 0; copy < copies; ++copy) {
      if (copy >= low) code_.push_back({Type::kFork, distance(code_.size(), end)});
      code_.insert(code_.end(), body.begin(), body.end());
    }
    if (high == kNoMax) code_.push_back({Type::kFork, distance(body.size(), 0)});
  }

  // ---- Characters and sets

  // Case is ignored before a set is negated, so (?i)[^a] matches neither a nor A.
  CodeSet cased(CodeSet set, bool negated) {
    if (flags().ignore_case) set = set.with_other_cases();
    if (negated) set = set.complement();
    return set;
  }

  void add_set(const CodeSet& set) {
    const auto [known, is_new] = set_indexes_.try_emplace(set.ranges(), static_cast<std::int32_t>(set_indexes_.size()));
    if (is_new) program_.sets.push_back(set);
    add({Type::kConsume, known->second});
  }

  std::optional<CodeSet> take_class_escape() {
    if (rest_.size() < 2 || rest_.front() != '\\') return std::nullopt;
    constexpr std::array<std::string_view, 3> kBounds{"09", "\t\n\f\r  ", "09AZaz__"};
    const std::size_t letter = std::string_view("dswDSW").find(rest_[1]);
    if (letter == std::string_view::npos) return std::nullopt;
    rest_.remove_prefix(2);
    return cased(CodeSet::of_bounds(kBounds[letter % 3]), letter >= 3);
  }

  std::optional<CodeSet> take_named_class() {
    const std::size_t end = rest_.starts_with("[:") ? rest_.find(":]", 2) : std::string_view::npos;
    if (end == std::string_view::npos) return std::nullopt;
    const std::string_view name = rest_.substr(2, end - 2);
    rest_.remove_prefix(end + 2);
    const bool negated = name.starts_with('^');
    const std::optional<CodeSet> set = CodeSet::named(name.substr(negated ? 1 : 0));
    if (!set) fail();
    return cased(set.value_or(CodeSet()), negated);
  }

  CodeSet read_bracket() {
    const bool negated = take("^");
    std::vector<CodeSet::Range> ranges;
    for (bool first = true; !failed_ && (first || !take("]")); first = false) {
      std::optional<CodeSet> set = take_named_class();
      if (!set) set = take_class_escape();
      if (set) {
        ranges.insert(ranges.end(), set->ranges().begin(), set->ranges().end());
        continue;
      }
      const std::uint32_t low = read_character();
      const std::uint32_t high = !rest_.starts_with("-]") && take("-") ? read_character() : low;
      if (low > high) return fail(), CodeSet();
      ranges.emplace_back(low, high);
    }
    return cased(CodeSet(std::move(ranges)), negated);
  }

  std::uint32_t read_character() {
    if (!take("\\")) return take_code();
    if (take("x")) return read_hex_escape();
    if (const std::optional<std::uint32_t> first = take_digit(8)) {
      std::uint32_t code = *first;
      if (code != 0 && !next_is_in("01234567")) fail();  // a backreference
      for (int digits = 1; digits < 3 && next_is_in("01234567"); ++digits) code = code * 8 + take_code() - '0';
      return code;
    }
    constexpr std::string_view kControls = "afnrtv";
    if (next_is_in(kControls)) {
      return static_cast<std::uint32_t>("\a\f\n\r\t\v"[kControls.find(static_cast<char>(take_code()))]);
    }
    const std::uint32_t code = take_code();
    if (code >= 0x80 || CodeSet::of_bounds("09AZaz").contains(code)) fail();
    return code;
  }

  // Reads two digits, or any number of digits in braces.
  std::uint32_t read_hex_escape() {
    const bool braced = take("{");
    std::uint32_t code = 0;
    std::size_t digits = 0;
    for (; (braced || digits < 2) && code <= CodeSet::kCodeMax; ++digits) {
      const std::optional<std::uint32_t> digit = take_digit(16);
      if (!digit) break;
      code = code * 16 + *digit;
    }
    if (code > CodeSet::kCodeMax || (braced ? digits == 0 || !take("}") : digits < 2)) return fail(), 0;
    return code;
  }

  // ---- What the matcher needs to know about the whole program

  [[nodiscard]] bool is_anchored() const {
    std::vector<bool> seen(code_.size());
    for (std::vector<std::int32_t> open{0}; !open.empty();) {
      const std::int32_t at = open.back();
      open.pop_back();
      const auto index = static_cast<std::size_t>(at);
      if (seen[index]) continue;
      seen[index] = true;
      const auto [type, operand] = code_[index];
      if (type == Type::kConsume || type == Type::kMatch) return false;
      if (type != Type::kAssert) open.push_back(at + operand);
      if (type == Type::kFork || (type == Type::kAssert && operand != kTextStart)) open.push_back(at + 1);
    }
    return true;
  }

  void divide_into_classes() {
    std::vector<std::uint32_t>& starts = program_.class_starts;
    const auto separate = [&](const CodeSet& set) {
      for (const auto& [first, last] : set.ranges()) starts.insert(starts.end(), {first, last + 1});
    };
    starts.push_back(0);
    separate(CodeSet::of_bounds("\n\n09AZaz__"));  // what assertions tell apart
    for (const CodeSet& set : program_.sets) separate(set);
    std::ranges::sort(starts);
    starts.erase(std::unique(starts.begin(), starts.end()), starts.end());
    for (std::size_t code = 0, number = 0; code < program_.class_of_small_code.size(); ++code) {
      if (number + 1 < starts.size() && starts[number + 1] == code) ++number;
      program_.class_of_small_code[code] = static_cast<std::uint8_t>(number);
    }
  }

  std::string_view rest_;
  std::vector<Group> groups_;  // the first is the whole pattern
  std::vector<Instruction> code_;
  Program program_;
  std::map<std::vector<CodeSet::Range>, std::int32_t> set_indexes_;
  bool after_repetition_ = false;
  bool failed_ = false;
};

}  // namespace

std::optional<Program> Program::compile(std::string_view pattern, Dialect dialect) {
  return Compiler(pattern, dialect).run();
}

}  // namespace redraft::regex
