#include "server/replica/shards/commit/write_pauses.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kWritePauseMax_us = 2'000'000;  // in case the reader's node or another shard has failed
constexpr std::uint64_t kRestAfterPauseMax_us = 200'000;
// The readers that have waited for the same rest share one pause, even if a write waits again at once.
constexpr std::uint64_t kPauseJoining_us = 500;

}  // namespace

bool WritePauses::try_begin(std::string_view reader, Scope scope) {
  if (has(reader)) return true;
  const std::uint64_t now_us = channel_.now_us();
  if (now_us < rest_until_us_) return false;
  if (pauses_.empty()) began_us_ = now_us;
  is_contended_ = is_contended_ || participant_.has_queue();
  if (is_contended_ && now_us > began_us_ + kPauseJoining_us) return false;
  const std::uint64_t batch = scope == Scope::kAllWrites ? group_.want_entry(kNoSession) : 0;
  pauses_.emplace(reader, Pause{scope, now_us + kWritePauseMax_us, batch});
  follow_pauses();
  participant_.lock_was_met();
  return true;
}

bool WritePauses::is_settled(std::string_view reader) const {
  const auto pause = pauses_.find(reader);
  return pause != pauses_.end() && pause->second.batch <= group_.resolved_batch() && participant_.proposed().empty();
}

void WritePauses::extend(std::string_view reader) {
  const auto pause = pauses_.find(reader);
  if (pause != pauses_.end()) pause->second.until_us = channel_.now_us() + kWritePauseMax_us;
}

void WritePauses::end(std::string_view reader) {
  const auto pause = pauses_.find(reader);
  if (pause == pauses_.end()) return;
  pauses_.erase(pause);
  follow_pauses();
}

void WritePauses::follow_pauses() {
  if (channel_.serving_term() == 0) return;  // `reset` follows, and only a leader may serve the queue of locks
  const bool holds_all =
      std::ranges::contains(pauses_, Scope::kAllWrites, [](const auto& one) { return one.second.scope; });
  if (std::exchange(holds_all_writes_, holds_all) && !holds_all) ++releases_;
  if (pauses_.empty() && (std::exchange(is_contended_, false) || participant_.has_queue())) {
    const std::uint64_t now_us = channel_.now_us();
    rest_until_us_ = now_us + std::min(now_us - began_us_, kRestAfterPauseMax_us);
  }
  participant_.pause_for_reads(!pauses_.empty());
}

void WritePauses::turn() {
  const std::uint64_t now_us = channel_.now_us();
  if (now_us >= rest_until_us_) rest_until_us_ = 0;
  ensure(pauses_.empty() || rest_until_us_ == 0, "no pause runs while the writes have their turn");
  if (std::erase_if(pauses_, [now_us](const auto& one) { return now_us >= one.second.until_us; }) != 0) follow_pauses();
}

void WritePauses::reset() {
  pauses_.clear();
  rest_until_us_ = 0;
  is_contended_ = holds_all_writes_ = false;
}

}  // namespace redraft::replica
