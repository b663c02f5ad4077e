// The functions of ProxiedConnection that pass its requests to others: reads to a shared connection, and the whole
// client to a RequestRouter.

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "server/proxy/proxied_connection.h"
#include "server/proxy/request_kinds.h"

namespace redraft::proxy {
namespace {

constexpr std::size_t kSharedBytesMax = std::size_t{8} << 10;
// How long a change of a client's state waits for a shard without a leader, and for a leader that does not answer.
constexpr std::uint64_t kStateWaitMax_ms = 1000;
constexpr std::uint64_t kStateSilenceMax_ms = 4000;

}  // namespace

// ---- Reads over a shared connection. The client's own connection is idle meanwhile, so its requests stay in order.

// Allows shared reads once a short reply on the client's own connection shows that the leader permits its reads.
void ProxiedConnection::note_own_reply(const Request& request, std::string_view reply) {
  if (!request.quick_read) return;
  link_.may_share =
      reply.front() != '-' && reply.front() != '|' && reply.size() <= kShortReplyMax && answered_.reads_plainly();
  if (!link_.may_share || !login_.request.empty()) return;
  login_ = answered_.login();
  login_.request.insert(0, handshake_.basic_request() + handshake_.shared_request());
  login_.replies += handshake_.sends_address() ? 2U : 1U;
}

bool ProxiedConnection::may_share_reads() const {
  if (!link_.may_share || login_.request.empty() || queue_.empty() || queue_.size() > kSharedReadsMax || !may_send())
    return false;
  if (link_.raw || handshake_.is_first_release() || half_closed_ || link_.ahead > 0 || passing_ ||
      to_client_.size() > kWholeMax)
    return false;
  const bool none_has_left = link_.output.size() == parsed_ - done_;
  return none_has_left && link_.output.size() <= kSharedBytesMax && std::ranges::all_of(queue_, &Request::quick_read);
}

std::size_t ProxiedConnection::share_reads(ReadCarrier& shared_reads) {
  ensure(shared_reads_ == nullptr && !queue_.empty(), "reads are given to one shared connection at a time");
  shared_reads_ = &shared_reads;
  link_.output.clear();
  return queue_.size();
}

void ProxiedConnection::answer_shared_read(std::string_view reply) {
  ensure(shared_reads_ != nullptr && queue_.front().quick_read,
         "a shared connection answers only the reads it was given");
  to_client_.append(reply);
  end_output(Output::Kind::kReply);
  done_ += queue_.front().size;
  queue_.pop_front();
  if (queue_.empty()) shared_reads_ = nullptr;
}

void ProxiedConnection::unshare_reads() {
  shared_reads_ = nullptr;
  link_.may_share = false;
  link_.output.assign(requests_, done_, parsed_ - done_);
}

void ProxiedConnection::leave_shared_reads() {
  if (shared_reads_ != nullptr) std::exchange(shared_reads_, nullptr)->forget(*this);
}

// ---- Several shards

// The router could otherwise answer a client that its own leader does not list yet, and that CLIENT KILL would miss.
bool ProxiedConnection::can_hand_over() const {
  if (awaits_router() && !(link_.open && link_.steps.empty())) return false;
  return queue_.empty() && abandoned_.empty() && link_.ahead == 0 && !link_.raw && !passing_ && !over_ && !half_closed_;
}

ProxiedConnection::Handover ProxiedConnection::hand_over() {
  ensure(can_hand_over(), "a client is handed over only between requests");
  Handover handover{requests_.substr(done_), std::exchange(to_client_, {}), answered_.take_reply_mode()};
  auto parser = resp::RequestParser::without_limits();
  if (!oldest_.retry_as.empty() && parser.parse(handover.requests) == resp::RequestParser::Outcome::kRequest) {
    handover.requests.replace(0, parser.consumed(), oldest_.retry_as);
  }
  sent_ = answered_;
  requests_.clear();
  done_ = parsed_ = 0;
  link_.parser = resp::RequestParser::without_limits();
  oldest_ = {};
  awaits_router_until_ms_ = 0;
  routed_ = true;
  return handover;
}

void ProxiedConnection::belong_to(const ProxiedConnection& first) {
  handshake_.share_id(first.handshake_);
  routed_ = true;
}

void ProxiedConnection::assume_login(const ConnectionState& state) {
  ensure(!link_.open, "an open connection changes its state by requests");
  answered_.copy_login(state);
  sent_ = answered_;
  login_.request.clear();
}

bool ProxiedConnection::defer_state_if_silent() {
  if (over_ || planted::is(planted::Bug::kSubscriberNeedsAllShards)) return false;
  if (link_.open && now_ms_ >= std::max(input_ms_, last_input_ms_) + kStateSilenceMax_ms && can_move()) lost();
  if (link_.open || over_ || (!defers_state_ && now_ms_ < input_ms_ + kStateWaitMax_ms)) return false;
  answered_.defer();
  auto parser = resp::RequestParser::without_limits();
  while (begins_with_request(parser, unanswered())) {
    answered_.apply(*commands::find_command(parser.arguments()), parser.arguments());
    done_ += parser.consumed();
  }
  parsed_ = done_;
  drop_answered();
  sent_ = answered_;
  defers_state_ = missed_invalidations_ = true;
  return true;
}

void ProxiedConnection::break_watch() {
  answered_.break_watch();
  sent_.break_watch();
}

void ProxiedConnection::end_output(Output::Kind kind) {
  if (routed_) outputs_.push_back({kind, std::exchange(to_client_, {})});
}

}  // namespace redraft::proxy
