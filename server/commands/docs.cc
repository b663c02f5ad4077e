#include "server/commands/docs.h"

#include <algorithm>

#include "base/check.h"
#include "base/text.h"
#include "resp/number.h"

namespace redraft::commands {

namespace {

constexpr std::string_view kEndOfNotation = "the notation of key specifications and arguments is well formed";

std::int64_t number(std::string_view text) {
  const auto value = resp::parse_int64(text);
  ensure(value.has_value(), kEndOfNotation);
  return *value;
}

void read_numbers(std::string_view text, std::int64_t (&numbers)[3]) {
  for (std::int64_t& value : numbers) value = number(take_until(text, ":"));
}

KeySpec read_key_spec(std::string_view text) {
  KeySpec spec;
  std::string_view rest = text;
  text = take_until(rest, " !");
  spec.note = rest;
  std::vector<std::string_view> words;
  while (!text.empty()) words.push_back(take_until(text, " "));
  ensure(words.size() >= 2, kEndOfNotation);

  const std::string_view find = words.back();
  words.pop_back();
  if (find.front() == '#') {
    spec.find = KeySpec::Find::kCount;
    read_numbers(find.substr(1), spec.find_numbers);
  } else if (find != "?") {
    spec.find = KeySpec::Find::kRange;
    read_numbers(find, spec.find_numbers);
  }
  std::string_view begin = words.back();
  words.pop_back();
  if (begin.front() == '@') {
    spec.begin = KeySpec::Begin::kIndex;
    spec.begin_number = number(begin.substr(1));
  } else if (begin != "?") {
    spec.begin = KeySpec::Begin::kKeyword;
    spec.keyword = take_until(begin, "/");
    spec.begin_number = number(begin);
  }
  spec.flags = std::move(words);
  return spec;
}

}  // namespace

std::vector<KeySpec> read_key_specs(std::string_view notation) {
  std::vector<KeySpec> specs;
  while (!notation.empty()) specs.push_back(read_key_spec(take_until(notation, "; ")));
  return specs;
}

bool ArgumentReader::next(Argument& argument) {
  while (rest_.starts_with(' ')) rest_.remove_prefix(1);
  if (rest_.empty()) return false;
  argument = Argument();
  const auto take = [this](std::string_view ends) {
    const std::size_t size = std::min(rest_.find_first_of(ends), rest_.size());
    const std::string_view text = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return text;
  };
  argument.name = take("?*+:");
  for (; !rest_.empty() && rest_.front() != ':'; rest_.remove_prefix(1)) {
    argument.optional = argument.optional || rest_.front() == '?';
    argument.multiple = argument.multiple || rest_.front() == '*';
    argument.multiple_token = argument.multiple_token || rest_.front() == '+';
  }
  ensure(rest_.starts_with(':'), kEndOfNotation);
  rest_.remove_prefix(1);
  argument.type = take("@=><|{ ");
  while (!rest_.empty() && rest_.front() != ' ') {
    const char kind = rest_.front();
    rest_.remove_prefix(1);
    switch (kind) {
      case '@':
        argument.key_spec = take("=><|{ ");
        break;
      case '=':
        argument.token = take("><|{ ");
        break;
      case '>':
        argument.since = take("<|{ ");
        break;
      case '<':
        argument.deprecated_since = take("|{ ");
        break;
      case '|':
        argument.display = take("{ ");
        break;
      default: {
        ensure(kind == '{', kEndOfNotation);
        std::size_t depth = 1;
        std::size_t size = 0;
        for (; size < rest_.size(); ++size) {
          if (rest_[size] == '{') ++depth;
          if (rest_[size] == '}' && --depth == 0) break;
        }
        ensure(depth == 0, kEndOfNotation);
        argument.children = rest_.substr(0, size);
        rest_.remove_prefix(size + 1);
      }
    }
  }
  return true;
}

std::size_t count_arguments(std::string_view notation) {
  ArgumentReader reader(notation);
  Argument argument;
  std::size_t count = 0;
  while (reader.next(argument)) ++count;
  return count;
}

}  // namespace redraft::commands
