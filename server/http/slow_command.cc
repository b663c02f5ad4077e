#include "server/http/slow_command.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdint>
#include <string_view>

namespace redraft::http {
namespace {

// The slow log truncates a command to these limits, and appends "... (N more bytes)" or "... (N more arguments)".
constexpr std::size_t kLoggedBytesMax = 128;
constexpr std::size_t kLoggedWordsMax = 32;
constexpr std::string_view kOmission = "... (";

// Returns N from a slow log truncation note such as "... (N more bytes)", or 0 if `note` is other text.
std::uint64_t omitted_count(std::string_view note, std::string_view ending) {
  if (!note.starts_with(kOmission) || !note.ends_with(ending)) return 0;
  note.remove_prefix(kOmission.size());
  std::uint64_t count = 0;
  std::from_chars(note.data(), note.data() + note.size(), count);
  return count;
}

std::string argument_size_text(std::string_view argument) {
  std::uint64_t size = argument.size();
  if (size > kLoggedBytesMax) size = kLoggedBytesMax + omitted_count(argument.substr(kLoggedBytesMax), " more bytes)");
  return "<" + std::to_string(size) + (size == 1 ? " byte>" : " bytes>");
}

bool is_subcommand(std::string_view command, std::string_view word, const Info& info) {
  std::string field = "cmdstat_" + std::string(command) + "|" + std::string(word);
  std::ranges::transform(field, field.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  return info.find(field) != nullptr;
}

}  // namespace

std::string command_text(const redisReply* words) {
  std::string text;
  for (std::size_t i = 0; i < size_of(words); ++i) {
    const std::string_view word = text_of(element(words, i));
    const bool plain = !word.empty() && word.find_first_of(" \"'\\") == std::string_view::npos;
    if (i > 0) text += ' ';
    text += plain ? std::string(word) : '"' + std::string(word) + '"';
  }
  return text;
}

std::string redacted_command_text(const redisReply* words, const Info& info) {
  const std::string_view name = text_of(element(words, 0));
  std::string text(name);
  for (std::size_t i = 1; i < size_of(words); ++i) {
    const std::string_view word = text_of(element(words, i));
    const std::uint64_t omitted = i + 1 == kLoggedWordsMax ? omitted_count(word, " more arguments)") : 0;
    text += ' ';
    if (omitted > 0) {
      text += "<" + std::to_string(omitted) + " more arguments>";
    } else {
      text += i == 1 && is_subcommand(name, word, info) ? std::string(word) : argument_size_text(word);
    }
  }
  return text;
}

}  // namespace redraft::http
