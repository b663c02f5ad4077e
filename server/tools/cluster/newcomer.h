#pragma once

#include <string>

#include "server/client/client.h"

namespace redraft::tools {

// A node that is to join the cluster, as a member or with its group.
struct Newcomer {
  client::ServerAddress address;  // for clients
  std::string peer_port;          // empty until it is known

  // Parses HOST:PORT or HOST:PORT@PEER-PORT.
  [[nodiscard]] static Result<Newcomer> parse(const std::string& text);
  // Connects with the options of `cluster`, or without its login, since a new node may not have the users yet.
  [[nodiscard]] Result<client::Client> connect(client::Endpoint cluster) const;
  // Asks the node for its peer port, unless that was given. It cannot be derived from `address`, which may have the TLS
  // port or a forwarded one.
  [[nodiscard]] Status ask_peer_port(client::Client& client);
  [[nodiscard]] client::Request meet_request() const;
};

}  // namespace redraft::tools
