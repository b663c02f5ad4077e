#include "server/proxy/upstream.h"

#include <cstdint>
#include <utility>

#include "resp/number.h"
#include "server/net/listener.h"
#include "server/node_link/node_link.h"

namespace redraft::proxy {
namespace {

constexpr std::uint32_t kKeepalive_s = 30;

}  // namespace

void Dial::start(const std::string& leader) {
  const bool is_own_node = upstream_.leader && upstream_.leader->is_own_node && upstream_.leader->is_at(leader);
  leader_ = is_own_node ? std::string() : leader;
  attempt_.reset();
  if (leader_.empty()) {
    UniqueFd fd = node_link::connect_to_node(upstream_.node);
    net::UniqueStream socket = net::make_stream(upstream_.loop, true);
    if (!fd.valid() || uv_pipe_open(&socket->pipe, fd.get()) != 0) return;
    fd.release();  // libuv owns it now
    return finish(0, std::move(socket));
  }
  const std::size_t colon = leader.rfind(':');
  const auto port = static_cast<std::uint16_t>(resp::parse_int64(leader.substr(colon + 1)).value_or(0));
  attempt_.emplace(upstream_.loop, [this](int status, net::UniqueStream socket) { finish(status, std::move(socket)); });
  if (attempt_->start(leader.substr(0, colon), port) != 0) attempt_.reset();
}

void Dial::finish(int status, net::UniqueStream socket) {
  attempt_.reset();
  if (status != 0) return;
  uv_os_fd_t fd = -1;
  if (!leader_.empty() && uv_fileno(&socket->handle, &fd) == 0) net::tune_tcp(fd, kKeepalive_s);
  std::unique_ptr<net::tls::Codec> codec;
  if (const net::ConnectionSettings settings = upstream_.settings.get(); !leader_.empty() && settings.leaders_by_tls) {
    net::tls::UniqueSsl ssl = settings.tls->connect(leader_.substr(0, leader_.rfind(':')));
    if (ssl == nullptr) return;
    codec = std::make_unique<net::tls::Codec>(std::move(ssl));
  }
  connected_(std::make_unique<Stream>(std::move(socket), owner_, upstream_.scratch, std::move(codec)));
}

}  // namespace redraft::proxy
