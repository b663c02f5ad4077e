#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "server/replica/session.h"

namespace redraft::replica::local {

// The totals over all clients that INFO reports.
struct ClientCounts {
  std::uint64_t connected = 0;
  std::uint64_t proxied = 0;
  std::uint64_t of_own_proxy = 0;  // the connections on which this node's proxy asks for the leader; not in `connected`
  std::uint64_t blocked = 0;
  std::uint64_t active = 0;  // clients that have sent something in the last half second
  std::uint64_t timed = 0;   // the number of blocked clients that have a timeout
  std::uint64_t subscribed = 0;
  std::uint64_t watching = 0;
  std::uint64_t watched_keys = 0;
  std::size_t largest_input = 0;
  std::size_t largest_output = 0;
  std::uint64_t memory = 0;
  // The proxied clients among the above that another shard counts, if INFO sums up all shards.
  struct Elsewhere {
    std::uint64_t connected = 0;
    std::uint64_t subscribed = 0;
    std::uint64_t tracking = 0;
  };
  Elsewhere elsewhere;

  // A proxied client has a connection to each shard that it uses. The shard that has given it its id counts it, and the
  // home shard counts its subscriptions. An id from before there were shards is the home shard's.
  void note_proxied(const Session& session, std::uint32_t shard, bool is_home) {
    const std::uint64_t id = session.client_id();
    const bool is_own = id < 2 * protocol::kProxiedIdBase
                            ? is_home
                            : id % protocol::kShardedIdStride == shard % protocol::kShardedIdStride;
    elsewhere.connected += is_own ? 0U : 1U;
    elsewhere.tracking += !is_own && session.tracking != nullptr ? 1U : 0U;
    elsewhere.subscribed += !is_home && session.subscribed() ? 1U : 0U;
  }

  void add(const Session& session) {
    memory += session.memory();
    if (!session.is_client()) return;
    ++connected;
    blocked +=
        session.held(Hold::kBlocked) || session.held(Hold::kPaused) || session.held(Hold::kClientPause) ? 1U : 0U;
    timed += session.blocking.until_us != 0 ? 1U : 0U;
    subscribed += session.subscribed() ? 1U : 0U;
    watching += session.watched.empty() ? 0U : 1U;
    watched_keys += session.watched.size();
    largest_input = std::max(largest_input, session.input.size());
    largest_output = std::max(largest_output, session.output().size());
  }
};

}  // namespace redraft::replica::local
