#pragma once

#include <uv.h>

#include <memory>
#include <vector>

#include "base/result.h"
#include "server/http/health.h"
#include "server/http/http_server.h"
#include "server/net/listener.h"
#include "server/proxy/proxy_port.h"
#include "server/replica/process_view.h"

namespace redraft::proxy {

// The HTTP port of a standalone proxy: /metrics, /livez and /readyz. It runs on the process's main loop, so it answers
// even if the proxy's thread is stalled.
class Probes {
 public:
  // All arguments must outlive this object.
  Probes(uv_loop_t* loop, const ProxyPort& port, const replica::local::ProcessView& process)
      : loop_(loop), port_(port), process_(process) {}

  [[nodiscard]] Status listen(const std::vector<net::ListenAddress>& addresses);
  // Closes connections that have timed out. Call it at least once a second.
  void serve() { server_.serve(http::HttpServer::Clock::now()); }
  void set_stopping() { stopping_ = true; }

 private:
  void accept(net::UniqueStream socket);
  [[nodiscard]] http::Answer answer(const http::Request& request) const;
  [[nodiscard]] std::vector<http::Check> readiness(const ProxyPort::Report& report) const;
  [[nodiscard]] std::string metrics(const ProxyPort::Report& report) const;

  uv_loop_t* loop_;
  const ProxyPort& port_;
  const replica::local::ProcessView& process_;
  bool stopping_ = false;
  http::HttpServer server_{[this](const http::Request& request) { server_.answer(request.number, answer(request)); }};
  net::UniqueHandle<uv_poll_t> poll_;
  std::vector<std::unique_ptr<net::Listener>> listeners_;
};

}  // namespace redraft::proxy
