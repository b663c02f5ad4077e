#include "server/replica/group/index_scan.h"

#include <utility>

namespace redraft::replica {
namespace {

// A follower cannot request an entry, but the leader soon logs one by itself when a key expires. If none comes within
// this time, the follower's wall clock is ahead, and the applied clock decides.
constexpr std::uint64_t kExpiryWait_us = 250'000;

std::uint64_t search_clock_ms(Group& group, const Time& now) {
  if (group.leading()) return group.clock_ms();
  return static_cast<std::uint64_t>(group.state().store()->from_wall_ms(static_cast<std::int64_t>(now.wall_ms)));
}

}  // namespace

IndexScan::IndexScan(Group& group, search::Indexes& indexes, const Time& now, commands::PreparedSearch search,
                     bool sole)
    : group_(group),
      indexes_(indexes),
      now_(now),
      search_(std::move(search)),
      sole_(sole),
      clock_ms_(search_clock_ms(group, now)) {}

bool IndexScan::awaits_clock() const {
  if (group_.leading() && awaited_batch_ > group_.resolved_batch()) return true;
  return now_.monotonic_us < waits_until_us_ && group_.state().store()->clock_ms() == applied_ms_;
}

void IndexScan::await_clock() {
  applied_ms_ = group_.state().store()->clock_ms();
  if (waits_until_us_ == 0) waits_until_us_ = now_.monotonic_us + kExpiryWait_us;
  if (group_.leading()) awaited_batch_ = group_.want_entry(kNoSession);
}

void IndexScan::restart() {
  scan_.reset();
  is_encoding_ = false;
  caught_up_at_.reset();
}

bool IndexScan::can_advance() const {
  if (is_encoding_) return true;
  if (is_open_ && caught_up_at_ == group_.state().applied()) return false;
  const Result<search::Indexes::View> view = indexes_.find(search_.index);
  return !view || view->definition_id != search_.definition_id || (view->complete && !awaits_clock());
}

Result<search::Progress> IndexScan::advance(std::size_t steps) {
  if (is_encoding_) return scan_->encode(steps);
  const Result<search::Indexes::View> view = indexes_.find(search_.index);
  if (!view || view->definition_id != search_.definition_id) {
    return Error{kOutdated, "TRYAGAIN The index was changed during the search"};
  }
  if (!view->complete || awaits_clock()) return search::Progress::kMore;
  if (std::exchange(index_id_, view->index_id) != view->index_id || scan_ == nullptr) {
    scan_ = sole_ ? search_.request->begin_sole_scan() : search_.request->begin_scan();
  }
  store::Store& store = *group_.state().store();
  const bool has_waited = waits_until_us_ != 0 && now_.monotonic_us >= waits_until_us_;
  store.begin_read(has_waited && !store.follows() ? 0 : clock_ms_);
  Result<search::Progress> progress = search::Progress::kMore;
  try {
    progress = scan_->advance(*view->index, store, steps);
  } catch (...) {
    static_cast<void>(store.end_read());
    throw;
  }
  // An expiry must be committed before a client sees it (architecture, "The life of a GET").
  if (store.end_read()) {
    restart();
    await_clock();
    return search::Progress::kMore;
  }
  if (!progress || *progress == search::Progress::kMore) return progress;
  if (is_open_) {
    caught_up_at_ = group_.state().applied();
    return search::Progress::kMore;
  }
  is_encoding_ = true;
  if (!sole_) served_slots_ = store.shards().slots.served();
  return scan_->encode(steps);
}

std::string IndexScan::take_result() {
  is_encoding_ = false;
  return std::exchange(scan_, nullptr)->take_result();
}

}  // namespace redraft::replica
