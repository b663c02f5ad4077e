#include "server/proxy/leader_connection.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "server/store/session_table.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kAttemptMax_ms = 1000;
constexpr std::uint64_t kAttemptEvery_ms = 100;
constexpr std::uint64_t kLeaderlessMax_ms = 5000;
// In a longer outage a new request still waits until the proxy has asked the nodes again, which may be back by now.
constexpr std::uint64_t kRequestWaitMin_ms = 500;
constexpr std::uint64_t kElectionsAwaited = 3;  // a failover rarely takes more election timeouts
// How long the proxy waits for a silent, deposed leader while a write depends on its reply. kSilenceOfLive_ms applies
// if the node has announced a leadership transfer or has begun to refuse requests. Otherwise the node may be hung, and
// kSilenceOfHung_ms applies.
constexpr std::uint64_t kSilenceOfHung_ms = 500;
constexpr std::uint64_t kSilenceOfLive_ms = 5000;
constexpr std::uint64_t kHeartbeatsStopped_ms = 4 * multiplex::Socket::kHeartbeatInterval_ms;
constexpr std::uint64_t kLongCommand_ms = 2000;
constexpr std::uint32_t kRedirectsMax = 3;  // nodes may redirect to each other for a while

}  // namespace

LeaderConnection::LeaderConnection(ShardId shard, const ClientOrigin& origin, Client& client, Upstream& upstream)
    : shard_(shard), client_(client), upstream_(upstream), proxied_(origin) {
  now_ms_ = leaderless_ms_ = trusted_ms_ = upstream_.host.now_ms();
}

void LeaderConnection::disconnect() {
  if (leader_ != nullptr && !end_ && proxied_.to_leader().empty()) {
    proxied_.end_session();
    leader_->write(proxied_.to_leader());
  }
  leader_.reset();
  dial_.finish();
}

// A handshake in flight could still succeed, and the client would then stay with the replaced group.
void LeaderConnection::shard_replaced() {
  proxied_.shard_replaced();
  if (proxied_.client().closing() || attachment().handshake().term() != 0) return;
  dial_.finish();
  if (leader_ == nullptr) return;
  leader_.reset();
  end_.reset();
  if (!attachment().wants_another()) proxied_.lost();
}

void LeaderConnection::start() {
  connect(shard_ == kOwnShard && upstream_.leader ? upstream_.leader->address : "");
  attachment().expect_term(attempt_term_);
}

void LeaderConnection::on_data(std::string_view bytes) {
  dial_.finish();
  trusted_ms_ = upstream_.host.now_ms();
  proxied_.set_time(trusted_ms_);
  try {
    const bool is_open = !upstream_.memory.is_short() || client_.count_memory();
    if (is_open) proxied_.set_client_unread(client_.unread());
    const bool only_messages = is_open && proxied_.from_leader(bytes);
    if (!is_open || !reads()) leader_->read(false);
    if (only_messages && !upstream_.memory.is_short()) return client_.schedule_write();
  } catch (const std::exception& error) {
    leader_->read(false);
    client_.close_now(error);
  }
  client_.schedule();
}

bool LeaderConnection::reads() const {
  if (proxied_.reader().collects_long_reply() && !client_.may_collect(proxied_)) return false;
  return !client_.unread() || proxied_.session().awaits_stored_reply();
}

void LeaderConnection::on_end(multiplex::End end) {
  dial_.finish();
  end_ = end;
  client_.schedule();
}

void LeaderConnection::follow_leader() {
  proxied_.set_client_unread(client_.unread());
  const std::optional<multiplex::End> end = std::exchange(end_, std::nullopt);
  const bool has_lost_link = end == multiplex::End::kLinkSilent || end == multiplex::End::kLinkBroken;
  if (end && !attachment().wants_another()) has_lost_link ? handle_lost_link(*end) : proxied_.closed();
  if (attachment().open()) {
    redirects_ = 0;
    if (!failure_.reason.empty()) failure_ = {};
  }
  if (attachment().is_abandoned_by(proxied_.client()) && attachment().open())
    proxied_.client().close(CloseReason::kAbandoned);
  if (proxied_.client().closing()) disconnect();
  if (!attachment().wants_another() || leader_ == nullptr) return;
  leader_.reset();
  dial_.finish();
  // The leader may be well, as after a pause of this process, which may be paused again before its next tick.
  if (has_lost_link && upstream_.is_standalone() && attachment().leader().empty() && is_attempt_due())
    return try_again();
  // If the node refused the client without naming a leader, `advance` tries again a little later.
  const bool knows_none = attachment().leader().empty() && (dial_.address().empty() || !asks_own_node());
  if ((!knows_none || awaits_router()) && ++redirects_ <= kRedirectsMax) connect(attachment().leader());
}

// A path that drops only large packets lets every handshake pass, and then ends the link at the same request.
void LeaderConnection::handle_lost_link(multiplex::End end) {
  const bool is_soon = now_ms_ <= link_lost_ms_ + kLeaderlessMax_ms + upstream_.election_timeout_ms;
  const bool is_stuck = is_soon && proxied_.awaits_reply() && !proxied_.has_blocked() &&
                        proxied_.requests().unanswered_since_ms() <= link_lost_ms_;
  link_lost_ms_ = now_ms_;
  if (!is_stuck) stuck_ms_ = now_ms_;
  if (end == multiplex::End::kLinkSilent) {
    abandon_silent_leader();
  } else {
    proxied_.lost(proxied_.now_ms());
  }
  if (!is_stuck || proxied_.client().closing() || !has_waited_enough(stuck_ms_)) return;
  upstream_.statistics.count(ErrorCause::kUnreachable,
                             proxied_.refuse_waiting("The proxy keeps losing its link to the leader"));
}

void LeaderConnection::exchange() {
  dial_.hurry();
  if (const Link::Failure* const failure = dial_.failure()) note_failure(*failure);
  const bool is_lost = upstream_.is_standalone() && !upstream_.trouble.reason.empty() && !known_leader();
  if (leader_ == nullptr && (dial_.failure() != nullptr || is_lost)) proxied_.note_cut_off();
  if (proxied_.position().has_paused_replay() && client_.is_between_requests()) proxied_.resume_replay();
  if (proxied_.writer().is_throttled()) proxied_.send_requests();
  if (leader_ != nullptr) leader_->want_marks(proxied_.requests().may_await_read());
  if (leader_ != nullptr) leader_->write(proxied_.to_leader());
  upstream_.statistics.count(ErrorCause::kInDoubt, proxied_.replier().take_doubts());
}

void LeaderConnection::update_stream() {
  if (leader_ != nullptr && !end_) leader_->read(reads());
  if (leader_ != nullptr && !end_ && proxied_.sent_all()) leader_->finish();
}

// Returns true if the client has had a leader, and waits for no reply or message.
bool LeaderConnection::is_idle() const {
  const ConnectionState& state = proxied_.state().answered();
  return attachment().handshake().term() != 0 && proxied_.requests().unanswered().empty() &&
         !proxied_.client().half_closed() && !state.subscribed() && state.cache_flush().empty() && !state.is_watching();
}

// Returns true if the client has no leader, or waits for a reply for longer than usual.
bool LeaderConnection::is_stalled() const {
  if (!attachment().open() || proxied_.state().is_restoring() || awaits_router()) return true;
  const RequestQueue& requests = proxied_.requests();
  return requests.any_in_flight() && !requests.oldest_may_block() &&
         now_ms_ >= requests.oldest().since_ms + ProxiedConnection::kUsualReplyMax_ms;
}

std::optional<KnownLeader> LeaderConnection::known_leader() const {
  if (shard_ == kOwnShard) return upstream_.leader;
  const auto found = upstream_.routes.others().find(shard_);
  if (found == upstream_.routes.others().end()) return std::nullopt;
  return KnownLeader{.term = found->second.term, .address = found->second.address};
}

bool LeaderConnection::is_at_known_leader() const {
  const std::optional<KnownLeader> known = known_leader();
  return known && known->is_at(dial_.address());
}

// A standalone proxy has no node that would hold a client until the election has ended, so it dials again at once.
bool LeaderConnection::has_newer_leader() const {
  return upstream_.is_standalone() && known_leader().value_or(KnownLeader{}).term > attempt_term_;
}

// Without an address, a connection to the shard of this process's node asks that node, and any other tries the last
// known leader. If an attempt fails, `advance` tries again.
void LeaderConnection::connect(const std::string& leader) {
  attempt_ms_ = now_ms_;
  attempt_term_ = known_leader().value_or(KnownLeader{}).term;
  const bool is_own_node = upstream_.leader && upstream_.leader->is_own_node && upstream_.leader->is_at(leader);
  if (asks_own_node() || !leader.empty()) return dial_.start(is_own_node ? "" : leader);
  if (const std::optional<KnownLeader> known = known_leader()) dial_.start(known->address);
}

bool LeaderConnection::is_attempt_due() const {
  return !dial_.in_flight() && now_ms_ >= attempt_ms_ + kAttemptEvery_ms;
}

void LeaderConnection::try_again() {
  redirects_ = 0;
  if (shard_ != kOwnShard) attachment().note_unreachable();
  connect("");
}

void LeaderConnection::on_connected(std::unique_ptr<multiplex::ByteStream> stream) {
  ensure(leader_ == nullptr, "a client has one stream to a shard at a time");
  leader_ = std::move(stream);
  leader_->set_owner(*this);
  upstream_.has_served = true;
  end_.reset();
  if (dial_.address() == failed_address_) failure_ = {};
  trusted_ms_ = upstream_.host.now_ms();
  proxied_.set_time(trusted_ms_);
  proxied_.set_retries_writes(upstream_.host.settings().retries_writes);
  proxied_.connected();
  client_.schedule();
}

// A new client gets the error that a connection of its own would have got. The others wait for the next attempt.
void LeaderConnection::on_failure(const Link::Failure& failure) {
  note_failure(failure);
  if (failure.rejection.empty() || attachment().handshake().term() != 0 || proxied_.client().closing()) return;
  proxied_.connected();
  proxied_.from_leader(failure.rejection);
  client_.schedule();
}

void LeaderConnection::note_failure(const Link::Failure& failure) {
  failure_ = failure;
  failed_address_ = dial_.address();
}

void LeaderConnection::advance(std::uint64_t now_ms) {
  const std::uint64_t elapsed_ms = now_ms - std::exchange(now_ms_, now_ms);
  if (proxied_.client().closing()) return;
  proxied_.set_time(now_ms);
  proxied_.set_retries_writes(upstream_.host.settings().retries_writes);
  proxied_.send_requests();
  if (!is_idle()) upstream_.demand = std::max(upstream_.demand, Demand::kWaiting);
  if (is_stalled()) upstream_.demand = Demand::kStalled;
  // A leader that is busy with a long command answers the handshake late. That does not count as time without a leader.
  // Nor does the time in which this process's node is too busy to say who leads: it may be the leader itself, even if a
  // redirect has led to its public address. It keeps the last leader of another shard when that shard has none.
  const bool at_leader = !attachment().open() && (leader_ != nullptr || dial_.reaches_node()) && is_at_known_leader();
  if (shard_ == kOwnShard && (at_leader || upstream_.node_is_busy)) leaderless_ms_ += elapsed_ms;
  if (leader_ != nullptr && !end_ && !reads() && !client_.unread()) leader_->report_queued();
  if (leader_ != nullptr && !attachment().wants_another()) watch_leader();
  watch_election();
  const bool late = dial_.in_flight() && !at_leader && now_ms > attempt_ms_ + kAttemptMax_ms;
  if (leader_ == nullptr && (late || is_attempt_due() || has_newer_leader())) try_again();
  if (upstream_.may_reroute && attachment().open())
    upstream_.may_reroute = proxied_.can_move() && !awaits_long_command();
  if (attachment().open()) leaderless_ms_ = now_ms;
  if (attachment().open() || !has_waited_enough(leaderless_ms_)) return;
  if (now_ms < proxied_.requests().waiting_since_ms() + kRequestWaitMin_ms) return;
  // A leader may have been elected since the last attempt, so a new attempt gets one tick to find it.
  awaits_attempt_ = attempt_ms_ == now_ms && !awaits_attempt_;
  if (!awaits_attempt_) refuse_waiting();
}

// A new link would not learn the outcome before the command has ended, and the request could time out meanwhile.
bool LeaderConnection::awaits_long_command() const {
  return proxied_.awaits_reply() && !proxied_.has_blocked() &&
         now_ms_ > proxied_.requests().unanswered_since_ms() + kLongCommand_ms;
}

// Returns true if the waiting requests are to be refused. The writes in doubt come first, with their own deadline.
bool LeaderConnection::has_waited_enough(std::uint64_t lost_ms) {
  if (proxied_.outcomes().is_awaited() && now_ms_ <= outcome_deadline_ms(lost_ms)) return false;
  if (proxied_.outcomes().is_awaited()) proxied_.give_up_outcome();
  return now_ms_ > lost_ms + kLeaderlessMax_ms;
}

// The error must come before the client's library times out and resends the write, so the time counts from its arrival.
// A client that had waited for longer when the leader was lost has no such timeout.
std::uint64_t LeaderConnection::outcome_deadline_ms(std::uint64_t lost_ms) const {
  const std::uint64_t failover_ms = kElectionsAwaited * upstream_.election_timeout_ms;
  if (proxied_.outcomes().awaits_pop() && !planted::is(planted::Bug::kPopGivenUpEarly)) {
    return lost_ms + failover_ms + store::SessionTable::kClosedKept_ms;
  }
  const std::uint64_t timeout_ms = upstream_.host.settings().in_doubt_timeout_ms;
  const std::uint64_t from_arrival_ms = proxied_.requests().unanswered_since_ms() + timeout_ms;
  const std::uint64_t deadline_ms = from_arrival_ms > lost_ms ? from_arrival_ms : lost_ms + timeout_ms;
  // The default gives way to an election timeout that is too long for it.
  const bool gives_way = timeout_ms == Host::Settings::kInDoubtTimeoutDefault_ms && failover_ms > kLeaderlessMax_ms;
  return gives_way ? std::max(deadline_ms, lost_ms + failover_ms) : deadline_ms;
}

void LeaderConnection::refuse_waiting() {
  const auto [cause, why] = explain_outage();
  upstream_.statistics.count(cause, proxied_.refuse_waiting(why));
}

std::pair<ErrorCause, std::string> LeaderConnection::explain_outage() const {
  const auto cause_of = [](const Link::Failure& failure) {
    return failure.kind == Link::Failure::Kind::kRefused ? ErrorCause::kRefused : ErrorCause::kUnreachable;
  };
  if (!upstream_.trouble.reason.empty()) {
    return {cause_of(upstream_.trouble), "The proxy cannot use " + upstream_.trouble.reason};
  }
  if (!failure_.mismatch.empty()) {
    return {ErrorCause::kRefused, "The shard is down, and the node at its address " + std::string(failure_.mismatch)};
  }
  const std::string no_leader =
      shard_ == kOwnShard ? "The cluster has no leader" : "The shard of the key has no leader";
  // A proxy port is sent to the leader by its own node, which it can reach even if it cannot reach the leader.
  const std::optional<KnownLeader> known = known_leader();
  if (known && !known->is_own_node && known->address == failed_address_ && !failure_.reason.empty()) {
    const std::string detail = " at " + known->address + ": " + failure_.reason;
    // The last leader of another shard stays known after it has failed.
    if (shard_ != kOwnShard)
      return {cause_of(failure_), no_leader + " that the proxy can reach. The last one was" + detail};
    return {cause_of(failure_), "The proxy cannot reach the leader" + detail};
  }
  const std::string& why = attachment().handshake().down_reason();
  return {ErrorCause::kNoLeader, why.empty() ? no_leader : why};
}

// Keeps the requests of a client that has closed its connection from running after an election.
void LeaderConnection::watch_election() {
  const bool knows_none = !known_leader() && !upstream_.node_is_busy;
  if (!attachment().open()) {
    const bool was_refused = leader_ == nullptr && !dial_.in_flight() && !awaits_router();
    if (now_ms_ <= leaderless_ms_ + protocol::kHalfClosedWait_ms || attachment().follows_transfer()) return;
    if (knows_none || was_refused) proxied_.note_cut_off();
    // The last leader of another shard stays known. If it was deposed, it holds the handshake, and may win again.
    if (shard_ != kOwnShard && !is_idle() && client_.has_ended()) client_.note_gave_up();
    return;
  }
  // A deposed leader holds the requests that it has, and would run them if it won again.
  const bool may_be_held =
      knows_none && proxied_.awaits_reply() && !attachment().transferring() && !proxied_.writer().replicates();
  if (may_be_held && client_.has_ended() &&
      now_ms_ > proxied_.requests().unanswered_since_ms() + protocol::kHalfClosedWait_ms) {
    proxied_.lost();
  }
}

// Abandons the stream to a leader that has been replaced. A hung leader may keep sending heartbeats, so the proxy
// learns of the replacement from LeaderWatch. Its news may lag, so only a leader of a later term counts.
void LeaderConnection::watch_leader() {
  const std::optional<KnownLeader> known = known_leader();
  const bool replaced = known && known->term > attachment().term() && !known->is_at(dial_.address());
  // Never time out a replication stream: a deposed leader keeps sending it, and its reader has its own timeout.
  if ((!replaced && !proxied_.settling()) || proxied_.writer().replicates() || client_.unread()) {
    trusted_ms_ = now_ms_;
    return;
  }
  const bool alive = attachment().transferring() || proxied_.settling();
  const std::uint64_t timeout_ms = alive ? kSilenceOfLive_ms : proxied_.can_move() ? 0 : kSilenceOfHung_ms;
  if (now_ms_ > trusted_ms_ + timeout_ms) abandon_silent_leader();
}

// If the heartbeats have stopped, the node has failed at that time, as in a crash, and a subscriber can have missed
// only later messages. A node that still sends them may have been stuck since the subscriber's last message.
void LeaderConnection::abandon_silent_leader() {
  const std::uint64_t heard_ms = leader_ != nullptr ? leader_->link_heard_ms() : 0;
  proxied_.lost(upstream_.host.now_ms() >= heard_ms + kHeartbeatsStopped_ms ? heard_ms : 0);
}

}  // namespace redraft::proxy
