#include "server/proxy/leader_watch.h"

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "resp/number.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kReplyPoll_ms = 5;
constexpr std::uint64_t kBusyAfter_ms = 2000;

// The reply is "+term own address", where `own` is 1 or 0. Anything else means that no leader is known.
std::optional<KnownLeader> leader_in(const redisReply& reply) {
  if (reply.type != REDIS_REPLY_STATUS) return std::nullopt;
  const std::string_view text(reply.str, static_cast<std::size_t>(reply.len));
  const std::size_t blank = text.find(' ');
  if (blank == std::string_view::npos) return std::nullopt;
  const std::optional<std::uint64_t> term = resp::parse_uint64(text.substr(0, blank));
  ensure(term && text.size() >= blank + 3, "this process's node names a leader by term and address");
  return KnownLeader{*term, text[blank + 1] == '1', std::string(text.substr(blank + 3))};
}

}  // namespace

LeaderWatch::LeaderWatch(uv_loop_t* loop, Upstream& upstream, const std::string& node)
    : upstream_(upstream), link_(node) {
  timer_ = net::make_handle<uv_timer_t>(this, [&](uv_timer_t* timer) { return uv_timer_init(loop, timer); });
}

void LeaderWatch::ask() {
  // Reconnect if the TLS setting has changed: the node decides when it accepts a connection whether to report the
  // leader's plain port or its TLS port.
  const bool by_tls = upstream_.host.settings().tls_version != 0;
  if (std::exchange(leaders_by_tls_, by_tls) != by_tls) link_.drop();
  const std::uint64_t now_ms = upstream_.host.now_ms();
  upstream_.node_is_busy = link_.waits() && now_ms >= asked_ms_ + kBusyAfter_ms;
  if (link_.waits()) return;
  asked_ms_ = now_ms;
  std::vector<node_link::Words> requests{
      {"CLIENT", "PROXIED", "LEADER"}, {"CLIENT", "PROXIED", "SHARDS"}, {"CLIENT", "PROXIED", "IDENTITIES"}};
  const auto mismatches = upstream_.links.credentials().take_mismatches();
  for (const auto& [identity, address, reason] : mismatches) {
    requests.push_back({"CLIENT", "PROXIED", "MISMATCH", identity, address, reason});
  }
  link_.ask(requests, node_link::Clock::time_point::max(), [this](std::vector<node_link::Reply> replies) {
    if (replies.empty()) return;
    upstream_.leader = leader_in(*replies.front());
    const redisReply& identities = *replies[2];
    if (identities.type == REDIS_REPLY_STRING) upstream_.links.credentials().update({identities.str, identities.len});
    const redisReply& shards = *replies[1];
    if (shards.type == REDIS_REPLY_NIL) upstream_.routes.update({});
    if (shards.type == REDIS_REPLY_STRING) upstream_.routes.update({shards.str, shards.len});
  });
  read_reply_soon();
}

// Checks for the reply on a timer. libuv cannot poll the link, which may close its file descriptor at any time.
void LeaderWatch::read_reply_soon() {
  if (!link_.waits()) return;
  const auto read = [](uv_timer_t* timer) {
    auto& self = *static_cast<LeaderWatch*>(timer->data);
    self.link_.serve(node_link::Clock::now());
    self.read_reply_soon();
  };
  uv_timer_start(timer_.get(), read, kReplyPoll_ms, 0);
}

}  // namespace redraft::proxy
