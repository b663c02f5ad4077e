#include "server/store/change_history.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "server/store/codec.h"

namespace redraft::store {

static_assert(std::endian::native == std::endian::little, "snapshots hold the words as they are in memory");

void ChangeHistory::begin_entry(std::uint64_t index) {
  push(std::exchange(newest_index_, index) << 1 | 1);
}

void ChangeHistory::forget(std::uint64_t index) {
  words_.clear();
  oldest_ = 0;
  newest_index_ = index;
}

void ChangeHistory::begin_replicating(std::uint64_t index) {
  if (!std::exchange(is_replicated_, true)) forget(index);
}

// A change counts only once its entry has been read whole, so the result does not depend on the order within an entry.
Change ChangeHistory::answer(std::vector<Question> questions) const {
  if (questions.empty()) return Change::kNo;
  for (Question& question : questions) question.hash = word_of(question.hash);
  std::ranges::sort(questions, {}, &Question::hash);
  const std::uint64_t earliest = std::ranges::min(questions, {}, &Question::index).index;
  Change result = Change::kNo;
  Change in_entry = Change::kNo;
  std::uint64_t index = newest_index_;
  for (std::size_t left = words_.size(); left > 0 && index > earliest && result != Change::kYes; --left) {
    const std::uint64_t word = word_at(left - 1);
    if (word != word_of(word)) {
      result = std::max(result, in_entry);
      index = word >> 1;
      continue;
    }
    auto question = std::ranges::lower_bound(questions, word, {}, &Question::hash);
    for (; question != questions.end() && question->hash == word; ++question) {
      if (index > question->index) in_entry = std::max(in_entry, question->result);
    }
  }
  return index > earliest ? std::max(result, Change::kUnknown) : result;
}

std::string ChangeHistory::encode() const {
  std::string bytes = store::encode(newest_index_);
  const std::string_view all(reinterpret_cast<const char*>(words_.data()), words_.size() * sizeof(std::uint64_t));
  bytes.reserve(bytes.size() + all.size());
  bytes += all.substr(oldest_ * sizeof(std::uint64_t));
  bytes += all.substr(0, oldest_ * sizeof(std::uint64_t));
  return bytes;
}

bool ChangeHistory::decode(std::string_view bytes) {
  std::uint64_t index = 0;
  if (!take_number(bytes, index)) return false;
  if (bytes.size() % sizeof(std::uint64_t) != 0 || bytes.size() / sizeof(std::uint64_t) > kWordsMax) return false;
  forget(index);
  is_replicated_ = true;
  words_.resize(bytes.size() / sizeof(std::uint64_t));
  if (!bytes.empty()) std::memcpy(words_.data(), bytes.data(), bytes.size());
  return true;
}

std::string ChangeHistory::summary() const {
  const auto oldest_index = [this]() -> std::uint64_t {
    for (std::size_t position = 0; position < words_.size(); ++position) {
      if (word_at(position) != word_of(word_at(position))) return word_at(position) >> 1;
    }
    return 0;
  };
  return store::encode(newest_index_, words_.size(), oldest_index());
}

}  // namespace redraft::store
