#include "server/json/edits.h"

#include <algorithm>
#include <utility>

#include "server/json/parse.h"
#include "server/json/pieces.h"

namespace redraft::json {

std::string_view Edits::keep(std::string text) {
  kept_bytes_ += text.size();
  budget_->spend_on_text(text.size());
  return kept_.emplace_front(std::move(text));
}

void Edits::add(const Edit& edit) {
  constexpr std::uint64_t kStepsPerEdit = 24;  // includes the sorting, and bounds the memory of the edits
  budget_->spend(kStepsPerEdit);
  edits_.push_back(edit);
  ++collected_;
}

void Edits::replace(const Value& value, std::string_view text) {
  add({value.begin(), value.end(budget_), text});
}

void Edits::insert_before(const Value& element, std::string_view text) {
  add({element.begin(), element.begin(), text});
}

void Edits::append(const Value& value, std::string_view text) {
  const Position closing = before(value.end(budget_));
  add({closing, closing, text});
}

void Edits::remove(const Value& first, const Value& last) {
  add({first.begin_with_name(), last.end(budget_), {}, true});
}

Position Edits::after(Position position) const {
  const Pages* const pages = root_.pages();
  if (pages == nullptr || position.at != &(*pages)[position.page].text().back())
    return {position.page, position.at + 1};
  return {position.page + 1, (*pages)[position.page + 1].text().data()};
}

Position Edits::before(Position position) const {
  const Pages* const pages = root_.pages();
  if (pages == nullptr || position.at != (*pages)[position.page].text().data()) return {position.page, position.at - 1};
  return {position.page - 1, &(*pages)[position.page - 1].text().back()};
}

// Joins the removals of neighbours. Each run then takes the comma after it, or at the container's end the one before.
void Edits::take_commas() {
  std::size_t kept = 0;
  for (std::size_t i = 0; i < edits_.size(); ++i) {
    Edit edit = edits_[i];
    while (edit.removes_children) {
      if (*edit.end.at != ',') {
        if (*before(edit.begin).at == ',') edit.begin = before(edit.begin);
        break;
      }
      edit.end = after(edit.end);
      if (i + 1 == edits_.size() || !edits_[i + 1].removes_children || edits_[i + 1].begin != edit.end) break;
      edit.end = edits_[++i].end;
    }
    edits_[kept++] = edit;
  }
  edits_.resize(kept);
}

Status Edits::finish() {
  if (budget_->exhausted()) return too_many_steps();
  if (memory() > memory_max_) return too_much_memory();
  if (failed()) return Error{ErrorCode::kUnsupported, std::string(kTooLarge)};
  // The number of comparisons depends on the library, so they must not count towards the budget.
  Budget pace(Budget::kUnlimited, [this] { budget_->yield(); });
  const auto precedes = [&](const Edit& a, const Edit& b) { return pace.spend(1), a.begin < b.begin; };
  if (!std::ranges::is_sorted(edits_, precedes)) std::ranges::stable_sort(edits_, precedes);
  for (const Edit& edit : edits_) {
    if (count_ == 0 || (edit.begin >= edits_[count_ - 1].end && edit.begin != edits_[count_ - 1].begin)) {
      edits_[count_++] = edit;
    }
  }
  edits_.resize(count_);
  take_commas();
  for (const Edit& edit : edits_) {
    pace.spend(1);
    added_bytes_ += edit.text.size();
    removed_bytes_ += distance(root_.pages(), edit.begin, edit.end);
  }
  const bool is_whole = root_.depth() == 0 && root_.pages() != nullptr;
  const std::size_t size = is_whole ? root_.pages()->text_size() : root_.text_size(budget_);
  result_size_ = size + added_bytes_ - removed_bytes_;
  if (result_size_ > kTextMax) return Error{ErrorCode::kUnsupported, std::string(kTooLarge)};
  return Done{};
}

Status Edits::check_result_fits() const {
  return result_size_ <= memory_left() ? Status(Done{}) : too_much_memory();
}

std::string Edits::result() const {
  const Position end = root_.end(budget_);
  Position from = root_.begin();
  std::string text;
  reserve_more(text, result_size_, budget_);
  for (const Edit& edit : edits_) {
    append_between(root_.pages(), from, edit.begin, text, budget_);
    append_long(text, edit.text, budget_);
    budget_->spend_on_text(edit.text.size());
    from = edit.end;
  }
  append_between(root_.pages(), from, end, text, budget_);
  return text;
}

std::vector<Pages::Replacement> Edits::replacements() const {
  const Pages& pages = *root_.pages();
  std::vector<Pages::Replacement> result;
  std::string text;
  for (auto edit = edits_.begin(); edit != edits_.end();) {
    const std::uint32_t first = edit->begin.page;
    Position from{first, pages[first].text().data()};
    text.clear();
    for (;;) {
      for (; edit != edits_.end() && edit->begin.page == from.page; ++edit) {
        append_long(text, {from.at, edit->begin.at}, budget_);
        append_long(text, edit->text, budget_);
        budget_->spend_on_text(edit->text.size());
        from = edit->end;
      }
      // An edit never ends after the last comma of its page, so the new text ends with that comma too.
      const std::string_view last = pages[from.page].text();
      append_long(text, {from.at, last.data() + last.size()}, budget_);
      // A page that has become short takes in the next one.
      const std::uint32_t next = from.page + 1;
      if (text.size() >= Page::kSizeMax / 4 || next == pages.count() || pages[next].text().size() > Page::kSizeMax)
        break;
      from = {next, pages[next].text().data()};
    }
    // A page that has overflowed is cut in the middle, so that both halves can grow.
    const std::size_t first_size_max = text.size() <= Page::kSizeMax * 5 / 4 ? Page::kSizeMax / 2 : Page::kSizeMax;
    result.push_back(
        {first, from.page + 1 - first, Pages::cut(text, pages[first].depth_at_begin(), first_size_max, *budget_)});
  }
  return result;
}

}  // namespace redraft::json
