// Node-local commands about connections, clients, settings and the process.

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "server/replica/version.h"
#include "tests/replica/fake_node.h"

namespace redraft::replica::local {
namespace {

TEST(LocalConnection, PingEchoQuit) {
  FakeNode node;
  EXPECT_EQ(node.run({"ping"}), "+PONG\r\n");
  EXPECT_EQ(node.run({"ping", "a"}), "$1\r\na\r\n");
  EXPECT_EQ(node.run({"ping", "a", "b"}), "-ERR wrong number of arguments for 'ping' command\r\n");
  EXPECT_EQ(node.run({"echo", "x"}), "$1\r\nx\r\n");
  node.pubsub_value.subscribe(*node.sessions.front(), PubSub::Kind::kChannel, "c");
  EXPECT_EQ(node.run({"ping"}), "*2\r\n$4\r\npong\r\n$0\r\n\r\n");
  EXPECT_EQ(node.run({"quit"}), "+OK\r\n");
  EXPECT_EQ(node.done, "kill 5;");
}

std::string module_in_resp3(const std::string& name, int version) {
  return "%4\r\n$4\r\nname\r\n$" + std::to_string(name.size()) + "\r\n" + name + "\r\n$3\r\nver\r\n:" +
         std::to_string(version) + "\r\n$4\r\npath\r\n$0\r\n\r\n$4\r\nargs\r\n*0\r\n";
}

TEST(LocalConnection, HelloSwitchesProtocolNamesAndAuthenticates) {
  FakeNode node;
  const std::string modules = "*3\r\n" + module_in_resp3("bf", 20800) + module_in_resp3("ReJSON", 20800) +
                              module_in_resp3("search", 21000);
  EXPECT_EQ(
      node.run({"hello", "3"}),
      "%7\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n8.2.0\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:5\r\n"
      "$4\r\nmode\r\n$7\r\ncluster\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n" +
          modules);
  EXPECT_TRUE(node.sessions.front()->writer().resp3());
  EXPECT_EQ(node.run({"hello", "2"}).substr(0, 5), "*14\r\n");
  EXPECT_EQ(node.run({"hello", "x"}), "-ERR Protocol version is not an integer or out of range\r\n");
  EXPECT_EQ(node.run({"hello", "4"}), "-NOPROTO unsupported protocol version\r\n");
  EXPECT_EQ(node.run({"hello", "3", "foo"}), "-ERR Syntax error in HELLO option 'foo'\r\n");
  EXPECT_EQ(node.run({"hello", "3", "setname", "a b"}),
            "-ERR Client names cannot contain spaces, newlines or special characters.\r\n");
  EXPECT_FALSE(node.sessions.front()->writer().resp3()) << "an error changes nothing";

  node.set_password("secret");
  node.sessions.front()->authenticated = false;
  EXPECT_EQ(node.run({"hello", "3"}).substr(0, 7), "-NOAUTH");
  EXPECT_EQ(node.run({"hello", "3", "auth", "default", "wrong"}).substr(0, 10), "-WRONGPASS");
  EXPECT_EQ(node.run({"hello", "3", "auth", "default", "secret", "setname", "n"}).front(), '%');
  EXPECT_TRUE(node.sessions.front()->authenticated);
  EXPECT_EQ(node.sessions.front()->name, "n");
}

TEST(LocalConnection, AuthAnswersAsRedisDoes) {
  FakeNode node;
  EXPECT_EQ(node.run({"auth", "x"}).substr(0, 29), "-ERR AUTH <password> called w");
  EXPECT_EQ(node.run({"auth", "default", "x"}), "+OK\r\n") << "without a password any is right";
  EXPECT_EQ(node.run({"auth", "a", "b"}), "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
  node.set_password("secret");
  for (const std::string_view wrong : {"", "s", "secre", "secret1", "secretsecret", "Secret"}) {
    EXPECT_EQ(node.run({"auth", wrong}).substr(0, 10), "-WRONGPASS") << wrong;
  }
  EXPECT_EQ(node.run({"auth", "secret"}), "+OK\r\n");
  EXPECT_EQ(node.run({"auth", "a", "b", "c"}), "-ERR syntax error\r\n");
}

TEST(LocalConnection, SelectAndReset) {
  FakeNode node;
  EXPECT_EQ(node.run({"select", "15"}), "+OK\r\n");
  EXPECT_EQ(node.sessions.front()->db, 15u);
  EXPECT_EQ(node.run({"select", "16"}), "-ERR DB index is out of range\r\n");
  EXPECT_EQ(node.run({"select", "x"}), "-ERR value is not an integer or out of range\r\n");
  node.sessions.front()->name = "n";
  EXPECT_EQ(node.run({"reset"}), "+RESET\r\n");
  EXPECT_EQ(node.sessions.front()->db, 0u);
  EXPECT_EQ(node.sessions.front()->name, "");
  EXPECT_EQ(node.done, "forget;");
}

TEST(LocalClient, ListShowsOneLinePerConnection) {
  FakeNode node;
  Session& session = *node.sessions.front();
  session.connected_ms = 40000;
  session.active_ms = 48000;
  session.last_command = "client|list";
  session.options.library_name = "lib";
  node.add_session(8).hold(Hold::kBlocked);
  const std::string list = node.text({"client", "list"});
  EXPECT_EQ(std::ranges::count(list, '\n'), 2);
  EXPECT_EQ(list.find("id=5 addr=127.0.0.1:50005 laddr=127.0.0.1:7001 fd=9 name= age=10 idle=2 flags=N db=0 sub=0 "
                      "psub=0 ssub=0 multi=-1 watch=0 qbuf=0 "),
            0u);
  EXPECT_NE(list.find(" cmd=client|list user=default redir=-1 resp=2 lib-name=lib lib-ver= io-thread=0 "),
            std::string::npos);
  EXPECT_NE(list.find("id=8 "), std::string::npos);
  EXPECT_NE(list.find("flags=b"), std::string::npos);
  EXPECT_EQ(node.text({"client", "list", "id", "8", "77"}).substr(0, 5), "id=8 ");
  EXPECT_EQ(node.run({"client", "list", "id", "x"}), "-ERR Invalid client ID\r\n");
  EXPECT_EQ(node.run({"client", "list", "type", "x"}), "-ERR Unknown client type 'x'\r\n");
  EXPECT_EQ(node.run({"client", "list", "foo"}), "-ERR syntax error\r\n");
  EXPECT_EQ(node.run({"client", "list", "type", "replica"}), "$0\r\n\r\n");
}

TEST(LocalClient, KillSelectsByEveryFilter) {
  FakeNode node;
  node.add_session(6);
  node.add_session(7);
  const auto kill = [&](std::vector<std::string_view> options) {
    node.done.clear();
    options.insert(options.begin(), {"client", "kill"});
    return node.run(options);
  };
  EXPECT_EQ(kill({"127.0.0.1:50006"}), "+OK\r\n");
  EXPECT_EQ(node.done, "kill 6;");
  EXPECT_EQ(kill({"1.2.3.4:5"}), "-ERR No such client\r\n");
  EXPECT_EQ(kill({"id", "7"}), ":1\r\n");
  EXPECT_EQ(node.done, "kill 7;");
  EXPECT_EQ(kill({"type", "normal"}), ":2\r\n") << "not the caller";
  EXPECT_EQ(kill({"type", "normal", "skipme", "no"}), ":3\r\n");
  EXPECT_EQ(kill({"addr", "127.0.0.1:50006", "laddr", "127.0.0.1:7001", "user", "default"}), ":1\r\n");
  EXPECT_EQ(kill({"type", "pubsub"}), ":0\r\n");
  EXPECT_EQ(kill({"id", "0"}), "-ERR client-id should be greater than 0\r\n");
  EXPECT_EQ(kill({"user", "nope"}), "-ERR No such user 'nope'\r\n");
  EXPECT_EQ(kill({"id", "1", "x"}), "-ERR syntax error\r\n");
  EXPECT_EQ(kill({"skipme", "x"}), "-ERR syntax error\r\n");
}

TEST(LocalClient, ListCombinesFiltersAndTheirNegations) {
  FakeNode node;
  Session& worker = node.add_session(6);
  worker.name = "worker";
  worker.db = 2;
  worker.options = {.no_touch = true, .follows_redirects = true, .library_name = "lib", .library_version = "1.0"};
  worker.connected_ms = 40'000;
  worker.active_ms = 48'000;
  node.add_session(7).redis_replica = true;
  const auto listed = [&](std::vector<std::string_view> options) {
    options.insert(options.begin(), {"client", "list"});
    const std::string reply = node.run(options);
    std::string ids;
    for (std::size_t at = reply.find("\nid="); at != std::string::npos; at = reply.find("\nid=", at + 1))
      ids += reply[at + 4];
    return reply.starts_with('-') ? reply.substr(1, reply.size() - 3) : ids;
  };
  const std::vector<std::pair<std::string, std::string_view>> of_worker{
      {"id", "6"},   {"name", "worker"},  {"db", "2"},        {"flags", "T"},
      {"capa", "r"}, {"lib-name", "lib"}, {"lib-ver", "1.0"}, {"addr", "127.0.0.1:50006"}};
  for (const auto& [option, value] : of_worker) {
    EXPECT_EQ(listed({option, value}), "6") << option;
    EXPECT_EQ(listed({"NOT-" + option, value}), "57") << option;
  }
  EXPECT_EQ(listed({"id", "7", "5"}), "75");
  EXPECT_EQ(listed({"id", "7", "5", "skipme", "yes"}), "7");
  EXPECT_EQ(listed({"type", "replica", "flags", "S"}), "7");
  EXPECT_EQ(listed({"not-type", "primary", "flags", "N", "user", "default"}), "5");
  EXPECT_EQ(listed({"maxage", "10", "idle", "2"}), "567");
  EXPECT_EQ(listed({"maxage", "11"}), "57");
  EXPECT_EQ(listed({"idle", "3"}), "57");
  EXPECT_EQ(listed({"ip", "127.0.0.1"}), "567");
  EXPECT_EQ(listed({"ip", "127.0.0"}), "");
  EXPECT_EQ(listed({"name", ""}), "");
  EXPECT_EQ(listed({"name", "other", "name", "worker"}), "6") << "the last one counts";
  EXPECT_EQ(listed({"maxage", "0"}), "ERR maxage should be greater than 0");
  EXPECT_EQ(listed({"idle", "x"}), "ERR idle is not an integer or out of range");
  EXPECT_EQ(listed({"not-db", "16"}), "ERR NOT-DB number should be between 0 and 15");
  EXPECT_EQ(listed({"flags", "Q"}), "ERR Unknown flags found in the provided filter: Q");
  EXPECT_EQ(listed({"not-capa", "x"}), "ERR Unknown capa found in the NOT-CAPA filter: x");
  EXPECT_EQ(listed({"not-idle", "1"}), "ERR syntax error");
  EXPECT_EQ(listed({"id", "6", "name"}), "ERR syntax error");
  EXPECT_EQ(node.run({"client", "kill", "id", "5", "6", "7", "not-name", "worker"}), ":1\r\n");
  EXPECT_EQ(node.done, "kill 7;");
}

TEST(LocalServer, ShutdownSafeKeepsTheQuorum) {
  FakeNode node;
  EXPECT_EQ(node.run({"shutdown", "safe", "failover", "now"}), "");
  EXPECT_EQ(std::exchange(node.done, {}), "shutdown;");
  node.node.members[2].link_up = false;
  EXPECT_EQ(node.run({"shutdown", "safe"}), "-ERR Errors trying to SHUTDOWN. Check logs.\r\n");
  EXPECT_EQ(node.run({"shutdown", "safe", "force"}), "");
  EXPECT_EQ(std::exchange(node.done, {}), "shutdown force;");
  node.node.members.resize(1);
  node.node.cluster_enabled = false;
  EXPECT_EQ(node.run({"shutdown", "failover"}), "-ERR SHUTDOWN FAILOVER is only supported in cluster mode.\r\n");
  EXPECT_EQ(node.run({"shutdown", "safe"}), "");
  EXPECT_EQ(node.done, "shutdown;");
}

TEST(LocalConfig, TheClaimedVersionAndValkeysNames) {
  FakeNode node;
  EXPECT_EQ(*node.settings().find("redis-version"), kRedisVersion);
  for (const std::string_view invalid : {"", "7", "7.4", "7..4", "7.4.0.1", "7.4.x", "7.4.0\r\n"}) {
    EXPECT_TRUE(node.run({"config", "set", "redis-version", invalid}).starts_with("-ERR CONFIG SET failed")) << invalid;
  }
  EXPECT_EQ(node.run({"config", "set", "redis-version", "7.4.1", "primaryauth", "secret"}), "+OK\r\n");
  EXPECT_NE(node.text({"info", "server"}).find("redis_version:7.4.1\r\n"), std::string::npos);
  EXPECT_NE(node.run({"hello"}).find("version\r\n$5\r\n7.4.1\r\n"), std::string::npos);
  EXPECT_EQ(*node.settings().find("masterauth"), "secret");
}

TEST(LocalClient, UnblockPauseReplyAndNames) {
  FakeNode node;
  node.add_session(6).hold(Hold::kBlocked);
  EXPECT_EQ(node.run({"client", "unblock", "6", "error"}), ":1\r\n");
  EXPECT_EQ(node.run({"client", "unblock", "5"}), ":0\r\n");
  EXPECT_EQ(node.run({"client", "unblock", "99"}), ":0\r\n");
  EXPECT_EQ(node.done, "unblock 6 error;unblock 5;");
  EXPECT_EQ(node.run({"client", "unblock", "6", "foo"}), "-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR\r\n");
  node.done.clear();
  EXPECT_EQ(node.run({"client", "pause", "100", "write"}), "+OK\r\n");
  EXPECT_EQ(node.run({"client", "unpause"}), "+OK\r\n");
  EXPECT_EQ(node.done, "pause 1 until 50100;unpause;");
  EXPECT_EQ(node.run({"client", "pause", "-1"}), "-ERR timeout is negative\r\n");
  EXPECT_EQ(node.run({"client", "pause", "x"}), "-ERR timeout is not an integer or out of range\r\n");
  EXPECT_EQ(node.run({"client", "pause", "1", "x"}), "-ERR CLIENT PAUSE mode must be WRITE or ALL\r\n");
  EXPECT_EQ(node.run({"client", "reply", "off"}), "");
  EXPECT_EQ(node.run({"client", "reply", "skip"}), "");
  EXPECT_EQ(node.sessions.front()->options.reply_mode, ReplyMode::kOff);
  node.sessions.front()->silent = true;
  EXPECT_EQ(node.run({"client", "reply", "on"}), "+OK\r\n");
  EXPECT_FALSE(node.sessions.front()->silent);
  EXPECT_EQ(node.run({"client", "getname"}), "$-1\r\n");
  EXPECT_EQ(node.run({"client", "setname", "me"}), "+OK\r\n");
  EXPECT_EQ(node.run({"client", "getname"}), "$2\r\nme\r\n");
  EXPECT_EQ(node.run({"client", "setinfo", "lib-name", "a b"}),
            "-ERR lib-name cannot contain spaces, newlines or special characters.\r\n");
  EXPECT_EQ(node.run({"client", "setinfo", "x", "y"}), "-ERR Unrecognized option 'x'\r\n");
  EXPECT_EQ(node.run({"client", "no-touch", "on"}), "+OK\r\n");
  EXPECT_TRUE(node.sessions.front()->options.no_touch);
  EXPECT_EQ(node.run({"client", "getredir"}), ":-1\r\n");
}

TEST(LocalConfig, GetShowsReplicatedValuesAndSetIsAllOrNothing) {
  FakeNode node;
  node.replicated["maxmemory"] = "77";
  EXPECT_EQ(node.run({"config", "get", "maxmemory", "timeout"}),
            "*4\r\n$9\r\nmaxmemory\r\n$2\r\n77\r\n$7\r\ntimeout\r\n$1\r\n0\r\n");
  EXPECT_EQ(node.run({"config", "set", "timeout", "9", "maxclients", "50"}), "+OK\r\n");
  EXPECT_EQ(node.settings_value.values().timeout_s, 9u);
  EXPECT_EQ(node.done, "changed timeout;changed maxclients;");
  EXPECT_EQ(node.run({"config", "set", "timeout", "1", "maxclients", "0"}),
            "-ERR CONFIG SET failed (possibly related to argument 'maxclients') - argument must be between 1 and "
            "4294967295 inclusive\r\n");
  EXPECT_EQ(node.settings_value.values().timeout_s, 9u);
  EXPECT_EQ(node.run({"config", "set", "tcp-backlog", "1"}),
            "-ERR CONFIG SET failed (possibly related to argument 'tcp-backlog') - can't set immutable config\r\n");
  node.done.clear();
  EXPECT_EQ(node.run({"config", "set", "tcp-backlog", "511", "archive-backlog", "1gb"}), "+OK\r\n") << "unchanged";
  EXPECT_EQ(node.done, "");
  EXPECT_EQ(node.run({"config", "set", "dir", "/"}),
            "-ERR CONFIG SET failed (possibly related to argument 'dir') - can't set protected config\r\n");
  EXPECT_EQ(node.run({"config", "set", "timeout", "1", "timeout", "2"}),
            "-ERR CONFIG SET failed (possibly related to argument 'timeout') - duplicate parameter\r\n");
  EXPECT_EQ(node.run({"config", "set", "nope", "1"}),
            "-ERR Unknown option or number of arguments for CONFIG SET - 'nope'\r\n");
  EXPECT_EQ(node.run({"config", "set", "timeout"}), "-ERR syntax error\r\n");
  node.done.clear();
  EXPECT_EQ(node.run({"config", "set", "maxmemory", "1kb", "hash-max-ziplist-value", "3"}), "");
  EXPECT_EQ(node.done, "replicate maxmemory=1024;replicate hash-max-listpack-value=3;");
  EXPECT_EQ(node.run({"config", "set", "maxmemory", "1"}, true), "-ERR Command not allowed inside a transaction\r\n");
}

TEST(LocalConfig, RewriteKeepsCommentsAndAddsWhatChanged) {
  FakeNode node;
  EXPECT_EQ(node.run({"config", "rewrite"}), "-ERR The server is running without a config file\r\n");
  const std::string path = testing::TempDir() + "redraft_local_rewrite.conf";
  std::FILE* file = std::fopen(path.c_str(), "w");
  ASSERT_NE(file, nullptr);
  std::fputs("timeout 5\n", file);
  std::fclose(file);
  std::vector<std::string> warnings;
  Result<Settings> settings = Settings::from_command_line(std::vector<std::string>{path}, warnings);
  std::remove(path.c_str());
  ASSERT_TRUE(settings.ok());
  node.settings_value = *std::move(settings);
  node.file = "# a comment\ntimeout 5\nmaxmemory 1gb\nTIMEOUT 6\nsave 900 1\nsave 300 10\n";
  ASSERT_TRUE(node.settings_value.set("timeout", "8").ok());
  ASSERT_TRUE(node.settings_value.set("save", "").ok());
  ASSERT_TRUE(node.settings_value.set("masteruser", "a b").ok());
  EXPECT_EQ(node.run({"config", "rewrite"}), "+OK\r\n");
  EXPECT_EQ(node.written,
            "# a comment\ntimeout 8\nmaxmemory 1gb\nsave \"\"\n# Generated by CONFIG REWRITE\n"
            "masteruser \"a b\"\ndir " +
                std::filesystem::current_path().string() + "\n")
      << "as redis-server: a relative name counts from the directory in which it was read";
}

TEST(LocalServer, RoleTimeSavesAndShutdown) {
  FakeNode node;
  EXPECT_EQ(node.run({"time"}), "*2\r\n$10\r\n1700000000\r\n$6\r\n123000\r\n");
  EXPECT_EQ(
      node.run({"role"}),
      "*3\r\n$6\r\nmaster\r\n:91\r\n*2\r\n*3\r\n$8\r\n10.0.0.2\r\n$4\r\n7002\r\n$2\r\n82\r\n*3\r\n$8\r\n10.0.0.3\r\n"
      "$4\r\n7003\r\n$2\r\n83\r\n");
  EXPECT_EQ(node.run({"bgsave"}), "+Background saving started\r\n");
  EXPECT_EQ(node.run({"bgsave", "x"}), "-ERR syntax error\r\n");
  EXPECT_EQ(node.run({"save"}), "");
  EXPECT_EQ(node.run({"bgrewriteaof"}), "+Background append only file rewriting started\r\n");
  EXPECT_EQ(node.done, "bgsave;save;snapshot;");
  node.statistics_value.save_in_progress = true;
  EXPECT_EQ(node.run({"bgsave"}), "-ERR Background save already in progress\r\n");
  node.done.clear();
  EXPECT_EQ(node.run({"shutdown", "nosave", "now"}), "");
  EXPECT_EQ(node.done, "shutdown now;");
  EXPECT_EQ(node.run({"shutdown", "nosave", "save"}), "-ERR syntax error\r\n");
  EXPECT_EQ(node.run({"shutdown", "abort", "now"}), "-ERR syntax error\r\n");
  EXPECT_EQ(node.run({"shutdown", "abort"}), "-ERR No shutdown in progress.\r\n");
  EXPECT_EQ(node.run({"replicaof", "no", "one"}), "+OK\r\n");
  EXPECT_EQ(node.run({"replicaof", "127.0.0.1", "x"}), "-ERR Invalid master port\r\n");
  node.done.clear();
  EXPECT_EQ(node.run({"psync", "?", "-1"}), "");
  EXPECT_EQ(node.done, "sync;");
  EXPECT_EQ(node.run({"psync", "?", "x"}), "-ERR value is not an integer or out of range\r\n");
  EXPECT_TRUE(node.run({"module", "list"}).starts_with("*3\r\n*8\r\n$4\r\nname\r\n$2\r\nbf\r\n"));
}

TEST(LocalServer, WaitAnswersAtOnceOrLater) {
  FakeNode node;
  EXPECT_EQ(node.run({"wait", "1", "0"}), ":1\r\n");
  EXPECT_EQ(node.run({"wait", "-1", "0"}), ":1\r\n");
  EXPECT_EQ(node.run({"wait", "2", "50"}), "");
  EXPECT_EQ(node.done, "wait 0 2 50;");
  EXPECT_EQ(node.run({"wait", "2", "50"}, true), ":1\r\n") << "in EXEC the present count";
  EXPECT_EQ(node.run({"wait", "x", "0"}), "-ERR value is not an integer or out of range\r\n");
  EXPECT_EQ(node.run({"wait", "0", "-1"}), "-ERR timeout is negative\r\n");
  EXPECT_EQ(node.run({"waitaof", "1", "1", "0"}), "*2\r\n:1\r\n:1\r\n");
  EXPECT_EQ(node.run({"waitaof", "2", "1", "0"}), "-ERR value is out of range, value must between 0 and 1\r\n");
  node.done.clear();
  EXPECT_EQ(node.run({"waitaof", "1", "2", "0"}), "");
  EXPECT_EQ(node.done, "wait 1 2 0 aof;");
  node.node.role = NodeRole::kFollower;
  EXPECT_EQ(node.run({"wait", "1", "0"}).substr(0, 46), "-ERR WAIT cannot be used with replica instance");
}

}  // namespace
}  // namespace redraft::replica::local
