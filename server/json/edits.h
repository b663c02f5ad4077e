#pragma once

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/json/pages.h"
#include "server/json/value.h"

namespace redraft::json {

// The changes that one command makes to one document. They are collected while the document is unchanged, so a command
// that fails changes nothing. An edit inside a value that is replaced or removed is dropped, and so is a repeated one.
// All texts must be canonical and outlive this object, and the caller checks the depth.
class Edits {
 public:
  // Edits `root` and the values in it. It need not be the root of its document. The budget must outlive this object.
  // `memory_max` limits the edits and the texts that they keep.
  Edits(const Value& root, Budget& budget, std::uint64_t memory_max = kNoMemoryMax)
      : root_(root), budget_(&budget), memory_max_(memory_max) {}

  // Keeps a text alive as long as this object.
  [[nodiscard]] std::string_view keep(std::string text);

  void replace(const Value& value, std::string_view text);
  // Inserts elements, each of which is followed by a comma in `text`.
  void insert_before(const Value& element, std::string_view text);
  // Inserts text before the closing bracket or quote.
  void append(const Value& value, std::string_view text);
  // Removes the children from `first` to `last` of one container.
  void remove(const Value& first, const Value& last);

  // Returns true if `finish` will fail, so that the caller can stop early.
  [[nodiscard]] bool failed() const { return budget_->exhausted() || kept_bytes_ > kTextMax || memory() > memory_max_; }
  // Returns the nominal bytes that this object holds, and how many more it may hold.
  [[nodiscard]] std::uint64_t memory() const { return kept_bytes_ + collected_ * kNominalEditBytes; }
  [[nodiscard]] std::uint64_t memory_left() const { return memory() < memory_max_ ? memory_max_ - memory() : 0; }
  // Ends the collection. Fails if the budget or the memory is exhausted, or the result would be too large.
  [[nodiscard]] Status finish();

  // ---- After `finish`
  [[nodiscard]] std::size_t count() const { return count_; }  // of the edits that were not dropped
  [[nodiscard]] std::size_t added_bytes() const { return added_bytes_; }
  [[nodiscard]] std::size_t removed_bytes() const { return removed_bytes_; }
  [[nodiscard]] std::size_t result_size() const { return result_size_; }
  // Fails if the text that `result` returns would not fit in the memory that is left.
  [[nodiscard]] Status check_result_fits() const;
  // Returns the edited text of `root`.
  [[nodiscard]] std::string result() const;
  // Returns the new pages for those that change. Requires that `root` is the root of a document in pages.
  [[nodiscard]] std::vector<Pages::Replacement> replacements() const;

  [[nodiscard]] Budget& budget() const { return *budget_; }

 private:
  struct Edit {
    Position begin;
    Position end;
    std::string_view text;
    bool removes_children = false;  // `finish` adds one of the commas around them
  };

  static constexpr std::uint64_t kNominalEditBytes = 128;  // includes the sorting and the caller's reply

  void add(const Edit& edit);
  void take_commas();
  [[nodiscard]] Position after(Position position) const;
  [[nodiscard]] Position before(Position position) const;

  Value root_;
  Budget* budget_;
  std::uint64_t memory_max_;
  std::vector<Edit> edits_;
  std::forward_list<std::string> kept_;
  std::size_t kept_bytes_ = 0;
  std::size_t collected_ = 0;  // includes the edits that `finish` drops
  std::size_t count_ = 0;
  std::size_t added_bytes_ = 0;
  std::size_t removed_bytes_ = 0;
  std::size_t result_size_ = 0;
};

}  // namespace redraft::json
