#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>
#include <vector>

#include "server/search/index/postings.h"
#include "server/search/index/sorted_terms.h"
#include "server/search/index/text_table.h"
#include "server/store/breather.h"

namespace redraft::search {

// A short name for a term of one dictionary. It is never 0, and a later term may get it when the term has been erased.
using TermNumber = std::uint32_t;

// A word, a stem, a phonetic code or a tag. Its text follows it in the same block.
struct Term {
  Postings postings;
  Term* next_in_table = nullptr;
  std::uint32_t hash = 0;
  std::uint32_t size = 0;
  TermNumber number = 0;
  TermNumber stem = 0;         // in the index's language, or 0 if it is not known yet; it may be the term itself
  std::uint32_t stem_of = 0;   // how many other terms have this one as their `stem`
  std::uint32_t noted_at = 0;  // its position among the noted terms, if it is one of them

  [[nodiscard]] std::string_view text() const { return {reinterpret_cast<const char*>(this + 1), size}; }
};

// The terms of all TEXT fields of an index, or the tags of one TAG field. It owns them, and erases a term when it has
// no document and is no stem of another term.
class Dictionary {
 public:
  // The seed may change only while the dictionary is empty.
  explicit Dictionary(const std::uint64_t& seed) : seed_(seed) {}
  ~Dictionary();
  Dictionary(const Dictionary&) = delete;
  Dictionary& operator=(const Dictionary&) = delete;

  [[nodiscard]] const Term* find(std::string_view text) const;
  // Returns null if no term has this number now.
  [[nodiscard]] Term* at(TermNumber number) const {
    return number - 1 < by_number_.size() ? by_number_[number - 1] : nullptr;
  }
  [[nodiscard]] const SortedTerms& sorted() const { return sorted_; }
  // Returns the sum of the terms' document counts.
  [[nodiscard]] std::size_t records() const { return records_; }
  [[nodiscard]] std::size_t memory() const;

  // A document is added or removed by noting each of its terms, and then calling `add_noted` or `remove_noted`.

  // Finds or creates a term. The caller notes it, or makes it a stem.
  [[nodiscard]] Term& intern(std::string_view text);
  // Requires a word without a stem.
  static void set_stem(Term& word, Term& stem);
  // Returns false if the term was noted already.
  bool note(Term& term, std::uint32_t frequency = 1, std::uint32_t field = 1) {
    if (term.noted_at < noted_.size() && noted_[term.noted_at].term == &term) {
      Noted& noted = noted_[term.noted_at];
      noted.frequency = saturated_sum(noted.frequency, frequency);
      noted.fields |= field;
      return false;
    }
    term.noted_at = static_cast<std::uint32_t>(noted_.size());
    noted_.push_back({&term, frequency, field});
    return true;
  }
  // Requires the newest document. Returns the highest frequency among its terms.
  std::uint32_t add_noted(DocumentId id, store::Steps& steps);
  // Requires a document that is no longer in `documents`.
  void remove_noted(const DocumentTable& documents, store::Steps& steps);

  // Frees about `steps` blocks, and returns true when none is left. Only this function may be called afterwards.
  [[nodiscard]] bool free_some(std::size_t& steps);

 private:
  struct Noted {
    Term* term;
    std::uint32_t frequency;
    std::uint32_t fields;
  };

  void forget_noted();
  void erase_if_unused(Term& term);
  void erase(Term& term);

  const std::uint64_t& seed_;
  TextTable<Term, &Term::text> by_text_;
  SortedTerms sorted_;
  std::deque<Term*> by_number_;
  std::deque<TermNumber> free_numbers_;
  std::vector<Noted> noted_;
  std::size_t records_ = 0;
  std::size_t memory_ = 0;
};

}  // namespace redraft::search
