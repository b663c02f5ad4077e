#pragma once

#include <map>
#include <string>
#include <utility>

#include "server/proxy/host.h"
#include "server/proxy/link/link.h"
#include "server/proxy/link/link_proof.h"

namespace redraft::proxy {

// Owns the links of a proxy. A link is valid while a client waits for it or has a handshake in flight on it.
class Links {
 public:
  Links(Host& host, Credentials credentials) : host_(host), credentials_(std::move(credentials)) {}

  [[nodiscard]] Host& host() { return host_; }
  [[nodiscard]] Credentials& credentials() { return credentials_; }
  [[nodiscard]] const Credentials& credentials() const { return credentials_; }
  // Returns the link to the node at `address`, which is expected to be in `shard`.
  [[nodiscard]] Link& to(store::ShardId shard, const std::string& address);
  void for_each(const auto& visit) {
    for (auto& [name, link] : by_name_) visit(link);
  }

  // These call the functions of the same names on all links.
  void step();
  void flush();
  [[nodiscard]] bool has_work() const;
  void advance(std::uint64_t election_timeout_ms, bool may_pause, std::size_t extra_credit_max);

 private:
  Host& host_;
  Credentials credentials_;
  std::map<std::string, Link> by_name_;
};

}  // namespace redraft::proxy
