// Blocked clients of proxy ports keep their order when the leader changes, even if one proxy is slow to follow.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "server/replica/slice.h"
#include "tests/replica/lone_host.h"
#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

// Returns the number in the note with which the old leader has interrupted a pop.
std::string rank_in(const std::string& heard) {
  const std::size_t begin = heard.find('\n', heard.find("rank\r\n") + 6) + 1;
  return heard.substr(begin, heard.find('\r', begin) - begin);
}

void block_as_proxied(Talker& client, const std::string& id, const std::string& rank) {
  EXPECT_TRUE(client.ask({"CLIENT", "PROXIED", "LOCAL", id, "0", rank}).starts_with('+'));
  client.say({{"BLPOP", "queue", "0"}});
}

TEST_F(ReplicaTest, ANewLeaderWaitsForTheBlockedClientsOfASlowProxy) {
  begin(3);
  const std::uint64_t old_leader = leader().id();
  Talker first(*world_, old_leader, Talker::Kind::kProxy);
  Talker second(*world_, old_leader, Talker::Kind::kProxy);
  for (Talker* const client : {&first, &second}) {
    block_as_proxied(*client, "0", "0");
    world_->run_for(50'000);
  }
  Talker admin(*world_, follower());
  admin.say(encode({"CLUSTER", "FAILOVER"}));
  ASSERT_TRUE(world_->run_until(5'000'000, [&] {
    return first.heard().find("-MOVED") != std::string::npos && second.heard().find("-MOVED") != std::string::npos &&
           world_->leader() != nullptr && leader().id() != old_leader &&
           leader().replica().raft()->has_committed_in_term();
  }));

  Talker second_again(*world_, leader().id(), Talker::Kind::kProxy);
  block_as_proxied(second_again, std::to_string(protocol::kProxiedIdBase + 2), rank_in(second.heard()));
  world_->run_for(200'000);
  Talker first_again(*world_, leader().id(), Talker::Kind::kProxy);
  block_as_proxied(first_again, std::to_string(protocol::kProxiedIdBase + 1), rank_in(first.heard()));
  world_->run_for(200'000);

  Talker producer(*world_, leader().id());
  EXPECT_EQ(producer.ask({"RPUSH", "queue", "a", "b"}), ":2\r\n");
  EXPECT_EQ(first_again.hear(1), "*2\r\n$5\r\nqueue\r\n$1\r\na\r\n");
  EXPECT_EQ(second_again.hear(1), "*2\r\n$5\r\nqueue\r\n$1\r\nb\r\n");
}

TEST(ProxiedWaits, ABusyLeaderBlocksTheReturnedClientsInTheirOrder) {
  using replica::request;
  replica::LoneHost host;
  host.settle();
  std::vector<replica::Session*> clients;
  std::vector<std::string> push{"RPUSH", "queue"};
  for (std::uint64_t rank = 1; rank <= 9; ++rank) {
    const std::string id = std::to_string(protocol::kProxiedIdBase + rank);
    host.begin_turn();
    host.say(*clients.emplace_back(&host.connect_proxy()),
             request({"CLIENT", "PROXIED", "LOCAL", id, "0", std::to_string(rank)}) + request({"BLPOP", "queue", "0"}));
    host.replica().end_turn();
    push.push_back(std::to_string(rank));
  }
  host.look_us = replica::Slice::kLength_us;  // one client for each time slice
  for (int i = 0; i < 5; ++i) host.settle();
  host.look_us = 0;
  host.begin_turn(60'000);
  host.settle();
  EXPECT_EQ(host.ask(host.connect(), request(push)), ":9\r\n");
  std::string order;
  for (replica::Session* const client : clients) {
    const std::string heard = host.hear(*client);
    order += heard.at(heard.size() - 3);
  }
  EXPECT_EQ(order, "123456789");
}

}  // namespace
}  // namespace redraft::sim
