#include "server/proxy/proxy_client.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/check.h"
#include "server/net/say.h"

namespace redraft::proxy {
namespace {

// Limits on buffered requests. They are generous, because clients write pipelines of any length, and requests sent
// before a disconnect must still run. Once all clients together hold more than kHeldMax, each gets only kUnansweredMin.
constexpr std::size_t kHeldMax = std::size_t{64} << 20;
constexpr std::size_t kUnansweredMax = std::size_t{16} << 20;
constexpr std::size_t kUnansweredMin = std::size_t{1} << 20;
constexpr std::uint64_t kHandshakeMax_ms = 30'000;
constexpr std::uint64_t kAttemptMax_ms = 1000;
constexpr std::uint64_t kAttemptEvery_ms = 100;
constexpr std::uint64_t kLeaderlessMax_ms = 5000;
// How long the proxy waits for a silent, deposed leader while a write depends on its reply. kSilenceOfLive_ms applies
// if the node has announced a leadership transfer or has begun to refuse requests. Otherwise the node may be hung, and
// kSilenceOfHung_ms applies.
constexpr std::uint64_t kSilenceOfHung_ms = 500;
constexpr std::uint64_t kSilenceOfLive_ms = 5000;
constexpr std::uint32_t kRedirectsMax = 3;  // nodes may redirect to each other for a while

}  // namespace

ProxyClient::ProxyClient(net::UniqueStream socket, bool local, Upstream& upstream, ReadPool& pool,
                         std::unique_ptr<net::tls::Codec> codec)
    : upstream_(upstream),
      pool_(pool),
      proxied_(local, codec != nullptr),
      client_(std::move(socket), *this, upstream.scratch, std::move(codec)) {
  now_ms_ = began_ms_ = leaderless_ms_ = trusted_ms_ = uv_now(upstream_.loop);
  connect(upstream_.leader ? upstream_.leader->address : "");
  schedule();
}

void ProxyClient::begin_with(std::string_view input, bool half_closed) {
  on_data(client_, input);
  if (half_closed) ended(client_);
}

// ---- Socket events

void ProxyClient::on_data(Stream& stream, std::string_view bytes) {
  schedule();
  if (done_) return;
  proxied_.set_time(uv_now(upstream_.loop));
  try {
    &stream == &client_ ? proxied_.from_client(bytes) : proxied_.from_leader(bytes);
  } catch (const std::exception& error) {
    return give_up(error.what());
  }
  if (&stream != &client_) trusted_ms_ = uv_now(upstream_.loop);
  if (&stream == &client_ ? !takes_requests() : proxied_.unread()) stream.read(false);
}

void ProxyClient::ended(Stream& stream) {
  (&stream == &client_ ? client_ended_ : leader_gone_) = true;
  schedule();
}

void ProxyClient::failed(Stream& stream) {
  if (&stream == &client_) client_gone_ = true;
  ended(stream);
}

void ProxyClient::written(Stream&) {
  schedule();
}

void ProxyClient::reads_returned() {
  reads_returned_ = true;
  schedule();
}

void ProxyClient::schedule() {
  if (!std::exchange(scheduled_, true)) upstream_.scheduled.push_back(this);
}

// An exception while handling one client's data closes that client and does not end the process.
void ProxyClient::give_up(std::string_view why) {
  say::warning("Closing a client of the proxy port after an internal error: {}", why);
  done_ = true;
}

// ---- Acting on the events

void ProxyClient::process() noexcept {
  scheduled_ = false;
  if (done_) return;
  proxied_.set_time(uv_now(upstream_.loop));
  try {
    if (std::exchange(reads_returned_, false)) proxied_.send_requests();
    if (client_ended_ && !proxied_.half_closed()) proxied_.hang_up();
    follow_leader();
    exchange();
    done_ = proxied_.over() && (client_gone_ || (proxied_.to_client().empty() && !client_.writing()));
  } catch (const std::exception& error) {
    give_up(error.what());
  }
}

void ProxyClient::follow_leader() {
  if (std::exchange(leader_gone_, false) && !proxied_.wants_another()) proxied_.closed();
  if (proxied_.open()) redirects_ = 0;
  if (proxied_.over()) leader_.reset();
  if (!proxied_.wants_another() || leader_ == nullptr) return;
  leader_.reset();
  // If the node refused the client without naming a leader, `advance` tries again a little later.
  const bool knows_none = proxied_.leader().empty() && dial_.leader().empty();
  if (!knows_none && ++redirects_ <= kRedirectsMax) connect(proxied_.leader());
}

void ProxyClient::exchange() {
  pool_.offer(proxied_, dial_.leader(), [this] { reads_returned(); });
  if (leader_ != nullptr) leader_->write(proxied_.to_leader());
  exchange_with_client();
  if (leader_ != nullptr && !leader_gone_) leader_->read(!proxied_.unread());
  if (leader_ != nullptr && !leader_gone_ && proxied_.sent_all()) leader_->finish();
  ensure(upstream_.held >= held_, "the sum of held bytes includes this client's share");
  upstream_.held += proxied_.held() - held_;
  held_ = proxied_.held();
}

// Complete requests from a client that has disconnected still run, as they do on the main port.
void ProxyClient::exchange_with_client() {
  if (client_gone_) return proxied_.to_client().clear();
  client_.write(proxied_.to_client());
  client_.read(takes_requests());
}

bool ProxyClient::takes_requests() const {
  const std::size_t unanswered_max = upstream_.held > kHeldMax ? kUnansweredMin : kUnansweredMax;
  return !client_ended_ && !proxied_.over() && !proxied_.full(unanswered_max);
}

void ProxyClient::connect(const std::string& leader) {
  attempt_ms_ = now_ms_;
  dial_.start(leader);  // if that fails, `advance` tries again
}

void ProxyClient::connected(std::unique_ptr<Stream> stream) {
  ensure(leader_ == nullptr, "a client has one connection to a node at a time");
  leader_ = std::move(stream);
  trusted_ms_ = uv_now(upstream_.loop);
  proxied_.set_time(trusted_ms_);
  proxied_.connected();
  schedule();
}

void ProxyClient::advance(std::uint64_t now_ms) {
  const std::uint64_t elapsed_ms = now_ms - std::exchange(now_ms_, now_ms);
  schedule();
  if (client_.in_handshake() && now_ms > began_ms_ + kHandshakeMax_ms) done_ = true;
  if (done_ || proxied_.over()) return;
  proxied_.set_time(now_ms);
  proxied_.use_own_connection();
  // A leader that is busy with a long command answers the handshake late. That does not count as time without a leader.
  // This process's node may have become the leader and then busy before it could say so.
  const bool at_leader = upstream_.leader && upstream_.leader->is_at(dial_.leader());
  const bool at_busy_node = upstream_.node_is_busy && dial_.leader().empty();
  if (leader_ != nullptr && (at_leader || at_busy_node)) leaderless_ms_ += elapsed_ms;
  if (leader_ != nullptr && !proxied_.wants_another()) watch_leader();
  const bool late = dial_.in_flight() && now_ms > attempt_ms_ + kAttemptMax_ms;
  if (leader_ == nullptr && (late || (!dial_.in_flight() && now_ms >= attempt_ms_ + kAttemptEvery_ms))) {
    redirects_ = 0;
    connect("");
  }
  if (proxied_.open()) leaderless_ms_ = now_ms;
  if (now_ms > leaderless_ms_ + kLeaderlessMax_ms) proxied_.give_up("The cluster has no leader");
}

// Abandons the connection to a leader that has been replaced. A hung leader keeps its connections open, so the proxy
// learns of the replacement from its own node. That node may lag, so only a leader of a later term counts.
void ProxyClient::watch_leader() {
  const std::optional<KnownLeader>& known = upstream_.leader;
  const bool replaced = known && known->term > proxied_.term() && !known->is_at(dial_.leader());
  // Never time out a replication stream: a deposed leader keeps sending it, and its reader has its own timeout.
  if ((!replaced && !proxied_.settling()) || proxied_.streams() || proxied_.unread()) {
    trusted_ms_ = now_ms_;
    return;
  }
  const bool alive = proxied_.transferring() || proxied_.settling();
  const std::uint64_t timeout_ms = alive ? kSilenceOfLive_ms : proxied_.can_move() ? 0 : kSilenceOfHung_ms;
  if (now_ms_ > trusted_ms_ + timeout_ms) proxied_.lost();
}

}  // namespace redraft::proxy
