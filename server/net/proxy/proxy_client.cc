#include "server/net/proxy/proxy_client.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <exception>
#include <utility>

#include "resp/number.h"
#include "server/net/listener.h"
#include "server/net/proxy/own_node.h"

namespace redraft::proxy {
namespace {

// Clients write pipelines of any length, and what a client sent before it went is to run. Past the sum of all, each has
// little.
constexpr std::size_t kHeldMax = std::size_t{64} << 20;
constexpr std::size_t kUnansweredMax = std::size_t{16} << 20;
constexpr std::size_t kUnansweredMin = std::size_t{1} << 20;
constexpr std::uint64_t kHandshakeMax_ms = 30'000;
constexpr std::uint64_t kAttemptMax_ms = 1000;
constexpr std::uint64_t kAttemptEvery_ms = 100;
constexpr std::uint64_t kSettlingMax_ms = 3000;
constexpr std::uint64_t kLeaderlessMax_ms = 5000;
constexpr std::uint64_t kDoubtMax_ms = 500;
constexpr std::uint32_t kKeepalive_s = 30;
constexpr std::uint32_t kHopsMax = 3;  // nodes may take each other for the leader for a while

}  // namespace

ProxyClient::ProxyClient(net::UniqueStream socket, bool local, Upstream& upstream,
                         std::unique_ptr<net::tls::Codec> codec)
    : upstream_(upstream), conversation_(local), client_(std::move(socket), *this, upstream.scratch, std::move(codec)) {
  now_ms_ = began_ms_ = leaderless_ms_ = agreed_ms_ = settling_ms_ = uv_now(upstream_.loop);
  connect(upstream_.leader.value_or(""));
  unsettle();
}

void ProxyClient::begin_with(std::string_view input, bool hung_up) {
  came(client_, input);
  if (hung_up) ended(client_);
}

// ---- What happens on the sockets

void ProxyClient::came(Stream& stream, std::string_view bytes) {
  unsettle();
  if (done_) return;
  try {
    &stream == &client_ ? conversation_.from_client(bytes) : conversation_.from_leader(bytes);
  } catch (const std::exception& error) {
    return give_up(error.what());
  }
  if (&stream != &client_) heard_ms_ = uv_now(upstream_.loop);
  if (&stream == &client_ ? !takes_requests() : conversation_.unread()) stream.read(false);
}

void ProxyClient::ended(Stream& stream) {
  (&stream == &client_ ? client_ended_ : leader_gone_) = true;
  unsettle();
}

void ProxyClient::failed(Stream& stream) {
  if (&stream == &client_) client_gone_ = true;
  ended(stream);
}

void ProxyClient::written(Stream&) {
  unsettle();
}

void ProxyClient::unsettle() {
  if (!std::exchange(unsettled_, true)) upstream_.unsettled.push_back(this);
}

// What goes wrong with one client's bytes is that client's end, not the process's.
void ProxyClient::give_up(std::string_view why) {
  spdlog::warn("Closing a client of the proxy port: {}", why);
  done_ = true;
}

// ---- What follows from it

void ProxyClient::settle() noexcept {
  unsettled_ = false;
  if (done_) return;
  try {
    if (client_ended_ && !conversation_.hung_up()) conversation_.hang_up();
    follow_leader();
    exchange();
    done_ = conversation_.over() && (client_gone_ || (conversation_.to_client().empty() && !client_.writing()));
  } catch (const std::exception& error) {
    give_up(error.what());
  }
}

void ProxyClient::follow_leader() {
  if (std::exchange(leader_gone_, false) && !conversation_.wants_another()) conversation_.closed();
  if (conversation_.open()) hops_ = 0;
  if (conversation_.over()) leader_.reset();
  if (!conversation_.wants_another() || leader_ == nullptr) return;
  leader_.reset();
  // Who refused and names nobody is asked again a little later.
  const bool knows_none = conversation_.leader().empty() && leader_name_.empty();
  if (!knows_none && ++hops_ <= kHopsMax) connect(conversation_.leader());
}

void ProxyClient::exchange() {
  if (leader_ != nullptr) leader_->write(conversation_.to_leader());
  exchange_with_client();
  if (leader_ != nullptr && !leader_gone_) leader_->read(!conversation_.unread());
  if (leader_ != nullptr && !leader_gone_ && conversation_.sent_all()) leader_->finish();
  upstream_.held += conversation_.held() - held_;
  held_ = conversation_.held();
}

// What came whole from a client that is gone runs all the same, as at the main port.
void ProxyClient::exchange_with_client() {
  if (client_gone_) return conversation_.to_client().clear();
  client_.write(conversation_.to_client());
  client_.read(takes_requests());
}

bool ProxyClient::takes_requests() const {
  const std::size_t unanswered_max = upstream_.held > kHeldMax ? kUnansweredMin : kUnansweredMax;
  return !client_ended_ && !conversation_.over() && !conversation_.full(unanswered_max);
}

void ProxyClient::connect(const std::string& leader) {
  leader_name_ = leader;
  attempt_ms_ = now_ms_;
  attempt_.reset();
  if (leader.empty()) {
    net::UniqueStream socket = connect_to_node(upstream_.loop, upstream_.node);
    if (socket != nullptr) connected(0, std::move(socket));
    return;
  }
  const std::size_t colon = leader.rfind(':');
  const auto port = static_cast<std::uint16_t>(resp::parse_int64(leader.substr(colon + 1)).value_or(0));
  attempt_.emplace(upstream_.loop, [this](int status, net::UniqueStream socket) {
    connected(status, std::move(socket));
    unsettle();
  });
  if (attempt_->start(leader.substr(0, colon), port) != 0) attempt_.reset();
}

void ProxyClient::connected(int status, net::UniqueStream socket) {
  attempt_.reset();
  if (status != 0) return;  // `advance` tries again
  uv_os_fd_t fd = -1;
  if (!leader_name_.empty() && uv_fileno(&socket->handle, &fd) == 0) net::tune_tcp(fd, kKeepalive_s);
  std::unique_ptr<net::tls::Codec> codec;
  if (!leader_name_.empty() && upstream_.leaders_by_tls) {
    net::tls::UniqueSsl ssl = upstream_.tls->connect(leader_name_.substr(0, leader_name_.rfind(':')));
    if (ssl == nullptr) return;
    codec = std::make_unique<net::tls::Codec>(std::move(ssl));
  }
  leader_ = std::make_unique<Stream>(std::move(socket), *this, upstream_.scratch, std::move(codec));
  conversation_.connected();
}

void ProxyClient::advance(std::uint64_t now_ms) {
  now_ms_ = now_ms;
  unsettle();
  if (client_.shaking_hands() && now_ms > began_ms_ + kHandshakeMax_ms) done_ = true;
  if (done_ || conversation_.over()) return;
  if (!conversation_.settling()) settling_ms_ = now_ms;
  // A leader that stands still keeps its connections; this node knows when another one leads.
  const bool leads = !upstream_.leader || *upstream_.leader == leader_name_;
  if (leads) agreed_ms_ = now_ms;
  const bool deposed = now_ms > std::max(agreed_ms_, heard_ms_) + kDoubtMax_ms;
  if (leader_ != nullptr && (deposed || now_ms > settling_ms_ + kSettlingMax_ms)) conversation_.lost();
  const bool late = attempt_ && now_ms > attempt_ms_ + kAttemptMax_ms;
  if (leader_ == nullptr && (late || (!attempt_ && now_ms >= attempt_ms_ + kAttemptEvery_ms))) {
    hops_ = 0;
    connect("");
  }
  if (conversation_.open()) leaderless_ms_ = now_ms;
  if (now_ms > leaderless_ms_ + kLeaderlessMax_ms) conversation_.give_up("Nobody leads the cluster");
}

}  // namespace redraft::proxy
