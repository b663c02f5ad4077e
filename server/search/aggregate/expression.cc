#include "server/search/aggregate/expression.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <string>

#include "resp/number.h"

namespace redraft::search::aggregate {
namespace {

struct BinaryOperator {
  std::string_view symbol;
  int precedence;
};

// `!` and unary minus bind less tightly than `^` and more tightly than the rest. Only `^` groups to the right.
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

}  // namespace

class Expression::Parser {
 public:
  Parser(std::string_view text, const Resolver& resolve) : text_(text), resolve_(resolve) {}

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
    if (accept("!")) return parse_unary("!", depth);
    if (accept("-")) return parse_unary("u-", depth);
    if (accept("+")) return parse_unary("to_number", depth);
    if (accept("@")) return parse_property();
    if (accept("\"") || accept("'")) return parse_string(text_[at_ - 1]);
    if (accept("(")) {
      if (Status parsed = parse_binary(0, depth + 1); !parsed) return parsed;
      return accept(")") ? Status(Done{}) : syntax_error();
    }
    if (at_ < text_.size() && (is_decimal_digit(text_[at_]) || text_[at_] == '.')) return parse_number();
    return parse_word(depth);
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
    result_.program_.emplace_back(Property{*slot});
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

  Status parse_number() {
    double number = 0;
    const auto [end, error] = std::from_chars(text_.data() + at_, text_.data() + text_.size(), number);
    if (error != std::errc()) return syntax_error();
    at_ = static_cast<std::size_t>(end - text_.data());
    result_.program_.emplace_back(Value(number));
    return Done{};
  }

  Status parse_word(std::size_t depth) {
    if (at_ == text_.size() || !is_name_byte(text_[at_])) return syntax_error();
    const std::string word = take_name();
    const std::string lower = ascii_lowercase(word);
    if (accept("(")) return parse_call(lower, depth);
    if (lower != "inf" && lower != "null") return invalid_at("ERR Unknown symbol ", word, "; a property begins with @");
    result_.program_.emplace_back(lower == "inf" ? Value(std::numeric_limits<double>::infinity()) : Value());
    return Done{};
  }

  Status parse_call(const std::string& name, std::size_t depth) {
    if (name == "matched_terms") return invalid_at("ERR The function ", name, " is not supported");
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
  std::size_t at_ = 0;
  Expression result_;
};

Result<Expression> Expression::parse(std::string_view text, const Resolver& resolve) {
  return Parser(text, resolve).parse();
}

bool Expression::calls(std::string_view name) const {
  return std::ranges::any_of(program_, [name](const auto& instruction) {
    const Call* const call = std::get_if<Call>(&instruction);
    return call != nullptr && call->function->name == name;
  });
}

void Expression::replace(const Function& function) {
  for (auto& instruction : program_) {
    Call* const call = std::get_if<Call>(&instruction);
    if (call != nullptr && call->function->name == function.name) call->function = &function;
  }
}

Value Expression::evaluate(const Row& row, Budget& budget) const {
  Row stack;
  stack.reserve(std::min<std::size_t>(program_.size(), 8));
  for (const auto& instruction : program_) {
    if (const Call* const call = std::get_if<Call>(&instruction)) {
      Value result = call->function->call(Operands(stack).last(call->operands), budget);
      stack.resize(stack.size() - call->operands);
      stack.push_back(std::move(result));
    } else if (const Property* const property = std::get_if<Property>(&instruction)) {
      stack.push_back(row.at(property->slot));
    } else {
      stack.push_back(std::get<Value>(instruction));
    }
    // This pays for making the value, and for the function that will read it.
    if (!budget.charge_row(1, 2 * (stack.back().memory() - sizeof(Value)))) return {};
  }
  return std::move(stack.back());
}

bool Expression::holds_in_redis(const Row& row, Budget& budget) const {
  constexpr auto kComparisons = std::to_array<std::string_view>({"==", "!=", "<", "<=", ">", ">="});
  Row stack;
  std::vector<bool> has_failed;  // for each value of the stack
  for (const auto& instruction : program_) {
    const Call* const call = std::get_if<Call>(&instruction);
    if (call == nullptr) {
      const Property* const property = std::get_if<Property>(&instruction);
      stack.push_back(property != nullptr ? row.at(property->slot) : std::get<Value>(instruction));
      has_failed.push_back(false);
      continue;
    }
    const std::size_t first = stack.size() - call->operands;
    const Operands operands = Operands(stack).subspan(first);
    const std::string_view name = call->function->name;
    const bool lacks_operand = std::ranges::any_of(operands, &Value::is_null);
    Value result = call->function->call(operands, budget);
    bool fails = false;
    for (std::size_t i = first; i < stack.size(); ++i) fails = fails || has_failed[i];
    if (name == "&&" || name == "||") {
      if (is_true(operands[0]) == (name == "||")) fails = has_failed[first];
    } else if (name == "case") {
      fails = has_failed[first] || has_failed[first + (is_true(operands[0]) ? 1 : 2)];
    } else if (std::ranges::find(kComparisons, name) != kComparisons.end()) {
      if (lacks_operand) result = Value(0.0);
    } else if (name != "exists") {
      fails = fails || lacks_operand || result.is_null();
    }
    stack.resize(first);
    stack.push_back(std::move(result));
    has_failed.resize(first);
    has_failed.push_back(fails);
    if (!budget.charge_row(1, stack.back().memory())) return false;
  }
  return !has_failed.back() && is_true(stack.back());
}

}  // namespace redraft::search::aggregate
