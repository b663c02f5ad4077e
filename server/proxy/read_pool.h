#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/proxy/proxied_connection.h"
#include "server/proxy/upstream.h"

namespace redraft::proxy {

// Owns the connections on which the proxy multiplexes the reads of many clients (SharedReads). There is one connection
// per leader, user and database, opened when many clients read at the same time.
class ReadPool {
 public:
  explicit ReadPool(Upstream& upstream);
  ~ReadPool();

  // Takes over the pending reads of `proxied`, whose leader is `leader`, if multiplexing them is worthwhile. `done` is
  // called when the reads have been answered or given back.
  void offer(ProxiedConnection& proxied, ShardId shard, const std::string& leader, std::function<void()> done);
  // Sends the collected reads. Call it at the end of each event loop iteration.
  void flush();
  // Closes the connections that have received nothing for a while, whether idle, stuck or failed. Call it ten times a
  // second.
  void advance();

 private:
  class Connection;

  Upstream& upstream_;
  std::vector<std::unique_ptr<Connection>> connections_;
};

}  // namespace redraft::proxy
