// Tests PUBLISH across shards on a network that loses, repeats and reorders messages.

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "server/replica/shards/services/shard_publisher.h"

namespace redraft::replica {
namespace {

using store::ShardId;

constexpr std::uint64_t kPublisherShards = 3;
constexpr std::uint64_t kPublisherMembers = 2;

struct PublishedBatch {
  ShardId shard = 0;
  std::uint64_t node = 0;  // 0 for whichever node leads the shard
  std::string bytes;
};

// One node with a subscriber that reconnects at once.
struct PublishingNode final : ShardPublisher::Owner {
  PublishingNode(ShardId own_shard, std::uint64_t own_node, std::deque<PublishedBatch>& network)
      : shard(own_shard), node(own_node), in_flight(network) {}

  void send_to_member(std::uint64_t to, std::string_view batch) override {
    in_flight.push_back({shard, to, std::string(batch)});
  }
  void send_to_members(std::string_view batch) override { send_to_member(kPublisherMembers + 1 - node, batch); }
  void send_to_other_shards(std::string_view batch) override {
    for (ShardId to = 1; to <= kPublisherShards; ++to) {
      if (to != shard) in_flight.push_back({to, 0, std::string(batch)});
    }
  }
  void send_to_shard(ShardId to, std::string_view batch) override { in_flight.push_back({to, 0, std::string(batch)}); }
  void publisher_restarted(ShardId from) override { missed(from); }
  void deliver(std::string_view channel, std::string_view text) override {
    const std::size_t source = std::stoul(std::string(channel));
    const std::uint64_t number = std::stoull(std::string(text));
    EXPECT_NE(source / kPublisherMembers + 1, shard);
    EXPECT_GT(number, received[source]) << "a message was repeated or overtaken";
    EXPECT_TRUE(number == received[source] + 1 || excused[source]) << "a loss went unnoticed";
    received[source] = number;
    excused[source] = false;
  }
  void missed(ShardId from) override {
    ++losses;
    for (std::size_t i = 0; i < kPublisherMembers; ++i) excused[(from - 1) * kPublisherMembers + i] = true;
  }

  ShardId shard;
  std::uint64_t node;
  std::deque<PublishedBatch>& in_flight;
  ShardPublisher publisher{*this};
  std::uint64_t published = 0;
  std::uint64_t losses = 0;
  // By publishing node: the number of its last message here, and whether a loss was reported since.
  std::vector<std::uint64_t> received = std::vector<std::uint64_t>(kPublisherShards * kPublisherMembers);
  std::vector<bool> excused = std::vector<bool>(kPublisherShards * kPublisherMembers);
};

class PublishingCluster {
 public:
  explicit PublishingCluster(std::uint64_t seed) : random_(seed) {
    for (ShardId shard = 1; shard <= kPublisherShards; ++shard) {
      for (std::uint64_t node = 1; node <= kPublisherMembers; ++node) nodes_.emplace_back(shard, node, in_flight_);
    }
    step(false);
  }

  // Returns the number of losses that the nodes have reported.
  std::uint64_t run(bool faults) {
    for (int i = 0; i < 200; ++i) {
      const std::size_t source = random_.below(nodes_.size());
      nodes_[source].publisher.publish(std::to_string(source), std::to_string(++nodes_[source].published));
      if (random_.below(2) == 0) step(faults);
    }
    for (int i = 0; i < 200; ++i) step(false);
    std::uint64_t losses = 0;
    for (const PublishingNode& node : nodes_) {
      losses += node.losses;
      for (std::size_t i = 0; i < nodes_.size(); ++i) {
        EXPECT_TRUE(nodes_[i].shard == node.shard || node.received[i] == nodes_[i].published || node.excused[i])
            << "the loss of the last messages went unnoticed";
      }
    }
    return losses;
  }

 private:
  void step(bool faults) {
    now_us_ += 100'000;
    if (faults && random_.below(10) == 0) leader_ = 1 + random_.below(kPublisherMembers);
    for (const PublishedBatch& batch : std::exchange(in_flight_, {})) {
      const std::uint64_t fault = faults ? random_.below(30) : 99;
      if (fault == 1 || fault == 2) in_flight_.push_back(batch);
      if (fault <= 1) continue;
      PublishingNode& to = nodes_[(batch.shard - 1) * kPublisherMembers + (batch.node == 0 ? leader_ : batch.node) - 1];
      batch.node == 0 ? to.publisher.receive_from_shard(batch.bytes) : to.publisher.receive_from_member(batch.bytes);
    }
    for (PublishingNode& node : nodes_) node.publisher.turn({node.shard, node.node, 1, leader_, now_us_});
  }

  Random random_;
  std::deque<PublishedBatch> in_flight_;
  std::deque<PublishingNode> nodes_;
  std::uint64_t leader_ = 1;
  std::uint64_t now_us_ = 0;
};

TEST(ShardPublisher, WithoutFaultsEveryMessageArrivesOnceAndInOrder) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) EXPECT_EQ(PublishingCluster(seed).run(false), 0u) << seed;
}

TEST(ShardPublisher, EveryLossIsReported) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    SCOPED_TRACE(seed);
    EXPECT_GT(PublishingCluster(seed).run(true), 0u);
  }
}

TEST(ShardPublisher, ANewMemberHasMissedNothingButARestartCountsAsALoss) {
  std::deque<PublishedBatch> in_flight;
  PublishingNode source(1, 1, in_flight);
  PublishingNode late(2, 1, in_flight);
  const auto pass_on = [&](PublishingNode& from, std::uint64_t boot, std::uint64_t now_s) {
    in_flight.clear();
    from.publisher.turn({1, 1, boot, 1, now_s * 1'000'000});
    if (!in_flight.empty()) late.publisher.receive_from_shard(in_flight.front().bytes);
    late.publisher.turn({2, 1, 1, 1, now_s * 1'000'000});
  };
  source.publisher.publish("0", "0");
  source.publisher.turn({1, 1, 1, 1, 1'000'000});
  pass_on(source, 1, 5);
  source.publisher.publish("0", "1");
  pass_on(source, 1, 6);
  EXPECT_EQ(late.received[0], 1u);
  EXPECT_EQ(late.losses, 0u);
  PublishingNode restarted(1, 1, in_flight);
  for (std::uint64_t now_s = 7; now_s < 12; ++now_s) pass_on(restarted, 2, now_s);
  EXPECT_EQ(late.losses, 1u);
}

}  // namespace
}  // namespace redraft::replica
