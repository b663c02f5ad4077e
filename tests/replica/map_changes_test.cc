#include "server/replica/state/shards/map_changes.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "server/store/store.h"

namespace redraft::replica {
namespace {

store::SlotSet slots_between(std::uint32_t first, std::uint32_t last) {
  store::SlotSet slots;
  slots.add({first, last});
  return slots;
}

ShardDescription described_shard(ShardId shard, std::uint64_t count, std::vector<SlotRun> served) {
  ShardDescription description;
  description.version = {1, count};
  description.shard = shard;
  description.group = std::string(20, static_cast<char>('a' + shard));
  description.leader = 1;
  description.members = {{1, std::string(40, 'f'), "10.0.0.1:7000@17000", "", 0, true}};
  description.served = std::move(served);
  return description;
}

struct MapOfShard {
  void apply(const std::string& change) {
    const std::string_view argument = change;
    apply_map_change(store, ++index, std::span(&argument, 1));
  }
  // Becomes home, without slots, and admits shard 2 with the slots 0 to 99.
  void found() {
    apply(encode_map_change(map_change::StartWithoutSlots{}));
    apply(encode_map_change(map_change::Admit{described_shard(2, 1, {{{0, 99}, 0, 1}}), 1, 77, std::string(20, 'h')}));
  }
  [[nodiscard]] std::string encoded() const {
    store::Encoder to;
    store.shards().encode(to, true);
    return to.take();
  }

  store::Store store{store::Options{}};
  std::uint64_t index = 0;
};

TEST(MapChanges, AFailedJoinLeavesAGroupUnsharded) {
  MapOfShard group;
  group.apply(encode_map_change(map_change::BeginJoin{"10.0.0.1:7000@17000"}));
  EXPECT_EQ(group.store.shards().phase, store::ShardState::Phase::kJoining);
  group.apply(encode_map_change(map_change::Resume{}));
  EXPECT_FALSE(group.store.shards().active());
  EXPECT_TRUE(group.store.shards().records.empty());
}

TEST(MapChanges, JoiningAdoptsTheSeedAndEndsASnapshotIteration) {
  MapOfShard group;
  const ClusterRecord cluster{77, 1, 1, 2};
  const MapUpdate update{cluster, {described_shard(1, 1, {{{5, 9}, 1, 1}}), described_shard(2, 0, {})}};
  group.apply(encode_map_change(map_change::BeginJoin{"a:1@2"}));
  group.store.begin_walk();
  group.apply(encode_map_change(map_change::Join{"b:1@2", 2, 1234, update}));
  EXPECT_TRUE(group.store.walking()) << "the answer is from a cluster that the group no longer asks";
  group.apply(encode_map_change(map_change::Join{"a:1@2", 2, 1234, update}));
  EXPECT_FALSE(group.store.walking());
  EXPECT_EQ(group.store.hash_seed(), 1234U);
  EXPECT_EQ(group.store.shards().self, 2U);
  EXPECT_TRUE(group.store.shards().several);
  EXPECT_EQ(group.store.shards().slots.at(5).owner, 1U);
}

TEST(MapChanges, HomeAdmitsAGroupOnceAndOnlyWithFreeSlots) {
  MapOfShard home;
  home.found();
  const std::string before = home.encoded();
  home.apply(encode_map_change(map_change::Admit{described_shard(2, 2, {}), 1, 77, {}}));
  home.apply(encode_map_change(map_change::Admit{described_shard(3, 1, {{{99, 200}, 0, 1}}), 1, 77, {}}));
  home.apply(encode_map_change(map_change::Assign{1, slots_between(50, 150), 1}));
  EXPECT_EQ(home.encoded(), before);
}

TEST(MapChanges, UpdatesConvergeInAnyOrder) {
  const ClusterRecord cluster{77, 1, 1, 4};
  ClusterRecord without_four = cluster;
  without_four.left.insert(4);
  std::vector<std::string> changes{
      encode_map_change(map_change::Learn{{cluster, {described_shard(2, 2, {{{0, 99}, 2, 1}})}}}),
      encode_map_change(map_change::Learn{{cluster, {described_shard(2, 3, {{{0, 49}, 2, 1}})}}}),
      encode_map_change(map_change::Learn{{cluster, {described_shard(3, 1, {{{50, 99}, 3, 2}})}}}),
      encode_map_change(map_change::Learn{{without_four, {described_shard(4, 1, {})}}}),
  };
  std::ranges::sort(changes);
  do {
    MapOfShard home;
    home.found();
    for (const std::string& change : changes) home.apply(change);
    const std::vector<SlotRun> expected{{{0, 49}, 2, 1}, {{50, 99}, 3, 2}};
    EXPECT_EQ(slot_runs(home.store.shards(), slots_between(0, 99)), expected);
    EXPECT_EQ(cluster_record(home.store.shards()), without_four);
    EXPECT_EQ(find_record(home.store.shards(), "map/shard/4"), "");
  } while (std::ranges::next_permutation(changes).found);
}

TEST(MapChanges, AGrantOfAFormerHomeIsVoid) {
  MapOfShard shard;
  shard.found();
  shard.apply(encode_map_change(map_change::Learn{{{77, 2, 2, 2}}}));
  shard.apply(encode_map_change(map_change::Serve{slots_between(200, 200), 1, 1}));
  EXPECT_FALSE(shard.store.shards().slots.serves(200));
  shard.apply(encode_map_change(map_change::Serve{slots_between(200, 200), 1, 2}));
  EXPECT_TRUE(shard.store.shards().slots.serves(200));
}

TEST(MapChanges, TruncatedAndForeignChangesDoNothing) {
  MapOfShard home;
  home.found();
  const std::string before = home.encoded();
  ShardDescription bad_name = described_shard(3, 1, {});
  bad_name.members[0].hostname = "two words";
  home.apply(encode_map_change(map_change::Learn{{{77, 1, 1, 3}, {bad_name}}}));
  home.apply(encode_map_change(map_change::Learn{{{78, 1, 1, 3}, {described_shard(3, 1, {})}}}));
  for (const std::string& change :
       {encode_map_change(map_change::Learn{{{77, 1, 1, 3}, {described_shard(3, 1, {{{200, 300}, 3, 1}})}}}),
        encode_map_change(map_change::Admit{described_shard(3, 1, {}), 1, 77, "x"}),
        encode_map_change(map_change::Assign{1, slots_between(200, 300), 1})}) {
    for (std::size_t size = 0; size < change.size(); ++size) home.apply(change.substr(0, size));
  }
  EXPECT_EQ(home.encoded(), before);
}

}  // namespace
}  // namespace redraft::replica
