#include "server/net/clients/client_address.h"

#include "server/net/listen_address.h"

namespace redraft::net {

replica::ClientAddress client_address_of(const UniqueStream& socket, const std::string& unix_path) {
  replica::ClientAddress address;
  uv_os_fd_t fd = -1;
  if (uv_fileno(&socket->handle, &fd) == 0) address.fd = fd;
  if (!unix_path.empty()) {
    address.peer = unix_path + ":0";
    address.local = address.peer;
    address.unix_socket = true;
    address.loopback = true;
    return address;
  }
  sockaddr_storage name{};
  int size = sizeof(name);
  if (uv_tcp_getsockname(&socket->tcp, reinterpret_cast<sockaddr*>(&name), &size) == 0) {
    address.local = format_address(name);
    address.loopback = is_loopback(name);
  }
  size = sizeof(name);
  if (uv_tcp_getpeername(&socket->tcp, reinterpret_cast<sockaddr*>(&name), &size) == 0) {
    address.peer = format_address(name);
    address.loopback = is_loopback(name);
  } else {
    address.peer = "?:0";  // the client has already disconnected, but its requests must still run
  }
  return address;
}

}  // namespace redraft::net
