#include "server/search/dictionary.h"

#include <algorithm>
#include <new>

namespace redraft::search {
namespace {

constexpr std::size_t kTermBytes = sizeof(Term) + 64;  // with its places in the hash table and in the order
constexpr std::size_t kStemBytes = 80;

}  // namespace

bool TermOrder::operator()(const Term* left, const Term* right) const {
  return left->text() < right->text();
}
bool TermOrder::operator()(const Term* left, std::string_view right) const {
  return left->text() < right;
}
bool TermOrder::operator()(std::string_view left, const Term* right) const {
  return left < right->text();
}

Dictionary::~Dictionary() {
  while (!sorted_.empty()) erase(**sorted_.begin());
}

const Term* Dictionary::find(std::string_view text) const {
  return by_text_.find(hash_text(seed_, text), text);
}

void Dictionary::find_by_stem(std::string_view stem, std::vector<const Term*>& terms) const {
  if (const Term* term = find(stem)) terms.push_back(term);
  for (auto at = by_stem_.lower_bound(stem); at != by_stem_.end() && at->first == stem; ++at) {
    terms.push_back(at->second);
  }
}

Term& Dictionary::add(std::string_view text, DocumentId id) {
  const std::uint32_t hash = hash_text(seed_, text);
  Term* found = by_text_.find(hash, text);
  Term& term = found != nullptr ? *found : create(text, hash);
  if (term.postings.add(id, memory_)) ++records_;
  return term;
}

Term& Dictionary::create(std::string_view text, std::uint32_t hash) {
  auto* block = static_cast<char*>(::operator new(sizeof(Term) + text.size()));
  std::ranges::copy(text, block + sizeof(Term));
  Term* term = new (block) Term;
  term->size = static_cast<std::uint32_t>(text.size());
  term->hash = hash;
  by_text_.insert(*term);
  term->in_order = sorted_.insert(sorted_.end(), term);  // new tags often ascend
  term->in_stems = by_stem_.end();
  memory_ += kTermBytes + text.size();
  if (const std::string_view stem = stemmer_ == nullptr ? text : stemmer_->stem(text); stem != text) {
    term->in_stems = by_stem_.emplace(stem, term);
    memory_ += kStemBytes;
  }
  return *term;
}

bool Dictionary::remove(Term& term, DocumentId id, const DocumentTable& documents) {
  if (term.last_removal == id) return false;
  term.last_removal = id;
  term.postings.count_removal(documents, memory_);
  --records_;
  return term.postings.size() == 0;
}

void Dictionary::erase(Term& term) {
  by_text_.erase(term);
  sorted_.erase(term.in_order);
  if (term.in_stems != by_stem_.end()) {
    by_stem_.erase(term.in_stems);
    memory_ -= kStemBytes;
  }
  while (!term.postings.free_some(memory_)) {
  }
  memory_ -= kTermBytes + term.size;
  term.~Term();
  ::operator delete(&term);
}

bool Dictionary::free_some(std::size_t& steps) {
  for (; steps > 0 && !sorted_.empty(); --steps) {
    Term& term = **sorted_.begin();
    if (term.postings.free_some(memory_)) erase(term);
  }
  return sorted_.empty();
}

}  // namespace redraft::search
