#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/search/postings.h"
#include "server/search/text.h"
#include "server/search/text_table.h"

namespace redraft::search {

struct TermOrder {
  using is_transparent = void;
  bool operator()(const Term* left, const Term* right) const;
  bool operator()(const Term* left, std::string_view right) const;
  bool operator()(std::string_view left, const Term* right) const;
};
using SortedTerms = std::set<Term*, TermOrder>;
using TermsByStem = std::multimap<std::string, Term*, std::less<>>;

// A word or a tag that at least one document has. Its text follows it in the same block.
struct Term {
  Postings postings;
  DocumentId last_removal = 0;  // tells whether a document's earlier cell had the same term
  SortedTerms::iterator in_order;
  TermsByStem::iterator in_stems;  // the end if the term is its own stem
  Term* next_in_table = nullptr;
  std::uint32_t hash = 0;
  std::uint32_t size = 0;

  [[nodiscard]] std::string_view text() const { return {reinterpret_cast<const char*>(this + 1), size}; }
};

// The words of all TEXT fields of an index, or the tags of one TAG field. It owns its terms.
class Dictionary {
 public:
  // `stemmer` is null for tags. The seed may change only while the dictionary is empty.
  Dictionary(const std::uint64_t& seed, Stemmer* stemmer) : seed_(seed), stemmer_(stemmer) {}
  ~Dictionary();
  Dictionary(const Dictionary&) = delete;
  Dictionary& operator=(const Dictionary&) = delete;

  [[nodiscard]] const Term* find(std::string_view text) const;
  // Appends the terms that have this stem, or are this stem.
  void find_by_stem(std::string_view stem, std::vector<const Term*>& terms) const;
  [[nodiscard]] const SortedTerms& sorted() const { return sorted_; }
  // Returns the sum of the terms' document counts.
  [[nodiscard]] std::size_t records() const { return records_; }
  [[nodiscard]] std::size_t memory() const { return memory_; }

  // Adds the newest document to a term, which is created if necessary.
  Term& add(std::string_view text, DocumentId id);
  // Notes that a document is no longer in `documents`. Returns true if it was the term's last one. The caller then
  // calls `erase`, once it has visited the document's other cells.
  [[nodiscard]] bool remove(Term& term, DocumentId id, const DocumentTable& documents);
  void erase(Term& term);

  // Frees about `steps` blocks, and returns true when none is left. Only this function may be called afterwards.
  [[nodiscard]] bool free_some(std::size_t& steps);

 private:
  Term& create(std::string_view text, std::uint32_t hash);

  const std::uint64_t& seed_;
  Stemmer* stemmer_;
  TextTable<Term, &Term::text> by_text_;
  SortedTerms sorted_;
  TermsByStem by_stem_;
  std::size_t records_ = 0;
  std::size_t memory_ = 0;
};

}  // namespace redraft::search
