#include "server/search/scan/term_walk.h"

#include <algorithm>

#include "server/search/syntax.h"

namespace redraft::search {

// As in Redis, the weight of a word does not apply to its other forms.
std::vector<WordForm> forms_of(const Clause& clause) {
  const std::string& word = clause.patterns[0].text;
  std::vector<WordForm> forms = {{word, clause.text_fields.get(), clause.weight}};
  if (!clause.sound.empty()) forms.push_back({WordIndex::kSoundMark + clause.sound, clause.text_fields.get()});
  if (clause.stem.empty()) return forms;
  forms.push_back({WordIndex::kStemMark + clause.stem, clause.stem_fields.get()});
  if (clause.stem != word) forms.push_back({clause.stem, clause.stem_fields.get()});
  return forms;
}

const Dictionary& dictionary_of(const Clause& clause, const IndexData& index) {
  return clause.kind == Clause::Kind::kTags ? *index.fields()[clause.field].tags : index.fields().words().dictionary();
}

TermWalk::TermWalk(const Clause& clause, const IndexData& index)
    : clause_(clause), dictionary_(dictionary_of(clause, index)) {
  if (clause.is_word()) forms_ = forms_of(clause);
}

bool TermWalk::read(std::vector<Found>& found, std::size_t& steps) {
  const auto look_up = [&](const std::string& text, const WordForm* form) {
    charge_steps(steps, 2 + text.size() / 256);
    if (const Term* term = dictionary_.find(text)) found.push_back({term, form});
  };
  if (clause_.is_word()) {
    for (const WordForm& form : forms_) look_up(form.text, &form);
    return false;
  }
  if (next_value_ < clause_.values.size()) {
    const std::size_t end = std::min(clause_.values.size(), next_value_ + 64);
    for (; next_value_ < end; ++next_value_) look_up(clause_.values[next_value_], nullptr);
  } else if (next_pattern_ < clause_.patterns.size() && !read_matches(clause_.patterns[next_pattern_], found, steps)) {
    resume_at_.reset();
    ++next_pattern_;
  }
  return next_value_ < clause_.values.size() || next_pattern_ < clause_.patterns.size();
}

bool TermWalk::read_matches(const Pattern& pattern, std::vector<Found>& found, std::size_t& steps) {
  constexpr std::size_t kWorkForTerm = 100'000;
  const std::string_view start = pattern.fixed_start();
  const SortedTerms& terms = dictionary_.sorted();
  auto at = terms.lower_bound(resume_at_ ? std::string_view(*resume_at_) : start);
  const auto has_more = [&] { return at != terms.end() && (*at)->text().starts_with(start); };
  std::size_t work = 0;
  std::string next_possible;
  while (work < 4096 && has_more()) {
    const std::size_t work_max = (work += 48) + kWorkForTerm;  // most terms are not in the cache
    next_possible.clear();
    if (pattern.kind != Pattern::Kind::kFuzzy) at.prefetch();
    const bool matches = pattern.matches((*at)->text(), work, work_max, &next_possible);
    has_doubts_ = has_doubts_ || work > work_max;
    if (matches || work > work_max) found.push_back({*at, nullptr});
    ++at;
    if (next_possible.empty()) continue;
    at = terms.seek(at, next_possible);
    work += 48;
  }
  charge_steps(steps, 8 + work / 16);
  if (!has_more()) return false;
  resume_at_ = (*at)->text();
  return true;
}

}  // namespace redraft::search
