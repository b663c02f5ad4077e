#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/search/definition.h"
#include "server/search/index/dictionary.h"
#include "server/search/text.h"

namespace redraft::search {

// The cells of a TEXT field hold varints, followed by zero bytes up to the end of the last cell. Each varint is the
// code of a term in the order of the text. The stem and the phonetic code of a word follow it as derived terms.
struct WordCode {
  static constexpr std::uint32_t kGap = 1;  // between two strings of a JSON array
  std::uint32_t value = 0;

  // Returns 0 for a gap.
  [[nodiscard]] TermNumber term() const { return value / 2; }
  [[nodiscard]] bool is_word() const { return value % 2 == 0; }
};

template <class Visit>
void read_word_codes(std::span<const Cell> cells, Visit visit) {
  const char* at = reinterpret_cast<const char*>(cells.data());
  for (const char* const end = at + cells.size_bytes(); at != end && *at != 0;) {
    visit(WordCode{static_cast<std::uint32_t>(take_trusted_varint(at))});
  }
}

// Indexes the TEXT fields of an index. As in Redis, a stem and a phonetic code are terms of their own, which a mark at
// their start keeps apart from words.
class WordIndex {
 public:
  static constexpr char kStemMark = '+';
  static constexpr char kSoundMark = '<';
  static constexpr std::uint32_t kLaterFieldsBit = 1u << 31;  // the 32nd TEXT field and all later ones share it

  // Both references must outlive this object.
  WordIndex(const Definition& definition, const std::uint64_t& seed);

  [[nodiscard]] const Dictionary& dictionary() const { return dictionary_; }
  // Returns the bit that stands for a TEXT field in postings.
  [[nodiscard]] std::uint32_t field_bit(std::size_t field) const { return fields_[field].bit; }
  // Returns how much one occurrence in a field adds to a term's frequency.
  [[nodiscard]] std::uint32_t frequency_in(std::size_t field, bool is_stem) const {
    return is_stem ? fields_[field].stem_frequency : fields_[field].frequency;
  }

  // A new document needs `begin_document`, `add_text` and `end_field` for each field, and then `end_document`.

  void begin_document(const std::string& language);
  // Subtracts the words from `values_left`, and returns false if that is not enough.
  [[nodiscard]] bool add_text(std::size_t field, std::string_view text, std::size_t& values_left, store::Steps& steps);
  void end_field(std::vector<Cell>& cells);
  // Sets the document's length and highest frequency.
  void end_document(Document& header, store::Steps& steps);

  // Requires a document that is no longer in `documents`.
  void remove(const Document& document, const DocumentTable& documents, store::Steps& steps);
  [[nodiscard]] bool free_some(std::size_t& steps) { return dictionary_.free_some(steps); }

 private:
  struct OfField {
    std::uint32_t bit = 0;  // 0 for a field without words
    std::uint32_t frequency = 1;
    std::uint32_t stem_frequency = 1;
  };

  void add_word(std::size_t field, std::string_view word);
  // Returns the word itself if it is its own stem.
  [[nodiscard]] Term& stem_of(Term& word);
  [[nodiscard]] Term& intern_marked(char mark, std::string_view text);
  void append(std::uint32_t code);

  const Definition& definition_;
  std::vector<OfField> fields_;
  StopWords stop_words_;
  Stemmer default_stemmer_;
  std::map<std::string, Stemmer> other_stemmers_;  // for LANGUAGE_FIELD
  Dictionary dictionary_;

  // The document that is being added.
  Stemmer* stemmer_ = &default_stemmer_;
  std::uint32_t length_ = 0;
  std::string codes_;  // of the current field
  std::string folded_;
  std::string marked_;
};

}  // namespace redraft::search
