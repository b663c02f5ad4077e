#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/search/definition.h"
#include "server/store/breather.h"

struct sb_stemmer;

namespace redraft::search {

// These functions use library tables, so their results must not enter replicated state. Bytes that are not valid UTF-8
// count as letters and stay unchanged.

// Returns the text in lower case, which is in `scratch` if it differs.
[[nodiscard]] std::string_view fold_case(std::string_view text, std::string& scratch, store::Steps& steps);
[[nodiscard]] std::string fold_case(std::string_view text);

// Returns the size of the word at the start of `text`, including its backslashes. A word ends at white space, at a
// control character and at punctuation other than `_`, unless a backslash precedes that character.
[[nodiscard]] std::size_t word_size(std::string_view text);

// Splits a text into words in lower case and without backslashes.
class Tokenizer {
 public:
  Tokenizer(std::string_view text, std::string& scratch, store::Steps& steps)
      : rest_(text), scratch_(scratch), steps_(steps) {}
  // The view is valid until the next call. It is empty at the end.
  [[nodiscard]] std::string_view next();

 private:
  std::string_view finish_word(std::string_view start);

  std::string_view rest_;
  std::string& scratch_;
  store::Steps& steps_;
};

class StopWords {
 public:
  explicit StopWords(const Definition& definition);
  StopWords(const StopWords&) = delete;
  StopWords& operator=(const StopWords&) = delete;

  // Requires a word that is not empty.
  [[nodiscard]] bool contains(std::string_view word) const;

 private:
  std::vector<std::string> custom_;
  std::vector<std::string_view> sorted_;
  std::array<std::uint32_t, 32> sizes_{};  // by the first byte modulo 32, a bit for each size modulo 32
};

class Stemmer {
 public:
  explicit Stemmer(const std::string& language);
  // Returns the word itself if it has no stem. The view is valid until the next call.
  [[nodiscard]] std::string_view stem(std::string_view word);

 private:
  std::unique_ptr<sb_stemmer, void (*)(sb_stemmer*)> stemmer_;
};

// A set of words or tags.
struct Pattern {
  enum class Kind : std::uint8_t { kExact, kPrefix, kWildcard, kFuzzy };
  static constexpr std::size_t kBytesMax = 1024;  // for kWildcard and kFuzzy

  Kind kind = Kind::kExact;
  // In a kWildcard, `*` stands for any characters and `?` for one, unless a backslash precedes it.
  std::string text;
  std::size_t distance = 0;  // the Levenshtein distance of kFuzzy, in code points

  // Returns the bytes with which every match begins.
  [[nodiscard]] std::string_view fixed_start() const;
  // Adds about one to `work` for each byte that it compares. Gives up, with no match, if `work` exceeds `work_max`.
  // It may set `next_possible` to a text such that no word between `word` and that text matches.
  [[nodiscard]] bool matches(std::string_view word, std::size_t& work, std::size_t work_max,
                             std::string* next_possible = nullptr) const;
};

// Returns the kWildcard pattern that matches only `literal`.
[[nodiscard]] std::string escape_wildcards(std::string_view literal);

}  // namespace redraft::search
