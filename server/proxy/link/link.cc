#include "server/proxy/link/link.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kKeepUpEvery_ms = 2000;
constexpr std::uint64_t kUnneededMax_ms = 60'000;
constexpr std::uint64_t kFailureCounts_ms = 5000;  // longer than an attempt, and the wait before it
constexpr std::size_t kIdleHandshakesMax = 64;
constexpr std::uint64_t kEndRepeatsWithin_ms = 10'000;
constexpr std::uint64_t kTimeoutMin_ms = 500;
constexpr std::uint64_t kProofCheckEvery_ms = 1000;

}  // namespace

Link::Place Link::join(Waiter& waiter) {
  needed_ms_ = host_.now_ms();
  return waiters_.insert(waiters_.end(), &waiter);
}

bool Link::reaches_node() const {
  const bool may_be_busy = failure_.reason.empty() || (failure_.kind == Failure::Kind::kSilent && !was_silent_);
  return is_ready() || (opening_ && opening_->state() == Opening::State::kProving && may_be_busy);
}

// A link that nobody has needed for a while has an old failure, which says nothing about the node.
bool Link::is_failing() const {
  return !failure_.reason.empty() && host_.now_ms() <= failed_ms_ + kFailureCounts_ms;
}

void Link::keep_up() {
  needed_ms_ = host_.now_ms();
  const bool is_due = !entered_ms_ || failure_.reason.empty() || needed_ms_ >= *entered_ms_ + kKeepUpEvery_ms;
  if (state_ == State::kDown && is_due) connect();
}

void Link::step() {
  if (streams_ != nullptr && streams_->ended()) {
    was_silent_ = streams_->ended() == multiplex::End::kLinkSilent;
    count_timeout();
    enter(State::kDown);
    // A direct link gets a second chance, because most links end with their node or by a passing fault.
    const bool repeats = ended_ms_ && host_.now_ms() <= *ended_ms_ + kEndRepeatsWithin_ms;
    ended_ms_ = host_.now_ms();
    if (repeats || !route_.empty()) set_route(route_after(route_), "the link keeps breaking");
    if (was_silent_) {
      failure_ = {"it has been silent for too long"};
      failed_ms_ = host_.now_ms();
      connect();
    }
  }
  if (state_ == State::kDown && !waiters_.empty()) connect();
  if (opening_) continue_opening();
  if (streams_ != nullptr) streams_->deliver();
  while (admits_idle_waiter()) waiters_.front()->proceed();
}

bool Link::admits_idle_waiter() const {
  return !waiters_.empty() && is_ready() && idle_handshakes_ < kIdleHandshakesMax;
}

// A follower gets a mark only after all the reads that it follows have arrived at the proxy.
void Link::flush() {
  if (streams_ == nullptr) return;
  streams_->flush();
  if (streams_->take_marked() && confirm_) {
    confirm_(planted::is(planted::Bug::kMarkConfirmedBeforeRead) ? mark_ + 1 : mark_);
    ++mark_;
  }
  streams_->set_mark(confirm_ ? mark_ : 0);
}

bool Link::has_work() const {
  if (streams_ != nullptr && streams_->has_work()) return true;
  return admits_idle_waiter() || (state() == State::kDown && !waiters_.empty());
}

bool Link::advance(std::uint64_t election_timeout_ms, bool may_pause, std::size_t extra_credit_max) {
  const std::uint64_t now_ms = host_.now_ms();
  if (streams_ != nullptr && !address_.empty()) streams_->check_silence(now_ms, election_timeout_ms);
  if (streams_ != nullptr && proof_ && now_ms >= proof_checked_ms_ + kProofCheckEvery_ms) {
    proof_checked_ms_ = now_ms;
    if (!proof_->is_still_signed()) streams_->end(multiplex::End::kLinkBroken);
  }
  if (streams_ != nullptr) streams_->note_need(!may_pause);
  if (streams_ != nullptr) streams_->limit_credit(extra_credit_max);
  const bool has_streams = streams_ != nullptr && streams_->stream_count() > 0;
  if (has_streams || !waiters_.empty() || idle_handshakes_ > 0) needed_ms_ = now_ms;
  return now_ms <= needed_ms_ + kUnneededMax_ms;
}

// Clients with requests go first.
void Link::enter(State state) {
  state_ = state;
  entered_ms_ = host_.now_ms();
  opening_.reset();
  if (state != State::kOpen) streams_.reset();
  if (!is_ready()) return;
  failure_ = {};
  was_silent_ = false;
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    Waiter& waiter = **next++;
    if (!waiter.is_idle()) waiter.proceed();
  }
}

void Link::fail(Failure failure) {
  const bool is_refused = failure.kind == Failure::Kind::kRefused;
  if (!is_refused) count_timeout();
  enter(State::kDown);
  if (route_.empty() || is_refused || failure_.reason.empty()) failure_ = std::move(failure);
  if (!is_refused) set_route(route_after(route_), failure_.reason);
  failed_ms_ = host_.now_ms();
  while (!waiters_.empty()) waiters_.front()->proceed();
}

void Link::count_timeout() {
  if (entered_ms_ && host_.now_ms() >= *entered_ms_ + kTimeoutMin_ms) ++timeouts_;
}

void Link::connect() {
  enter(State::kOpening);
  if (std::ranges::find(routes_, route_) == routes_.end()) set_route(routes_.front(), "it does not answer");
  opening_.emplace(host_, credentials_, route_, address_,
                   address_.empty() ? std::nullopt : credentials_.proof_for(shard_), protocol::OpenLink{name_});
}

const std::string& Link::route_after(const std::string& route) const {
  const auto found = std::ranges::find(routes_, route);
  return found == routes_.end() || found + 1 == routes_.end() ? routes_.front() : *(found + 1);
}

void Link::set_route(std::string route, std::string reason) {
  if (route_.empty()) detour_reason_ = std::move(reason);
  route_ = std::move(route);
}

// The link keeps its name, so the node ends the earlier one before the clients return.
void Link::reroute(std::string route, std::string reason) {
  set_route(std::move(route), std::move(reason));
  if (streams_ != nullptr) streams_->end(multiplex::End::kLinkBroken);
  connect();
}

void Link::continue_opening() {
  switch (opening_->step()) {
    case Opening::State::kConnecting:
    case Opening::State::kProving:
      return;
    case Opening::State::kFailed:
      if (!opening_->failure().mismatch.empty()) credentials_.note_mismatch(*opening_->proof(), address_);
      return fail(opening_->failure());
    case Opening::State::kProven:
      streams_ = std::make_unique<multiplex::Multiplexer>(opening_->take_socket(), opening_->take_input());
      if (!address_.empty()) streams_->socket().start_heartbeats();
      proof_ = opening_->proof();
      return enter(State::kOpen);
  }
}

}  // namespace redraft::proxy
