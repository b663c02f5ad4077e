#include "server/proxy/watch/group_history.h"

#include <algorithm>
#include <ranges>

#include "server/replica/lineage.h"

namespace redraft::proxy {
namespace {

using protocol::Identity;

bool succeeds(std::string_view later, std::string_view earlier) {
  return later != earlier && replica::Lineage::of(later).is_later_than(replica::Lineage::of(earlier));
}

// The cluster of a group that is no shard is "0".
std::string_view cluster_in(std::string_view identity) {
  const std::size_t begin = identity.find(':') + 1;
  return identity.substr(begin, identity.rfind(':') - begin);
}

}  // namespace

GroupHistory::Standing GroupHistory::standing_of(std::string_view group) const {
  if (dropped_.contains(group) || successor_of(group)) return Standing::kReplaced;
  const auto known = shards_ | std::views::values | std::views::transform(&Identity::group);
  if (std::ranges::contains(known, group)) return Standing::kCurrent;
  const bool is_successor = std::ranges::any_of(known, [group](std::string_view one) { return succeeds(group, one); });
  return is_successor ? Standing::kSuccessor : Standing::kUnrelated;
}

bool GroupHistory::has_joined_since(const Identity& identity) const {
  const std::string_view cluster = cluster_in(identity.text);
  bool is_known_cluster = false;
  for (const auto& [shard, known] : shards_) {
    if (cluster_in(known.text) != cluster) continue;
    if (shard >= Identity::shard_in(identity.text)) return false;
    is_known_cluster = is_known_cluster || !dropped_.contains(known.group());
  }
  return is_known_cluster && cluster != "0";
}

std::optional<std::string> GroupHistory::successor_of(std::string_view group) const {
  const auto known = shards_ | std::views::values | std::views::transform(&Identity::group);
  if (std::ranges::contains(known, group)) return std::nullopt;
  const auto later = std::ranges::find_if(known, [group](std::string_view one) { return succeeds(one, group); });
  return later == known.end() ? std::nullopt : std::optional<std::string>(*later);
}

GroupHistory::Identities GroupHistory::up_to_date(Identities identities) const {
  for (Identity& identity : identities) {
    const auto known = shards_.find(Identity::shard_in(identity.text));
    if (known != shards_.end() && succeeds(known->second.group(), identity.group())) identity = known->second;
  }
  return identities;
}

void GroupHistory::adopt(const Identities& identities, bool is_home) {
  for (const Identity& known : shards_ | std::views::values) {
    if (is_home) dropped_.emplace(known.group());
  }
  for (const Identity& identity : up_to_date(identities)) {
    if (is_home) dropped_.erase(std::string(identity.group()));
    const std::uint32_t shard = Identity::shard_in(identity.text);
    if (const auto known = shards_.find(shard); known == shards_.end() || known->second.group() != identity.group()) {
      // A group gets another number when it joins a cluster.
      std::erase_if(shards_, [&identity](const auto& other) { return other.second.group() == identity.group(); });
    }
    shards_[shard] = identity;
  }
}

void GroupHistory::learn_successors(const Identities& identities) {
  for (const Identity& identity : identities) {
    const auto known = shards_.find(Identity::shard_in(identity.text));
    if (known != shards_.end() && succeeds(identity.group(), known->second.group())) known->second = identity;
  }
}

}  // namespace redraft::proxy
