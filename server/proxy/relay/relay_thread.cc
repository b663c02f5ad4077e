#include "server/proxy/relay/relay_thread.h"

#include <pthread.h>

#include <system_error>

#include "server/net/say.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kRelayTick_ms = 100;  // for the timeout of connecting, and for changed CAs

}  // namespace

RelayThread::RelayThread(const net::SharedSettings& settings)
    : plain_host_(loop_.get(), settings, "", false), tls_host_(loop_.get(), settings, "", true) {
  ticks_ =
      net::make_handle<uv_timer_t>(this, [this](uv_timer_t* handle) { return uv_timer_init(loop_.get(), handle); });
  turn_end_ = net::make_handle<uv_prepare_t>(
      this, [this](uv_prepare_t* handle) { return uv_prepare_init(loop_.get(), handle); });
  uv_prepare_start(turn_end_.get(),
                   [](uv_prepare_t* prepare) { static_cast<RelayThread*>(prepare->data)->end_turn(); });
}

RelayThread::~RelayThread() {
  if (!thread_.joinable()) return;
  stop_bell_.ring();
  thread_.join();
}

void RelayThread::add(std::unique_ptr<net::PassedClient> proxy, const replica::RelayRequest& request) {
  if (!thread_.joinable()) {
    try {
      thread_ = std::thread([this] { uv_run(loop_.get(), UV_RUN_DEFAULT); });
    } catch (const std::system_error& error) {
      return say::warning("Cannot start the thread that relays the links of proxies: {}", error.what());
    }
    pthread_setname_np(thread_.native_handle(), "relay");
  }
  const std::lock_guard lock(mutex_);
  added_.emplace_back(std::move(proxy), request);
  added_bell_.ring();
}

void RelayThread::start_added() {
  std::unique_lock lock(mutex_);
  const auto added = std::exchange(added_, {});
  lock.unlock();
  for (const auto& [proxy, request] : added) {
    SocketHost& host = proxy->tls != nullptr ? tls_host_ : plain_host_;
    auto socket = host.make_socket(std::move(proxy->fd), std::move(proxy->tls));
    net::PolledSocket* const of_proxy = socket.get();
    relays_.push_back(
        {std::make_unique<Relay>(host, std::move(socket), request.address, request.preface + proxy->input), of_proxy,
         request.own_leader});
  }
  uv_timer_start(
      ticks_.get(), [](uv_timer_t* timer) { static_cast<RelayThread*>(timer->data)->end_untrusted(); }, kRelayTick_ms,
      kRelayTick_ms);
}

// The leader checks the proxy's secret, but it sees this node's certificate in place of the proxy's.
void RelayThread::end_untrusted() {
  const auto context = tls_host_.certificates();
  if (context == nullptr) return;
  for (const Running& running : relays_) running.proxy->end_if_untrusted(*context);
}

void RelayThread::end_turn() {
  relays_.remove_if([this](const Running& running) {
    const bool continues = running.relay->step();
    if (running.relay->is_leader_unreachable() && running.own_leader != 0) unreachable_leader_ = running.own_leader;
    return !continues;
  });
  if (relays_.empty()) uv_timer_stop(ticks_.get());
}

}  // namespace redraft::proxy
