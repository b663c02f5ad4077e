#include "server/proxy/proxy_client.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/check.h"

namespace redraft::proxy {
namespace {

// Limits on buffered requests. They are generous, because clients write pipelines of any length, and requests sent
// before a disconnect must still run. Once all clients together hold more than kHeldMax, each gets only kUnansweredMin.
constexpr std::size_t kHeldMax = std::size_t{64} << 20;
constexpr std::size_t kUnansweredMax = std::size_t{16} << 20;
constexpr std::size_t kUnansweredMin = std::size_t{1} << 20;
constexpr std::uint64_t kStalledMax_ms = 5'000;
constexpr std::uint64_t kHandshakeMax_ms = 30'000;

}  // namespace

ProxyClient::ProxyClient(std::uint64_t number, std::unique_ptr<multiplex::Socket> socket, ClientOrigin origin,
                         Upstream& upstream)
    : number_(number),
      upstream_(upstream),
      origin_(std::move(origin)),
      client_(std::move(socket)),
      own_(kOwnShard, origin_, *this, upstream),
      began_ms_(upstream.host.now_ms()) {
  client_->set_owner(*this);
  own_.start();
  ++upstream_.clients;
  schedule();
}

ProxyClient::~ProxyClient() {
  --upstream_.clients;
  upstream_.held -= held_;
  upstream_.unchecked_bytes += held_;
}

void ProxyClient::begin_with(std::string_view input, bool half_closed) {
  on_data(input);
  if (half_closed) on_end(multiplex::End::kFinished);
}

// ---- Socket events

void ProxyClient::on_data(std::string_view bytes) {
  schedule();
  set_held(held_ + bytes.size());
  if (done_ || stopped_) return;
  const std::uint64_t now_ms = upstream_.host.now_ms();
  own_.proxied().set_time(now_ms);
  try {
    route_if_sharded();
    router_ ? router_->from_client(bytes, now_ms) : own_.proxied().from_client(bytes);
  } catch (const std::exception& error) {
    return give_up(error.what());
  }
  if (!takes_requests()) client_->read(false);
}

void ProxyClient::on_end(multiplex::End end) {
  client_ended_ = true;
  client_gone_ = client_gone_ || end != multiplex::End::kFinished;
  schedule();
}

void ProxyClient::schedule() {
  if (!std::exchange(scheduled_, true)) upstream_.scheduled.push_back(this);
}

void ProxyClient::on_written() {
  unstalled_ms_ = upstream_.host.now_ms();
  schedule();
}

// An exception while handling one client's data closes that client and does not end the process.
void ProxyClient::give_up(std::string_view why) {
  if (std::exchange(done_, true)) return;
  upstream_.host.warn("Closing a client of the proxy port after an error: " + std::string(why));
}

// ---- Acting on the events

void ProxyClient::process() noexcept {
  scheduled_ = false;
  if (done_) return;
  const std::uint64_t now_ms = upstream_.host.now_ms();
  try {
    for_each_leader([now_ms](LeaderConnection& leader) { leader.proxied().set_time(now_ms); });
    route_if_sharded();
    if (client_ended_) hang_up();
    follow_leaders(now_ms);
    if (is_dismissed() && stop_if_due(now_ms)) follow_leaders(now_ms);
    exchange();
    done_ = done_ || (over() && (client_gone_ || (to_client().empty() && !is_writing())));
    if (done_) for_each_leader([](LeaderConnection& leader) { leader.disconnect(); });
  } catch (const std::exception& error) {
    give_up(error.what());
  }
}

void ProxyClient::follow_leaders(std::uint64_t now_ms) {
  for_each_leader([](LeaderConnection& leader) { leader.follow_leader(); });
  if (router_) router_->advance(now_ms);
}

bool ProxyClient::is_dismissed() const {
  return stopped_ || (upstream_.dismissal && !(upstream_.dismissal->spares_main_port && origin_.at_main_port));
}

// Some libraries resend a whole pipeline if a part of it is not answered, so a client gets time to become idle.
bool ProxyClient::stop_if_due(std::uint64_t now_ms) {
  stopped_ = stopped_ || now_ms >= upstream_.dismissal->cutoff_ms ||
             (router_ ? router_->is_between_requests() : own_.proxied().is_between_requests());
  for_each_leader([this](LeaderConnection& leader) {
    ProxiedConnection& proxied = leader.proxied();
    stopped_ = stopped_ || proxied.has_blocked();
    // A router's connections continue, because it has already decided which requests run.
    if (router_ ? proxied.has_blocked() || proxied.stopped() : stopped_) proxied.stop();
  });
  if (stopped_ && router_) router_->stop();
  if (stopped_) client_->linger();
  return stopped_;
}

void ProxyClient::route_if_sharded() {
  if (!upstream_.routes.sharded() || router_ || stopped_ || !own_.proxied().can_hand_over()) return;
  Host& host = upstream_.host;
  const WriteIds ids(host.random_number(), host.wall_ms() - host.now_ms());
  router_ = std::make_unique<RequestRouter>(own_.proxied(), static_cast<ShardConnections::Sockets&>(*this),
                                            upstream_.routes, ids, host.now_ms());
}

// A client must notice that it would continue with other data, so it is closed if it has used the shard.
void ProxyClient::shard_replaced(ShardId shard) {
  if (shard == kOwnShard) own_.proxied().shard_replaced();
  if (const auto other = others_.find(shard); other != others_.end()) other->second->proxied().shard_replaced();
  schedule();
}

void ProxyClient::hang_up() {
  if (router_ && !router_->half_closed()) router_->hang_up(upstream_.host.now_ms());
  if (!router_ && !own_.proxied().half_closed()) own_.proxied().hang_up();
}

ProxiedConnection& ProxyClient::connect(ShardId shard) {
  std::unique_ptr<LeaderConnection>& leader = others_[shard];
  leader = std::make_unique<LeaderConnection>(shard, origin_, static_cast<LeaderConnection::Client&>(*this), upstream_);
  leader->proxied().set_time(upstream_.host.now_ms());
  leader->start();
  return leader->proxied();
}

// Complete requests from a client that has disconnected still run, as they do on the main port.
void ProxyClient::exchange() {
  for_each_leader([](LeaderConnection& leader) { leader.exchange(); });
  const bool was_unread = unread();
  if (client_gone_) {
    to_client().clear();
  } else {
    const bool begins_write = !is_writing();
    client_->write(to_client());
    if (begins_write) write_size_ = client_->unsent();
    client_->read(takes_requests());
  }
  if (was_unread && !unread()) schedule();
  std::size_t held = client_->unsent() + (router_ ? router_->held() : 0);
  for_each_leader([&](LeaderConnection& leader) {
    leader.update_stream();
    if (upstream_.lacks_memory) leader.proxied().free_empty_buffers();
    held += leader.proxied().held();
  });
  if (upstream_.lacks_memory && to_client().empty()) to_client().shrink_to_fit();
  set_held(held);
}

void ProxyClient::set_held(std::size_t bytes) {
  ensure(upstream_.held >= held_, "the sum of held bytes includes this client's share");
  const std::size_t growth = bytes - std::min(bytes, held_);
  upstream_.held += bytes - std::exchange(held_, bytes);
  upstream_.note_change(growth);
  if (!upstream_.lacks_memory) return;
  const std::uint64_t bytes_max = client_->unsent() + std::max(upstream_.host.free_memory(false), kUnansweredMin);
  if ((growth != 0 && bytes > bytes_max) || !upstream_.may_serve(bytes)) give_up(Upstream::kLacksMemory);
}

// Unread replies are tolerated up to the size of the client's requests, but only while the machine has memory.
bool ProxyClient::unread() const {
  if (upstream_.lacks_memory && is_writing()) return true;
  // A node that lacks memory closes stalled clients, so it must see progress during a long write. Reading at half of
  // the client's rate makes the next write shorter.
  const std::size_t tolerated = (write_size_ - std::min(write_size_, client_->unsent())) / 2;
  return router_ ? router_->unread(tolerated) : own_.proxied().unread(tolerated);
}

bool ProxyClient::takes_requests() const {
  const std::size_t unanswered_max =
      upstream_.held > kHeldMax || upstream_.lacks_memory ? kUnansweredMin : kUnansweredMax;
  if (client_ended_) return false;
  if (stopped_ || over()) return stopped_;  // a client may read its replies only after writing its whole pipeline
  return !(router_ ? router_->full(unanswered_max) : own_.proxied().full(unanswered_max, upstream_.leader.has_value()));
}

void ProxyClient::advance(std::uint64_t now_ms) {
  schedule();
  if (client_->in_handshake() && now_ms > began_ms_ + kHandshakeMax_ms) done_ = true;
  // A client that writes its whole pipeline before it reads would wait for ever. One that has stopped reading keeps
  // memory for which the node's writes may be waiting.
  const bool reads = std::exchange(last_unsent_, client_->unsent()) != client_->unsent();
  if (!upstream_.lacks_memory || !is_writing() || (takes_requests() && reads)) unstalled_ms_ = now_ms;
  if (now_ms > unstalled_ms_ + kStalledMax_ms) give_up("it does not read its replies, and this node lacks memory");
  if (!done_ && !over()) for_each_leader([now_ms](LeaderConnection& leader) { leader.advance(now_ms); });
}

}  // namespace redraft::proxy
