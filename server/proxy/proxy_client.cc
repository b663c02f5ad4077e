#include "server/proxy/proxy_client.h"

#include <algorithm>
#include <exception>
#include <new>
#include <utility>

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kIdleAfter_ms = 1000;
constexpr std::size_t kUncountedMax = 4096;
constexpr std::size_t kTurnBacklogMax = std::size_t{1} << 20;  // of a long request that waits for its leader
constexpr std::size_t kLeaderlessTurnMax = std::size_t{16} << 20;
constexpr std::uint64_t kHandshakeMax_ms = 30'000;

}  // namespace

ProxyClient::ProxyClient(std::uint64_t number, std::unique_ptr<multiplex::Socket> socket, ClientOrigin origin,
                         Upstream& upstream)
    : number_(number),
      upstream_(upstream),
      client_(std::move(socket)),
      origin_(std::move(origin)),
      own_(kOwnShard, origin_, *this, upstream),
      began_ms_(upstream.host.now_ms()) {
  client_->set_owner(*this);
  own_.start();
  apply_limits();
  schedule();
}

void ProxyClient::begin_with(std::string_view input, bool half_closed) {
  on_data(input);
  if (half_closed) on_end(multiplex::End::kFinished);
}

// ---- Socket events

void ProxyClient::on_data(std::string_view bytes) {
  schedule();
  if (done_ || side().stopped()) return;
  const std::uint64_t now_ms = upstream_.host.now_ms();
  own_.proxied().set_time(now_ms);
  is_active_ = true;
  sending_request_ = {};
  try {
    route_if_sharded();
    if (!side().is_timing() && upstream_.is_standalone()) side().start_timing(upstream_.host.now_us());
    forwarder_->from_client(bytes, now_ms);
  } catch (const std::exception& error) {
    return close_now(error);
  }
  // Less than this changes no limit before the end of the event loop iteration, when all is counted.
  const bool is_counted = bytes.size() <= kUncountedMax || count_memory();
  if (!is_counted || !takes_requests()) client_->read(false);
}

void ProxyClient::on_end(multiplex::End end) {
  client_ended_ = true;
  client_gone_ = client_gone_ || end != multiplex::End::kFinished;
  if (client_gone_ && side().input_ms() == 0) {
    if (const std::string error = client_->tls_error(); !error.empty()) close_now(CloseReason::kTlsHandshake, error);
  }
  schedule();
}

void ProxyClient::on_closed_unread(bool gave_up) {
  client_closed_ = true;
  if (gave_up) side().note_gave_up();
  schedule();
}

void ProxyClient::schedule() {
  has_events_ = true;
  schedule_write();
}

void ProxyClient::schedule_write() {
  if (!std::exchange(scheduled_, true)) upstream_.scheduled.push_back(this);
}

void ProxyClient::on_written() {
  reading_replies_ = {};
  schedule();
}

void ProxyClient::close_now(CloseReason reason, std::string_view detail) {
  if (std::exchange(done_, true)) return;
  if (!side().closing()) close_detail_ = detail;
  side().close(reason);
}

// An exception while handling one client's data closes that client and does not end the process.
void ProxyClient::close_now(const std::exception& error) {
  const bool lacks_memory = dynamic_cast<const std::bad_alloc*>(&error) != nullptr;
  close_now(lacks_memory ? CloseReason::kOutOfMemory : CloseReason::kInternalError, error.what());
}

void ProxyClient::report_close() const {
  const CloseReason reason = side().close_reason().value_or(CloseReason::kInternalError);
  upstream_.report_close(origin_.peer, reason, close_detail_);
}

// ---- Acting on the events

void ProxyClient::process() noexcept {
  scheduled_ = false;
  if (done_) return;
  try {
    if (!std::exchange(has_events_, false) && write_messages()) return;
    const std::uint64_t now_ms = upstream_.host.now_ms();
    for_each_leader([now_ms](LeaderConnection& leader) { leader.proxied().set_time(now_ms); });
    route_if_sharded();
    if (client_ended_) hang_up();
    follow_leaders(now_ms);
    if (is_dismissed() && stop_if_due(now_ms)) follow_leaders(now_ms);
    exchange();
    done_ = done_ || (side().closing() && (client_gone_ || (side().output().empty() && !is_writing())));
    if (done_) for_each_leader([](LeaderConnection& leader) { leader.disconnect(); });
  } catch (const std::exception& error) {
    close_now(error);
  }
}

void ProxyClient::follow_leaders(std::uint64_t now_ms) {
  for_each_leader([](LeaderConnection& leader) { leader.follow_leader(); });
  forwarder_->advance(now_ms);
}

// The reply to SHUTDOWN is the end of the leader's process, which may be this one.
bool ProxyClient::is_leaving() const {
  const std::deque<SentRequest>& in_flight = own_.proxied().requests().in_flight();
  return is_dismissed() && (in_flight.empty() || in_flight.front().command->id != commands::CommandId::kShutdown);
}

bool ProxyClient::is_dismissed() const {
  const std::optional<Upstream::Dismissal>& dismissal = upstream_.dismissal;
  return side().stopped() ||
         (dismissal && number() <= dismissal->last_client && !(dismissal->spares_main_port && origin_.at_main_port));
}

// Some libraries resend a whole pipeline if a part of it is not answered, so a client gets time to become idle.
bool ProxyClient::stop_if_due(std::uint64_t now_ms) {
  bool stops = side().stopped() || now_ms >= upstream_.dismissal->cutoff_ms || is_between_requests();
  for_each_leader([&](LeaderConnection& leader) {
    ProxiedConnection& proxied = leader.proxied();
    stops = stops || proxied.has_blocked();
    if (forwarder_->must_stop(proxied, stops)) proxied.stop();
  });
  if (!stops) return false;
  side().stop();
  client_->linger();
  return true;
}

void ProxyClient::route_if_sharded() {
  if (!upstream_.routes.sharded() || router_ || side().stopped() || !RoutedConnection::can_take_over(own_.proxied()))
    return;
  router_ = std::make_unique<RequestRouter>(own_.proxied(), static_cast<ShardConnections::Sockets&>(*this),
                                            upstream_.routes, upstream_.host.now_ms());
  forwarder_ = router_.get();
}

// A client must notice that it would continue with other data, so it is closed if it has used the shard.
void ProxyClient::shard_replaced(ShardId shard) {
  if (shard == kOwnShard) own_.shard_replaced();
  if (const auto other = others_.find(shard); other != others_.end()) other->second->shard_replaced();
  schedule();
}

void ProxyClient::hang_up() {
  // A client that closes right after sending is served after CLIENT PAUSE, but only if it may still read.
  for_each_leader([this](LeaderConnection& leader) {
    if (leader.proxied().attachment().paused() && client_->peer_gave_up()) side().note_gave_up();
  });
  if (!side().half_closed()) forwarder_->hang_up(upstream_.host.now_ms());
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
  write_output();
  if (const std::optional<std::uint64_t> began_us = side().finish_timing()) {
    upstream_.statistics.count_latency(upstream_.host.now_us() - *began_us);
  }
  if (was_unread && !unread()) schedule();
  if (!count_memory()) return;
  apply_limits();
  if (!client_gone_) client_->read(takes_requests());
  for_each_leader([](LeaderConnection& leader) { leader.update_stream(); });
}

void ProxyClient::write_output() {
  if (client_gone_) return side().output().clear();
  const bool begins_write = !is_writing();
  if (begins_write) write_buffer_size_ = side().output().size();
  client_->write(side().output());
  if (begins_write) write_size_ = client_->unsent();
}

// Returns true if a few messages were all the output, and the socket has taken them, so that no limit has changed.
// The state of a thousand subscribers does not fit into the CPU cache, and this function reads little of it.
bool ProxyClient::write_messages() {
  if (!forwarder_->pass_messages() || side().output().size() > kUncountedMax) return false;
  write_output();
  return !is_writing();
}

// ---- Memory

bool ProxyClient::count_memory() {
  if (done_) return false;
  const std::size_t kept = is_active_ ? upstream_.memory.idle_buffer_max() : 0;
  MemoryUse use{.replies = is_writing() ? write_buffer_size_ : 0};
  for_each_leader([&](LeaderConnection& leader) { leader.memory().trim_and_count(kept, use); });
  forwarder_->trim_and_count(kept, use);
  // A client that does not read must not keep the others from their turns.
  if (use.partial_replies != 0 && unread()) use.replies += std::exchange(use.partial_replies, 0);
  if (memory_.set(use)) return true;
  if (use.partial_request != 0 && use.replies == 0 && !forwarder_->awaits_reply()) {
    std::string error = "-OOM The request does not fit into the memory of the proxy\r\n";
    client_->write(error);
    client_->linger();
  }
  close_now(CloseReason::kOutOfMemory);
  return false;
}

void ProxyClient::apply_limits() {
  const ConnectionMemory::Limits limits{.whole_reply_max = upstream_.memory.whole_reply_max(),
                                        .requests = {.forwards_long_request = memory_.requests().is_turn(),
                                                     .sends_in_steps = upstream_.memory.is_short()},
                                        .has_reply_turn = memory_.replies().is_turn()};
  forwarder_->set_forwards_long_request(limits.requests.forwards_long_request);
  for_each_leader([&](LeaderConnection& leader) {
    leader.memory().set_limits(limits);
    if (limits.requests.forwards_long_request) leader.exchange();
  });
}

bool ProxyClient::may_collect(const ProxiedConnection& connection) const {
  return memory_.replies().may_grow() || (upstream_.memory.passes_replies() && connection.can_pass_reply());
}

// Unread replies are tolerated up to the size of the client's requests, but only while the machine has memory.
bool ProxyClient::unread() const {
  if (upstream_.memory.is_short() && is_writing()) return true;
  if (side().output().size() <= ClientSide::kUnreadMax) return false;
  // A node that lacks memory closes stalled clients, so it must see progress during a long write. Reading at half of
  // the client's rate makes the next write shorter.
  const std::size_t tolerated = (write_size_ - std::min(write_size_, client_->unsent())) / 2;
  return side().unread(tolerated);
}

bool ProxyClient::lacks_leader() const {
  const auto is_open = [](const auto& other) { return other.second->proxied().attachment().open(); };
  return !own_.proxied().attachment().open() || !std::ranges::all_of(others_, is_open);
}

bool ProxyClient::takes_requests() const {
  if (client_ended_) return false;
  // A client may read its replies only after writing its whole pipeline.
  if (side().stopped() || side().closing()) return side().stopped();
  // The end of the input must be seen before a leader runs any of it. The rest only moves here from the kernel.
  if (client_closed_ && (side().gave_up() || lacks_leader())) return true;
  if (!memory_.requests().may_grow()) return false;
  std::size_t bytes_max = upstream_.memory.unanswered_max();
  // A request that cannot be sent is read to its end, so that it gets an error, or a disconnect can cancel it.
  if (memory_.requests().is_turn()) bytes_max = lacks_leader() ? kLeaderlessTurnMax : kTurnBacklogMax;
  return !forwarder_->full(bytes_max, upstream_.leader.has_value());
}

void ProxyClient::advance(std::uint64_t now_ms) {
  schedule();
  if (client_->in_handshake() && now_ms > began_ms_ + kHandshakeMax_ms)
    close_now(CloseReason::kTlsHandshake, "timeout");
  if (now_ms > side().input_ms() + kIdleAfter_ms && std::exchange(is_active_, false)) client_->shrink_buffers();
  if (!done_ && !side().closing()) for_each_leader([now_ms](LeaderConnection& leader) { leader.advance(now_ms); });
}

// A client that writes its whole pipeline before it reads would wait for ever. One that has stopped reading, or has
// stopped in the middle of a long request, keeps memory for which others are waiting.
void ProxyClient::check_for_stall(std::uint64_t interval_ms) {
  const bool reads = std::exchange(last_unsent_, client_->unsent()) != client_->unsent();
  const ClientMemory& memory = upstream_.memory;
  reading_replies_.count(memory.is_short() && is_writing() && !(takes_requests() && reads), interval_ms);
  sending_request_.count(memory_.requests().is_turn() && memory.any_request_waits() && takes_requests(), interval_ms);
  if (reading_replies_.has_outlasted(replica::client_limits::kShortProxy) ||
      sending_request_.has_outlasted(replica::client_limits::kLongRequestsAtProxy)) {
    close_now(CloseReason::kStalled);
  }
}

}  // namespace redraft::proxy
