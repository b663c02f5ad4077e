#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "raft/output.h"
#include "raft/types.h"

namespace redraft::replica {

// Committed entries that are not applied yet, oldest first. After a restart with a long log, the oldest of them are
// only on disk, and they are read a few megabytes ahead of being applied.
class Backlog {
 public:
  // Call it before `add`: the entries from `first` to `last` are committed and on disk.
  void begin_on_disk(raft::LogIndex first, raft::LogIndex last) {
    next_on_disk_ = first;
    last_on_disk_ = last;
  }
  // Returns the next disk read, if one is due. Its result must be passed to `loaded`, even if it is empty.
  [[nodiscard]] std::optional<raft::LogRead> next_read() {
    if (reading_ || !any_on_disk() || loaded_.bytes >= kReadAheadMax) return std::nullopt;
    reading_ = true;
    return raft::LogRead{raft::NodeId{}, next_on_disk_, last_on_disk_, kReadSize};
  }
  void loaded(std::vector<raft::Entry> entries) {
    reading_ = false;
    for (raft::Entry& entry : entries) {
      if (entry.index != next_on_disk_) continue;  // a snapshot has covered it meanwhile
      ++next_on_disk_;
      loaded_.add(std::move(entry));
    }
  }

  void add(raft::Entry entry) { added_.add(std::move(entry)); }
  // Returns true if the oldest entry is in memory, so that `front` and `take` may be called.
  [[nodiscard]] bool ready() const { return !loaded_.entries.empty() || (!any_on_disk() && !added_.entries.empty()); }
  [[nodiscard]] const raft::Entry& front() const {
    return (loaded_.entries.empty() ? added_ : loaded_).entries.front();
  }
  [[nodiscard]] raft::Entry take() { return (loaded_.entries.empty() ? added_ : loaded_).take(); }
  // Drops the entries up to `index`, because an installed snapshot covers them.
  void drop_up_to(raft::LogIndex index) {
    if (next_on_disk_ <= index) next_on_disk_ = index + 1;
    while (ready() && front().index <= index) static_cast<void>(take());
  }
  [[nodiscard]] bool empty() const { return !ready() && !any_on_disk(); }
  // Returns the size of the entries that are in memory.
  [[nodiscard]] std::size_t bytes() const { return loaded_.bytes + added_.bytes; }

 private:
  struct Queue {
    std::deque<raft::Entry> entries;
    std::size_t bytes = 0;

    void add(raft::Entry entry) {
      bytes += entry.payload.size();
      entries.push_back(std::move(entry));
    }
    [[nodiscard]] raft::Entry take() {
      raft::Entry entry = std::move(entries.front());
      entries.pop_front();
      bytes -= entry.payload.size();
      return entry;
    }
  };

  static constexpr std::size_t kReadSize = std::size_t{2} << 20;
  static constexpr std::size_t kReadAheadMax = std::size_t{4} << 20;

  [[nodiscard]] bool any_on_disk() const { return next_on_disk_ <= last_on_disk_; }

  // The order of the entries is: `loaded_`, those on disk, `added_`.
  Queue loaded_;
  raft::LogIndex next_on_disk_{1};
  raft::LogIndex last_on_disk_;
  bool reading_ = false;
  Queue added_;
};

}  // namespace redraft::replica
