#include "server/replica/local/shards.h"

#include <algorithm>
#include <utility>

#include "server/replica/local/node_names.h"

namespace redraft::replica::local {

void Shard::add(ShardNode node) {
  const auto place = node.node == master ? members.begin() : members.end();
  members.insert(place, std::move(node));
}

std::vector<Shard> shards_of(const NodeView& view, bool follower_slots) {
  const std::uint64_t leader = slot_owner(view);
  std::vector<Shard> shards{{leader, view.term, true}};
  const bool has_leader = std::ranges::count(view.members, leader, &MemberView::node) > 0;
  auto last_slot = static_cast<std::uint32_t>(kLastSlot);
  for (const MemberView& member : view.members) {
    auto shard = shards.begin();
    if (follower_slots && has_leader && member.node != leader && (member.self || member.link_up)) {
      shard = shards.insert(shards.begin() + 1, Shard{member.node, view.term, true});
      shard->slots.add(last_slot--);
    }
    shard->add({member, node_name(view, member.node)});
  }
  if (!view.starts_without_slots) shards.front().slots.add({0, last_slot});
  return shards;
}

}  // namespace redraft::replica::local
