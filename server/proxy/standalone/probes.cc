#include "server/proxy/standalone/probes.h"

#include <chrono>
#include <limits>
#include <utility>

#include "server/http/exposition.h"
#include "server/net/clock.h"
#include "server/net/polled_socket.h"
#include "server/proxy/standalone/process_report.h"
#include "server/replica/version.h"

namespace redraft::proxy {
namespace {

void add_statistics(const Statistics& statistics, http::Exposition& page) {
  page.family("redraft_proxy_closed_clients_total", "counter", "The clients that were closed or refused.");
  for (std::size_t i = 0; i < kCloseReasons.size(); ++i) {
    page.sample({{"reason", kCloseReasons.at(i).label}}, static_cast<double>(statistics.closes.at(i)));
  }
  page.family("redraft_proxy_errors_total", "counter",
              "The requests that got -CLUSTERDOWN from the proxy, or -INDOUBT.");
  for (std::size_t i = 0; i < kErrorCauseLabels.size(); ++i) {
    page.sample({{"reason", kErrorCauseLabels.at(i)}}, static_cast<double>(statistics.errors.at(i)));
  }
  page.family("redraft_proxy_request_duration_seconds", "histogram",
              "The time from a request to its reply, sampled for one request of a client at a time.");
  http::Exposition::Buckets buckets;
  double count = 0;
  for (std::size_t i = 0; i < Statistics::kLatencyBounds_us.size(); ++i) {
    count += static_cast<double>(statistics.latencies.at(i));
    buckets.emplace_back(static_cast<double>(Statistics::kLatencyBounds_us.at(i)) / 1e6, count);
  }
  page.histogram({}, buckets, count + static_cast<double>(statistics.latencies.back()),
                 static_cast<double>(statistics.latency_sum_us) / 1e6);
}

}  // namespace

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
  add("redraft_proxy_max_clients", "gauge", "The most clients that maxclients and the open files allow.",
      report.clients_max);
  add("redraft_proxy_memory_bytes", "gauge", "The memory that the process uses, without its files.",
      process_.footprint_bytes);
  add("redraft_proxy_memory_max_bytes", "gauge", "The memory that the process may use.", process_.usable_memory_bytes);
  add("redraft_proxy_shards_in_outage", "gauge", "The shards whose leader the proxy lacks or cannot reach.",
      report.shards_in_outage);
  add("redraft_proxy_unreachable_nodes", "gauge", "The nodes that their peers reach, and the proxy does not.",
      report.unreachable_nodes);
  add("redraft_proxy_detours", "gauge", "The leaders that the proxy reaches through another node.", report.detours);
  add("redraft_proxy_tls_reload_failed", "gauge", "Whether changed certificate files could not be loaded.",
      process_.tls_reload_error.empty() ? 0 : 1);
  page.family("redraft_proxy_certificate_expires_in_seconds", "gauge",
              "Time until a certificate expires; +Inf if there is none.");
  for (const auto& [kind, left_s] : certificate_lifetimes(process_)) {
    page.sample({{"certificate", kind}},
                left_s ? static_cast<double>(*left_s) : std::numeric_limits<double>::infinity());
  }
  add_statistics(report.statistics, page);
  return page.result();
}

}  // namespace redraft::proxy
