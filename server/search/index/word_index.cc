#include "server/search/index/word_index.h"

#include <algorithm>
#include <cstring>

#include "server/search/phonetic.h"

namespace redraft::search {
namespace {

constexpr std::size_t kStemmedBytesMin = 4;
constexpr std::size_t kPhoneticBytesMin = 3;
constexpr float kStemShare = 0.2F;

// Redis keeps frequencies as whole numbers, so a WEIGHT below 2 has no effect.
std::uint32_t whole_frequency(float weight) {
  return std::max(static_cast<std::uint32_t>(weight), 1U);
}

}  // namespace

WordIndex::WordIndex(const Definition& definition, const std::uint64_t& seed)
    : definition_(definition),
      fields_(definition.fields.size()),
      stop_words_(definition),
      default_stemmer_(definition.language),
      dictionary_(seed) {
  std::uint32_t bit = 1;
  for (std::size_t i = 0; i < fields_.size(); ++i) {
    const Field& field = definition.fields[i];
    if (field.kind != FieldKind::kText || field.no_index) continue;
    const auto weight = static_cast<float>(field.weight);
    fields_[i] = {bit, whole_frequency(weight), whole_frequency(weight * kStemShare)};
    if (bit != kLaterFieldsBit) bit *= 2;
  }
}

void WordIndex::begin_document(const std::string& language) {
  const bool is_default = &language == &definition_.language || language == definition_.language;
  stemmer_ = is_default ? &default_stemmer_ : &other_stemmers_.try_emplace(language, language).first->second;
  length_ = 0;
}

bool WordIndex::add_text(std::size_t field, std::string_view text, std::size_t& values_left, store::Steps& steps) {
  if (values_left == 0) return false;
  if (!codes_.empty()) append(WordCode::kGap);
  if (text.empty() && definition_.fields[field].index_empty) add_word(field, "");
  const std::size_t values_before = values_left;
  Tokenizer tokenizer(text, folded_, steps);
  for (std::string_view word = tokenizer.next(); !word.empty(); word = tokenizer.next()) {
    if (stop_words_.contains(word)) continue;
    if (values_left == 0) return false;
    --values_left;
    add_word(field, word);
  }
  if (values_left == values_before && !codes_.empty()) --values_left;  // the gap or the empty word
  return true;
}

void WordIndex::add_word(std::size_t field, std::string_view word) {
  const Field& options = definition_.fields[field];
  const OfField& own = fields_[field];
  const auto add = [&](Term& term, std::uint32_t frequency, bool is_derived) {
    dictionary_.note(term, frequency, own.bit);
    append(2 * term.number + (is_derived ? 1 : 0));
  };
  Term& term = dictionary_.intern(word);
  add(term, own.frequency, false);
  length_ = saturated_sum(length_, own.frequency);
  if (!options.no_stem && word.size() >= kStemmedBytesMin) {
    if (Term& stem = stem_of(term); &stem != &term) add(stem, own.stem_frequency, true);
  }
  if (!options.phonetic.empty() && word.size() >= kPhoneticBytesMin) {
    const std::string sound = double_metaphone(word);
    if (!sound.empty()) add(intern_marked(kSoundMark, sound), own.frequency, true);
  }
}

// A word that begins like a stem remembers none, so that two terms never keep each other alive.
Term& WordIndex::stem_of(Term& word) {
  const bool remembers = stemmer_ == &default_stemmer_ && word.text()[0] != kStemMark;
  if (remembers && word.stem != 0) return word.stem == word.number ? word : *dictionary_.at(word.stem);
  const std::string_view text = stemmer_->stem(word.text());
  Term& stem = text == word.text() ? word : intern_marked(kStemMark, text);
  if (remembers) Dictionary::set_stem(word, stem);
  return stem;
}

Term& WordIndex::intern_marked(char mark, std::string_view text) {
  return dictionary_.intern(marked_.assign(1, mark).append(text));
}

void WordIndex::append(std::uint32_t code) {
  for (; code >= 0x80; code >>= 7) codes_.push_back(static_cast<char>(code | 0x80));
  codes_.push_back(static_cast<char>(code));
}

void WordIndex::end_field(std::vector<Cell>& cells) {
  if (codes_.empty()) return;
  const std::size_t first = cells.size();
  cells.resize(first + (codes_.size() + sizeof(Cell) - 1) / sizeof(Cell), {.number = 0});
  std::memcpy(&cells[first], codes_.data(), codes_.size());
  codes_.clear();
  if (codes_.capacity() > 16'384) codes_.shrink_to_fit();
}

void WordIndex::end_document(Document& header, store::Steps& steps) {
  header.length = length_;
  header.highest_frequency = dictionary_.add_noted(header.id, steps);
  if (folded_.capacity() > 4096) std::string().swap(folded_);
}

void WordIndex::remove(const Document& document, const DocumentTable& documents, store::Steps& steps) {
  for (std::size_t i = 0; i < std::min<std::size_t>(document.field_count, fields_.size()); ++i) {
    if (fields_[i].bit == 0) continue;
    read_word_codes(document.cells(i), [&](WordCode code) {
      steps.step();
      if (code.value != WordCode::kGap) dictionary_.note(*dictionary_.at(code.term()));
    });
  }
  dictionary_.remove_noted(documents, steps);
}

}  // namespace redraft::search
