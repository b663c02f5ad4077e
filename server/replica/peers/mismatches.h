#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/feature_level.h"
#include "server/replica/host.h"

namespace redraft::replica {

// The addresses at which a connection has recently found another node than the expected one. Each is logged once, and
// INFO shows it until it has not been seen for a few seconds.
class Mismatches {
 public:
  struct Mismatch {
    std::uint32_t shard = 0;  // whose node was expected; 0 for this node's own group
    std::uint64_t term = 0;   // of that shard's description at the time
    std::string address;      // host:port, for clients
    std::string reason;       // a phrase whose subject is the node at that address
    std::uint64_t seen_us = 0;

    void fields(auto& codec) { codec(shard, term, address, reason); }
    [[nodiscard]] std::string text() const;
  };
  // An authenticated node of another cluster expects one of its own nodes at this node's address.
  struct Claim {
    std::uint64_t cluster = 0;  // both are 0 if it expects a member of its own group
    std::uint32_t shard = 0;

    void fields(auto& codec) { codec(cluster, shard); }
  };

  static constexpr std::string_view kOtherGroup = "belongs to another cluster or shard";
  static constexpr std::string_view kOtherSecret = "has a different cluster-secret";
  static constexpr std::string_view kBelowFloor = "is below feature level 6, so its shard must be upgraded";
  static_assert(commands::kFloorLevel == 6, "kBelowFloor names the floor");

  explicit Mismatches(Host& host) : host_(host) {}

  void note(Mismatch mismatch);
  // Forgets the mismatches that were not seen again in time, or for which `is_obsolete` returns true.
  void expire(const std::function<bool(const Mismatch&)>& is_obsolete);
  [[nodiscard]] const std::vector<Mismatch>& all() const { return all_; }
  [[nodiscard]] bool contains(std::uint32_t shard, std::string_view host, std::uint16_t port) const;
  // Returns true once after a mismatch was added.
  [[nodiscard]] bool consume_news() { return std::exchange(has_news_, false); }

  // The newest claim is kept until it is cleared.
  void note_claim(const Claim& claim) { claim_ = claim; }
  void clear_claim() { claim_.reset(); }
  [[nodiscard]] const std::optional<Claim>& claim() const { return claim_; }

 private:
  Host& host_;
  std::vector<Mismatch> all_;
  bool has_news_ = false;
  std::optional<Claim> claim_;
};

[[nodiscard]] inline std::string host_and_port(std::string_view host, std::uint16_t port) {
  return std::string(host) + ':' + std::to_string(port);
}

}  // namespace redraft::replica
