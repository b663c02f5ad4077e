#include "server/proxy/proxy_port.h"

#include <fmt/format.h>
#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <unordered_map>
#include <utility>

#include "base/hex.h"
#include "server/net/doorbell.h"
#include "server/net/entropy.h"
#include "server/net/listener.h"
#include "server/net/process.h"
#include "server/proxy/leader_probe.h"
#include "server/proxy/leader_watch.h"
#include "server/proxy/proxy_client.h"

namespace redraft::proxy {
namespace {

constexpr std::size_t kScratchBytes = std::size_t{256} << 10;
constexpr std::uint64_t kTick_ms = 100;
constexpr std::uint64_t kDescriptorsPerClient = 3;  // the client's socket, and both ends of a connection to this node

// Returns the addresses of a TCP connection, or nothing if the client has already reset it.
std::optional<ClientOrigin> origin_of(int fd) {
  sockaddr_storage peer{};
  sockaddr_storage own{};
  socklen_t peer_size = sizeof(peer);
  socklen_t own_size = sizeof(own);
  if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &peer_size) != 0 ||
      getsockname(fd, reinterpret_cast<sockaddr*>(&own), &own_size) != 0) {
    return std::nullopt;
  }
  return ClientOrigin{
      .local = net::is_loopback(peer), .peer = net::format_address(peer), .local_address = net::format_address(own)};
}

}  // namespace

class ProxyPort::Thread {
 public:
  Thread(const Options& options, const net::SharedSettings& settings);
  ~Thread();
  Thread(const Thread&) = delete;
  Thread& operator=(const Thread&) = delete;

  [[nodiscard]] Status listen(const Options& options);
  [[nodiscard]] bool start();
  void take(std::unique_ptr<net::PassedClient> client);
  [[nodiscard]] std::string error() const { return is_full_ ? "has reached maxclients" : probe_.error(); }

 private:
  [[nodiscard]] Status listen(const std::vector<net::ListenAddress>& addresses, bool by_tls, std::uint32_t backlog);
  void accept(net::UniqueStream socket, bool by_tls);
  void accept_here(net::UniqueStream socket);
  void accept_passed();
  [[nodiscard]] bool full(const net::UniqueStream& socket, bool by_tls) const;
  [[nodiscard]] bool at_limit() const;
  ProxyClient& add(net::UniqueStream socket, ClientOrigin origin, std::unique_ptr<net::tls::Codec> codec);
  void tick();
  void process();

  const std::string unix_address_;  // the address of every client of proxy-unixsocket, in the form that Redis uses
  std::vector<char> scratch_bytes_;
  net::Loop loop_;
  Upstream upstream_;
  LeaderWatch leader_watch_{upstream_};
  LeaderProbe probe_{upstream_};
  bool probes_leader_;
  std::size_t clients_max_;  // the most clients that the limit on file descriptors allows
  std::atomic<bool> is_full_ = false;
  std::mutex passed_mutex_;
  std::vector<std::unique_ptr<net::PassedClient>> passed_;
  net::Doorbell passed_bell_{loop_.get(), [this] { accept_passed(); }};
  net::Doorbell stop_bell_{loop_.get(), [this] { uv_stop(loop_.get()); }};
  net::UniqueHandle<uv_timer_t> ticks_;
  net::UniqueHandle<uv_prepare_t> turn_end_;
  std::vector<std::unique_ptr<net::Listener>> listeners_;
  std::unordered_map<const ProxyClient*, std::unique_ptr<ProxyClient>> clients_;
  std::thread thread_;
};

ProxyPort::Thread::Thread(const Options& options, const net::SharedSettings& settings)
    : unix_address_(options.unix_socket + ":0"),
      scratch_bytes_(kScratchBytes),
      upstream_{.loop = loop_.get(),
                .scratch = scratch_bytes_,
                .node = options.node,
                .leader = {},
                .settings = settings,
                .credentials = {options.sign, hex_number(net::random_seed())}},
      probes_leader_(options.probes_leader),
      clients_max_(net::take_all_descriptors() / kDescriptorsPerClient) {
  ticks_ =
      net::make_handle<uv_timer_t>(this, [this](uv_timer_t* handle) { return uv_timer_init(loop_.get(), handle); });
  turn_end_ = net::make_handle<uv_prepare_t>(
      this, [this](uv_prepare_t* handle) { return uv_prepare_init(loop_.get(), handle); });
}

ProxyPort::Thread::~Thread() {
  if (!thread_.joinable()) return;
  stop_bell_.ring();
  thread_.join();
}

Status ProxyPort::Thread::listen(const Options& options) {
  if (const Status plain = listen(options.addresses, false, options.backlog); !plain.ok()) return plain;
  if (const Status encrypted = listen(options.tls_addresses, true, options.backlog); !encrypted.ok()) return encrypted;
  if (options.unix_socket.empty()) return Done{};
  auto listener =
      net::Listener::unix_socket(loop_.get(), options.unix_socket, options.unix_socket_permissions, options.backlog,
                                 [this](net::UniqueStream socket) { accept_here(std::move(socket)); });
  if (!listener.ok())
    return Error{ErrorCode::kInUse, fmt::format("Cannot listen on proxy-unixsocket: {}", listener.error().message)};
  listeners_.push_back(std::move(listener).value());
  return Done{};
}

Status ProxyPort::Thread::listen(const std::vector<net::ListenAddress>& addresses, bool by_tls, std::uint32_t backlog) {
  for (const net::ListenAddress& address : addresses) {
    auto listener = net::Listener::tcp(loop_.get(), address, backlog,
                                       [this, by_tls](net::UniqueStream socket) { accept(std::move(socket), by_tls); });
    if (listener.ok()) {
      listeners_.push_back(std::move(listener).value());
    } else if (!address.optional || listener.error().code != ErrorCode::kNotFound) {
      return Error{ErrorCode::kInUse, fmt::format("Cannot listen on the proxy port: {}", listener.error().message)};
    }
  }
  return Done{};
}

bool ProxyPort::Thread::start() {
  uv_timer_start(
      ticks_.get(), [](uv_timer_t* timer) { static_cast<Thread*>(timer->data)->tick(); }, 0, kTick_ms);
  uv_prepare_start(turn_end_.get(), [](uv_prepare_t* prepare) { static_cast<Thread*>(prepare->data)->process(); });
  try {
    thread_ = std::thread([this] { uv_run(loop_.get(), UV_RUN_DEFAULT); });
  } catch (const std::system_error&) {
    return false;
  }
  pthread_setname_np(thread_.native_handle(), "proxy");
  return true;
}

bool ProxyPort::Thread::at_limit() const {
  return clients_.size() >= std::min<std::size_t>(clients_max_, upstream_.settings.get().maxclients);
}

bool ProxyPort::Thread::full(const net::UniqueStream& socket, bool by_tls) const {
  uv_os_fd_t fd = -1;
  const bool scarce = uv_fileno(&socket->handle, &fd) != 0 || net::descriptors_are_scarce(fd);
  if (!at_limit() && !scarce) return false;
  std::string refusal = "-ERR max number of clients reached\r\n";
  const uv_buf_t line = uv_buf_init(refusal.data(), static_cast<unsigned>(refusal.size()));
  if (!by_tls) static_cast<void>(uv_try_write(&socket->stream, &line, 1));
  return true;
}

void ProxyPort::Thread::accept_here(net::UniqueStream socket) {
  if (full(socket, false)) return;
  add(std::move(socket), {.local = true, .peer = unix_address_, .local_address = unix_address_}, nullptr);
}

void ProxyPort::Thread::accept(net::UniqueStream socket, bool by_tls) {
  if (full(socket, by_tls)) return;
  uv_os_fd_t fd = -1;
  if (uv_fileno(&socket->handle, &fd) != 0) return;
  std::optional<ClientOrigin> origin = origin_of(fd);
  if (!origin) return;
  const net::ConnectionSettings settings = upstream_.settings.get();
  net::tune_tcp(fd, settings.tcp_keepalive_s);
  std::unique_ptr<net::tls::Codec> codec;
  if (by_tls) {
    net::tls::UniqueSsl ssl = settings.tls->accept(net::tls::Port::kProxy, settings.client_auth);
    if (ssl == nullptr) return;
    codec = std::make_unique<net::tls::Codec>(std::move(ssl));
  }
  add(std::move(socket), *std::move(origin), std::move(codec));
}

void ProxyPort::Thread::take(std::unique_ptr<net::PassedClient> client) {
  const std::lock_guard lock(passed_mutex_);
  passed_.push_back(std::move(client));
  passed_bell_.ring();
}

void ProxyPort::Thread::accept_passed() {
  std::unique_lock lock(passed_mutex_);
  const auto passed = std::exchange(passed_, {});
  lock.unlock();
  for (const auto& client : passed) {
    net::UniqueStream socket = net::make_stream(loop_.get(), false);
    if (!client->fd.valid() || uv_tcp_open(&socket->tcp, client->fd.get()) != 0) continue;
    ClientOrigin origin = origin_of(client->fd.get()).value_or(ClientOrigin{.local = client->local});
    client->fd.release();  // libuv owns it now
    if (full(socket, client->tls != nullptr)) continue;
    add(std::move(socket), std::move(origin), std::move(client->tls)).begin_with(client->input, client->half_closed);
  }
}

ProxyClient& ProxyPort::Thread::add(net::UniqueStream socket, ClientOrigin origin,
                                    std::unique_ptr<net::tls::Codec> codec) {
  origin.by_tls = codec != nullptr;
  auto owned = std::make_unique<ProxyClient>(std::move(socket), std::move(origin), upstream_, std::move(codec));
  ProxyClient& client = *owned;
  clients_.emplace(&client, std::move(owned));
  return client;
}

// Processes the scheduled clients. The list can grow during the loop, when a client's write fails.
void ProxyPort::Thread::process() {
  for (std::size_t i = 0; i < upstream_.scheduled.size(); ++i) {
    ProxyClient* const client = upstream_.scheduled[i];
    client->process();
    if (client->done()) clients_.erase(client);
  }
  upstream_.scheduled.clear();
}

void ProxyPort::Thread::tick() {
  leader_watch_.ask();
  if (upstream_.lacks_memory) upstream_.check_memory();
  if (probes_leader_) probe_.advance(uv_now(loop_.get()));
  is_full_ = at_limit();
  for (const auto& [address, client] : clients_) client->advance(uv_now(loop_.get()));
}

Result<std::unique_ptr<ProxyPort>> ProxyPort::open(const Options& options, const net::SharedSettings& settings) {
  auto thread = std::make_unique<Thread>(options, settings);
  if (const Status listening = thread->listen(options); !listening.ok()) return listening.error();
  if (!thread->start())
    return Error{ErrorCode::kIo, "Cannot start the thread of the proxy port: the system is out of threads or memory"};
  return std::unique_ptr<ProxyPort>(new ProxyPort(std::move(thread)));
}

ProxyPort::ProxyPort(std::unique_ptr<Thread> thread) : thread_(std::move(thread)) {}

ProxyPort::~ProxyPort() = default;

void ProxyPort::take(std::unique_ptr<net::PassedClient> client) {
  thread_->take(std::move(client));
}

std::string ProxyPort::error() const {
  return thread_->error();
}

}  // namespace redraft::proxy
