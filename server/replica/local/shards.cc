#include "server/replica/local/shards.h"

#include <algorithm>

#include "server/replica/local/node_names.h"

namespace redraft::replica::local {

std::vector<Shard> shards_of(const NodeView& view, bool follower_slots) {
  std::vector<Shard> shards(1);
  const std::uint64_t leader = shards.front().master = slot_owner(view);
  const bool has_leader = std::ranges::count(view.members, leader, &MemberView::node) > 0;
  for (const MemberView& member : view.members) {
    Shard& main = shards.front();
    if (member.node == leader) {
      main.members.insert(main.members.begin(), &member);
    } else if (follower_slots && has_leader && (member.self || member.link_up)) {
      const std::int64_t slot = main.last_slot--;
      shards.insert(shards.begin() + 1, {member.node, slot, slot, {&member}});
    } else {
      main.members.push_back(&member);
    }
  }
  return shards;
}

}  // namespace redraft::replica::local
