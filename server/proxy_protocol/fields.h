#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <concepts>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "resp/number.h"
#include "resp/writer.h"

// A message between a proxy and a node is a struct whose `fields` lists its members in their order on the wire. The
// encoder and the parser both use that list (docs/internals/proxy-protocol.md).

namespace redraft::protocol {

using Words = std::span<const std::string_view>;

// Removes the first word of a line, and returns it.
inline std::string_view take_word(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find_first_of(" \r"));
  text.remove_prefix(std::min(word.size() + 1, text.size()));
  return word;
}

// Like `take_word`, but returns the word's value, or 0 if it is not a number.
inline std::uint64_t take_number(std::string_view& text) {
  return resp::parse_uint64(take_word(text)).value_or(0);
}

// Returns the words of a line, without its line ending.
[[nodiscard]] inline std::vector<std::string_view> split_words(std::string_view line) {
  std::vector<std::string_view> words;
  for (line = line.substr(0, line.find('\r')); !line.empty();) words.push_back(take_word(line));
  return words;
}

// Passes each word of a field or a message to `take`. An unset optional field is left out, so such fields come last.
template <class Field>
void for_each_word(const Field& field, const auto& take) {
  if constexpr (std::convertible_to<Field, std::string_view>) {
    take(std::string_view(field));
  } else if constexpr (std::unsigned_integral<Field>) {
    std::array<char, resp::kIntegerTextMax> digits;
    take(std::string_view(digits.begin(), std::to_chars(digits.begin(), digits.end(), std::uint64_t{field}).ptr));
  } else if constexpr (requires { field.has_value(); }) {
    if (field) for_each_word(*field, take);
  } else if constexpr (requires { field.begin(); }) {
    for (const auto& element : field) for_each_word(element, take);
  } else {
    if constexpr (requires { Field::kName; }) take(Field::kName);
    std::apply([&](const auto&... parts) { (for_each_word(parts, take), ...); }, Field::fields(field));
  }
}

// Returns the words of the fields or messages as bulk strings in a RESP aggregate: an array for '*', a push for '>'.
[[nodiscard]] std::string to_aggregate(char type, const auto&... fields) {
  std::size_t count = 0;
  (for_each_word(fields, [&count](std::string_view) { ++count; }), ...);
  std::string bytes;
  bytes.reserve(16 * (count + 1));
  resp::Writer writer(bytes, resp::Writer::Protocol::kResp3);
  writer.array(count);
  bytes.front() = type;
  (for_each_word(fields, [&writer](std::string_view word) { writer.bulk(word); }), ...);
  return bytes;
}

// Fills messages from words. A missing or malformed word leaves its field empty or 0. Replies and notes are read in
// that way, so that other releases can have fewer or more fields. A request must be `exact`.
class WordReader {
 public:
  explicit WordReader(Words words) : words_(words) {}

  void read(std::string_view& text) {
    failed_ = failed_ || words_.empty();
    text = words_.empty() ? std::string_view() : words_.front();
    if (!words_.empty()) words_ = words_.subspan(1);
  }
  void read(std::string& text) { text = next<std::string_view>(); }
  template <std::unsigned_integral Number>
  void read(Number& number) {
    const std::optional<std::uint64_t> value = resp::parse_uint64(next<std::string_view>());
    failed_ = failed_ || !value;
    number = static_cast<Number>(value.value_or(0));
  }
  template <class Field>
  void read(std::optional<Field>& field) {
    if (!words_.empty()) field = next<Field>();
  }
  template <class Field>
  void read(std::vector<Field>& rest) {
    while (!words_.empty()) rest.push_back(next<Field>());
  }
  template <class Message>
    requires requires(Message& message) { Message::fields(message); }
  void read(Message& message) {
    std::apply([this](auto&... fields) { (this->read(fields), ...); }, Message::fields(message));
  }
  template <class Field>
  [[nodiscard]] Field next() {
    Field field{};
    read(field);
    return field;
  }

  [[nodiscard]] bool at_end() const { return words_.empty(); }
  // Returns true if each field has had a valid word, and no word is left.
  [[nodiscard]] bool exact() const { return !failed_ && at_end(); }

 private:
  Words words_;
  bool failed_ = false;
};

// The base of a message that is only a name.
struct NoFields {
  static auto fields(auto&) { return std::tie(); }
};

// Returns the words of the fields or messages, separated by spaces.
[[nodiscard]] std::string to_line(const auto&... fields) {
  std::string line;
  (for_each_word(fields, [&line](std::string_view word) { line.append(word).push_back(' '); }), ...);
  if (!line.empty()) line.pop_back();
  return line;
}

// Reads the result of `to_line`. Returns nothing if the line has another name.
template <class Message>
[[nodiscard]] std::optional<Message> from_line(std::string_view line) {
  if constexpr (requires { Message::kName; }) {
    if (take_word(line) != Message::kName) return std::nullopt;
  }
  const std::vector<std::string_view> words = split_words(line);
  return WordReader(words).next<Message>();
}

}  // namespace redraft::protocol
