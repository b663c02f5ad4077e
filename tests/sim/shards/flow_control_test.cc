#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {
namespace {

// Two shards whose link carries about 20 MB/s, and more large requests than it can carry within any timeout.
class ShardFlowControl : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  static constexpr std::size_t kValueBytes = std::size_t{5} << 20;
  static constexpr std::size_t kValues = 8;
  static constexpr std::size_t kRequests = 32;
  static constexpr std::uint64_t kSecond_us = 1'000'000;
  using Request = std::function<std::vector<Command>(const std::string& here, const std::string& there)>;

  static ShardPlan two_shards() {
    ShardPlan plan;
    plan.seed = GetParam();
    plan.shards = plan.first_shards = 2;
    plan.nodes_per_shard = 1;
    return plan;
  }
  static std::vector<Command> fetch(const std::string& here, const std::string& there) {
    return {{"EVAL", "redis.call('incr', KEYS[1]) return #redis.call('get', KEYS[2])", "2", here, there}};
  }
  static std::string key_here(std::size_t number) { return "{b}" + std::to_string(number); }
  static std::string key_there(std::size_t number) { return "{a}" + std::to_string(number); }

  void SetUp() override {
    admin_.create_cluster();
    coordinator_ = cluster_.owner_of(store::slot_of("b"))->leader();
    participant_ = cluster_.owner_of(store::slot_of("a"))->leader();
    ASSERT_NE(coordinator_, participant_);
    cluster_.network.set_own_delay_us(participant_->id(), coordinator_->id(), 80'000, 100'000);
    cluster_.network.set_own_delay_us(coordinator_->id(), participant_->id(), 80'000, 100'000);
  }
  void store_values(std::string (*key)(std::size_t)) {
    for (std::size_t i = 0; i < kValues; ++i) {
      ASSERT_EQ(load_.insist(key(i), {{"SETRANGE", key(i), std::to_string(kValueBytes - 1), "x"}}).size(), 1U);
    }
  }
  void send(std::vector<Command> pipeline) {
    ClusterClient& client = clients_.emplace_back(cluster_, 100 + clients_.size(), 300 * kSecond_us);
    client.send_to(*coordinator_, std::move(pipeline), [this](const std::vector<Answer>& answers) {
      ++answered_;
      const Answer& last = answers.back();
      if (!succeeded(last)) errors_.push_back(last.reply.text);
    });
  }
  void send_all(const Request& request) {
    for (std::size_t i = 0; i < kRequests; ++i) send(request(key_here(i % kValues), key_there(i % kValues)));
  }
  [[nodiscard]] bool all_are_answered(std::uint64_t limit_us) {
    return cluster_.run_until(limit_us, [this] { return answered_ == clients_.size(); });
  }
  void expect_success(const Request& request) {
    send_all(request);
    ASSERT_TRUE(all_are_answered(120 * kSecond_us)) << cluster_.outcome.broken.value_or("");
    EXPECT_EQ(errors_, std::vector<std::string>());
  }

  Cluster cluster_{two_shards()};
  Load load_{cluster_};
  Operator admin_{cluster_, load_};
  Node* coordinator_ = nullptr;
  Node* participant_ = nullptr;
  std::deque<ClusterClient> clients_;
  std::size_t answered_ = 0;
  std::vector<std::string> errors_;
};

TEST_P(ShardFlowControl, ScriptsWaitForTheirValues) {
  store_values(key_there);
  expect_success(fetch);
}

TEST_P(ShardFlowControl, TransactionsOnTheSameKeysWaitForTheirReplies) {
  store_values(key_there);
  expect_success([](const std::string&, const std::string&) -> std::vector<Command> {
    return {{"MULTI"}, {"INCR", key_here(0)}, {"GET", key_there(0)}, {"EXEC"}};
  });
}

TEST_P(ShardFlowControl, ReadsWaitForTheirReplies) {
  store_values(key_there);
  expect_success([](const std::string& here, const std::string& there) -> std::vector<Command> {
    return {{"MGET", here, there}};
  });
}

TEST_P(ShardFlowControl, CopiesWaitToSendTheirValues) {
  store_values(key_here);
  expect_success([](const std::string& here, const std::string& there) -> std::vector<Command> {
    return {{"COPY", here, there, "REPLACE"}};
  });
}

TEST_P(ShardFlowControl, SmallRequestsPassTheWaitingOnes) {
  store_values(key_there);
  send_all(fetch);
  ASSERT_TRUE(cluster_.run_until(60 * kSecond_us, [this] { return answered_ >= 2; }));
  bool is_answered = false;
  ClusterClient client(cluster_, 99, 60 * kSecond_us);
  client.send_to(*coordinator_, fetch(key_here(kValues), key_there(kValues)), [&](const auto&) { is_answered = true; });
  EXPECT_TRUE(cluster_.run_until(kSecond_us, [&] { return is_answered; }));
  EXPECT_LT(answered_, kRequests / 2);
}

// Each large MSET holds the lock for so long that it counts as stuck.
TEST_P(ShardFlowControl, SmallRequestsQueueWithLargeOnesThatLockTheirKeys) {
  constexpr std::size_t kEach = 6;
  for (std::size_t i = 0; i < kEach; ++i) {
    send({{"MSET", key_here(i), "1", key_there(0), std::string(5 * kValueBytes, 'x')}});
  }
  ASSERT_TRUE(cluster_.run_until(60 * kSecond_us, [this] { return answered_ >= 1; }));
  for (std::size_t i = 0; i < kEach; ++i) send({{"MSET", key_here(kEach + i), "1", key_there(0), "small"}});
  ASSERT_TRUE(all_are_answered(120 * kSecond_us)) << cluster_.outcome.broken.value_or("");
  EXPECT_EQ(errors_, std::vector<std::string>());
}

TEST_P(ShardFlowControl, WaitingRequestsFailTogetherWhenTheShardIsDown) {
  store_values(key_there);
  send_all(fetch);
  ASSERT_TRUE(cluster_.run_until(60 * kSecond_us, [this] { return answered_ >= 2; }));
  ASSERT_EQ(errors_, std::vector<std::string>());
  participant_->kill();
  EXPECT_TRUE(all_are_answered(20 * kSecond_us));
  EXPECT_GT(errors_.size(), kRequests / 2);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ShardFlowControl, ::testing::Values(1, 2));

}  // namespace
}  // namespace redraft::sim::shards
