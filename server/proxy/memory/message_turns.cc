#include "server/proxy/memory/message_turns.h"

#include <algorithm>

namespace redraft::proxy {
namespace {

// Most messages do not announce their size, so each reserves at least this much.
constexpr std::size_t kReservedMin = std::size_t{256} << 10;
// A client that already holds this much was interrupted, as by a change of leader, and goes before the waiting ones.
constexpr std::size_t kInterruptedMin = std::size_t{1} << 20;

}  // namespace

bool MessageTurns::Share::is_turn() const {
  if (state_ != State::kAdmitted) return false;
  if (reserved_ <= granted_ || turns_.reserved_ + turns_.complete_ <= turns_.budget_) return true;
  return turns_.admitted_.front() == this && turns_.first_may_grow();
}

// A smaller size shows that the next message has begun, which waits for a turn of its own.
void MessageTurns::Share::set_incomplete(std::size_t received, std::size_t expected) {
  const bool has_ended = expected == 0 || received < received_;
  if (state_ == State::kAdmitted) turns_.reserved_ -= reserved_;
  if (state_ != State::kOut && has_ended) {
    (state_ == State::kAdmitted ? turns_.admitted_ : turns_.waiting_).erase(place_);
    state_ = State::kOut;
  }
  received_ = received;
  reserved_ = std::max(expected, kReservedMin);
  if (state_ == State::kAdmitted) turns_.reserved_ += reserved_;
  if (state_ == State::kOut && expected != 0) {
    state_ = State::kWaiting;
    is_paused_ = false;
    std::list<Share*>& waiting = turns_.waiting_;
    place_ = waiting.insert(goes_first_ || received >= kInterruptedMin ? waiting.begin() : waiting.end(), this);
    turns_.admit();
  }
  if (is_turn()) granted_ = reserved_;
  is_paused_ = !may_grow();
  turns_.any_paused_ = turns_.any_paused_ || is_paused_;
}

void MessageTurns::admit() {
  while (!waiting_.empty()) {
    Share& next = *waiting_.front();
    const bool fits = reserved_ + complete_ + next.reserved_ <= budget_;
    if (!fits && !(admitted_.empty() && first_may_grow())) return;
    admitted_.splice(admitted_.end(), waiting_, waiting_.begin());
    next.state_ = Share::State::kAdmitted;
    next.granted_ = next.reserved_;
    reserved_ += next.reserved_;
    any_paused_ = any_paused_ || next.is_paused_;
  }
}

void MessageTurns::advance() {
  if (!is_clogged()) clogged_ticks_ = 0;
  admit();
  if (!std::exchange(any_paused_, false)) return;
  for (Share* const share : admitted_) {
    if (share->is_paused_ && share->is_turn()) {
      share->is_paused_ = false;
      share->wake_();
    }
    any_paused_ = any_paused_ || share->is_paused_;
  }
}

}  // namespace redraft::proxy
