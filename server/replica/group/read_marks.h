#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "raft/types.h"
#include "server/replica/session_id.h"

namespace redraft::replica {

// Matches the marks that follow proxied reads with the marks that a follower has confirmed, whichever arrives first
// (docs/internals/decisions/0040-read-marks.md). Old marks are forgotten, and their reads wait for the ReadIndex round.
class ReadMarks {
 public:
  // The most marks and waiting readers that are kept.
  static constexpr std::size_t kSizeMax = 16384;

  // Identifies the requests that a client connection had received when a mark arrived.
  struct Reader {
    SessionId session = kNoSession;
    std::uint64_t last_request = 0;  // the number of its newest pending request
    std::uint64_t input_bytes = 0;   // since the connection began; they include the requests that are still held
  };

  // Call it when the mark arrives after the reader's requests.
  void add(std::uint64_t mark, Reader reader);
  // The reads before the mark may run once `index` is applied.
  void confirm(std::uint64_t mark, raft::LogIndex index);
  // Removes and returns the next reader whose reads may run at the index `applied`.
  [[nodiscard]] std::optional<Reader> take_passed(raft::LogIndex applied);

 private:
  struct Mark {
    std::optional<raft::LogIndex> index;  // set once the mark is confirmed
    std::vector<Reader> waiting;
  };
  struct Confirmed {
    Reader reader;
    raft::LogIndex index;
  };

  [[nodiscard]] Mark& find_or_insert(std::uint64_t mark);

  std::map<std::uint64_t, Mark> marks_;
  std::deque<std::uint64_t> order_;  // the keys of `marks_`, oldest first
  std::size_t waiting_ = 0;          // the readers in `marks_`
  std::deque<Confirmed> confirmed_;
};

}  // namespace redraft::replica
