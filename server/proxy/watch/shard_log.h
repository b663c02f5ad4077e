#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "server/proxy/host.h"

namespace redraft::proxy {

// Logs each new leader of one shard, and the start and the end of each outage.
class ShardLog {
 public:
  // `of_shard` is empty for the proxy's own shard, and otherwise reads " of shard 2". `subject` is "The proxy" or "The
  // proxy port".
  ShardLog(Host& host, std::string subject, std::string of_shard)
      : host_(host), subject_(std::move(subject)), of_shard_(std::move(of_shard)) {}

  void note_leader(std::uint64_t term, const std::string& address);
  // Call it every Proxy::kTick_ms. `error` completes a sentence that begins with the subject, and is empty if the
  // leader can be reached.
  void note_error(const std::string& error);
  // Returns that error once it has lasted for a moment.
  [[nodiscard]] const std::string& outage() const { return outage_; }

 private:
  Host& host_;
  const std::string subject_;
  const std::string of_shard_;
  std::uint64_t term_ = 0;
  std::uint32_t failing_ticks_ = 0;
  std::uint64_t failing_since_ms_ = 0;
  std::string outage_;
};

}  // namespace redraft::proxy
