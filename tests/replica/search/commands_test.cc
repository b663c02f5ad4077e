// The FT.* commands in a replicated group.

#include "tests/replica/search/replies.h"
#include "tests/replica/story.h"

namespace redraft::sim {
namespace {

using testing::found_keys;
using testing::KeySet;
using testing::replies_in;
using testing::words_of;

const std::string kOk = "+OK\r\n";
const std::string kCreate = "FT.CREATE i PREFIX 1 d: SCHEMA t TAG n NUMERIC";
const std::string kAll = "FT.SEARCH i * NOCONTENT";
const std::string kDenied = "-NOPERM User does not have the required permissions to query the index\r\n";

std::string ask(Talker& client, const std::string& line) {
  return client.ask(words_of(line));
}

std::vector<resp::Reply> ask_all(Talker& client, const std::vector<std::string>& lines) {
  std::vector<Command> commands;
  commands.reserve(lines.size());
  for (const std::string& line : lines) commands.push_back(words_of(line));
  client.say(commands);
  return replies_in(client.hear(lines.size()));
}

class SearchCommands : public ReplicaTest {
 protected:
  // Starts a group with the index `i` and `documents` hashes.
  void begin_with_index(std::uint64_t nodes, int documents) {
    begin(nodes);
    client_ = std::make_unique<Talker>(*world_, leader().id());
    ASSERT_EQ(ask(kCreate), kOk);
    for (int i = 1; i <= documents; ++i) ask("HSET d:" + std::to_string(i) + " t a n " + std::to_string(i));
  }
  std::string ask(const std::string& line) { return client_->ask(words_of(line)); }
  std::uint64_t log_end() { return leader().replica().raft()->last_index().value; }
  std::string open_cursor(const std::string& options) {
    const resp::Reply reply = replies_in(ask("FT.AGGREGATE i * LOAD 1 @n WITHCURSOR COUNT 2 " + options)).at(0);
    return reply.elements.size() == 2 ? std::to_string(reply.elements[1].integer) : reply.text;
  }

  std::unique_ptr<Talker> client_;
};

TEST_F(SearchCommands, ErrorsHaveTheTextsThatLibrariesMatch) {
  begin_with_index(1, 0);
  const std::vector<std::pair<std::string, std::string>> cases = {
      {kCreate, "Index already exists"},
      {"FT.INFO x", "Unknown index name"},
      {"FT.DROPINDEX x", "Unknown Index name"},
      {"FT.DROPINDEX i x", "ERR syntax error"},
      {"FT.SEARCH x *", "x: no such index"},
      {"FT.AGGREGATE x *", "x: no such index"},
      {"FT.TAGVALS x t", "Unknown index name"},
      {"FT.ALTER x SCHEMA ADD u TAG", "Unknown index name"},
      {"FT.ALIASADD a x", "Unknown index name (or name is an alias itself)"},
      {"FT.ALIASADD i i", "Alias conflicts with an existing index name"},
      {"FT.ALIASDEL a", "Alias does not exist"},
      {"FT.CURSOR READ i 7", "Cursor not found"},
      {"FT.CURSOR DEL i 7", "Cursor does not exist"},
      {"FT.CURSOR READ i x", "Bad cursor ID"},
      {"FT.CONFIG SET x 1", "Invalid option"},
      {"FT.CONFIG SET DEFAULT_DIALECT 9", "ERR DEFAULT_DIALECT must be an integer from 1 to 4"},
      {"FT.CONFIG SET ON_TIMEOUT RETURN", "ERR ON_TIMEOUT can only be fail"},
      {"FT.DROP i DD", "ERR syntax error"},
      {"FT.EXPLAIN x *", "x: no such index"},
      {"FT.MGET i k", "ERR FT.MGET is not supported"},
      {"FT.SUGADD k s 1", "ERR FT.SUGADD is not supported"},
      {"FT.HYBRID i", "ERR FT.HYBRID is not supported"},
  };
  const std::uint64_t before = log_end();
  for (const auto& [line, error] : cases) EXPECT_EQ(ask(line), "-" + error + "\r\n") << line;
  EXPECT_EQ(log_end(), before) << "a change that fails needs no entry";
  EXPECT_EQ(ask("SELECT 1"), kOk);
  EXPECT_EQ(ask("FT.CREATE j SCHEMA t TAG"), "-Cannot create index on db != 0\r\n");
  EXPECT_EQ(ask(kAll), "-ERR Search indexes exist only in database 0\r\n");
  EXPECT_EQ(ask("FT._LIST"), "*0\r\n");
}

TEST_F(SearchCommands, AliasesFollowTheirIndex) {
  begin_with_index(1, 1);
  EXPECT_EQ(ask("FT.CREATE j PREFIX 1 e: SCHEMA t TAG"), kOk);
  EXPECT_EQ(ask("FT.ALIASADD a i"), kOk);
  EXPECT_EQ(ask("FT.ALIASADD a j"), "-Alias already exists\r\n");
  EXPECT_EQ(found_keys(ask("FT.SEARCH a * NOCONTENT")), KeySet{"d:1"});
  EXPECT_EQ(ask("FT.ALIASUPDATE a j"), kOk);
  EXPECT_EQ(found_keys(ask("FT.SEARCH a * NOCONTENT")), KeySet{});
  EXPECT_EQ(ask("FT.DROPINDEX a"), kOk);
  EXPECT_EQ(ask("FT._LIST"), "*1\r\n$1\r\ni\r\n");
  EXPECT_EQ(ask("FT.ALIASDEL a"), "-Alias does not exist\r\n");
}

TEST_F(SearchCommands, ADropDeletesKeysOnlyIfAskedTo) {
  begin_with_index(1, 0);
  const std::vector<std::pair<std::vector<std::string>, bool>> cases = {
      {{"FT.DROPINDEX", "j"}, false},        {{"FT.DROPINDEX", "j", ""}, false}, {{"FT.DROPINDEX", "j", "dd"}, true},
      {{"FT.DROP", "j", "keepdocs"}, false}, {{"FT.DROP", "j", ""}, true},       {{"ft.drop", "j"}, true},
  };
  for (const auto& [drop, deletes] : cases) {
    ask_all(*client_, {"FT.CREATE j PREFIX 1 e: FILTER @n>1 SCHEMA t TAG", "HSET e:1 n 1", "HSET e:2 n 2"});
    EXPECT_EQ(client_->ask(drop), kOk);
    EXPECT_EQ(ask("FT.INFO j"), "-Unknown index name\r\n");
    EXPECT_EQ(ask("EXISTS e:1"), ":1\r\n") << "the key fails the filter";
    EXPECT_EQ(ask("EXISTS e:2"), deletes ? ":0\r\n" : ":1\r\n") << drop.front() << " " << drop.back();
  }
}

TEST_F(SearchCommands, ExplainUsesAliasesAndTheDefaultDialect) {
  begin_with_index(1, 0);
  EXPECT_EQ(ask("FT.ALIASADD a i"), kOk);
  EXPECT_EQ(ask("FT.EXPLAIN a @unknown:{x}"), "$8\r\n<empty>\n\r\n");
  EXPECT_EQ(ask("FT.EXPLAINCLI a -*"), "*4\r\n$5\r\nNOT {\r\n$12\r\n  <WILDCARD>\r\n$1\r\n}\r\n$0\r\n\r\n");
  EXPECT_EQ(ask("FT.CONFIG SET DEFAULT_DIALECT 2"), kOk);
  EXPECT_EQ(ask("FT.CONFIG SET ON_TIMEOUT FAIL"), kOk);
  EXPECT_TRUE(ask("FT.EXPLAIN a @unknown:{x}").starts_with("-Unknown field"));
  EXPECT_NE(client_->ask({"EVAL", "redis.call('SET', 'k', 1) return redis.call('FT.EXPLAIN', 'i', '*')", "0"})
                .find("script that is replicated"),
            std::string::npos);
}

TEST_F(SearchCommands, AlterIndexesTheExistingKeys) {
  begin_with_index(1, 2);
  ask("HSET d:2 u x");
  EXPECT_EQ(ask("FT.ALTER i SCHEMA ADD u TAG"), kOk);
  EXPECT_EQ(found_keys(ask("FT.SEARCH i @u:{x} NOCONTENT")), KeySet{"d:2"});
}

TEST_F(SearchCommands, OnlyAFlushOfDatabaseZeroDropsIndexes) {
  begin_with_index(1, 1);
  ask_all(*client_, {"SELECT 1", "FLUSHDB", "SELECT 0"});
  EXPECT_EQ(found_keys(ask(kAll)), KeySet{"d:1"});
  for (const std::string flush : {"FLUSHDB", "FLUSHALL"}) {
    EXPECT_EQ(ask(flush), kOk);
    EXPECT_EQ(ask(kCreate), kOk);
  }
}

TEST_F(SearchCommands, OptionsAreReplicatedAndGiveDefaults) {
  begin_with_index(3, 1);
  Talker other(*world_, follower());
  EXPECT_EQ(ask("FT.CONFIG SET default_dialect 2"), kOk);
  EXPECT_EQ(sim::ask(other, "FT.CONFIG GET DEFAULT_*"), "*1\r\n*2\r\n$15\r\nDEFAULT_DIALECT\r\n$1\r\n2\r\n");
  ask("JSON.SET j:1 $ {\"n\":1}");
  EXPECT_EQ(ask("FT.CREATE j ON JSON SCHEMA $.n AS n NUMERIC"), kOk);
  const std::string second = ask("FT.SEARCH j *");
  const std::string third = ask("FT.SEARCH j * DIALECT 3");
  EXPECT_NE(second, third);
  EXPECT_EQ(ask("FT.CONFIG SET DEFAULT_DIALECT 3"), kOk);
  EXPECT_EQ(ask("FT.SEARCH j *"), third);
  EXPECT_EQ(ask("FT.SEARCH j * DIALECT 2"), second);
}

TEST_F(SearchCommands, AFollowerServesReadsAndForwardsWrites) {
  begin_with_index(3, 2);
  Talker other(*world_, follower());
  EXPECT_EQ(found_keys(sim::ask(other, kAll)), (KeySet{"d:1", "d:2"}));
  const std::uint64_t before = log_end();
  EXPECT_EQ(sim::ask(other, kCreate), "-Index already exists\r\n");
  EXPECT_EQ(log_end(), before);
  ask_all(*client_, {"HSET other t a", "SET d:string x"});
  const auto replies = ask_all(other, {"FT.DROPINDEX i DD", kCreate, kCreate, kAll});
  EXPECT_EQ(replies.at(0).text + replies.at(1).text + replies.at(2).text, "OKOKIndex already exists");
  EXPECT_EQ(found_keys(replies.at(3)), KeySet{});
  EXPECT_EQ(ask("EXISTS d:1 d:2 other d:string"), ":2\r\n");
  world_->run_for(200'000);
  store::NoBreather nobody;
  for (Node* node : world_->node_list()) {
    EXPECT_EQ(node->replica().store()->digest(nobody), leader().replica().store()->digest(nobody));
  }
}

TEST_F(SearchCommands, AFollowerThatLagsAnswersNothingStale) {
  begin_with_index(3, 1);
  const std::uint64_t behind = follower();
  Talker searcher(*world_, behind);
  Talker creator(*world_, behind);
  isolate(behind, 3);
  ask("HSET d:2 t a");
  searcher.say({words_of(kAll)});
  world_->run_for(50'000);
  EXPECT_EQ(searcher.heard(), "");
  world_->network().heal_all();
  EXPECT_EQ(found_keys(searcher.hear(1)), (KeySet{"d:1", "d:2"}));

  isolate(behind, 3);
  EXPECT_EQ(ask("FT.DROPINDEX i"), kOk);
  creator.say({words_of(kCreate)});
  world_->run_for(50'000);
  EXPECT_EQ(creator.heard(), "");
  world_->network().heal_all();
  EXPECT_EQ(creator.hear(1), kOk);
}

TEST_F(SearchCommands, AnIsolatedLeaderAnswersNoSearch) {
  begin_with_index(3, 1);
  isolate(leader().id(), 3);
  EXPECT_TRUE(ask(kAll).starts_with("-CLUSTERDOWN"));
}

TEST_F(SearchCommands, ASearchIsNotRedirectedWhenTheLeaderChanges) {
  begin_with_index(3, 1);
  Talker other(*world_, follower());
  leader().terminate();
  for (int i = 0; i < 30; ++i) {
    const std::string reply = sim::ask(other, kAll);
    if (!reply.starts_with("-CLUSTERDOWN")) {
      EXPECT_EQ(found_keys(reply), KeySet{"d:1"});
    }
  }
  await_leader();
  EXPECT_EQ(found_keys(sim::ask(other, kAll)), KeySet{"d:1"});
}

TEST_F(SearchCommands, APipelineKeepsItsOrder) {
  begin_with_index(3, 0);
  const auto replies = ask_all(*client_, {"HSET d:1 t a", kAll, kAll, "HSET d:2 t a", kAll, "DEL d:1", kAll});
  EXPECT_EQ(found_keys(replies.at(1)), KeySet{"d:1"});
  EXPECT_EQ(found_keys(replies.at(2)), KeySet{"d:1"});
  EXPECT_EQ(found_keys(replies.at(4)), (KeySet{"d:1", "d:2"}));
  EXPECT_EQ(found_keys(replies.at(6)), KeySet{"d:2"});
}

TEST_F(SearchCommands, ATransactionSearchesItsOwnWrites) {
  begin_with_index(3, 1);
  auto replies = ask_all(*client_, {"MULTI", kAll, "EXEC"});
  EXPECT_EQ(found_keys(replies.back().elements.at(0)), KeySet{"d:1"});
  replies = ask_all(*client_, {"MULTI", "HSET d:2 t a", kAll, "FT.CREATE j SCHEMA t TAG", "DEL d:1",
                               "FT.SEARCH j * NOCONTENT", "EXEC"});
  EXPECT_EQ(found_keys(replies.back().elements.at(1)), (KeySet{"d:1", "d:2"}));
  EXPECT_EQ(found_keys(replies.back().elements.at(4)), KeySet{"d:2"});
  replies = ask_all(*client_, {"MULTI", "DEL d:2", "FT.AGGREGATE i * WITHCURSOR", "EXEC"});
  EXPECT_EQ(replies.at(2).text, "ERR WITHCURSOR is not allowed inside a transaction or a script");
  EXPECT_EQ(ask("EXISTS d:2"), ":1\r\n");
}

TEST_F(SearchCommands, OnlyAScriptThatDoesNotWriteMaySearch) {
  begin_with_index(3, 1);
  const std::string search = "local found = redis.call('FT.SEARCH', 'i', '*', 'NOCONTENT') ";
  for (const std::string name : {"EVAL", "EVAL_RO"}) {
    EXPECT_EQ(found_keys(client_->ask({name, search + "return found", "0"})), KeySet{"d:1"});
  }
  const std::string reply = client_->ask({"EVAL", search + "redis.call('SET', 'k', found[1])", "0"});
  EXPECT_TRUE(reply.starts_with("-ERR A search cannot run in a script that is replicated")) << reply;
  EXPECT_EQ(ask("EXISTS k"), ":0\r\n");
}

TEST_F(SearchCommands, ARetriedCreationGetsItsStoredReply) {
  begin_with_index(1, 0);
  const std::string once = "CLIENT ONCE " + std::to_string(kWallAtStart_ms) + "-a";
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(ask_all(*client_, {once, "FT.CREATE j SCHEMA t TAG"}).at(1).text, "OK");
  }
  EXPECT_EQ(ask_all(*client_, {once + "b", "FT.CREATE j SCHEMA t TAG"}).at(1).text, "Index already exists");
}

TEST_F(SearchCommands, AUserMustBeAllowedToReadAllPrefixes) {
  begin_with_index(3, 1);
  const std::vector<std::pair<std::string, bool>> cases = {
      {"~*", true},     {"~d:*", true},     {"%R~d*", true},           {"~[cd]:*", true},
      {"~d:", false},   {"~d:1*", false},   {"%W~d:*", false},         {"~*:", false},
      {"~d[:*", false}, {"~d[:-]*", false}, {"~x (~d:* +get)", false}, {"~x (~d:* +ft.search)", true},
  };
  Talker user(*world_, follower());
  for (const auto& [rules, allowed] : cases) {
    ASSERT_EQ(ask("ACL SETUSER u reset on nopass +@search " + rules), kOk) << rules;
    world_->run_for(100'000);
    ASSERT_EQ(sim::ask(user, "AUTH u x"), kOk);
    EXPECT_EQ(sim::ask(user, kAll) != kDenied, allowed) << rules;
  }
  ASSERT_EQ(ask("ACL SETUSER u reset on nopass +@all %R~d:*"), kOk);
  ASSERT_EQ(ask("FT.CREATE j SCHEMA t TAG"), kOk);
  world_->run_for(100'000);
  for (const std::string line :
       {"FT.CREATE k SCHEMA t TAG", "FT.DROPINDEX i DD", "FT.DROP i", "FT.DROPINDEX j", "FT.ALIASADD a j"}) {
    EXPECT_EQ(sim::ask(user, line), kDenied) << line;
  }
  ASSERT_EQ(ask("AUTH u x"), kOk);
  EXPECT_EQ(ask_all(*client_, {"MULTI", "FT.TAGVALS j t", "EXEC"}).back().elements.at(0).type,
            resp::Reply::Type::kError);
  EXPECT_NE(client_->ask({"EVAL", "return redis.call('FT.TAGVALS', 'j', 't')", "0"}).find("ACL failure"),
            std::string::npos);
  EXPECT_EQ(sim::ask(user, "FT.DROPINDEX i"), kOk);
}

TEST_F(SearchCommands, ADenialForAPrefixShowsInAclLogAndDryrun) {
  begin_with_index(1, 1);
  ASSERT_EQ(ask("ACL SETUSER u on nopass +@all ~other:*"), kOk);
  EXPECT_EQ(ask("ACL DRYRUN default " + kAll), kOk);
  EXPECT_NE(ask("ACL DRYRUN u " + kAll).find("permissions to query the index"), std::string::npos);
  Talker user(*world_, leader().id());
  ASSERT_EQ(sim::ask(user, "AUTH u x"), kOk);
  const std::vector<std::pair<std::string, std::vector<std::string>>> cases = {
      {"toplevel", {kAll}},
      {"toplevel", {"FT.ALIASADD a i"}},
      {"multi", {"MULTI", kAll, "EXEC"}},
      {"multi", {"MULTI", "SET other:1 1", kAll, "EXEC"}},
      {"lua", {"EVAL redis.call('FT.TAGVALS','i','t') 0"}},
  };
  for (const auto& [context, lines] : cases) {
    ASSERT_EQ(ask("ACL LOG RESET"), kOk);
    ask_all(user, lines);
    const std::vector<resp::Reply> log = ask_all(*client_, {"ACL LOG"}).front().elements;
    ASSERT_EQ(log.size(), 1U) << lines.back();
    const std::vector<resp::Reply>& entry = log.front().elements;
    EXPECT_EQ(entry.at(3).text + " " + entry.at(5).text + " " + entry.at(7).text, "key " + context + " i");
  }
}

TEST_F(SearchCommands, ACursorBelongsToItsNodeAndUser) {
  begin_with_index(3, 5);
  const std::string id = open_cursor("");
  const std::string read = "FT.CURSOR READ i " + id;
  Talker elsewhere(*world_, follower());
  EXPECT_EQ(sim::ask(elsewhere, read), "-Cursor not found\r\n");
  Talker other(*world_, leader().id());
  ask("ACL SETUSER u on nopass +@all ~*");
  EXPECT_EQ(ask_all(other, {"AUTH u x", read}).back().text, "Cursor not found");
  const auto pages = ask_all(other, {"AUTH default x", read + " COUNT 1", read + " COUNT 9", read});
  EXPECT_EQ(pages.at(1).elements.at(0).elements.size(), 1 + 1U);
  EXPECT_EQ(std::to_string(pages.at(1).elements.at(1).integer), id);
  EXPECT_EQ(pages.at(2).elements.at(0).elements.size(), 1 + 2U);
  EXPECT_EQ(pages.at(2).elements.at(1).integer, 0);
  EXPECT_EQ(pages.at(3).text, "Cursor not found");
}

TEST_F(SearchCommands, ACursorEndsWithAPageThatIsNotFull) {
  begin_with_index(1, 2);
  const std::string read = "FT.CURSOR READ i " + open_cursor("");
  EXPECT_EQ(ask(read), "*2\r\n*1\r\n:2\r\n:0\r\n");
  EXPECT_EQ(ask(read), "-Cursor not found\r\n");
}

TEST_F(SearchCommands, CursorsEndAndAreLimited) {
  begin_with_index(1, 3);
  EXPECT_EQ(ask("FT.CURSOR DEL i " + open_cursor("")), kOk);
  const std::string idle = open_cursor("MAXIDLE 100");
  EXPECT_NE(ask("INFO search").find("search_cursors:1\r\n"), std::string::npos);
  world_->run_for(400'000);
  EXPECT_NE(ask("INFO search").find("search_cursors:0\r\n"), std::string::npos);
  EXPECT_EQ(ask("FT.CURSOR READ i " + idle), "-Cursor not found\r\n");

  const std::string first = open_cursor("");
  ask_all(*client_, std::vector<std::string>(1023, "FT.AGGREGATE i * WITHCURSOR COUNT 1"));
  EXPECT_TRUE(open_cursor("").starts_with("ERR Too many cursors"));
  ask_all(*client_, {"FT.DROPINDEX i", kCreate});
  EXPECT_EQ(ask("FT.CURSOR READ i " + first), "-Cursor not found\r\n");
}

}  // namespace
}  // namespace redraft::sim
