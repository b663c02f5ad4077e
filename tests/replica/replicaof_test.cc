// Tests REPLICAOF, whose commands enter the log in batches that state their position in the source's stream.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "resp/reply_reader.h"
#include "tests/replica/lone_host.h"

namespace redraft::replica {
namespace {

std::string batch(const std::string& from, const std::string& to, const std::vector<std::string>& words,
                  const std::string& db = "0") {
  return request({"MULTI"}) + request({"CLUSTER", "REPLICATED", from, to, db}) + request(words) + request({"EXEC"});
}

const std::string kQueued = "+OK\r\n+QUEUED\r\n+QUEUED\r\n";
const std::string kElsewhere = kQueued + "*-1\r\n";

class ReplicaOf : public ::testing::Test {
 protected:
  ReplicaOf() {
    host_.settle();
    link_ = &host_.connect(true);
    client_ = &host_.connect();
    EXPECT_EQ(host_.ask(*client_, request({"REPLICAOF", "source", "6379"})), "+OK\r\n");
  }
  LoneHost host_;
  Session* link_ = nullptr;
  Session* client_ = nullptr;
};

TEST_F(ReplicaOf, ABatchIsAppliedOnceAndOnlyAtItsOffset) {
  EXPECT_EQ(host_.ask(*link_, request({"CLUSTER", "REPLICATED"})), "$0\r\n\r\n");
  EXPECT_EQ(host_.ask(*link_, batch("", "a 1 0", {"INCR", "n"})), kQueued + "*2\r\n+OK\r\n:1\r\n");
  EXPECT_EQ(host_.ask(*link_, batch("", "a 1 0", {"INCR", "n"})), kElsewhere) << "sent again";
  EXPECT_EQ(host_.ask(*link_, batch("a 2 0", "a 3 0", {"INCR", "n"})), kElsewhere) << "one before it is missing";
  EXPECT_EQ(host_.ask(*link_, batch("a 1 0", "a 2 0", {"INCR", "n"}, "16")), kElsewhere) << "no such database";
  EXPECT_EQ(host_.ask(*link_, batch("a 1 0", "a 2 0", {"INCR", "n"})), kQueued + "*2\r\n+OK\r\n:2\r\n");
  EXPECT_EQ(host_.ask(*link_, request({"CLUSTER", "REPLICATED"})), "$5\r\na 2 0\r\n");
  EXPECT_EQ(host_.ask(*client_, request({"GET", "n"})), "$1\r\n2\r\n");
}

TEST_F(ReplicaOf, AFullResyncIsAtomic) {
  int position = 0;
  const auto send = [&](const std::vector<std::string>& words) {
    const std::string from = position == 0 ? "" : std::to_string(position);
    EXPECT_EQ(host_.ask(*link_, batch(from, std::to_string(++position), words)), kQueued + "*2\r\n+OK\r\n+OK\r\n");
  };
  const auto keys = [&] { return host_.ask(*client_, request({"KEYS", "*"})); };
  send({"SET", "old", "v"});
  const std::string payload = resp::read_reply(host_.ask(*client_, request({"DUMP", "old"}))).reply.text;
  for (const char* name : {"of a dump that broke off", "new"}) {
    send({"CLUSTER", "REPLICATED", "BEGIN"});
    send({"CLUSTER", "REPLICATED", "KEY", name, "0", payload});
    EXPECT_EQ(keys(), request({"old"}));
  }
  send({"CLUSTER", "REPLICATED", "END"});
  EXPECT_EQ(keys(), request({"new"}));
  send({"CLUSTER", "REPLICATED", "KEY", "too late", "0", payload});
  EXPECT_EQ(host_.ask(*client_, request({"REPLICAOF", "NO", "ONE"})), "+OK\r\n");
  EXPECT_EQ(keys(), request({"new"}));
}

TEST_F(ReplicaOf, ClientsCanWriteAgainAfterNoOne) {
  EXPECT_TRUE(host_.ask(*client_, request({"SET", "k", "v"})).starts_with("-READONLY "));
  EXPECT_TRUE(host_.ask(*client_, request({"CLUSTER", "REPLICATED"})).starts_with("-ERR unknown subcommand"));
  EXPECT_EQ(host_.ask(*client_, request({"REPLICAOF", "NO", "ONE"})), "+OK\r\n");
  EXPECT_EQ(host_.ask(*client_, request({"SET", "k", "v"})), "+OK\r\n");
  EXPECT_EQ(host_.ask(*link_, batch("", "a 1 0", {"DEL", "k"})), kElsewhere) << "what was still on its way";
  EXPECT_TRUE(host_.ask(*client_, request({"REPLICAOF", "source", "6379"})).starts_with("-ERR This cluster has data"));
}

// A write that was accepted while the cluster was empty may be logged after the entry that sets the source.
TEST_F(ReplicaOf, WritesInFlightAreRefusedToo) {
  EXPECT_EQ(host_.ask(*client_, request({"REPLICAOF", "NO", "ONE"})), "+OK\r\n");
  Session& other = host_.connect();
  host_.begin_turn();
  host_.say(*client_, request({"REPLICAOF", "source", "6379"}));
  host_.say(other, request({"SET", "k", "v"}) + request({"MULTI"}) + request({"SET", "k", "v"}) + request({"EXEC"}));
  host_.replica().end_turn();
  host_.settle();
  EXPECT_EQ(host_.hear(*client_), "+OK\r\n");
  const std::string refused = "-READONLY You can't write against a read only replica.\r\n";
  EXPECT_EQ(host_.hear(other), refused + "+OK\r\n+QUEUED\r\n*1\r\n" + refused);
  EXPECT_EQ(host_.ask(other, request({"EXISTS", "k"})), ":0\r\n");
}

}  // namespace
}  // namespace redraft::replica
