// The functions of ProxiedConnection that only a RequestRouter needs.

#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "server/proxy/client/proxied_connection.h"
#include "server/proxy/client/request_kinds.h"

namespace redraft::proxy {
namespace {

// How long a change of a client's state waits for a shard without a leader, and for a leader that does not answer.
constexpr std::uint64_t kStateWaitMax_ms = 1000;
constexpr std::uint64_t kStateSilenceMax_ms = 4000;

}  // namespace

// The router could otherwise answer a client that its own leader does not list yet, and that CLIENT KILL would miss.
bool ProxiedConnection::can_hand_over() const {
  if (awaits_router() && !(open() && stream_.steps.empty())) return false;
  return queue_.empty() && abandoned_.empty() && stream_.ahead == 0 && !stream_.is_raw() &&
         stream_.long_reply == Stream::LongReply::kNone && !client_.closing() && !client_.half_closed();
}

ProxiedConnection::Handover ProxiedConnection::hand_over() {
  ensure(can_hand_over(), "a client is handed over only between requests");
  Handover handover{std::string(requests_.unanswered()), std::exchange(client_.output(), {}),
                    answered_.take_reply_mode()};
  auto parser = resp::RequestParser::without_limits();
  if (!oldest_.retry_as.empty() && parser.parse(handover.requests) == resp::RequestParser::Outcome::kRequest) {
    handover.requests.replace(0, parser.consumed(), oldest_.retry_as);
  }
  sent_ = answered_;
  requests_ = {};
  stream_.parser = resp::RequestParser::without_limits();
  stream_.parsed = 0;
  stream_.throttled = false;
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
  ensure(!open(), "an open connection changes its state by requests");
  answered_.copy_login(state);
  sent_ = answered_;
}

bool ProxiedConnection::defer_state_if_silent() {
  if (client_.closing() || planted::is(planted::Bug::kSubscriberNeedsAllShards)) return false;
  if (open() && now_ms_ >= std::max(client_.input_ms(), last_input_ms_) + kStateSilenceMax_ms && can_move()) lost();
  if (open() || client_.closing() ||
      (deferred_state_ != DeferredState::kUnsent && now_ms_ < client_.input_ms() + kStateWaitMax_ms))
    return false;
  defer_state_since(now_ms_);
  return true;
}

void ProxiedConnection::defer_state_since(std::uint64_t subscribed_ms) {
  if (!answered_.subscribed()) position_ = {};
  answered_.defer();
  auto parser = resp::RequestParser::without_limits();
  while (begins_with_request(parser, requests_.unanswered())) {
    answered_.apply(*commands::find_command(parser.arguments()), parser.arguments());
    requests_.mark_answered(parser.consumed());
  }
  requests_.compact();
  sent_ = answered_;
  if (answered_.subscribed()) position_.begin_at(subscribed_ms);
  deferred_state_ = DeferredState::kUnsent;
}

// As a leader does, it names the owner only for the first request that uses data.
void ProxiedConnection::misroute_waiting(const protocol::Misrouted& hint) {
  ensure(searching() && !awaits_outcome(), "only requests that have not run are sent to another shard");
  const auto marked = [](std::string_view error) {
    return std::string(protocol::kNodeSpeaks).append("-").append(error).append("\r\n");
  };
  auto parser = resp::RequestParser::without_limits();
  for (bool is_first = true; queue_next_waiting(parser) != nullptr; is_first = is_first && !misrouted_) {
    answer_unsent(marked(is_first ? hint.error() : std::string(text_of(protocol::Refusal::kMisrouted))));
  }
  requests_.compact();
  misrouted_ = false;  // no leader has refused anything
}

void ProxiedConnection::break_watch() {
  answered_.break_watch();
  sent_.break_watch();
}

void ProxiedConnection::end_output(Output::Kind kind) {
  if (routed_) outputs_.push_back({kind, std::exchange(client_.output(), {})});
}

}  // namespace redraft::proxy
