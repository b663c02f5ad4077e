#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/configuration.h"
#include "server/replica/cluster_id.h"
#include "server/replica/host.h"
#include "server/replica/state/shards/map_records.h"

namespace redraft::replica {

class Group;
class Peers;

// What this node knows of the cluster's shards: the records of its applied state in decoded form, and newer
// descriptions that it has heard but that are not applied yet.
class ShardMap {
 public:
  // All arguments must outlive the map.
  ShardMap(Group& group, Peers& peers, const ClusterId& group_id, const Time& now)
      : group_(group), peers_(peers), group_id_(group_id), now_(now) {}

  // Catches up with the applied state. Call it after entries were applied.
  void refresh();
  // Keeps the map while this node, which becomes a member of `target`, replays that shard's log. Until `end_carrying`,
  // the map ignores the applied state, and `carried` returns the target's description.
  void carry_to(const ShardDescription& target);
  void end_carrying();
  [[nodiscard]] const ShardDescription* carried() const { return carried_ ? &carried_->own : nullptr; }

  // ---- This shard
  // Returns an empty state while the node is loading.
  [[nodiscard]] const store::ShardState& state() const;
  [[nodiscard]] bool sharded() const { return state().active(); }
  [[nodiscard]] ShardId self() const { return state().self; }
  [[nodiscard]] std::string_view group_id() const;
  // Returns true if this node is the leader and has applied the first entry of its term.
  [[nodiscard]] bool leads() const;
  // Returns the term under which the leader speaks to other shards.
  [[nodiscard]] std::uint64_t term() const;
  // Returns true if this group is a shard of a cluster. That is false for a copy of a shard that was restored under a
  // new group id: the copy must not speak for the original until an operator has reattached it. It is false for a
  // fenced group too.
  [[nodiscard]] bool attached() const { return cluster_.id != 0 && !copied_ && !fenced(); }
  [[nodiscard]] bool fenced() const;
  // Counts the reattachments of this shard.
  [[nodiscard]] std::uint64_t epoch() const { return term_base_ / kTermsPerEpoch; }
  [[nodiscard]] bool copied() const { return copied_; }
  [[nodiscard]] bool left() const { return left_; }
  // Returns true if the cluster has given this shard up as lost while it still has slots.
  [[nodiscard]] bool expelled() const { return left_ && !state().slots.served().empty(); }
  [[nodiscard]] std::string name_of(const raft::Member& member) const;
  // Returns, by node id, the names that members brought along from other shards.
  [[nodiscard]] std::map<std::uint64_t, std::string> kept_names() const;
  [[nodiscard]] const raft::Member* own_member(std::string_view name) const;
  // Returns the description of this shard, with a new version if it has changed. Only the leader may call it. Without
  // `thorough`, it looks only for changes to the slots, the jobs and the configuration.
  const ShardDescription& describe(bool thorough);

  // ---- The cluster
  [[nodiscard]] const ClusterRecord& cluster() const { return cluster_; }
  [[nodiscard]] bool is_home() const { return attached() && cluster_.home == self(); }
  [[nodiscard]] bool has_left(ShardId shard) const { return cluster_.left.contains(shard); }
  [[nodiscard]] const std::map<ShardId, ShardDescription>& others() const { return others_; }
  [[nodiscard]] const ShardDescription* find(ShardId shard) const;
  [[nodiscard]] const ShardDescription* find_group(std::string_view group) const;
  [[nodiscard]] const ShardDescription* find_node(std::string_view name) const;
  // Returns true if a node of this name has disappeared from the map within the last minute.
  [[nodiscard]] bool removed_recently(std::string_view name) const;
  [[nodiscard]] std::map<ShardId, store::SlotSet> slots_by_owner() const;
  // Counts the slots of running jobs, and those that one shard has given up and the next does not serve yet.
  [[nodiscard]] std::uint32_t slots_moving() const;
  // Returns everything that the leader knows, including its own description.
  [[nodiscard]] MapUpdate whole();

  // Keeps a description in memory if it is newer than the known one, and returns true in that case. One that shows a
  // later copy of this shard fences this group.
  bool hear(const ShardDescription& description);
  // Returns true if the applied state has this version of the description or a newer one.
  [[nodiscard]] bool is_logged(const ShardDescription& description) const;
  // Counts the changes to `cluster` and `others`.
  [[nodiscard]] std::uint64_t changes() const { return changes_; }

 private:
  struct Carried {
    store::ShardState state;
    ShardDescription own;
  };

  void read_records();
  void follow_own_members();
  void note_removed(const std::vector<ShardDescription::Member>& before,
                    const std::vector<ShardDescription::Member>& after);
  [[nodiscard]] std::vector<ShardDescription::Member> describe_members() const;

  Group& group_;
  Peers& peers_;
  const ClusterId& group_id_;
  const Time& now_;

  std::optional<Carried> carried_;
  raft::LogIndex refreshed_at_;
  std::string revision_;
  ClusterRecord cluster_;
  std::uint64_t term_base_ = 0;
  bool copied_ = false;
  bool left_ = false;
  std::map<ShardId, ShardDescription> others_;
  std::uint64_t changes_ = 0;
  std::map<std::string, std::uint64_t, std::less<>> removed_us_;  // when each name disappeared

  raft::LogIndex configuration_index_;  // of `own_members_`
  std::vector<ShardDescription::Member> own_members_;
  ShardDescription own_;
  store::SlotSet own_slots_;  // of `own_`
  bool own_is_stale_ = true;
};

}  // namespace redraft::replica
