#pragma once

#include <cstddef>
#include <cstdint>

#include "server/proxy/client/proxied_connection.h"
#include "server/proxy/memory/client_memory.h"

namespace redraft::proxy {

// Counts the buffers of one ProxiedConnection, and applies its client's limits to them
// (docs/internals/decisions/0038-memory-budget.md#proxies).
class ConnectionMemory {
 public:
  struct Limits {
    std::size_t whole_reply_max = SIZE_MAX;  // see ReplyReader
    RequestWriter::Limits requests = {};
    bool has_reply_turn = false;  // the incomplete reply may take all the memory that it has announced
  };

  explicit ConnectionMemory(ProxiedConnection& connection) : connection_(connection) {}

  void set_limits(const Limits& limits);
  // Shrinks the mostly empty buffers that are larger than `kept`, and adds the connection's memory to `use`.
  void trim_and_count(std::size_t kept, MemoryUse& use);
  // Returns true if more than `bytes_max` bytes of requests are unanswered, so reading from the client has to pause.
  [[nodiscard]] bool full(std::size_t bytes_max, bool knows_leader) const;

 private:
  [[nodiscard]] std::size_t expected_reply() const;
  [[nodiscard]] std::size_t size_of_long_request() const;

  ProxiedConnection& connection_;
};

}  // namespace redraft::proxy
