#include "server/proxy/routing/routed_connection.h"

#include <algorithm>

#include "base/check.h"
#include "base/planted.h"

namespace redraft::proxy {
namespace {

// How long a change of a client's state waits for a shard without a leader, and for a leader that does not answer.
constexpr std::uint64_t kStateWaitMax_ms = 1000;
constexpr std::uint64_t kStateSilenceMax_ms = 4000;

}  // namespace

bool RoutedConnection::can_take_over(const ProxiedConnection& proxied) {
  // The router could otherwise answer a client that its own leader does not list yet, and that CLIENT KILL would miss.
  const bool is_restored = proxied.attachment().open() && !proxied.state().is_restoring();
  if (proxied.attachment().awaits_router(proxied.now_ms()) && !is_restored) return false;
  return !proxied.awaits_reply() && proxied.writer().ahead() == 0 && !proxied.writer().is_raw() &&
         !proxied.client().closing() && !proxied.client().half_closed();
}

std::string RoutedConnection::take_over(ProxiedConnection& proxied) {
  ensure(can_take_over(proxied), "a client is handed over only between requests");
  proxied.attachment().note_router();
  proxied.outcomes().forget_doubt();
  proxied.state().rewind();
  proxied.writer().restart();
  return proxied.requests().take_unsent();
}

void RoutedConnection::assume_login(const ConnectionState& state) {
  ensure(!proxied_.attachment().open(), "an open connection changes its state by requests");
  proxied_.state().answered().copy_login(state);
  proxied_.state().rewind();
}

bool RoutedConnection::assume_state_if_silent() {
  const Attachment& attachment = proxied_.attachment();
  const ClientSide& router = proxied_.client();
  const std::uint64_t now_ms = proxied_.now_ms();
  if (router.closing() || planted::is(planted::Bug::kSubscriberNeedsAllShards)) return false;
  const bool is_silent = now_ms >= std::max(router.input_ms(), attachment.heard_ms()) + kStateSilenceMax_ms;
  if (is_silent && proxied_.can_move()) proxied_.lost();
  if (attachment.open() || router.closing()) return false;
  if (!proxied_.state().has_unsent_assumption() && now_ms < router.input_ms() + kStateWaitMax_ms) return false;
  assume_state_since(now_ms);
  return true;
}

void RoutedConnection::assume_state_since(std::uint64_t subscribed_ms) {
  ensure(!proxied_.attachment().open() && !proxied_.awaits_reply(), "only requests that no leader has are assumed");
  RestorableState& state = proxied_.state();
  RequestQueue& requests = proxied_.requests();
  if (!state.answered().subscribed()) proxied_.position() = {};
  requests.skip(state.assume(requests.unsent()));
  requests.compact();
  if (state.answered().subscribed()) proxied_.position().begin_at(subscribed_ms);
}

// As a leader does, it names the owner only for the first request that uses data.
void RoutedConnection::misroute_waiting(const protocol::Misrouted& hint) {
  ensure(!proxied_.attachment().open(), "only requests that no leader has are sent to another shard");
  const auto as_refusal = [](std::string_view error) {
    return std::string(protocol::kNodeSpeaks).append("-").append(error).append("\r\n");
  };
  WriteSession& session = proxied_.session();
  std::string refusal = as_refusal(hint.error());
  while (proxied_.replier().refuse_next(refusal)) {
    if (session.is_misrouted()) refusal = as_refusal(text_of(protocol::Refusal::kMisrouted));
  }
  proxied_.requests().compact();
  session.set_misrouted(false);  // no leader has refused anything
}

std::size_t RoutedConnection::backlog() const {
  const RequestWriter& writer = proxied_.writer();
  return writer.output().size() + proxied_.requests().unsent().size() - writer.ahead();
}

}  // namespace redraft::proxy
