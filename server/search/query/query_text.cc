#include "server/search/query/query_text.h"

#include <algorithm>
#include <cstdint>

#include "resp/number.h"
#include "server/search/syntax.h"
#include "server/search/text.h"

namespace redraft::search {
namespace {

// Each use of a parameter counts, because each makes a copy.
constexpr std::size_t kParameterBytesMax = 4 * kQueryBytesMax;

std::string without_escapes(std::string_view text, bool also_before_non_ascii) {
  std::string plain;
  plain.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 1 < text.size()) {
      const char next = ascii_lower(text[i + 1]);
      const bool is_ascii = static_cast<unsigned char>(next) < 0x80;
      if (is_ascii ? (next < 'a' || next > 'z') && (next < '0' || next > '9') : also_before_non_ascii) ++i;
    }
    plain.push_back(text[i]);
  }
  return plain;
}

}  // namespace

void QueryText::start(std::string_view text) {
  text_ = text;
  at_ = error_ ? text.size() : 0;
  word_end_ = spaces_begin_ = spaces_end_ = 0;
}

bool QueryText::at_word(std::size_t ahead) const {
  return at_ + ahead < text_.size() && word_size(text_.substr(at_ + ahead, 4)) > 0;
}

std::size_t QueryText::after_spaces(std::size_t ahead) {
  if (at_ + ahead != spaces_begin_) {
    spaces_begin_ = at_ + ahead;
    while (resp::is_space(peek(ahead))) ++ahead;
    spaces_end_ = at_ + ahead;
  }
  return spaces_end_ - at_;
}

bool QueryText::at_parameter() const {
  if (peek() != '$' || !at_word(1)) return false;
  const std::string_view after = text_.substr(at_ + 1, 1024);
  return options_.dialect > 1 || options_.parameters.contains(after.substr(0, word_size(after)));
}

std::size_t QueryText::quoted_size(std::size_t ahead, std::size_t size_max) const {
  const char quote = peek(ahead);
  if (quote != '"' && quote != '\'') return 0;
  const std::string_view text = text_.substr(at_ + ahead, size_max);
  std::size_t end = 1;
  while (end < text.size() && text[end] != quote) end += text[end] == '\\' ? 2u : 1u;
  return end < text.size() ? end + 1 : 0;
}

bool QueryText::at_wildcard() const {
  return peek() == 'w' && (peek(1) == '\'' || (peek(1) == '"' && options_.dialect > 1));
}

bool QueryText::find_operand() {
  while (!at_end()) {
    const char c = peek();
    if (rest().starts_with("=>") || c == ')' || c == '|') return false;
    if (at_word() || at_parameter()) return true;
    if (std::string_view("@(\"*%~{}[]:;").contains(c)) return true;
    // A hyphen inside a word and the sign of a number separate words, as they do in documents.
    const bool before_digit = peek(1) >= '0' && peek(1) <= '9';
    if (c == '-' && !before_digit && !(follows_word() && at_word(1))) return true;
    if (c == '\'' && options_.dialect > 1 && !follows_word() && rest().find('\'', 1) != std::string_view::npos) {
      return true;
    }
    take(1);
    while ((static_cast<std::uint8_t>(peek()) & 0xc0) == 0x80) take(1);
  }
  return false;
}

bool QueryText::reaches_next_item(char prefix) const {
  const char next = peek();
  if (options_.dialect == 1) return prefix != ':' && next != '~' && (prefix == '~' || (next != '-' && next != '"'));
  if (next == '*') return at_suffix();
  if (next == '%' || next == '$' || at_wildcard() || at_number()) return true;
  const std::size_t size = std::max(quoted_size(0, Pattern::kBytesMax), peek_word().size());
  return size > 0 && peek(size) == '*';
}

bool QueryText::at_suffix() const {
  return at_word(1) || peek(1) == '$' || (options_.dialect > 1 && quoted_size(1, Pattern::kBytesMax) > 0);
}

std::string_view QueryText::peek_word() const {
  return rest().substr(0, word_size(rest().substr(0, Pattern::kBytesMax)));
}

bool QueryText::at_number() const {
  const std::string_view word = peek_word();
  return !word.empty() && word.find_first_not_of("0123456789") == std::string_view::npos;
}

bool QueryText::at_missing() const {
  return is_word(rest().substr(0, 10), "ismissing(");
}

std::string_view QueryText::take(std::size_t size) {
  const std::string_view taken = text_.substr(at_, size);
  at_ += taken.size();
  return taken;
}

void QueryText::skip_spaces() {
  while (resp::is_space(peek())) ++at_;
}

bool QueryText::accept(std::string_view symbol) {
  skip_spaces();
  if (!rest().starts_with(symbol)) return false;
  at_ += symbol.size();
  return true;
}

void QueryText::expect(std::string_view symbol) {
  if (!accept(symbol)) fail_syntax();
}

std::string_view QueryText::take_word() {
  const std::string_view word = take(word_size(rest()));
  if (!word.empty()) word_end_ = at_;
  return word;
}

std::string QueryText::take_name() {
  const std::size_t begin = at_;
  for (take_word(); peek() == '.' || peek() == '-' || peek() == '$'; take_word()) ++at_;
  if (at_ == begin) fail_syntax();
  return unescape_query_text(text_.substr(begin, at_ - begin));
}

std::string_view QueryText::take_until(std::string_view stops) {
  std::size_t end = at_;
  while (end < text_.size() && !stops.contains(text_[end])) end += text_[end] == '\\' ? 2u : 1u;
  return take(end - at_);
}

std::string_view QueryText::take_quoted() {
  const std::string_view quote = take(1);
  const std::string_view inside = take_until(quote);
  expect(quote);
  return inside;
}

std::string_view QueryText::take_parameter() {
  expect("$");
  if (!at_word()) fail_syntax();
  return parameter(take_word());
}

std::string_view QueryText::parameter(std::string_view name) {
  const auto found = options_.parameters.find(name);
  if (found == options_.parameters.end()) {
    fail(invalid_input("No such parameter " + quoted_excerpt(name)));
    return {};
  }
  parameter_bytes_ += found->second.size();
  if (parameter_bytes_ <= kParameterBytesMax) return found->second;
  fail(over_limit("the size of the query's parameters", kParameterBytesMax, "bytes"));
  return {};
}

std::string_view QueryText::take_argument() {
  skip_spaces();
  if (peek() == '$') return take_parameter();
  const std::string_view argument = take_until(" \t\r\n,;|()[]{}");
  if (argument.empty()) fail_syntax();
  return argument;
}

double QueryText::take_number() {
  skip_spaces();
  const std::size_t begin = at_;
  const bool signs_parameter = (peek() == '-' || peek() == '+') && peek(1) == '$';
  const double sign = signs_parameter && take(1) == "-" ? -1 : 1;
  const std::optional<double> number = parse_number(take_argument());
  if (!number) fail_at("Syntax error: expected a number", begin);
  return sign * number.value_or(0);
}

void QueryText::fail(Error error) {
  if (!error_) error_ = std::move(error);
  at_ = text_.size();
}

void QueryText::fail_at(std::string_view problem, std::size_t offset) {
  if (error_) return;
  // At the end of the query, the message shows its last characters.
  const std::size_t shown = offset < text_.size() ? offset : text_.size() - std::min<std::size_t>(text_.size(), 16);
  std::string_view near = text_.substr(shown, 64);
  if (near.starts_with('@')) near.remove_prefix(1);
  if (offset < text_.size() && word_size(near) > 0) near = near.substr(0, word_size(near));
  std::string message(problem);
  fail(invalid_input(message.append(" at offset ").append(std::to_string(offset)).append(" near ").append(near)));
}

std::string unescape_query_text(std::string_view text) {
  return without_escapes(text, true);
}

std::string unescape_literal(std::string_view text) {
  return without_escapes(text, false);
}

}  // namespace redraft::search
