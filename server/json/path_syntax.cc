#include "server/json/path_syntax.h"

#include <array>
#include <charconv>
#include <utility>

#include "server/json/parse.h"
#include "server/json/print.h"
#include "server/json/value.h"

namespace redraft::json {
namespace {

// Each function consumes what it parses. After the first error the rest of the text counts as empty, which ends all
// loops.
class PathParser {
 public:
  PathParser(std::string_view text, Budget& budget, regex::Engine engine)
      : text_(text), rest_(text), budget_(budget), engine_(engine) {}

  Result<PathSyntax> run(bool legacy) {
    PathSyntax path;
    if (legacy && !rest_.starts_with('.') && !rest_.starts_with('[')) path.segments.push_back({false, {dotted()}});
    segments(path);
    if (!rest_.empty()) fail("expected `.` or `[`");
    if (error_.empty()) return path;
    const std::string position = std::to_string(error_offset_ + (legacy ? 1 : 2));
    return Error{error_code_, std::string("invalid JSON path at position ").append(position + ": " + error_)};
  }

 private:
  static constexpr std::size_t kNestingMax = 32;  // of filters, parentheses and negations
  static constexpr std::size_t kPatternsMax = 32;
  static constexpr std::string_view kSpace = " \t\r\n";

  void fail(std::string_view what, ErrorCode code = ErrorCode::kInvalid) {
    if (error_.empty()) {
      error_ = what;
      error_code_ = code;
      error_offset_ = text_.size() - rest_.size();
    }
    rest_ = rest_.substr(rest_.size());
  }
  bool take(std::string_view token) {
    if (!rest_.starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }
  std::string_view take_until(std::size_t end) {
    const std::string_view taken = rest_.substr(0, end);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  void skip_space() { take_until(rest_.find_first_not_of(kSpace)); }
  bool take_after_space(std::string_view token) { return skip_space(), take(token); }

  // Converts JSON text to canonical text.
  std::string canonical(std::string_view text, std::string_view what) {
    std::string scratch;
    if (const Result<Parsed> parsed = parse(text, scratch)) return std::string(parsed->text);
    fail(what);
    return "\"\"";
  }
  static std::string without_quotes(const std::string& text) { return text.substr(1, text.size() - 2); }

  // Parses a string in single or double quotes, and returns its canonical text. A backslash that begins no JSON escape
  // stands for itself, so that a pattern can have `\d`.
  std::string quoted() {
    const char quote = take_until(1).front();
    std::string text = "\"";
    while (!take({&quote, 1})) {
      if (rest_.empty()) return fail("the string is not closed"), "\"\"";
      const char c = take_until(1).front();
      if (c != '\\') {
        escape({&c, 1}, text);
      } else if (take("'")) {
        text += '\'';
      } else if (rest_.substr(0, 1).find_first_of("\"\\/bfnrtu") == 0) {
        text.append(1, c).append(take_until(1));
      } else {
        text += "\\\\";
      }
    }
    return canonical(text.append("\""), "invalid string");
  }
  [[nodiscard]] bool at_quote() const { return rest_.starts_with('"') || rest_.starts_with('\''); }

  void segments(PathSyntax& path) {
    while (rest_.starts_with('.') || rest_.starts_with('[')) {
      Segment segment;
      segment.descends = take("..");
      if (!segment.descends) take(".");
      if (take("[")) {
        do {
          segment.selectors.push_back(bracketed());
        } while (take_after_space(","));
        if (!take("]")) fail("expected `,` or `]`");
      } else {
        segment.selectors.push_back(dotted());
      }
      path.segments.push_back(std::move(segment));
    }
  }

  Selector dotted() {
    if (take("*")) return {};
    constexpr std::string_view kEndsInFilter = ".[]()*,'\" \t\r\n=!<>&|";
    const std::string_view ends = nesting_ > 0 ? kEndsInFilter : kEndsInFilter.substr(0, kEndsInFilter.find('='));
    const std::string_view name = take_until(rest_.find_first_of(ends));
    if (name.empty()) fail("expected a name");
    std::string text;
    print_string(name, text);
    return {.type = Selector::Type::kName, .name = without_quotes(canonical(text, "invalid UTF-8"))};
  }

  std::optional<std::int64_t> integer() {
    skip_space();
    std::int64_t value = 0;
    const auto [stop, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), value);
    if (error == std::errc::result_out_of_range) fail("the index is out of range");
    if (error != std::errc()) return std::nullopt;
    take_until(static_cast<std::size_t>(stop - rest_.data()));
    return value;
  }

  Selector bracketed() {
    if (take_after_space("*")) return {};
    if (at_quote()) return {.type = Selector::Type::kName, .name = without_quotes(quoted())};
    if (take("?")) return {.type = Selector::Type::kFilter, .filter = std::make_shared<const Condition>(any_of())};
    const std::optional<std::int64_t> start = integer();
    Selector selector{.type = Selector::Type::kIndex, .index = start.value_or(0)};
    if (!take_after_space(":")) {
      if (!start) fail("expected a name, an index, a slice or a filter");
      return selector;
    }
    selector.type = Selector::Type::kSlice;
    selector.stop = integer();
    if (take_after_space(":")) selector.step = integer().value_or(1);
    if (selector.step <= 0) fail("the step of a slice must be positive");
    return selector;
  }

  template <class Part>
  Condition joined(Condition::Type type, std::string_view separator, Part part) {
    Condition all;
    all.type = type;
    do {
      all.parts.push_back(part());
    } while (take_after_space(separator));
    return all.parts.size() == 1 ? std::move(all.parts.front()) : std::move(all);
  }
  Condition any_of() {
    return joined(Condition::Type::kOr, "||",
                  [this] { return joined(Condition::Type::kAnd, "&&", [this] { return unary(); }); });
  }

  Condition unary() {
    Condition condition;
    if (++nesting_ > kNestingMax) {
      fail("the filter is nested too deeply", ErrorCode::kUnsupported);
    } else if (take_after_space("!")) {
      condition.type = Condition::Type::kNot;
      condition.parts.push_back(unary());
    } else if (take("(")) {
      condition = any_of();
      if (!take(")")) fail("expected `)`");
    } else {
      comparison(condition);
    }
    --nesting_;
    return condition;
  }

  void comparison(Condition& condition) {
    using Type = Condition::Type;
    constexpr std::array<std::pair<std::string_view, Type>, 7> kOperators{{{"==", Type::kEqual},
                                                                           {"!=", Type::kNotEqual},
                                                                           {"<=", Type::kLessOrEqual},
                                                                           {">=", Type::kGreaterOrEqual},
                                                                           {"<", Type::kLess},
                                                                           {">", Type::kGreater},
                                                                           {"=~", Type::kMatches}}};
    condition.operands.push_back(operand());
    for (const auto& [token, type] : kOperators) {
      if (!take_after_space(token)) continue;
      condition.type = type;
      condition.operands.push_back(operand());
      break;
    }
    const Operand& last = condition.operands.back();
    if (condition.type != Type::kMatches || !last.literal.starts_with('"') || !error_.empty()) return;
    if (++patterns_ > kPatternsMax) return fail("too many regular expressions", ErrorCode::kUnsupported);
    std::string scratch;
    Result<Pattern> pattern = Pattern::compile(Value(last.literal).string(scratch), budget_, engine_);
    if (!pattern) return fail(pattern.error().message, pattern.error().code);
    condition.pattern = std::move(*pattern);
  }

  Operand operand() {
    Operand result;
    const bool is_current = take_after_space("@");
    if (is_current || take("$")) {
      result.type = is_current ? Operand::Type::kCurrent : Operand::Type::kRoot;
      segments(result.path);
    } else if (at_quote()) {
      result.literal = quoted();
    } else {
      result.literal =
          canonical(take_until(rest_.find_first_of("[]{(),\" \t\r\n=!<>&|")), "expected a value or a path");
    }
    return result;
  }

  std::string_view text_;
  std::string_view rest_;
  Budget& budget_;
  regex::Engine engine_;
  std::size_t nesting_ = 0;
  std::size_t patterns_ = 0;
  std::string error_;
  ErrorCode error_code_ = ErrorCode::kInvalid;
  std::size_t error_offset_ = 0;
};

}  // namespace

Result<PathSyntax> parse_path_syntax(std::string_view text, bool legacy, Budget& budget, regex::Engine engine) {
  return PathParser(text, budget, engine).run(legacy);
}

}  // namespace redraft::json
