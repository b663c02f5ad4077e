#include "server/replica/clients/writes/min_replicas.h"

#include <algorithm>

namespace redraft::replica {

MinReplicas::MinReplicas(const ClientServices& services, RedisReplicas& redis_replicas)
    : ClientComponent(services), redis_replicas_(redis_replicas) {}

// Counts the other cluster members, learners included, and the Redis replicas that have reported within
// min-replicas-max-lag. Both kinds report once a second.
std::uint64_t MinReplicas::good_replicas() const {
  const std::uint64_t lag_max_s = settings_.values().min_replicas_max_lag_s;
  std::uint64_t count = 0;
  for (const raft::Progress& peer : group_.raft()->progress()) {
    const Peers::View link = peers_.view(peer.node.value);
    const std::uint64_t lag_s = (now_.monotonic_us - std::min(link.status_us, now_.monotonic_us)) / 1'000'000;
    if (link.up && peer.state != raft::ProgressState::kSnapshot && lag_s <= lag_max_s) ++count;
  }
  for (const local::RedisReplicaView& replica : redis_replicas_.view()) {
    if (replica.state == "online" && replica.lag_s <= lag_max_s) ++count;
  }
  return count;
}

// As in Redis, min-replicas-to-write does not apply to writes that come from the source of REPLICAOF.
bool MinReplicas::too_few_replicas(const Session& session) const {
  return group_.leading() && !session.address().own_process &&
         good_replicas() < settings_.values().min_replicas_to_write;
}

}  // namespace redraft::replica
