// Long builds and scans leave the node to other clients. The host's clock makes every time slice end at once.

#include "server/replica/group/search_scans.h"
#include "tests/replica/lone_host.h"
#include "tests/replica/search/replies.h"

namespace redraft::replica {
namespace {

class SearchSlices : public ::testing::Test {
 protected:
  static constexpr int kDocuments = 3000;
  // The query has to look at every document for each of its alternatives.
  const std::string long_search_ = [] {
    std::string query = "-@n:[0 0]";
    for (int i = 1; i < 80; ++i) query += " -@n:[" + std::to_string(i) + " " + std::to_string(i) + "]";
    return request({"FT.SEARCH", "i", query, "LIMIT", "0", "0", "DIALECT", "2"});
  }();

  void SetUp() override {
    host_.settle();
    const std::string fill = "for i = 1, ARGV[1] do redis.call('HSET', 'd:' .. i, 'n', 100 + i) end";
    host_.ask(other_, request({"EVAL", fill, "0", std::to_string(kDocuments)}));
  }
  static std::string line(const std::string& text) { return request(testing::words_of(text)); }
  static std::string count(int documents) { return "*1\r\n:" + std::to_string(documents) + "\r\n"; }
  void create() { ASSERT_EQ(host_.ask(other_, line("FT.CREATE i SCHEMA n NUMERIC")), "+OK\r\n"); }
  void turn(Session& session, const std::string& bytes) {
    const raft::LogIndex log_end = host_.replica().raft()->last_index();
    host_.begin_turn();
    host_.say(session, bytes);
    host_.replica().end_turn();
    host_.work();
    if (host_.replica().raft()->last_index() == log_end) return;
    // The node has read the host's clock for its entry. The time of later iterations must not be before that.
    const std::uint64_t read_us = host_.monotonic_us();
    const std::uint64_t look_us = std::exchange(host_.look_us, 0);
    host_.begin_turn((read_us - host_.monotonic_us()) / 1000);
    host_.look_us = look_us;
  }
  // Returns the reply, which must come within a few event loop iterations.
  std::string ask_other(const std::string& text) {
    turn(other_, line(text));
    for (int i = 0; i < 3 && other_.output().empty(); ++i) turn(other_, "");
    return host_.hear(other_);
  }
  void begin_long_search(const std::string& more = "") {
    create();
    host_.look_us = 10'000;
    turn(searcher_, long_search_ + more);
    turn(searcher_, "");
    ASSERT_EQ(searcher_.output(), "");
  }
  std::string finish(Session& session) {
    host_.look_us = 0;
    host_.settle();
    return host_.hear(session);
  }

  LoneHost host_;
  Session& searcher_ = host_.connect();
  Session& other_ = host_.connect();
};

TEST_F(SearchSlices, ASearchWaitsForTheBuildWhileOthersAreServed) {
  host_.look_us = 10'000;
  EXPECT_EQ(ask_other("FT.CREATE i SCHEMA n NUMERIC"), "+OK\r\n");
  Session& queuing = host_.connect();
  turn(searcher_, line("FT.SEARCH i * LIMIT 0 0"));
  turn(queuing, line("MULTI") + line("FT.SEARCH i * LIMIT 0 0") + line("EXEC"));
  EXPECT_EQ(ask_other("HSET new n 1"), ":1\r\n");
  EXPECT_NE(ask_other("INFO search").find("search_incomplete_indexes:1\r\n"), std::string::npos);
  EXPECT_EQ(searcher_.output(), "");
  EXPECT_TRUE(host_.wants_turn_at_once());
  EXPECT_EQ(finish(searcher_), count(kDocuments + 1));
  EXPECT_EQ(host_.hear(queuing), "+OK\r\n+QUEUED\r\n*1\r\n" + count(kDocuments + 1));
  EXPECT_FALSE(host_.wants_turn_at_once());
}

TEST_F(SearchSlices, OthersReadAndWriteDuringAScanButItsOwnLaterWriteWaits) {
  begin_long_search(line("HSET late n 99") + line("PING"));
  EXPECT_EQ(ask_other("DEL d:1 d:3000"), ":2\r\n");
  EXPECT_EQ(ask_other("EXISTS late"), ":0\r\n");
  EXPECT_EQ(searcher_.output(), "");
  EXPECT_EQ(finish(searcher_), count(kDocuments - 2) + ":1\r\n+PONG\r\n");
}

TEST_F(SearchSlices, ADroppedIndexEndsItsScans) {
  begin_long_search();
  EXPECT_EQ(ask_other("FT.DROPINDEX i"), "+OK\r\n");
  EXPECT_EQ(finish(searcher_), "-i: no such index\r\n");
  EXPECT_NE(ask_other("INFO search").find("search_used_memory_indexes:0\r\n"), std::string::npos);
}

TEST_F(SearchSlices, AScanStartsAgainInARebuiltIndex) {
  begin_long_search();
  EXPECT_EQ(ask_other("SWAPDB 0 1"), "+OK\r\n");
  EXPECT_EQ(finish(searcher_), count(0));
}

TEST_F(SearchSlices, PermissionsAreCheckedAgainForAReplacedIndex) {
  host_.ask(other_, line("ACL SETUSER u on nopass +@all ~d:*") + line("FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC"));
  host_.ask(searcher_, line("AUTH u x"));
  host_.look_us = 10'000;
  turn(searcher_, long_search_);
  turn(other_, line("MULTI") + line("FT.DROPINDEX i") + line("FT.CREATE i SCHEMA n NUMERIC") + line("EXEC"));
  for (int i = 0; i < 3; ++i) turn(other_, "");
  EXPECT_TRUE(finish(searcher_).starts_with("-NOPERM"));
}

TEST_F(SearchSlices, ATimeoutEndsAScan) {
  ASSERT_EQ(host_.ask(other_, line("FT.CONFIG SET TIMEOUT 3")), "+OK\r\n");
  begin_long_search(line("PING"));
  for (int i = 0; i < 5; ++i) turn(other_, "");
  EXPECT_EQ(host_.hear(searcher_), "-Timeout limit was reached\r\n+PONG\r\n");
  EXPECT_FALSE(host_.wants_turn_at_once());
}

TEST_F(SearchSlices, AClosedClientsScanEnds) {
  begin_long_search();
  host_.replica().client_closed(searcher_);
  turn(other_, "");
  EXPECT_FALSE(host_.wants_turn_at_once());
}

TEST_F(SearchSlices, AShortSearchPassesMoreLongOnesThanAreAdmitted) {
  begin_long_search();
  std::vector<Session*> sessions{&searcher_};
  while (sessions.size() < SearchScans::kLongSearchesMax + 2) {
    turn(*sessions.emplace_back(&host_.connect()), long_search_);
  }
  turn(other_, request({"FT.SEARCH", "i", "@n:[101 101]", "LIMIT", "0", "0"}));
  for (std::size_t i = 0; i < sessions.size() + 2; ++i) turn(other_, "");
  EXPECT_EQ(host_.hear(other_), count(1));
  for (Session* session : sessions) EXPECT_EQ(session->output(), "");
  host_.look_us = 0;
  for (int i = 0; i < 1000 && host_.wants_turn_at_once(); ++i) turn(other_, "");
  for (Session* session : sessions) EXPECT_EQ(host_.hear(*session), count(kDocuments));
}

}  // namespace
}  // namespace redraft::replica
