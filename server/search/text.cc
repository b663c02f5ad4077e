#include "server/search/text.h"

#include <libstemmer.h>
#include <utf8proc.h>

#include <algorithm>
#include <numeric>

#include "server/search/syntax.h"

namespace redraft::search {
namespace {

constexpr auto kDefaultStopWords = std::to_array<std::string_view>(
    {"a",   "an",    "and",  "are",   "as",    "at",   "be",   "but", "by",  "for",  "if",
     "in",  "into",  "is",   "it",    "no",    "not",  "of",   "on",  "or",  "such", "that",
     "the", "their", "then", "there", "these", "they", "this", "to",  "was", "will", "with"});

// A plain byte is part of a word as it stands. A special byte is a capital, a backslash, or not ASCII.
enum class ByteClass : std::uint8_t { kSeparator, kPlain, kSpecial };
constexpr std::array<ByteClass, 256> kByteClasses = [] {
  std::array<ByteClass, 256> classes{};
  for (std::size_t c = 0; c < classes.size(); ++c) {
    if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_') classes[c] = ByteClass::kPlain;
    if ((c >= 'A' && c <= 'Z') || c == '\\' || c >= 0x80) classes[c] = ByteClass::kSpecial;
  }
  return classes;
}();
constexpr std::size_t kRunBytesMax = 4096;  // a loop over bytes takes a step after this many

ByteClass class_of(char c) {
  return kByteClasses[static_cast<std::uint8_t>(c)];
}

bool is_ascii(char c) {
  return static_cast<std::uint8_t>(c) < 0x80;
}

struct Character {
  std::int32_t code;  // negative for a byte that is not valid UTF-8
  std::size_t size;
};

Character first_character(std::string_view text) {
  if (is_ascii(text[0])) return {text[0], 1};
  utf8proc_int32_t code = 0;
  const utf8proc_ssize_t size = utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                                                 static_cast<utf8proc_ssize_t>(text.size()), &code);
  if (size <= 0) return {-static_cast<std::int32_t>(static_cast<std::uint8_t>(text[0])), 1};
  return {code, static_cast<std::size_t>(size)};
}

bool separates_words(Character character) {
  if (character.code < 0) return false;
  if (character.code < 0x80) return class_of(static_cast<char>(character.code)) == ByteClass::kSeparator;
  const utf8proc_category_t category = utf8proc_category(character.code);
  return (category >= UTF8PROC_CATEGORY_PD && category <= UTF8PROC_CATEGORY_PO) ||
         (category >= UTF8PROC_CATEGORY_ZS && category <= UTF8PROC_CATEGORY_CC);
}

// Moves `character` from the front of `from` to the end of `to`, in lower case.
void move_folded(Character character, std::string_view& from, std::string& to) {
  if (character.code < 0x80) {
    to.push_back(ascii_lower(from[0]));
  } else {
    std::array<utf8proc_uint8_t, 4> bytes{};
    const utf8proc_ssize_t size = utf8proc_encode_char(utf8proc_tolower(character.code), bytes.data());
    to.append(reinterpret_cast<const char*>(bytes.data()), static_cast<std::size_t>(size));
  }
  from.remove_prefix(character.size);
}

bool matches_wildcard(std::string_view pattern, std::string_view word, std::size_t& work, std::size_t work_max) {
  constexpr std::size_t kNoStar = std::string_view::npos;
  const bool ends_with_literal = !pattern.empty() && pattern.back() != '*' && pattern.back() != '?';
  if (ends_with_literal && !word.ends_with(pattern.back())) return false;
  std::size_t in_pattern = 0;
  std::size_t in_word = 0;
  std::size_t after_star = kNoStar;
  std::size_t star_end = 0;  // where the text that the last `*` stands for ends
  while (in_word < word.size()) {
    if (++work > work_max) return false;
    if (in_pattern < pattern.size()) {
      const char wanted = pattern[in_pattern];
      if (wanted == '*') {
        after_star = ++in_pattern;
        star_end = in_word;
        if (after_star == pattern.size()) return true;
        continue;
      }
      if (wanted == '?') {
        ++in_pattern;
        in_word += first_character(word.substr(in_word)).size;
        continue;
      }
      const std::size_t literal = in_pattern + (wanted == '\\' && in_pattern + 1 < pattern.size() ? 1 : 0);
      if (pattern[literal] == word[in_word]) {
        in_pattern = literal + 1;
        ++in_word;
        continue;
      }
    }
    if (after_star == kNoStar) return false;
    in_pattern = after_star;
    in_word = star_end += first_character(word.substr(star_end)).size;
  }
  return pattern.find_first_not_of('*', in_pattern) == std::string_view::npos;
}

// Requires that no word which begins with `start` is near the pattern, and that `start` is valid UTF-8. Another last
// character can only do better if the pattern has it.
std::string first_text_after(std::string_view start, std::string_view pattern) {
  std::string next(start);
  if (!is_ascii(start.back())) return next.append(1, '\xff');
  auto byte = std::uint8_t{0xff};
  for (const char c : pattern) {
    if (static_cast<std::uint8_t>(c) > start.back()) byte = std::min(byte, static_cast<std::uint8_t>(c));
  }
  next.back() = static_cast<char>(byte);
  return next;
}

bool is_within_distance(const std::string_view pattern, const std::string_view word, std::size_t distance,
                        std::size_t& work, std::string* next_possible) {
  // Only the first `columns` + 1 elements of these arrays are used.
  std::array<std::int32_t, Pattern::kBytesMax> codes;
  std::array<std::size_t, Pattern::kBytesMax + 1> row;
  std::size_t columns = 0;
  row[0] = 0;
  for (std::string_view rest = pattern; !rest.empty(); ++columns) {
    const Character character = first_character(rest);
    rest.remove_prefix(character.size);
    codes[columns] = character.code;
    row[columns + 1] = columns + 1;
  }
  for (std::size_t size = 0; size < word.size();) {
    const Character character = first_character(word.substr(size));
    size += character.size;
    if (character.code < 0) next_possible = nullptr;
    std::size_t diagonal = row[0]++;
    std::size_t least = row[0];
    for (std::size_t i = 0; i < columns; ++i) {
      const std::size_t replaced = diagonal + (codes[i] == character.code ? 0 : 1);
      diagonal = row[i + 1];
      row[i + 1] = std::min({replaced, diagonal + 1, row[i] + 1});
      least = std::min(least, row[i + 1]);
    }
    work += columns;
    if (least <= distance) continue;
    if (next_possible != nullptr) *next_possible = first_text_after(word.substr(0, size), pattern);
    return false;
  }
  return row[columns] <= distance;
}

}  // namespace

std::string_view fold_case(std::string_view text, std::string& scratch, store::Steps& steps) {
  const auto is_folded = [](char c) { return is_ascii(c) && ascii_lower(c) == c; };
  if (text.size() <= kRunBytesMax && std::ranges::all_of(text, is_folded)) return text;
  scratch.clear();
  scratch.reserve(text.size());
  for (std::size_t count = 1; !text.empty(); ++count) {
    move_folded(first_character(text), text, scratch);
    if (count % kRunBytesMax == 0) steps.step();
  }
  return scratch;
}

std::string fold_case(std::string_view text) {
  std::string scratch;
  store::Steps steps(nullptr);
  return std::string(fold_case(text, scratch, steps));
}

std::size_t word_size(std::string_view text) {
  std::size_t size = 0;
  while (size < text.size()) {
    const bool escaped = text[size] == '\\';
    if (escaped && ++size == text.size()) break;
    const Character character = first_character(text.substr(size));
    if (!escaped && separates_words(character)) break;
    size += character.size;
  }
  return size;
}

std::string_view Tokenizer::next() {
  while (!rest_.empty()) {
    steps_.step();
    const char* const end = rest_.data() + std::min(rest_.size(), kRunBytesMax);
    const char* begin = rest_.data();
    while (begin != end && class_of(*begin) == ByteClass::kSeparator) ++begin;
    const char* at = begin;
    while (at != end && class_of(*at) == ByteClass::kPlain) ++at;
    rest_.remove_prefix(static_cast<std::size_t>(at - rest_.data()));
    if (begin == end) continue;
    const std::string_view plain(begin, static_cast<std::size_t>(at - begin));
    if (rest_.empty() || class_of(*at) == ByteClass::kSeparator) return plain;
    if (const std::string_view word = finish_word(plain); !word.empty()) return word;
  }
  return {};
}

// Reads the rest of a word that needs more than a view of the text.
std::string_view Tokenizer::finish_word(std::string_view start) {
  scratch_.assign(start);
  for (std::size_t count = 1; !rest_.empty(); ++count) {
    if (count % kRunBytesMax == 0) steps_.step();
    const bool escaped = rest_[0] == '\\';
    if (escaped) rest_.remove_prefix(1);
    if (rest_.empty()) break;
    const Character character = first_character(rest_);
    if (!escaped && separates_words(character)) {
      rest_.remove_prefix(character.size);
      break;
    }
    move_folded(character, rest_, scratch_);
  }
  return scratch_;
}

StopWords::StopWords(const Definition& definition) {
  if (definition.stop_words) {
    for (const std::string& word : *definition.stop_words) {
      if (!word.empty()) custom_.push_back(fold_case(word));
    }
    sorted_.assign(custom_.begin(), custom_.end());
    std::ranges::sort(sorted_);
  } else {
    sorted_.assign(kDefaultStopWords.begin(), kDefaultStopWords.end());
  }
  for (const std::string_view word : sorted_) sizes_[static_cast<std::uint8_t>(word[0]) % 32] |= 1u << word.size() % 32;
}

bool StopWords::contains(std::string_view word) const {
  return (sizes_[static_cast<std::uint8_t>(word[0]) % 32] >> word.size() % 32 & 1) != 0 &&
         std::ranges::binary_search(sorted_, word);
}

Stemmer::Stemmer(const std::string& language)
    : stemmer_(sb_stemmer_new(language.c_str(), "UTF_8"), &sb_stemmer_delete) {}

std::string_view Stemmer::stem(std::string_view word) {
  // An older library may lack the language. No language has a suffix that ends with a digit.
  if (stemmer_ == nullptr || word.empty() || word.size() > 128) return word;
  if (word.back() >= '0' && word.back() <= '9') return word;
  for (std::string_view rest = word; !rest.empty();) {
    const Character character = first_character(rest);
    if (character.code < 0) return word;
    rest.remove_prefix(character.size);
  }
  const sb_symbol* stem =
      sb_stemmer_stem(stemmer_.get(), reinterpret_cast<const sb_symbol*>(word.data()), static_cast<int>(word.size()));
  // Snowball documents null as a lack of memory, but also returns it when a rule fails, as for some Greek words.
  if (stem == nullptr) return word;
  const auto size = static_cast<std::size_t>(sb_stemmer_length(stemmer_.get()));
  return size == 0 ? word : std::string_view(reinterpret_cast<const char*>(stem), size);
}

std::string_view Pattern::fixed_start() const {
  if (kind == Kind::kFuzzy) return {};
  return std::string_view(text).substr(0, kind == Kind::kWildcard ? text.find_first_of("*?\\") : text.size());
}

bool Pattern::matches(std::string_view word, std::size_t& work, std::size_t work_max,
                      std::string* next_possible) const {
  work += 4;
  if (kind == Kind::kWildcard) return matches_wildcard(text, word, work, work_max);
  if (kind == Kind::kFuzzy) return is_within_distance(text, word, distance, work, next_possible);
  work += std::min(text.size(), word.size()) / 16;
  return kind == Kind::kExact ? word == text : word.starts_with(text);
}

std::string escape_wildcards(std::string_view literal) {
  std::string escaped;
  for (const char c : literal) {
    if (c == '*' || c == '?' || c == '\\') escaped.push_back('\\');
    escaped.push_back(c);
  }
  return escaped;
}

}  // namespace redraft::search
