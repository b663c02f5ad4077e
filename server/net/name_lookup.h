#pragma once

#include <sys/socket.h>
#include <uv.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/net/handle.h"

namespace redraft::net {

using Addresses = std::vector<sockaddr_storage>;
using HostAddresses = std::map<std::string, sockaddr_storage>;

// Parses `host` as a numeric IP address. Returns nullopt for a hostname.
[[nodiscard]] std::optional<sockaddr_storage> numeric_address(const std::string& host, std::uint16_t port);

// Remembers which address of a name was tried last. The next attempt begins with it if it was good, and otherwise with
// the one after it.
struct LastAddress {
  std::optional<sockaddr_storage> address;
  bool was_good = false;

  void put_in_order(Addresses& addresses) const;
};

// One DNS lookup, on its own thread. A dead name server takes half a minute to time out, and in libuv's thread pool two
// such lookups would block all others.
class NameLookup {
 public:
  // Called once, on the loop's thread, with all addresses of the name or with an error. It may destroy the NameLookup,
  // and is never called after the NameLookup is destroyed.
  using Done = std::function<void(Addresses found, const std::string& error)>;

  NameLookup(uv_loop_t* loop, const std::string& host, std::uint16_t port, Done done);
  ~NameLookup();
  NameLookup(const NameLookup&) = delete;
  NameLookup& operator=(const NameLookup&) = delete;

 private:
  struct Shared;

  void finish();

  Done done_;
  std::shared_ptr<Shared> shared_;  // shared with the lookup thread
  UniqueHandle<uv_async_t> signal_;
};

}  // namespace redraft::net
