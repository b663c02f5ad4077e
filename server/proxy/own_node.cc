#include "server/proxy/own_node.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "resp/number.h"
#include "server/net/listener.h"

namespace redraft::proxy {

net::UniqueStream connect_to_node(uv_loop_t* loop, const std::string& name) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0 || name.size() >= sizeof(address.sun_path)) return nullptr;
  std::ranges::copy(name, address.sun_path);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());
  net::UniqueStream stream = net::make_stream(loop, true);
  if (connect(fd, reinterpret_cast<const sockaddr*>(&address), size) == 0 && uv_pipe_open(&stream->pipe, fd) == 0) {
    return stream;
  }
  close(fd);
  return nullptr;
}

void OwnNode::ask() {
  if (std::exchange(lost_, false)) {
    stream_.reset();
    reply_.clear();
    asked_ = false;
  }
  if (asked_) return;
  if (stream_ == nullptr) {
    net::UniqueStream socket = connect_to_node(loop_, name_);
    if (socket == nullptr) return;
    stream_ = std::make_unique<Stream>(std::move(socket), *this, scratch_);
    stream_->read(true);
  }
  asked_ = true;
  std::string question = "CLIENT PROXIED LEADER\r\n";
  stream_->write(question);
}

void OwnNode::on_data(Stream&, std::string_view bytes) {
  reply_.append(bytes);
  if (!reply_.ends_with('\n')) return;
  const std::string reply = std::exchange(reply_, {});
  asked_ = false;
  // "+term own address", where `own` is 1 or 0. Anything else means that no leader is known.
  const std::size_t blank = reply.find(' ');
  if (reply.front() != '+' || blank == std::string::npos) return found_(std::nullopt);
  const std::optional<std::uint64_t> term = resp::parse_uint64(std::string_view(reply).substr(1, blank - 1));
  ensure(term && reply.size() >= blank + 5, "this process's node names a leader by term and address");
  found_(KnownLeader{*term, reply[blank + 1] == '1', reply.substr(blank + 3, reply.size() - blank - 5)});
}

}  // namespace redraft::proxy
