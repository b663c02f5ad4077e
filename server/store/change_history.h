#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace redraft::store {

// Whether a watched key has changed. The result for several keys is the greatest of theirs.
enum class Change : std::uint8_t { kNo, kUnknown, kYes };

// The 63-bit hashes of the most recently changed keys, in log order. EXEC consults it for the keys that WatchTable
// cannot tell from others (docs/internals/decisions/0034-exact-watch.md). It is replicated state from feature level 5
// on. Below that level a node records only the entries that it has applied itself.
class ChangeHistory {
 public:
  // The capacity. Each change takes one word, and so does each entry that has changes.
  static constexpr std::size_t kWordsMax = std::size_t{1} << 19;

  void record(std::uint64_t hash, std::uint64_t index) {
    if (index != newest_index_) begin_entry(index);
    push(word_of(hash));
  }
  // Returns what is recorded when another database replaces this one.
  [[nodiscard]] static std::uint64_t replacement_hash(std::uint32_t db) { return std::uint64_t{db} << 1; }
  // Forgets all changes up to and including those of the entry `index`.
  void forget(std::uint64_t index);
  // Makes the history the same on all nodes, unless it is already. `index` is that of the last applied entry.
  void begin_replicating(std::uint64_t index);
  [[nodiscard]] bool is_replicated() const { return is_replicated_; }

  // Asks whether an entry after `index` has changed the key with this hash. `result` is what that would mean.
  struct Question {
    std::uint64_t hash = 0;
    std::uint64_t index = 0;
    Change result = Change::kYes;
  };
  // Returns the greatest result of the changes that it finds, and at least kUnknown if the history does not reach back
  // far enough. It reads the history once, whatever the number of questions.
  [[nodiscard]] Change answer(std::vector<Question> questions) const;

  // Snapshots hold a replicated history as a setting of the store.
  static constexpr std::string_view kSetting = "~changes";
  [[nodiscard]] std::string encode() const;
  // Returns false if the bytes are malformed.
  [[nodiscard]] bool decode(std::string_view bytes);
  // Returns what the audit compares. The order of the changes within an entry decides nothing.
  [[nodiscard]] std::string summary() const;

 private:
  // A word is a hash with its lowest bit cleared. With that bit set, its other bits are the log index of the changes
  // before it.
  [[nodiscard]] static std::uint64_t word_of(std::uint64_t hash) { return hash & ~std::uint64_t{1}; }
  void begin_entry(std::uint64_t index);
  void push(std::uint64_t word) {
    if (words_.size() < kWordsMax) return words_.push_back(word);
    words_[oldest_] = word;
    oldest_ = (oldest_ + 1) % kWordsMax;
  }
  [[nodiscard]] std::uint64_t word_at(std::size_t position) const { return words_[(oldest_ + position) % kWordsMax]; }

  std::vector<std::uint64_t> words_;  // a ring buffer, once it is full
  std::size_t oldest_ = 0;
  std::uint64_t newest_index_ = 0;  // of the changes after the last index word
  bool is_replicated_ = false;
};

}  // namespace redraft::store
