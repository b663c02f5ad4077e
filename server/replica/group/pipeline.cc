#include "server/replica/group/pipeline.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "server/replica/state/session_marks.h"

namespace redraft::replica {

std::uint64_t Pipeline::add(SessionId writer, const CommandHeader& header, std::span<const std::string_view> arguments,
                            std::size_t size, std::uint64_t due_us) {
  // The budget of a measured read bounds its time, even if it is a script.
  constexpr std::uint64_t kMeasuredRead_ns = 20'000;
  std::uint64_t expected_ns = costs_.expected_ns(header.id);
  if (expected_ns > kMeasuredRead_ns) {
    CommandHeader marked = header;
    if (take_mark(marked).is_measured) expected_ns = kMeasuredRead_ns;
  }
  if (!has_room(size, expected_ns)) {
    full_bytes_ += open_.payload.size();
    full_.push_back(cut());
  }
  open_.due_us = empty() ? due_us : std::min(open_.due_us, due_us);
  open_.payload.add(header, arguments, size);
  open_.expected_ns += expected_ns;
  ensure(open_.payload.size() <= kPayloadMax, "an open batch fits into an entry");
  open_.writers.push_back(writer);
  return open_number();
}

std::uint64_t Pipeline::want_entry(SessionId reader) {
  wanted_ = true;
  end_deferral();
  if (reader != kNoSession) open_.readers.push_back(reader);
  return open_number();
}

bool Pipeline::should_close(std::uint64_t now_us) const {
  return !empty() && (any_full() || !has_room(1, 1) || now_us >= close_at_us());
}

std::uint64_t Pipeline::close_at_us() const {
  if (uncommitted_ > 0) return std::max(open_.due_us, last_close_us_ + close_interval_us_);
  if (wanted_ || open_.payload.count() >= expected_commands_) return std::max(open_.due_us, committed_us_);
  return std::max(open_.due_us, committed_us_ + std::min(usual_commit_us() / 2, close_interval_us_));
}

Pipeline::Gathering Pipeline::cut() {
  Gathering taken{open_.payload.cut(), std::exchange(open_.writers, {}), std::exchange(open_.readers, {}),
                  std::exchange(open_.expected_ns, 0), std::exchange(open_.due_us, 0)};
  wanted_ = false;
  if (!spare_.empty()) {
    open_.writers = std::move(spare_.back());
    spare_.pop_back();
  }
  return taken;
}

Batch Pipeline::close(const PayloadHeader& header, std::uint64_t now_us) {
  Gathering taken;
  if (full_.empty()) {
    taken = cut();
  } else {
    taken = std::move(full_.front());
    full_.pop_front();
    full_bytes_ -= taken.payload.size();
  }
  Batch batch;
  batch.number = next_number_++;
  batch.proposed_us = now_us;
  batch.payload = taken.payload.finish(header);
  batch.writers = std::move(taken.writers);
  batch.readers = std::move(taken.readers);
  last_close_us_ = now_us;
  return batch;
}

void Pipeline::recycle(Batch batch) {
  batch.writers.clear();
  if (spare_.size() < kSpareMax) spare_.push_back(std::move(batch.writers));
}

void Pipeline::proposed(Batch batch) {
  ensure(in_flight_.empty() || in_flight_.back().index < batch.index, "batches are proposed in the order of the log");
  in_flight_bytes_ += batch.payload.size();
  if (batch.index > commit_index_) ++uncommitted_;
  in_flight_.push_back(std::move(batch));
}

Batch Pipeline::take_oldest() {
  Batch batch = std::move(in_flight_.front());
  in_flight_.pop_front();
  in_flight_bytes_ -= batch.payload.size();
  if (batch.index > commit_index_) --uncommitted_;
  return batch;
}

Batch Pipeline::take_newest() {
  Batch batch = std::move(in_flight_.back());
  in_flight_.pop_back();
  in_flight_bytes_ -= batch.payload.size();
  if (batch.index > commit_index_) --uncommitted_;
  return batch;
}

void Pipeline::committed(raft::LogIndex commit_index, std::uint64_t now_us) {
  if (commit_index <= commit_index_) return;
  expected_commands_ = open_.payload.count();
  for (; uncommitted_ > 0; --uncommitted_) {
    const Batch& oldest = in_flight_[in_flight_.size() - uncommitted_];
    if (oldest.index > commit_index) break;
    expected_commands_ += oldest.writers.size();
    commits_us_ += now_us - oldest.proposed_us - usual_commit_us();
  }
  commit_index_ = commit_index;
  committed_us_ = now_us;
}

}  // namespace redraft::replica
