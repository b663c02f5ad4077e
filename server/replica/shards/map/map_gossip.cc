#include "server/replica/shards/map/map_gossip.h"

#include <algorithm>
#include <utility>

#include "base/random.h"
#include "server/replica/group/group.h"
#include "server/replica/state/shards/map_changes.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kMapHeartbeat_us = 1'000'000;
constexpr std::uint64_t kMapPullInterval_us = 250'000;

enum class GossipKind : std::uint8_t { kUpdate = 1, kHeartbeat = 2 };

struct MapHeartbeat {
  ShardDescription::Version version;
  std::uint64_t cluster_digest = 0;
  std::uint64_t versions_digest = 0;
  ShardReport report;

  void fields(auto& codec) { codec(version, cluster_digest, versions_digest, report); }
};

// The request of a pull. Its response is a MapUpdate.
struct KnownVersions {
  std::map<ShardId, ShardDescription::Version> versions;

  void fields(auto& codec) { codec(store::until_end(versions)); }
};

std::uint64_t version_digest(const ShardDescription& description) {
  return mix(mix(mix(description.shard) + description.version.term) + description.version.count);
}

}  // namespace

MapGossip::MapGossip(ShardMap& map, ShardReports& reports, ShardNetwork& network, Group& group, const Time& now)
    : map_(map), reports_(reports), network_(network), group_(group), now_(now) {
  network_.listen(ShardChannel::kMap, [this](ShardId from, std::string_view bytes) {
    store::Decoder message(bytes);
    const GossipKind kind = message.enumerator(GossipKind::kHeartbeat);
    if (kind == GossipKind::kHeartbeat) return receive_heartbeat(from, message);
    const auto update = message.read<MapUpdate>();
    if (kind == GossipKind::kUpdate && message.done()) learn(update);
  });
  network_.serve(ShardChannel::kMap, [this](std::string_view versions, const ShardNetwork::Respond& respond) {
    respond(map_.attached() ? newer_than(versions) : std::string());
  });
}

void MapGossip::turn() {
  if (map_.left() || group_.removed() || map_.others().empty()) return;
  if (map_.leads()) return lead();
  if (group_.leader_known() || group_.raft_leads()) {
    pull_us_ = now_.monotonic_us + kMapHeartbeat_us;
  } else if (now_.monotonic_us >= pull_us_) {
    const auto next = map_.others().upper_bound(pulled_);
    pull((next == map_.others().end() ? map_.others().begin() : next)->first);
    pull_us_ = now_.monotonic_us + kMapHeartbeat_us;
  }
}

void MapGossip::lead() {
  const bool heartbeat = now_.monotonic_us >= heartbeat_us_;
  const ShardDescription& own = map_.describe(heartbeat);
  const bool new_term = own.version.term != published_.term;
  bool changed = std::exchange(published_, own.version) != own.version;
  if (std::exchange(seen_changes_, map_.changes()) != map_.changes() && map_.cluster() != published_cluster_) {
    published_cluster_ = map_.cluster();
    changed = changed || map_.is_home();
  }
  if (changed) broadcast(store::encode(GossipKind::kUpdate, MapUpdate{map_.cluster(), {own}}));
  if (heartbeat || new_term) log_news();
  // A copy of a shard that was replaced gets no heartbeats, and has to ask. The response has its shard's description.
  const bool is_out_of_touch =
      now_.monotonic_us >= std::min(heard_us_ + kMapHeartbeat_us, heartbeat_us_) + kMapHeartbeat_us;
  if (new_term || (heartbeat && is_out_of_touch)) {
    for (const auto& [shard, description] : map_.others()) pull(shard);
  }
  if (!heartbeat) return;
  heartbeat_us_ = now_.monotonic_us + kMapHeartbeat_us;
  const MapHeartbeat beat{own.version, cluster_digest(), versions_digest(), reports_.own()};
  broadcast(store::encode(GossipKind::kHeartbeat, beat, beat.report.http_port));
}

void MapGossip::broadcast(const std::string& message) {
  for (const auto& [shard, description] : map_.others()) network_.send(shard, ShardChannel::kMap, message);
}

void MapGossip::learn(const MapUpdate& update) {
  if (!map_.attached() || update.cluster.id != map_.cluster().id) return;
  MapUpdate news{map_.cluster()};
  news.cluster.merge(update.cluster);
  for (const ShardDescription& description : update.shards) {
    if (!news.cluster.left.contains(description.shard) && map_.hear(description)) news.shards.push_back(description);
  }
  if (!map_.leads() || !group_.takes_writes() || (news.shards.empty() && news.cluster == map_.cluster())) return;
  group_.log(commands::CommandId::kShardMap, {encode_map_change(map_change::Learn{news})});
}

// Logs the descriptions that this node heard while it did not lead, or whose entries were lost.
void MapGossip::log_news() {
  MapUpdate news{map_.cluster()};
  for (const auto& [shard, description] : map_.others()) {
    if (!map_.is_logged(description)) news.shards.push_back(description);
  }
  if (!news.shards.empty() && group_.takes_writes()) {
    group_.log(commands::CommandId::kShardMap, {encode_map_change(map_change::Learn{news})});
  }
}

// Differences about third shards are common while slots move, and their own leaders usually settle them, so the pulls
// for those are rate-limited.
void MapGossip::receive_heartbeat(ShardId from, store::Decoder& message) {
  auto [version, cluster, versions, report] = message.read<MapHeartbeat>();
  if (!message.ok() || map_.left()) return;
  if (!message.done()) message(report.http_port);
  heard_us_ = now_.monotonic_us;
  reports_.receive(from, std::move(report));
  const ShardDescription* const known = map_.find(from);
  if (known == nullptr || known->version < version || cluster != cluster_digest()) return pull(from);
  if (now_.monotonic_us < pull_us_ || versions == versions_digest()) return;
  pull_us_ = now_.monotonic_us + kMapPullInterval_us;
  pull(from);
}

// Sends the versions that this node knows, and learns the newer descriptions in the response.
void MapGossip::pull(ShardId from) {
  pulled_ = from;
  KnownVersions known;
  for (const auto& [shard, description] : map_.others()) known.versions[shard] = description.version;
  network_.call(from, ShardChannel::kMap, store::encode(known), kMapHeartbeat_us,
                [this, from](std::optional<std::string_view> response) {
                  reports_.note_answer(from, response.has_value());
                  const auto update = store::decode<MapUpdate>(response.value_or(""));
                  if (!update) return;
                  answered_us_ = now_.monotonic_us;
                  learn(*update);
                });
}

std::string MapGossip::newer_than(std::string_view versions) {
  const auto theirs = store::Decoder(versions).read<KnownVersions>().versions;
  MapUpdate update{map_.cluster()};
  const auto offer = [&](const ShardDescription& description) {
    const auto known = theirs.find(description.shard);
    if (known == theirs.end() || known->second < description.version) update.shards.push_back(description);
  };
  offer(map_.describe(false));
  for (const auto& [shard, description] : map_.others()) offer(description);
  return store::encode(update);
}

std::uint64_t MapGossip::cluster_digest() const {
  const ClusterRecord& cluster = map_.cluster();
  std::uint64_t digest = mix(mix(mix(cluster.home) + cluster.home_epoch) + cluster.last_shard);
  for (const ShardId shard : cluster.left) digest = mix(digest + shard);
  return digest;
}

std::uint64_t MapGossip::versions_digest() {
  std::uint64_t digest = version_digest(map_.describe(false));
  for (const auto& [shard, description] : map_.others()) digest += version_digest(description);
  return digest;
}

}  // namespace redraft::replica
