#include "server/search/aggregate/sorter.h"

#include <algorithm>
#include <bit>

namespace redraft::search::aggregate {
namespace {

constexpr std::size_t kRunRecordsMax = 1024;
constexpr std::size_t kRunKeyBytesMax = std::size_t{256} << 10;

constexpr auto kRunComesLater = [](const auto& left, const auto& right) { return left.back().key > right.back().key; };

}  // namespace

void Sorter::add_borrowed(Record record) {
  open_.push_back(record);
  open_key_bytes_ += record.key.size();
  ++size_;
  budget_->hold(sizeof(Record));
  if (open_.size() == kRunRecordsMax || open_key_bytes_ >= kRunKeyBytesMax) close_run();
}

void Sorter::close_run() {
  budget_->charge(3 * open_.size(), open_key_bytes_);
  std::ranges::sort(open_, std::ranges::greater(), &Record::key);
  runs_.push_back(std::exchange(open_, {}));
  open_key_bytes_ = 0;
  std::ranges::push_heap(runs_, kRunComesLater);
}

std::optional<Sorter::Record> Sorter::next() {
  if (!open_.empty()) close_run();
  if (runs_.empty()) return std::nullopt;
  std::ranges::pop_heap(runs_, kRunComesLater);
  const Record record = runs_.back().back();
  runs_.back().pop_back();
  if (runs_.back().empty()) {
    runs_.pop_back();
  } else {
    std::ranges::push_heap(runs_, kRunComesLater);
  }
  budget_->charge(1 + std::bit_width(runs_.size()) / 2, record.key.size());
  return record;
}

void Sorter::clear() {
  open_.clear();
  open_key_bytes_ = 0;
  runs_.clear();
  arena_.clear();
  budget_->release(std::exchange(size_, 0) * sizeof(Record));
}

}  // namespace redraft::search::aggregate
