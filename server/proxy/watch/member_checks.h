#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "server/proxy/upstream.h"
#include "server/proxy/watch/node_query.h"

namespace redraft::proxy {

// Finds the nodes that a standalone proxy cannot use although their peers reach them, before one of them becomes a
// leader. LeaderWatch asks the members of the home shard anyway, and this class asks those of the other shards.
class MemberChecks {
 public:
  // Both arguments must outlive this object.
  MemberChecks(Upstream& upstream, const NodeQueries& home) : upstream_(upstream), home_(home) {}

  // Call it every Proxy::kTick_ms.
  void tick(bool is_idle);
  // Call it in each event loop iteration, outside the sockets' callbacks.
  void step();

  [[nodiscard]] NodeQueries& queries() { return others_; }
  // Returns the reason for each such node, by its address.
  [[nodiscard]] const std::map<std::string, std::string>& unusable() const { return unusable_; }
  // Returns true if this node of another shard has said that it knows no leader.
  [[nodiscard]] bool knows_no_leader(const std::string& address) const;

 private:
  void ask(bool is_idle);
  [[nodiscard]] std::map<std::string, std::string> find_suspects() const;
  void judge();

  Upstream& upstream_;
  const NodeQueries& home_;
  NodeQueries others_;
  std::uint64_t next_round_ms_ = 0;
  std::uint64_t rounds_ = 0;
  std::map<std::string, std::uint64_t> suspected_since_ms_;
  std::map<std::string, std::string> unusable_;
};

}  // namespace redraft::proxy
