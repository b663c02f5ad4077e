#pragma once

#include <cstdint>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/redis_replicas.h"

namespace redraft::replica {

// Enforces min-replicas-to-write and min-replicas-max-lag (redis.io/docs/management/replication).
class MinReplicas : private ClientComponent {
 public:
  static constexpr std::string_view kError = "NOREPLICAS Not enough good replicas to write.";

  MinReplicas(const ClientServices& services, RedisReplicas& redis_replicas);

  // Returns the number of replicas that count for min-replicas-to-write. Only valid on the leader.
  [[nodiscard]] std::uint64_t good_replicas() const;
  // Returns true if the session's writes must be refused with kError.
  [[nodiscard]] bool refuses(const Session& session) const {
    return settings_.values().needs_replicas() && too_few_replicas(session);
  }
  // The same for the part of a write that another shard coordinates. Only valid on the leader.
  [[nodiscard]] bool refuses_parts() const {
    return settings_.values().needs_replicas() && good_replicas() < settings_.values().min_replicas_to_write;
  }

 private:
  [[nodiscard]] bool too_few_replicas(const Session& session) const;

  RedisReplicas& redis_replicas_;
};

}  // namespace redraft::replica
