#include "server/search/index/dictionary.h"

#include <algorithm>
#include <new>

#include "base/check.h"

namespace redraft::search {
namespace {

constexpr std::size_t kTermBytes = sizeof(Term) + 40;          // with its places in the hash table and in the order
constexpr std::size_t kTermsMax = (std::size_t{1} << 31) - 1;  // they would take 250 GB

}  // namespace

Dictionary::~Dictionary() {
  while (!sorted_.empty()) erase(**sorted_.begin());
}

const Term* Dictionary::find(std::string_view text) const {
  return by_text_.find(hash_text(seed_, text), text);
}

std::size_t Dictionary::memory() const {
  return memory_ + by_number_.size() * sizeof(void*) + free_numbers_.size() * sizeof(TermNumber);
}

Term& Dictionary::intern(std::string_view text) {
  const std::uint32_t hash = hash_text(seed_, text);
  if (Term* found = by_text_.find(hash, text)) return *found;
  auto* block = static_cast<char*>(::operator new(sizeof(Term) + text.size()));
  std::ranges::copy(text, block + sizeof(Term));
  Term& term = *new (block) Term;
  term.size = static_cast<std::uint32_t>(text.size());
  term.hash = hash;
  if (free_numbers_.empty()) {
    ensure(by_number_.size() < kTermsMax, "the number of a term fits into 31 bits");
    by_number_.push_back(&term);
    term.number = static_cast<TermNumber>(by_number_.size());
  } else {
    term.number = free_numbers_.back();
    free_numbers_.pop_back();
    by_number_[term.number - 1] = &term;
  }
  by_text_.insert(term);
  sorted_.insert(term);
  memory_ += kTermBytes + text.size();
  return term;
}

void Dictionary::set_stem(Term& word, Term& stem) {
  word.stem = stem.number;
  if (&stem != &word) ++stem.stem_of;
}

std::uint32_t Dictionary::add_noted(DocumentId id, store::Steps& steps) {
  std::uint32_t highest = 0;
  for (const Noted& noted : noted_) {
    steps.step();
    noted.term->postings.add({id, noted.frequency, noted.fields}, memory_);
    highest = std::max(highest, noted.frequency);
  }
  records_ += noted_.size();
  forget_noted();
  return highest;
}

// A noted stem is not erased before its own turn, because it has this document until then.
void Dictionary::remove_noted(const DocumentTable& documents, store::Steps& steps) {
  for (const Noted& noted : noted_) {
    steps.step(noted.term->size);
    noted.term->postings.count_removal(documents, memory_);
    erase_if_unused(*noted.term);
  }
  records_ -= noted_.size();
  forget_noted();
}

void Dictionary::forget_noted() {
  noted_.clear();
  if (noted_.capacity() > 4096) noted_.shrink_to_fit();
}

void Dictionary::erase_if_unused(Term& term) {
  for (Term* unused = &term; unused != nullptr && unused->postings.size() == 0 && unused->stem_of == 0;) {
    Term* const stem = unused->stem == unused->number ? nullptr : at(unused->stem);
    erase(*unused);
    if (stem != nullptr) --stem->stem_of;
    unused = stem;
  }
  if (!sorted_.empty()) return;
  by_number_.clear();
  free_numbers_.clear();
}

void Dictionary::erase(Term& term) {
  by_text_.erase(term);
  sorted_.erase(term);
  by_number_[term.number - 1] = nullptr;
  free_numbers_.push_back(term.number);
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
  if (!sorted_.empty()) return false;
  by_number_.clear();
  free_numbers_.clear();
  return true;
}

}  // namespace redraft::search
