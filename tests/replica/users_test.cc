// Users are cluster state: one story per test about who may do what, on which node, and since when.

#include <deque>
#include <variant>

#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

class UsersTest : public ReplicaTest {};

TEST_F(UsersTest, AUserMadeOnAnyNodeLogsInOnAllOfThem) {
  begin(3);
  Talker admin(*world_, follower());
  EXPECT_EQ(admin.ask({"ACL", "SETUSER", "alice", "on", ">secret", "~a:*", "+get", "+set"}), "+OK\r\n");
  for (std::uint64_t node = 1; node <= 3; ++node) {
    Talker client(*world_, node);
    world_->run_for(100'000);
    EXPECT_EQ(client.ask({"AUTH", "alice", "wrong"}),
              "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
    EXPECT_EQ(client.ask({"AUTH", "alice", "secret"}), "+OK\r\n");
    EXPECT_EQ(client.ask({"ACL", "WHOAMI"}),
              "-NOPERM User alice has no permissions to run the 'acl|whoami' command\r\n");
    if (node != leader().id()) continue;
    EXPECT_EQ(client.ask({"SET", "a:1", "v"}), "+OK\r\n");
    EXPECT_EQ(client.ask({"GET", "b"}), "-NOPERM No permissions to access a key\r\n");
    EXPECT_EQ(client.ask({"DEL", "a:1"}), "-NOPERM User alice has no permissions to run the 'del' command\r\n");
  }
  Talker reader(*world_, leader().id());
  const std::string list = reader.ask({"ACL", "LIST"});
  EXPECT_NE(list.find("user alice on sanitize-payload "
                      "#2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b ~a:* resetchannels -@all "
                      "+get +set"),
            std::string::npos)
      << list;
}

TEST_F(UsersTest, ADeletedUserLosesItsConnectionsOnEveryNode) {
  begin(3);
  Talker admin(*world_, leader().id());
  admin.ask({"ACL", "SETUSER", "bob", "on", "nopass", "~*", "&*", "+@all"});
  Talker there(*world_, follower());
  world_->run_for(100'000);
  EXPECT_EQ(there.ask({"AUTH", "bob", "x"}), "+OK\r\n");
  EXPECT_EQ(admin.ask({"ACL", "DELUSER", "bob", "nobody"}), ":1\r\n");
  ASSERT_TRUE(world_->run_until(5'000'000, [&] { return there.closed(); }));
  EXPECT_EQ(admin.ask({"ACL", "DELUSER", "default"}), "-ERR The 'default' user cannot be removed\r\n");
}

// A command that was proposed before the change that forbids it and is applied after it does not run.
TEST_F(UsersTest, RightsAreCheckedAgainAtApply) {
  begin(3);
  Talker admin(*world_, leader().id());
  admin.ask({"ACL", "SETUSER", "carol", "on", "nopass", "~*", "+@all"});
  Talker carol(*world_, leader().id());
  Talker again(*world_, leader().id());
  carol.ask({"AUTH", "carol", "x"});
  again.ask({"AUTH", "carol", "x"});
  carol.say({{"MULTI"}, {"SET", "k", "1"}, {"INCR", "n"}});
  carol.hear(3);
  admin.say({Command{"ACL", "SETUSER", "carol", "-set"}});
  again.say({Command{"SET", "k", "2"}});
  EXPECT_EQ(again.hear(1), "-NOPERM User carol has no permissions to run the 'set' command\r\n");
  carol.say({Command{"EXEC"}});
  EXPECT_EQ(carol.hear(1),
            "*2\r\n-NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. "
            "This command is no longer allowed for the following reason: no permission to execute the command or "
            "subcommand\r\n:1\r\n");
  EXPECT_TRUE(world_->run_until(10'000'000, [this] { return world_->at_rest(); }));
  EXPECT_EQ(world_->observer.same_state(world_->node_list()), std::nullopt);
}

TEST_F(UsersTest, WhatIsDeniedInsideAnEntryGetsALineWhereItsClientIs) {
  begin(3);
  Talker admin(*world_, leader().id());
  admin.ask({"ACL", "SETUSER", "eve", "on", "nopass", "~mine", "+@all"});
  Talker eve(*world_, leader().id());
  eve.ask({"AUTH", "eve", "x"});
  eve.ask({"EVAL", "redis.call('set', 'mine', 1) return redis.pcall('set', 'yours', 1)", "0"});
  const std::string lines = admin.ask({"ACL", "LOG"});
  EXPECT_NE(lines.find("$3\r\nlua\r\n"), std::string::npos) << lines;
  EXPECT_NE(lines.find("$5\r\nyours\r\n"), std::string::npos) << lines;
  EXPECT_NE(lines.find("$3\r\neve\r\n"), std::string::npos) << lines;
  eve.ask({"EVAL_RO", "return redis.pcall('get', 'hers')", "0"});
  EXPECT_NE(admin.ask({"ACL", "LOG"}).find("$4\r\nhers\r\n"), std::string::npos);
  Talker elsewhere(*world_, follower());
  EXPECT_EQ(elsewhere.ask({"ACL", "LOG"}), "*0\r\n");
}

TEST_F(UsersTest, DatabaseRulesFollowSelectInTransactionsAndScripts) {
  begin(3);
  Talker admin(*world_, leader().id());
  EXPECT_EQ(admin.ask({"ACL", "SETUSER", "u", "on", "nopass", "~*", "&*", "+@all", "db=1,2"}), "+OK\r\n");
  EXPECT_TRUE(admin.ask({"ACL", "GETUSER", "u"}).ends_with("$9\r\ndatabases\r\n$6\r\ndb=1,2\r\n"));
  EXPECT_EQ(admin.ask({"ACL", "DRYRUN", "u", "select", "3"}),
            "$46\r\nUser u has no permissions to access database 3\r\n");
  Talker client(*world_, leader().id());
  client.ask({"AUTH", "u", "x"});
  EXPECT_EQ(client.ask({"GET", "k"}), "-NOPERM No permissions to access database\r\n");
  EXPECT_NE(admin.ask({"ACL", "LOG"}).find("$6\r\nreason\r\n$8\r\ndatabase\r\n"), std::string::npos);
  client.say({{"MULTI"}, {"SELECT", "1"}, {"SET", "k", "1"}, {"EXEC"}, {"GET", "k"}});
  EXPECT_EQ(client.hear(5), "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n$1\r\n1\r\n");
  EXPECT_EQ(
      client.ask({"EVAL", "redis.call('select', 2) redis.call('set', 'k', 2) return redis.pcall('select', 0)", "0"}),
      "-ERR ACL failure in script: No permissions to access database\r\n");
  client.say({{"MULTI"}, {"SELECT", "2"}, {"INCR", "k"}});
  client.hear(3);
  admin.ask({"ACL", "SETUSER", "u", "db=1"});
  EXPECT_TRUE(client.ask({"EXEC"}).ends_with("reason: no permission\r\n:2\r\n")) << "INCR runs in database 1";
  client.say({Command{"BLPOP", "q", "0"}});
  world_->run_for(100'000);
  admin.say({{"ACL", "SETUSER", "u", "resetdbs"}, {"SELECT", "1"}, {"RPUSH", "q", "x"}});
  EXPECT_EQ(client.hear(1), "-NOPERM No permissions to access database\r\n");
  EXPECT_TRUE(world_->run_until(10'000'000, [this] { return world_->at_rest(); }));
  EXPECT_EQ(world_->observer.same_state(world_->node_list()), std::nullopt);
}

TEST_F(UsersTest, UsersSurviveFailoverRestartAndSnapshot) {
  Plan plan = plan_of(3);
  plan.snapshot_entries = 20;
  plan.tail_entries = 5;
  begin(plan);
  Node& away = world_->node(follower());
  away.kill();
  Talker admin(*world_, leader().id());
  admin.ask({"ACL", "SETUSER", "dave", "on", ">p", "%R~r*", "&c*", "+@read", "(~w* +set db=1)"});
  for (int i = 0; i < 100; ++i) admin.ask({"SET", "k", std::to_string(i)});
  const std::string list = admin.ask({"ACL", "LIST"});
  away.start();
  EXPECT_TRUE(world_->run_until(20'000'000, [this] { return world_->at_rest(); }));
  EXPECT_EQ(world_->observer.same_state(world_->node_list()), std::nullopt);
  for (std::uint64_t node = 1; node <= 3; ++node) {
    Talker client(*world_, node);
    EXPECT_EQ(client.ask({"ACL", "LIST"}), list) << node;
    EXPECT_EQ(client.ask({"AUTH", "dave", "p"}), "+OK\r\n") << node;
  }
}

// They share entries, as writes do; each is judged behind those before it.
TEST_F(UsersTest, ChangesOfOneConnectionDoNotWaitForEachOther) {
  begin(3);
  Talker admin(*world_, leader().id());
  std::vector<Command> changes;
  for (int i = 0; i < 1000; ++i) changes.push_back({"ACL", "SETUSER", "user" + std::to_string(i), "on", "~a", "+get"});
  changes.push_back({"ACL", "SETUSER", "user1", "~*"});
  changes.push_back({"ACL", "SETUSER", "user1", "~b"});
  changes.push_back({"ACL", "DELUSER", "default"});
  changes.push_back({"ACL", "DELUSER", "user2", "user3", "nobody"});
  changes.push_back({"ACL", "SETUSER", "user1", ">old"});
  changes.push_back({"ACL", "SETUSER", "user1", "<old"});
  changes.push_back({"SET", "k", "v"});
  changes.push_back({"ACL", "SETUSER", "default", "-acl"});
  changes.push_back({"ACL", "SETUSER", "user4", "+@all"});
  const std::uint64_t before = leader().replica().raft()->applied_index().value;
  admin.say(changes);
  std::string expected;
  for (int i = 0; i < 1001; ++i) expected += "+OK\r\n";
  expected +=
      "-ERR Error in ACL SETUSER modifier '~b': Adding a pattern after the * pattern (or the 'allkeys' flag) is not "
      "valid and does not have any effect. Try 'resetkeys' to start with an empty list of patterns\r\n"
      "-ERR The 'default' user cannot be removed\r\n:2\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n"
      "-NOPERM User default has no permissions to run the 'acl|setuser' command\r\n";
  EXPECT_EQ(admin.hear(changes.size()), expected);
  EXPECT_LT(leader().replica().raft()->applied_index().value - before, 100U);
  EXPECT_TRUE(world_->run_until(10'000'000, [this] { return world_->at_rest(); }));
  EXPECT_EQ(world_->observer.same_state(world_->node_list()), std::nullopt);
}

TEST_F(UsersTest, RequirepassIsTheDefaultUsersPassword) {
  begin(3);
  Talker admin(*world_, leader().id());
  EXPECT_EQ(admin.ask({"CONFIG", "SET", "requirepass", "secret"}), "+OK\r\n");
  world_->run_for(100'000);
  Talker stranger(*world_, follower());
  EXPECT_EQ(stranger.ask({"PING"}), "-NOAUTH Authentication required.\r\n");
  EXPECT_EQ(stranger.ask({"AUTH", "secret"}), "+OK\r\n");
  EXPECT_EQ(stranger.ask({"PING"}), "+PONG\r\n");
  EXPECT_EQ(admin.ask({"CONFIG", "SET", "requirepass", ""}), "+OK\r\n");
  world_->run_for(100'000);
  Talker again(*world_, follower());
  EXPECT_EQ(again.ask({"AUTH", "x"}),
            "-ERR AUTH <password> called without any password configured for the default user. Are you sure your "
            "configuration is correct?\r\n");
  EXPECT_EQ(again.ask({"PING"}), "+PONG\r\n");
}

TEST_F(UsersTest, ATransactionChangesUsersAndSettingsOnAllNodes) {
  begin(3);
  Talker admin(*world_, leader().id());
  admin.say({{"MULTI"},
             {"ACL", "SETUSER", "frank", "on", ">secret", "~*", "+@all"},
             {"CONFIG", "SET", "maxmemory", "1gb"},
             {"EXEC"}});
  EXPECT_EQ(admin.hear(4), "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n");
  world_->run_for(100'000);
  for (std::uint64_t node = 1; node <= 3; ++node) {
    Talker client(*world_, node);
    EXPECT_EQ(client.ask({"AUTH", "frank", "secret"}), "+OK\r\n") << node;
    EXPECT_EQ(client.ask({"CONFIG", "GET", "maxmemory"}), "*2\r\n$9\r\nmaxmemory\r\n$10\r\n1073741824\r\n") << node;
  }
  Talker elsewhere(*world_, follower());
  elsewhere.ask({"MULTI"});
  EXPECT_TRUE(elsewhere.ask({"ACL", "DELUSER", "frank"}).starts_with("-MOVED ")) << "the leader's log has it";
  EXPECT_TRUE(elsewhere.ask({"EXEC"}).starts_with("-EXECABORT "));
  EXPECT_TRUE(world_->run_until(10'000'000, [this] { return world_->at_rest(); }));
  EXPECT_EQ(world_->observer.same_state(world_->node_list()), std::nullopt);
}

// The log alone knows the password, also while it is applied again.
TEST_F(UsersTest, NoClientIsAuthenticatedWhileANodeStarts) {
  const Command set{"CONFIG", "SET", "requirepass", "secret"};
  const Command user{"ACL", "SETUSER", "default", "resetpass", ">secret"};
  const std::vector<std::vector<Command>> changes{{set}, {{"MULTI"}, set, {"EXEC"}}, {{"MULTI"}, user, {"EXEC"}}};
  for (const std::vector<Command>& change : changes) {
    begin(1);
    Talker admin(*world_, 1);
    admin.say(change);
    EXPECT_TRUE(admin.hear(change.size()).ends_with("+OK\r\n"));
    for (int i = 0; i < 200; ++i) admin.ask({"SET", "k", std::to_string(i)});
    world_->node(1).kill();
    world_->node(1).start();
    for (int i = 0; i < 50; ++i) {
      Talker stranger(*world_, 1);
      EXPECT_NE(stranger.ask({"PING"}), "+PONG\r\n") << "moment " << i;
      world_->run_for(1'000);
    }
  }
}

// A follower with `requirepass` has restarted. It applies entries, but its first read barrier waits for `end_the_wait`.
class RestartedWithPassword : public ReplicaTest {
 protected:
  void SetUp() override {
    begin(3);
    admin_ = std::make_unique<Talker>(*world_, leader().id());
    change({"CONFIG", "SET", "requirepass", "secret"});
    change({"ACL", "SETUSER", "app", "on", ">old", "~*", "+@all"});
    node_ = follower();
    Node& node = world_->node(node_);
    node.kill();
    ASSERT_TRUE(node.settings().set("requirepass", "secret").ok());
    world_->network().loses = [](const raft::Message& message) {
      return std::holds_alternative<raft::ReadIndexRequest>(message);
    };
    node.start();
    world_->run_for(200'000);
  }
  void change(const Command& command) {
    EXPECT_FALSE(admin_->ask(command).starts_with('-'));
    const raft::LogIndex index = leader().replica().raft()->commit_index();
    Node& node = world_->node(follower());
    EXPECT_TRUE(world_->run_until(1'000'000, [&] { return node.replica().raft()->applied_index() >= index; }));
  }
  void end_the_wait() {
    world_->network().loses = nullptr;
    world_->run_for(2'000'000);
  }
  bool admits(const Command& login) { return visitors_.emplace_back(*world_, node_).ask(login) == "+OK\r\n"; }

  std::unique_ptr<Talker> admin_;
  std::deque<Talker> visitors_;
  std::uint64_t node_ = 0;
};

TEST_F(RestartedWithPassword, ItFollowsAChangeOfPasswordAndKeepsItsClients) {
  Talker client(*world_, node_);
  EXPECT_EQ(client.ask({"AUTH", "app", "old"}), "+OK\r\n");
  change({"ACL", "SETUSER", "app", "resetpass", ">new"});
  EXPECT_FALSE(admits({"AUTH", "app", "old"}));
  EXPECT_TRUE(admits({"AUTH", "app", "new"}));
  end_the_wait();
  EXPECT_FALSE(client.closed());
}

TEST_F(RestartedWithPassword, AKillReachesItsClients) {
  EXPECT_TRUE(admits({"AUTH", "secret"}));  // the simulator gives the first client of each node the same id and address
  Talker client(*world_, node_);
  EXPECT_EQ(client.ask({"AUTH", "app", "old"}), "+OK\r\n");
  change({"ACL", "SETUSER", "app", "off"});
  change({"CLIENT", "KILL", "USER", "app"});
  world_->run_for(10'000);
  EXPECT_TRUE(client.closed());
}

TEST_F(RestartedWithPassword, StrangersStayOutWhenTheClusterLosesItsPassword) {
  Talker stranger(*world_, node_);
  change({"CONFIG", "SET", "requirepass", ""});
  EXPECT_EQ(stranger.ask({"PING"}), "-NOAUTH Authentication required.\r\n");
  EXPECT_FALSE(admits({"AUTH", "default", "any"}));
  end_the_wait();
  EXPECT_EQ(stranger.ask({"PING"}), "-NOAUTH Authentication required.\r\n");
  EXPECT_TRUE(admits({"AUTH", "secret"}));
}

// Whenever the founder ends, the cluster gets the settings and users that it was to begin with.
TEST_F(UsersTest, ANewClusterIsNeverLeftWithoutUsers) {
  for (std::uint64_t moment_us = 0; moment_us < 20'000; moment_us += 500) {
    world_ = std::make_unique<World>(plan_of(1));
    world_->start_all();
    world_->run_for(moment_us);
    world_->node(1).kill();
    world_->node(1).start();
    ASSERT_TRUE(world_->run_until(10'000'000,
                                  [this] {
                                    store::Store* store = world_->node(1).replica().store();
                                    return store != nullptr && !store->users().empty() &&
                                           store->setting("databases").has_value();
                                  }))
        << "killed at " << moment_us << " us";
  }
}

TEST_F(UsersTest, SubscribersLoseTheirConnectionWithTheirChannels) {
  begin(1);
  Talker admin(*world_, 1);
  admin.ask({"ACL", "SETUSER", "eve", "on", "nopass", "+@all", "&c*"});
  Talker eve(*world_, 1);
  eve.ask({"AUTH", "eve", "x"});
  EXPECT_EQ(eve.ask({"SUBSCRIBE", "d"}), "-NOPERM No permissions to access a channel\r\n");
  EXPECT_EQ(eve.ask({"PSUBSCRIBE", "c?"}), "-NOPERM No permissions to access a channel\r\n");
  eve.ask({"SUBSCRIBE", "c1"});
  admin.ask({"ACL", "SETUSER", "eve", "resetchannels"});
  ASSERT_TRUE(world_->run_until(1'000'000, [&] { return eve.closed(); }));
  const std::string log = admin.ask({"ACL", "LOG"});
  EXPECT_NE(log.find("channel"), std::string::npos) << log;
  EXPECT_EQ(admin.ask({"ACL", "LOG", "RESET"}), "+OK\r\n");
  EXPECT_EQ(admin.ask({"ACL", "LOG"}), "*0\r\n");
}

}  // namespace
}  // namespace redraft::sim
