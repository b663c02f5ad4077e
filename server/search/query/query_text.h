#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/search/query/query.h"

namespace redraft::search {

// The text of a query and a position in it. It keeps the first error, after which it is at its end, so a parser needs
// no checks between its steps.
class QueryText {
 public:
  explicit QueryText(const QueryOptions& options) : options_(options) {}

  void start(std::string_view text);
  [[nodiscard]] std::size_t offset() const { return at_; }
  [[nodiscard]] std::string_view rest() const { return text_.substr(at_); }
  [[nodiscard]] bool at_end() const { return at_ == text_.size(); }
  // Returns 0 past the end.
  [[nodiscard]] char peek(std::size_t ahead = 0) const {
    return at_ + ahead < text_.size() ? text_[at_ + ahead] : '\0';
  }
  [[nodiscard]] bool at_word(std::size_t ahead = 0) const;
  // Returns how far ahead the white space ends that begins `ahead` of the position.
  [[nodiscard]] std::size_t after_spaces(std::size_t ahead);
  [[nodiscard]] bool follows_word() const { return at_ > 0 && at_ == word_end_; }
  // Returns true at a `$` that begins a parameter. In dialect 1, an unknown name is ordinary text.
  [[nodiscard]] bool at_parameter() const;
  // Returns the size of the quoted text that begins `ahead` of the position, with both quotes, or 0 if there is none
  // within `size_max` bytes.
  [[nodiscard]] std::size_t quoted_size(std::size_t ahead = 0, std::size_t size_max = kQueryBytesMax) const;
  // Returns true at `w'`, and after dialect 1 also at `w"`.
  [[nodiscard]] bool at_wildcard() const;
  // Requires a `*` at the position, and returns true if it begins a pattern.
  [[nodiscard]] bool at_suffix() const;
  [[nodiscard]] bool at_number() const;
  [[nodiscard]] bool at_missing() const;
  // Each level of nesting may look at the same word, so this function returns only the start of a very long one.
  [[nodiscard]] std::string_view peek_word() const;
  // Returns true if an earlier `-`, `~` or `:` also applies to the operand at the position. These are the precedences
  // of Redis. In dialect 1, `-` and `~` reach over most of a sequence. In later dialects, all three prefixes reach over
  // the numbers, parameters and patterns that directly follow their operand.
  [[nodiscard]] bool reaches_next_item(char prefix) const;

  std::string_view take(std::size_t size);
  void skip_spaces();
  // Skips white space and the punctuation that has no meaning here. Returns true if an operand follows.
  bool find_operand();
  // Both functions skip white space first.
  bool accept(std::string_view symbol);
  void expect(std::string_view symbol);

  // Returns a word with its backslashes, or an empty view.
  std::string_view take_word();
  // Returns a field name without backslashes. Besides the characters of a word, it may have `.`, `-` and `$`.
  std::string take_name();
  // Returns the text up to an unescaped character of `stops`, or to the end, with its backslashes.
  std::string_view take_until(std::string_view stops);
  // Returns the text between the quote at the position and the next one, with its backslashes.
  std::string_view take_quoted();
  // Reads `$name`, and returns the parameter's value.
  std::string_view take_parameter();
  // Skips white space, and reads a parameter or the text up to white space or a bracket.
  std::string_view take_argument();
  double take_number();
  [[nodiscard]] std::string_view parameter(std::string_view name);

  void fail(Error error);
  void fail_syntax() { fail_at("Syntax error", at_); }
  void fail_at(std::string_view problem, std::size_t offset);
  [[nodiscard]] const std::optional<Error>& error() const { return error_; }

 private:
  const QueryOptions& options_;
  std::string_view text_;
  std::size_t at_ = 0;
  std::size_t word_end_ = 0;
  // The last run that `after_spaces` has measured. Each level of nesting may ask about the same one.
  std::size_t spaces_begin_ = 0;
  std::size_t spaces_end_ = 0;
  std::size_t parameter_bytes_ = 0;
  std::optional<Error> error_;
};

// Removes each backslash that precedes a character other than an ASCII letter or digit.
[[nodiscard]] std::string unescape_query_text(std::string_view text);
// For quoted text and parameters. Removes only the backslashes that precede ASCII punctuation or white space.
[[nodiscard]] std::string unescape_literal(std::string_view text);

}  // namespace redraft::search
