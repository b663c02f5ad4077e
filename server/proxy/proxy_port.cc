#include "server/proxy/proxy_port.h"

#include <fmt/format.h>
#include <pthread.h>
#include <sys/socket.h>

#include <algorithm>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "base/hex.h"
#include "server/net/clock.h"
#include "server/net/doorbell.h"
#include "server/net/entropy.h"
#include "server/net/listener.h"
#include "server/net/process.h"
#include "server/proxy/socket_host.h"

namespace redraft::proxy {
namespace {

// The client's socket. The other half is for the main port and the links.
constexpr std::uint64_t kDescriptorsPerClient = 2;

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

  [[nodiscard]] Status listen();
  [[nodiscard]] bool start();
  void set_mode(replica::ProxyMode mode, std::uint64_t grace_ms);
  [[nodiscard]] bool clients_are_leaving() const;
  void take(std::unique_ptr<net::PassedClient> client);
  [[nodiscard]] Report report() const;
  void describe_process(std::string fields);

 private:
  struct ModeChange {
    replica::ProxyMode mode;
    std::uint64_t grace_ms;
  };

  [[nodiscard]] Status listen(const std::vector<net::ListenAddress>& addresses, bool by_tls);
  void change_mode();
  void accept(UniqueFd fd, bool by_tls);
  void accept_here(UniqueFd fd);
  void accept_passed();
  [[nodiscard]] bool admit(const UniqueFd& fd, bool by_tls);
  [[nodiscard]] std::size_t clients_max() const;
  [[nodiscard]] bool at_limit() const { return proxy_.client_count() >= clients_max(); }
  ProxyClient& add(UniqueFd fd, ClientOrigin origin, std::unique_ptr<net::tls::Codec> codec);
  void tick();
  void end_turn();

  const Options options_;
  const net::SharedSettings& settings_;
  const std::size_t clients_max_;  // the most clients that the limit on file descriptors allows
  net::Loop loop_;
  SocketHost host_;
  Proxy proxy_;
  replica::ProxyMode mode_ = replica::ProxyMode::kServing;
  std::string listen_error_;  // why the listeners could not be opened again

  mutable std::mutex mutex_;  // guards the next five members
  Report report_{{}, net::read_monotonic_us(), clients_max()};
  std::optional<std::string> description_;
  std::vector<std::unique_ptr<net::PassedClient>> passed_;
  std::optional<ModeChange> mode_change_;
  bool clients_are_leaving_ = false;

  net::Doorbell mode_bell_{loop_.get(), [this] { change_mode(); }};
  net::Doorbell passed_bell_{loop_.get(), [this] { accept_passed(); }};
  net::Doorbell stop_bell_{loop_.get(), [this] { uv_stop(loop_.get()); }};
  net::UniqueHandle<uv_timer_t> ticks_;
  net::UniqueHandle<uv_prepare_t> turn_end_;
  std::vector<std::unique_ptr<net::Listener>> listeners_;
  std::thread thread_;
};

ProxyPort::Thread::Thread(const Options& options, const net::SharedSettings& settings)
    : options_(options),
      settings_(settings),
      clients_max_(net::take_all_descriptors() / kDescriptorsPerClient),
      host_(loop_.get(), settings, options.node),
      proxy_(
          host_, [&settings](std::string_view text) { return settings.get().secrets.sign(text); },
          hex_number(net::random_seed()), options.nodes) {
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

Status ProxyPort::Thread::listen() {
  if (const Status plain = listen(options_.addresses, false); !plain.ok()) return plain;
  if (const Status encrypted = listen(options_.tls_addresses, true); !encrypted.ok()) return encrypted;
  if (options_.unix_socket.empty() && listeners_.empty() && !options_.nodes.empty()) {
    return Error{ErrorCode::kInvalid, "Configured to not listen anywhere, exiting."};
  }
  if (options_.unix_socket.empty()) return Done{};
  auto listener = net::Listener::unix_socket(
      loop_.get(), options_.unix_socket, options_.unix_socket_permissions, options_.backlog,
      [this](net::UniqueStream socket) { accept_here(net::take_descriptor(std::move(socket))); });
  if (!listener.ok())
    return Error{ErrorCode::kInUse, fmt::format("Cannot listen on {}unixsocket: {}",
                                                options_.nodes.empty() ? "proxy-" : "", listener.error().message)};
  listeners_.push_back(std::move(listener).value());
  return Done{};
}

Status ProxyPort::Thread::listen(const std::vector<net::ListenAddress>& addresses, bool by_tls) {
  for (const net::ListenAddress& address : addresses) {
    auto listener = net::Listener::tcp(
        loop_.get(), address, options_.backlog,
        [this, by_tls](net::UniqueStream socket) { accept(net::take_descriptor(std::move(socket)), by_tls); });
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
      ticks_.get(), [](uv_timer_t* timer) { static_cast<Thread*>(timer->data)->tick(); }, 0, Proxy::kTick_ms);
  uv_prepare_start(turn_end_.get(), [](uv_prepare_t* prepare) { static_cast<Thread*>(prepare->data)->end_turn(); });
  try {
    thread_ = std::thread([this] { uv_run(loop_.get(), UV_RUN_DEFAULT); });
  } catch (const std::system_error&) {
    return false;
  }
  pthread_setname_np(thread_.native_handle(), "proxy");
  return true;
}

std::size_t ProxyPort::Thread::clients_max() const {
  return std::min<std::size_t>(clients_max_, settings_.get().maxclients);
}

// Returns false if the client has been refused.
bool ProxyPort::Thread::admit(const UniqueFd& fd, bool by_tls) {
  if (!fd.valid()) return false;
  const bool is_full = at_limit() || net::descriptors_are_scarce(fd.get());
  if (!is_full && proxy_.has_memory()) return true;
  const std::string refusal = is_full ? '-' + std::string(text_of(protocol::Refusal::kMaxClients)) + "\r\n"
                                      : "-OOM The proxy has no memory left for another client\r\n";
  if (!by_tls) static_cast<void>(send(fd.get(), refusal.data(), refusal.size(), MSG_NOSIGNAL));
  proxy_.note_refused(origin_of(fd.get()).value_or(ClientOrigin{}).peer,
                      is_full ? CloseReason::kMaxClients : CloseReason::kOutOfMemory);
  return false;
}

void ProxyPort::Thread::accept_here(UniqueFd fd) {
  if (!admit(fd, false)) return;
  const std::string address = options_.unix_socket + ":0";  // the form that Redis uses
  add(std::move(fd), {.local = true, .peer = address, .local_address = address}, nullptr);
}

void ProxyPort::Thread::accept(UniqueFd fd, bool by_tls) {
  if (!admit(fd, by_tls)) return;
  std::optional<ClientOrigin> origin = origin_of(fd.get());
  if (!origin) return;
  const net::ConnectionSettings settings = settings_.get();
  net::tune_tcp(fd.get(), settings.tcp_keepalive_s);
  std::unique_ptr<net::tls::Codec> codec;
  if (by_tls) {
    net::tls::UniqueSsl ssl = settings.tls->accept(net::tls::Port::kProxy, settings.client_auth);
    if (ssl == nullptr) return;
    codec = std::make_unique<net::tls::Codec>(std::move(ssl));
  }
  add(std::move(fd), *std::move(origin), std::move(codec));
}

void ProxyPort::Thread::take(std::unique_ptr<net::PassedClient> client) {
  const std::lock_guard lock(mutex_);
  passed_.push_back(std::move(client));
  passed_bell_.ring();
}

void ProxyPort::Thread::accept_passed() {
  std::unique_lock lock(mutex_);
  const auto passed = std::exchange(passed_, {});
  lock.unlock();
  for (const auto& client : passed) {
    if (!admit(client->fd, client->tls != nullptr)) continue;
    ClientOrigin origin = origin_of(client->fd.get()).value_or(ClientOrigin{.local = client->local});
    origin.at_main_port = true;
    add(std::move(client->fd), std::move(origin), std::move(client->tls))
        .begin_with(client->input, client->half_closed);
  }
}

ProxyClient& ProxyPort::Thread::add(UniqueFd fd, ClientOrigin origin, std::unique_ptr<net::tls::Codec> codec) {
  origin.by_tls = codec != nullptr;
  return proxy_.add(host_.make_socket(std::move(fd), std::move(codec)), std::move(origin));
}

void ProxyPort::Thread::set_mode(replica::ProxyMode mode, std::uint64_t grace_ms) {
  const std::lock_guard lock(mutex_);
  mode_change_ = {mode, grace_ms};
  mode_bell_.ring();
}

void ProxyPort::Thread::change_mode() {
  std::unique_lock lock(mutex_);
  const std::optional<ModeChange> change = std::exchange(mode_change_, std::nullopt);
  const bool was_stopping = mode_ == replica::ProxyMode::kStopping;
  if (!change || std::exchange(mode_, change->mode) == change->mode) return;
  clients_are_leaving_ = mode_ == replica::ProxyMode::kStopping;
  lock.unlock();
  if (mode_ == replica::ProxyMode::kServing) {
    proxy_.cancel_dismissal();
  } else {
    proxy_.dismiss_clients(change->grace_ms, /*is_drain=*/mode_ == replica::ProxyMode::kDrained);
  }
  // A drained node keeps listening, because an application may know no other proxy port.
  if (mode_ != replica::ProxyMode::kStopping && !was_stopping) return;
  listeners_.clear();
  listen_error_.clear();
  if (mode_ == replica::ProxyMode::kStopping) return;
  if (const Status listening = listen(); !listening.ok()) {
    host_.log(LogLevel::kWarning, listening.error().message);
    listen_error_ = "could not be opened again";
  }
}

bool ProxyPort::Thread::clients_are_leaving() const {
  const std::lock_guard lock(mutex_);
  return clients_are_leaving_ || mode_change_.has_value();
}

void ProxyPort::Thread::end_turn() {
  proxy_.end_turn();
  host_.lingering().advance();
  if (mode_ != replica::ProxyMode::kStopping) return;
  const std::lock_guard lock(mutex_);
  clients_are_leaving_ = proxy_.clients_are_leaving() || !host_.lingering().empty();
}

void ProxyPort::Thread::tick() {
  std::unique_lock lock(mutex_);
  if (description_) proxy_.describe_process(*std::exchange(description_, std::nullopt));
  lock.unlock();
  host_.end_untrusted_links();
  proxy_.tick();
  lock.lock();
  report_ = {proxy_.report(), net::read_monotonic_us(), clients_max()};
  if (at_limit()) report_.error = "has reached maxclients";
  if (!listen_error_.empty()) report_.error = listen_error_;
}

void ProxyPort::Thread::describe_process(std::string fields) {
  const std::lock_guard lock(mutex_);
  description_ = std::move(fields);
}

ProxyPort::Report ProxyPort::Thread::report() const {
  const std::lock_guard lock(mutex_);
  return report_;
}

Result<std::unique_ptr<ProxyPort>> ProxyPort::open(const Options& options, const net::SharedSettings& settings) {
  auto thread = std::make_unique<Thread>(options, settings);
  if (const Status listening = thread->listen(); !listening.ok()) return listening.error();
  return std::unique_ptr<ProxyPort>(new ProxyPort(std::move(thread)));
}

ProxyPort::ProxyPort(std::unique_ptr<Thread> thread) : thread_(std::move(thread)) {}

ProxyPort::~ProxyPort() = default;

Status ProxyPort::start() {
  if (thread_->start()) return Done{};
  return Error{ErrorCode::kIo, "Cannot start the thread of the proxy port: the system is out of threads or memory"};
}

void ProxyPort::set_mode(replica::ProxyMode mode, std::uint64_t grace_ms) {
  thread_->set_mode(mode, grace_ms);
}

bool ProxyPort::clients_are_leaving() const {
  return thread_->clients_are_leaving();
}

void ProxyPort::take(std::unique_ptr<net::PassedClient> client) {
  thread_->take(std::move(client));
}

void ProxyPort::describe_process(std::string fields) {
  thread_->describe_process(std::move(fields));
}

ProxyPort::Report ProxyPort::report() const {
  return thread_->report();
}

}  // namespace redraft::proxy
