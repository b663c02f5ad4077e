// Tests that every command that a node proposes reaches the log (server/replica/group/proposing.cc), even if more is
// proposed at once than fits in one entry.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/replica/subscribers/sessions.h"
#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

// The internal commands that unblock these clients at their timeout do not all fit in one entry.
TEST(Proposing, ManyBlockedClientsThatTimeOutAtOnceAreAllAnswered) {
  LoneHost host;
  host.settle();
  std::vector<Session*> clients;
  host.begin_turn();
  for (int i = 0; i < 40'000; ++i) {
    clients.push_back(&host.connect());
    host.say(*clients.back(), request({"BLPOP", "list", "1"}));
  }
  host.replica().end_turn();
  host.settle();
  host.begin_turn(2000);
  host.replica().end_turn();
  host.settle();
  std::size_t answered = 0;
  for (Session* client : clients) answered += host.hear(*client) == "*-1\r\n" ? 1 : 0;
  EXPECT_EQ(answered, clients.size());
}

// A cluster's first entries hold the users from the bootstrapping node's configuration file.
TEST(Proposing, ALongInitialUserIsLoggedInFragments) {
  std::string line = "user reader on nopass +@all";
  const std::string prefix(600, 'p');
  for (int i = 0; i < 2000; ++i) line += " ~" + prefix + std::to_string(i) + ":*";
  std::vector<std::string> warnings;
  Result<Settings> settings = Settings::from_text(line + "\n", warnings);
  ASSERT_TRUE(settings.ok());
  LoneHost host(*std::move(settings));
  host.settle();
  Session& client = host.connect();
  EXPECT_EQ(host.ask(client, request({"AUTH", "reader", "any"})), "+OK\r\n");
  EXPECT_EQ(host.ask(client, request({"SET", prefix + "1999:x", "1"})), "+OK\r\n");
  EXPECT_TRUE(host.ask(client, request({"SET", "other", "1"})).starts_with("-NOPERM"));
}

// The log stores only 32 bits of a connection's id.
TEST(Proposing, ABlockedClientWithAnIdAbove32BitsIsServed) {
  LoneHost host;
  host.settle();
  Session& old = host.connect();
  host.replica().sessions().skip_to((std::uint64_t{1} << 32) + old.id());
  Session& waiting = host.connect();
  Session& pushing = host.connect();
  EXPECT_EQ(waiting.id(), (std::uint64_t{1} << 32) + old.id() + 1) << "the old one lives";
  EXPECT_EQ(host.ask(waiting, request({"BLPOP", "list", "0"})), "");
  EXPECT_EQ(host.ask(pushing, request({"RPUSH", "list", "a"})), ":1\r\n");
  EXPECT_EQ(host.hear(waiting), "*2\r\n$4\r\nlist\r\n$1\r\na\r\n");
  EXPECT_EQ(host.hear(old), "");
}

}  // namespace
}  // namespace redraft::replica
