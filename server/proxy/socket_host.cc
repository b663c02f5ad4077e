#include "server/proxy/socket_host.h"

#include <netinet/in.h>

#include "resp/number.h"
#include "server/net/clock.h"
#include "server/net/connector.h"
#include "server/net/entropy.h"
#include "server/net/listener.h"
#include "server/net/process_view.h"
#include "server/net/say.h"
#include "server/node_link/node_link.h"

namespace redraft::proxy {
namespace {

constexpr std::uint32_t kNodeKeepalive_s = 30;
constexpr std::uint64_t kLookupEvery_ms = 1000;

class SocketAttempt final : public Host::Attempt {
 public:
  // `done` gets null if the attempt has failed, and may destroy it.
  SocketAttempt(uv_loop_t* loop, net::LastAddress& last, std::function<void(net::UniqueStream)> done)
      : last_(last), connector_(loop, [this, done = std::move(done)](int status, net::UniqueStream socket) {
          status_ = status;
          if (status == 0) last_ = {connector_.address(), true};
          done(std::move(socket));
        }) {}

  [[nodiscard]] int start(net::Addresses addresses) { return connector_.start(std::move(addresses)); }
  [[nodiscard]] std::string error() const override {
    return status_ != 0 ? uv_strerror(status_) : "the proxy is out of file descriptors or memory";
  }
  void avoid_address() override { last_ = {connector_.address(), false}; }

 private:
  net::LastAddress& last_;
  int status_ = 0;
  net::Connector connector_;
};

sockaddr_storage with_port(sockaddr_storage address, std::uint16_t port) {
  if (address.ss_family == AF_INET) reinterpret_cast<sockaddr_in&>(address).sin_port = htons(port);
  if (address.ss_family == AF_INET6) reinterpret_cast<sockaddr_in6&>(address).sin6_port = htons(port);
  return address;
}

}  // namespace

Host::Settings SocketHost::settings() const {
  const net::ConnectionSettings all = settings_.get();
  return {all.leaders_by_tls ? all.tls->id() + 1 : 0, all.proxy_retries_writes, all.proxy_in_doubt_timeout_ms};
}

std::uint64_t SocketHost::random_number() {
  return net::random_seed();
}

std::uint64_t SocketHost::now_us() const {
  return net::read_monotonic_us();
}

std::uint64_t SocketHost::free_memory() {
  const replica::local::ProcessView process = net::read_process_view();
  const std::uint64_t free = std::min(process.free_bytes(), process.mappable_bytes);
  return free - std::min(free, process.reserve_bytes() / 4);
}

void SocketHost::log(LogLevel level, const std::string& line) {
  if (level == LogLevel::kVerbose) return say::verbose("{}", line);
  if (level == LogLevel::kNotice) return say::notice("{}", line);
  say::warning("{}", line);
}

std::unique_ptr<multiplex::Socket> SocketHost::connect_to_own_node() {
  UniqueFd fd = node_link::connect_to_node(node_);
  return fd.valid() ? make_socket(std::move(fd), nullptr) : nullptr;
}

Result<std::unique_ptr<Host::Attempt>> SocketHost::connect(const std::string& address, Connected connected) {
  const std::size_t colon = address.rfind(':');
  const std::string host = address.substr(0, colon);
  const auto port = static_cast<std::uint16_t>(resp::parse_int64(address.substr(colon + 1)).value_or(0));
  Name& name = names_[{host, port}];
  net::Addresses addresses = addresses_of(name, host, port);
  if (addresses.empty()) return Error{ErrorCode::kNotFound, name.lookup_error};
  name.last.put_in_order(addresses);
  auto attempt = std::make_unique<SocketAttempt>(
      loop_, name.last, [this, host, connected = std::move(connected)](net::UniqueStream socket) {
        connected(socket != nullptr ? adopt(std::move(socket), host) : nullptr);
      });
  if (const int status = attempt->start(std::move(addresses)); status != 0) {
    return Error{ErrorCode::kIo, uv_strerror(status)};
  }
  return std::unique_ptr<Attempt>(std::move(attempt));
}

// No attempt waits for a name server. The address at which this node reaches the host as a peer comes first, and then
// those of the last lookup. A new lookup runs meanwhile, for later attempts.
net::Addresses SocketHost::addresses_of(Name& name, const std::string& host, std::uint16_t port) {
  if (const auto numeric = net::numeric_address(host, port)) return {*numeric};
  if (!name.lookup && now_ms() >= name.next_lookup_ms) {
    name.next_lookup_ms = now_ms() + kLookupEvery_ms;
    name.lookup.emplace(loop_, host, port, [&name](net::Addresses found, const std::string& error) {
      if (found.empty()) name.lookup_error = "its host name cannot be resolved: " + error;
      if (!found.empty()) name.found = std::move(found);
      name.lookup.reset();
    });
  }
  net::Addresses addresses = name.found;
  const std::shared_ptr<const net::HostAddresses> peers = settings_.get().peer_addresses;
  if (const auto peer = peers->find(host); peer != peers->end()) {
    addresses.insert(addresses.begin(), with_port(peer->second, port));
  }
  return addresses;
}

std::unique_ptr<multiplex::Socket> SocketHost::adopt(net::UniqueStream socket, const std::string& host) {
  UniqueFd fd = net::take_descriptor(std::move(socket));
  if (!fd.valid()) return nullptr;
  net::tune_tcp(fd.get(), kNodeKeepalive_s);
  const net::ConnectionSettings settings = settings_.get();
  if (!uses_tls_.value_or(settings.leaders_by_tls)) return make_socket(std::move(fd), nullptr);
  if (settings.tls == nullptr) return nullptr;
  net::tls::UniqueSsl ssl = settings.tls->connect(host);
  return ssl == nullptr ? nullptr : make_socket(std::move(fd), std::make_unique<net::tls::Codec>(std::move(ssl)));
}

}  // namespace redraft::proxy
