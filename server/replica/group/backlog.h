#pragma once

#include <cstddef>
#include <deque>
#include <utility>

#include "raft/types.h"

namespace redraft::replica {

// Committed entries that are not applied yet, oldest first.
class Backlog {
 public:
  void add(raft::Entry entry) {
    bytes_ += entry.payload.size();
    entries_.push_back(std::move(entry));
  }
  [[nodiscard]] const raft::Entry& front() const { return entries_.front(); }
  [[nodiscard]] raft::Entry take() {
    raft::Entry entry = std::move(entries_.front());
    entries_.pop_front();
    bytes_ -= entry.payload.size();
    return entry;
  }
  // Drops the entries up to `index`, because an installed snapshot covers them.
  void drop_up_to(raft::LogIndex index) {
    while (!entries_.empty() && entries_.front().index <= index) static_cast<void>(take());
  }
  [[nodiscard]] bool empty() const { return entries_.empty(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  std::deque<raft::Entry> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace redraft::replica
