#include "server/search/query_text.h"

#include <algorithm>

#include "resp/number.h"
#include "server/search/syntax.h"
#include "server/search/text.h"

namespace redraft::search {
namespace {

// Each use of a parameter counts, because each makes a copy.
constexpr std::size_t kParameterBytesMax = 4 * kQueryBytesMax;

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
  while (end < text_.size() && stops.find(text_[end]) == std::string_view::npos) end += text_[end] == '\\' ? 2u : 1u;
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
  std::string plain;
  plain.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 1 < text.size()) {
      const char next = ascii_lower(text[i + 1]);
      if ((next < 'a' || next > 'z') && (next < '0' || next > '9')) ++i;
    }
    plain.push_back(text[i]);
  }
  return plain;
}

}  // namespace redraft::search
