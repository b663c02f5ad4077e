#include "server/proxy/standalone/probes.h"

#include <chrono>
#include <utility>

#include "server/http/exposition.h"
#include "server/net/clock.h"
#include "server/net/polled_socket.h"
#include "server/replica/version.h"

namespace redraft::proxy {

Status Probes::listen(const std::vector<net::ListenAddress>& addresses) {
  constexpr std::uint32_t kBacklog = 128;
  if (!server_.ok()) return Error{ErrorCode::kIo, "Cannot start the HTTP server: check the limit on open files"};
  for (const net::ListenAddress& address : addresses) {
    auto listener =
        net::Listener::tcp(loop_, address, kBacklog, [this](net::UniqueStream socket) { accept(std::move(socket)); });
    if (listener.ok()) {
      listeners_.push_back(std::move(listener).value());
    } else if (!address.optional || listener.error().code != ErrorCode::kNotFound) {
      return Error{ErrorCode::kInUse, "Failed opening the HTTP port at " + listener.error().message};
    }
  }
  if (listeners_.empty()) {
    return Error{ErrorCode::kInvalid, "Cannot open the HTTP port: this machine has none of the addresses in http-bind"};
  }
  poll_ = net::make_handle<uv_poll_t>(this,
                                      [this](uv_poll_t* poll) { return uv_poll_init(loop_, poll, server_.poll_fd()); });
  uv_poll_start(poll_.get(), UV_READABLE, [](uv_poll_t* poll, int, int) noexcept {
    if (auto* const self = static_cast<Probes*>(poll->data)) self->serve();
  });
  return Done{};
}

void Probes::accept(net::UniqueStream socket) {
  UniqueFd fd = net::take_descriptor(std::move(socket));
  sockaddr_storage peer{};
  socklen_t size = sizeof(peer);
  if (!fd.valid() || getpeername(fd.get(), reinterpret_cast<sockaddr*>(&peer), &size) != 0) return;
  server_.add(std::move(fd), peer, size);
  serve();
}

http::Answer Probes::answer(const http::Request& request) const {
  const ProxyPort::Report report = port_.report();
  if (request.path == "/metrics") return {.type = "text/plain; version=0.0.4; charset=utf-8", .body = metrics(report)};
  if (http::is_check(request.path, "/readyz")) return http::report("readyz", readiness(report), request);
  if (http::is_check(request.path, "/livez")) {
    const std::chrono::milliseconds since_tick((net::read_monotonic_us() - report.time_us) / 1000);
    return http::report("livez", http::liveness(since_tick), request);
  }
  return {.status = 404, .body = "not found; this port serves /metrics, /livez and /readyz\n"};
}

std::vector<http::Check> Probes::readiness(const ProxyPort::Report& report) const {
  return {{"leader", report.term == 0 ? "no leader is known" : ""},
          {"proxy", report.error.empty() ? "" : "the proxy " + report.error},
          {"running", stopping_ ? "this proxy is shutting down" : ""}};
}

std::string Probes::metrics(const ProxyPort::Report& report) const {
  http::Exposition page;
  const auto add = [&page](std::string_view name, std::string_view type, std::string_view help, std::uint64_t value) {
    page.family(name, type, help);
    page.sample(static_cast<double>(value));
  };
  page.family("redraft_proxy_build_info", "gauge", "The release of the proxy.");
  page.sample({{"version", replica::kRedraftVersion}}, 1);
  add("redraft_proxy_ready", "gauge", "1 if /readyz passes.", http::all_passed(readiness(report)) ? 1 : 0);
  add("redraft_proxy_leader_term", "gauge", "The term of the home shard's leader, or 0 if none is known.", report.term);
  add("redraft_proxy_answering_nodes", "gauge", "The nodes that tell the proxy who leads.", report.answering_nodes);
  add("redraft_proxy_connected_clients", "gauge", "The clients of the proxy.", report.clients);
  add("redraft_proxy_connections_received_total", "counter", "The clients that were accepted.",
      report.accepted_clients);
  add("redraft_proxy_buffered_bytes", "gauge", "The requests and replies that the proxy holds.", report.buffered_bytes);
  return page.result();
}

}  // namespace redraft::proxy
