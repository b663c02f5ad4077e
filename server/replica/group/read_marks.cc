#include "server/replica/group/read_marks.h"

#include <utility>

namespace redraft::replica {

void ReadMarks::add(std::uint64_t mark, Reader reader) {
  Mark& known = find_or_insert(mark);
  if (known.index) {
    if (confirmed_.size() < kSizeMax) confirmed_.push_back({reader, *known.index});
    return;
  }
  known.waiting.push_back(reader);
  ++waiting_;
}

void ReadMarks::confirm(std::uint64_t mark, raft::LogIndex index) {
  Mark& known = find_or_insert(mark);
  known.index = index;
  waiting_ -= known.waiting.size();
  for (const Reader& reader : std::exchange(known.waiting, {})) add(mark, reader);
}

std::optional<ReadMarks::Reader> ReadMarks::take_passed(raft::LogIndex applied) {
  if (confirmed_.empty() || applied < confirmed_.front().index) return std::nullopt;
  const Reader reader = confirmed_.front().reader;
  confirmed_.pop_front();
  return reader;
}

ReadMarks::Mark& ReadMarks::find_or_insert(std::uint64_t mark) {
  for (; marks_.size() + waiting_ >= kSizeMax; order_.pop_front()) {
    waiting_ -= marks_.extract(order_.front()).mapped().waiting.size();
  }
  const auto [known, is_new] = marks_.try_emplace(mark);
  if (is_new) order_.push_back(mark);
  return known->second;
}

}  // namespace redraft::replica
