#include "server/search/aggregate/expression.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <limits>
#include <string>

#include "resp/number.h"

namespace redraft::search::aggregate {
namespace {

struct BinaryOperator {
  std::string_view symbol;
  int precedence;
};

// Unary minus binds less tightly than `^` and more tightly than the rest. `!` binds less tightly than a comparison.
// Only
// `^` groups to the right.
constexpr int kComparisonPrecedence = 3;
constexpr int kPowerPrecedence = 6;
// A symbol comes before the symbols that are its prefixes.
constexpr auto kBinaryOperators = std::to_array<BinaryOperator>({
    // clang-format off
    {"||", 1},
    {"&&", 2},
    {"==", 3}, {"!=", 3}, {"<=", 3}, {">=", 3}, {"<", 3}, {">", 3},
    {"+", 4}, {"-", 4},
    {"*", 5}, {"/", 5}, {"%", 5},
    {"^", kPowerPrecedence},
    // clang-format on
});

bool is_decimal_digit(char c) {
  return c >= '0' && c <= '9';
}

bool is_name_byte(char c) {
  const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || static_cast<unsigned char>(c) >= 0x80;
  return letter || is_decimal_digit(c) || c == '_' || c == '.' || c == '$';
}

bool is_comparison(std::string_view name) {
  const auto found = std::ranges::find(kBinaryOperators, name, &BinaryOperator::symbol);
  return found != kBinaryOperators.end() && found->precedence == kComparisonPrecedence;
}

// Charges for making a value, and for the function that will read it.
bool charge_value(const Value& value, Budget& budget) {
  return budget.charge_row(1, 2 * (value.memory() - sizeof(Value)));
}

constexpr std::size_t kNoOperand = SIZE_MAX;

// Returns the first missing operand that the function needs. `&&`, `||` and `case` do not need all of theirs.
std::size_t find_needed_missing(std::string_view name, Operands operands) {
  const auto first = static_cast<std::size_t>(std::ranges::find_if(operands, &Value::is_missing) - operands.begin());
  if (first == operands.size()) return kNoOperand;
  if (first > 0 && name == (is_true(operands[0]) ? "||" : "&&")) return kNoOperand;
  if (first == 0 || name != "case") return first;
  const std::size_t chosen = is_true(operands[0]) ? 1 : 2;
  return operands[chosen].is_missing() ? chosen : kNoOperand;
}

}  // namespace

class Expression::Parser {
 public:
  Parser(std::string_view text, const Resolver& resolve, Grammar grammar)
      : text_(text), resolve_(resolve), is_legacy_(grammar == Grammar::kLegacy) {}

  Result<Expression> parse() {
    if (Status parsed = parse_binary(0, 0); !parsed) return parsed.error();
    skip_spaces();
    if (at_ < text_.size()) return syntax_error();
    return std::move(result_);
  }

 private:
  void skip_spaces() {
    while (at_ < text_.size() && resp::is_space(text_[at_])) ++at_;
  }

  bool accept(std::string_view symbol) {
    skip_spaces();
    if (!text_.substr(at_).starts_with(symbol)) return false;
    at_ += symbol.size();
    return true;
  }

  Error syntax_error() const {
    const std::string start = std::string("ERR Syntax error at offset ").append(std::to_string(at_));
    return invalid_at(start + " of the expression ", text_);
  }

  void emit(std::string_view symbol, std::size_t operands) {
    result_.program_.emplace_back(Call{find_function(symbol), operands});
  }

  // Parses operands and the operators between them that have at least `precedence_min`.
  Status parse_binary(int precedence_min, std::size_t depth) {
    if (depth > kExpressionDepthMax) {
      return invalid_input(
          std::string("ERR The expression is nested deeper than ").append(std::to_string(kExpressionDepthMax)));
    }
    if (Status parsed = parse_operand(depth); !parsed) return parsed;
    while (true) {
      const auto found = std::ranges::find_if(kBinaryOperators, [&](const BinaryOperator& candidate) {
        return candidate.precedence >= precedence_min && accept(candidate.symbol);
      });
      if (found == kBinaryOperators.end()) return Done{};
      if (Status parsed = parse_binary(std::min(found->precedence + 1, kPowerPrecedence), depth + 1); !parsed) {
        return parsed;
      }
      emit(found->symbol, 2);
    }
  }

  Status parse_operand(std::size_t depth) {
    if (accept("!")) return is_legacy_ ? parse_unary("!", depth) : parse_not(depth);
    if (accept("-")) return !is_legacy_ && at_digit() ? parse_number(-1) : parse_unary("u-", depth);
    if (accept("+")) return parse_unary("to_number", depth);
    if (accept("@")) return parse_property();
    if (accept("\"") || accept("'")) return parse_string(text_[at_ - 1]);
    if (accept("(")) {
      if (Status parsed = parse_binary(0, depth + 1); !parsed) return parsed;
      return accept(")") ? Status(Done{}) : syntax_error();
    }
    if (at_digit()) return parse_number(1);
    return parse_word(depth);
  }

  [[nodiscard]] bool at_digit() const {
    return at_ < text_.size() && (is_decimal_digit(text_[at_]) || text_[at_] == '.');
  }

  // As in Redis, two negations cancel, so `!!5` is 5.
  Status parse_not(std::size_t depth) {
    if (Status parsed = parse_binary(kComparisonPrecedence, depth + 1); !parsed) return parsed;
    const Call* const last = std::get_if<Call>(&result_.program_.back());
    last != nullptr && last->function->name == "!" ? result_.program_.pop_back() : emit("!", 1);
    return Done{};
  }

  Status parse_unary(std::string_view symbol, std::size_t depth) {
    Status parsed = parse_binary(kPowerPrecedence, depth + 1);
    if (parsed) emit(symbol, 1);
    return parsed;
  }

  // A backslash makes the next byte part of the name.
  std::string take_name() {
    std::string name;
    for (; at_ < text_.size(); ++at_) {
      if (text_[at_] == '\\' && at_ + 1 < text_.size()) {
        ++at_;
      } else if (!is_name_byte(text_[at_])) {
        break;
      }
      name.push_back(text_[at_]);
    }
    return name;
  }

  Status parse_property() {
    const std::string name = take_name();
    if (name.empty()) return syntax_error();
    const Result<std::size_t> slot = resolve_(name);
    if (!slot) return slot.error();
    result_.program_.emplace_back(Property{*slot, name});
    return Done{};
  }

  // A backslash escapes punctuation and spaces. Before a letter or a digit, it is an ordinary byte.
  Status parse_string(char quote) {
    std::string string;
    for (; at_ < text_.size() && text_[at_] != quote; ++at_) {
      if (text_[at_] == '\\' && at_ + 1 < text_.size()) {
        const char next = text_[at_ + 1];
        if (!is_name_byte(next) || next == '_' || next == '.' || next == '$') ++at_;
      }
      string.push_back(text_[at_]);
    }
    if (at_ == text_.size()) return syntax_error();
    ++at_;
    result_.program_.emplace_back(Value(std::move(string)));
    return Done{};
  }

  Status parse_number(double sign) {
    double number = 0;
    const auto [end, error] = std::from_chars(text_.data() + at_, text_.data() + text_.size(), number);
    if (error != std::errc()) return syntax_error();
    at_ = static_cast<std::size_t>(end - text_.data());
    result_.program_.emplace_back(Value(sign * number));
    return Done{};
  }

  Status parse_word(std::size_t depth) {
    if (at_ == text_.size() || !is_name_byte(text_[at_])) return syntax_error();
    const std::string word = take_name();
    const std::string lower = ascii_lowercase(word);
    if (accept("(")) return parse_call(lower, depth);
    if (lower != "inf" && lower != "null") return invalid_at("ERR Unknown symbol ", word, "; a property begins with @");
    result_.program_.emplace_back(lower == "inf" ? Value(std::numeric_limits<double>::infinity()) : Value(nullptr));
    return Done{};
  }

  Status parse_call(const std::string& name, std::size_t depth) {
    if (name == "matched_terms") {
      return Error{ErrorCode::kUnsupported, invalid_at("ERR The function ", name, " is not supported").message};
    }
    const Function* const function = find_function(name);
    if (function == nullptr) return invalid_at("ERR Unknown function name ", name);
    std::size_t operands = 0;
    for (; !accept(")"); ++operands) {
      if (operands > 0 && !accept(",")) return syntax_error();
      if (Status parsed = parse_binary(0, depth + 1); !parsed) return parsed;
    }
    if (operands < function->operands_min || operands > function->operands_max) {
      return invalid_at("ERR Wrong number of arguments for the function ", name);
    }
    result_.program_.emplace_back(Call{function, operands});
    return Done{};
  }

  std::string_view text_;
  const Resolver& resolve_;
  bool is_legacy_;
  std::size_t at_ = 0;
  Expression result_;
};

Result<Expression> Expression::parse(std::string_view text, const Resolver& resolve, Grammar grammar) {
  return Parser(text, resolve, grammar).parse();
}

bool Expression::calls(std::string_view name) const {
  return std::ranges::any_of(program_, [name](const auto& instruction) {
    const Call* const call = std::get_if<Call>(&instruction);
    return call != nullptr && call->function->name == name;
  });
}

Value Expression::load(const Instruction& instruction, const Row& row) {
  const Property* const property = std::get_if<Property>(&instruction);
  return property != nullptr ? row.at(property->slot) : std::get<Value>(instruction);
}

// All operands are computed. A failure is a missing value, which spreads only to the results that need it.
Value Expression::run(const Row& row, Budget& budget, bool for_key, const Instruction*& cause) const {
  Row stack;
  stack.reserve(std::min<std::size_t>(program_.size(), 8));
  // For each missing value of the stack: its instruction, and whether that is a property that nothing has used yet.
  std::vector<std::pair<const Instruction*, bool>> failures;
  for (const Instruction& instruction : program_) {
    const Call* const call = std::get_if<Call>(&instruction);
    std::pair failure(&instruction, call == nullptr);
    Value result;
    if (call == nullptr) {
      result = load(instruction, row);
    } else {
      const std::size_t first = stack.size() - call->operands;
      const std::span<Value> operands = std::span(stack).subspan(first);
      const std::string_view name = call->function->name;
      std::size_t missing = failures.empty() ? kNoOperand : find_needed_missing(name, operands);
      const auto is_absent = [&] { return missing != kNoOperand && failures[first + missing].second; };
      while (for_key && is_absent() && (name == "&&" || name == "||")) {
        operands[missing] = Value(0.0);
        missing = find_needed_missing(name, operands);
      }
      if (missing == kNoOperand) {
        result = call->function->call(operands, budget);
      } else if (is_absent() && (name == "exists" || (for_key && is_comparison(name)))) {
        result = Value(0.0);
      } else {
        failure.first = failures[first + missing].first;
      }
      stack.resize(first);
    }
    if (!charge_value(result, budget)) return Value(nullptr);
    if (result.is_missing()) {
      failures.resize(stack.size());
      failures.push_back(failure);
    }
    stack.push_back(std::move(result));
  }
  if (stack.back().is_missing()) cause = failures.front().first;
  return std::move(stack.back());
}

Value Expression::evaluate(const Row& row, Budget& budget) const {
  const Instruction* cause = nullptr;
  Value value = run(row, budget, false, cause);
  if (const Property* const property = std::get_if<Property>(cause)) {
    budget.fail(
        invalid_at("ERR Could not find the value of ", property->name, " in a row; test it with exists()").message);
  } else if (const Call* const call = std::get_if<Call>(cause)) {
    const std::string_view name = call->function->name == "u-" ? "-" : call->function->name;
    budget.fail((is_name_byte(name.front()) ? invalid_at("ERR Invalid argument for the function ", name)
                                            : invalid_at("ERR Could not convert a value to a number for ", name))
                    .message);
  }
  return value;
}

std::optional<bool> Expression::holds_for_key(const Row& row, Budget& budget) const {
  const Instruction* cause = nullptr;
  const Value value = run(row, budget, true, cause);
  return value.is_missing() ? std::nullopt : std::optional(is_true(value));
}

bool Expression::holds_by_legacy_rules(const Row& row, Budget& budget) const {
  Row stack;
  for (const Instruction& instruction : program_) {
    const Call* const call = std::get_if<Call>(&instruction);
    Value result = call == nullptr ? load(instruction, row)
                                   : call->function->legacy_call(Operands(stack).last(call->operands), budget);
    if (!charge_value(result, budget)) return false;
    if (call != nullptr) stack.resize(stack.size() - call->operands);
    stack.push_back(result.is_null() ? Value() : std::move(result));
  }
  return is_true(stack.back());
}

}  // namespace redraft::search::aggregate
