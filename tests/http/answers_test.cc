// Tests how the HTTP port interprets the node's replies. The port itself is tested with real clients in
// tests/system/http.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/json.h"
#include "base/plain_text.h"
#include "server/http/diagnosis.h"
#include "server/http/exposition.h"
#include "server/http/health.h"
#include "server/http/metrics.h"
#include "server/http/status.h"

namespace redraft::http {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;

Reply reply(std::string_view resp) {
  redisReader* reader = redisReaderCreate();
  redisReaderFeed(reader, resp.data(), resp.size());
  void* made = nullptr;
  redisReaderGetReply(reader, &made);
  redisReaderFree(reader);
  return Reply(static_cast<redisReply*>(made));
}

std::vector<Reply> answers(const std::string& info) {
  std::vector<Reply> replies;
  replies.push_back(reply("$" + std::to_string(info.size()) + "\r\n" + info + "\r\n"));
  replies.push_back(reply("*0\r\n"));
  return replies;
}

// Returns the INFO of the first of three nodes. The fields in `changes` come first and so override the others.
std::string three_nodes(const std::string& changes = {}, const std::string& third = "link=up") {
  return "# Raft\r\n" + changes +
         "raft_role:leader\r\nraft_node_id:1\r\nraft_leader_id:1\r\nraft_commit_index:500\r\n"
         "raft_node0:id=1,addr=10.0.0.1:7001@17001,role=voter,link=up,match_index=500\r\n"
         "raft_node1:id=2,addr=10.0.0.2:7002@17002,role=voter,link=up,match_index=500\r\n"
         "raft_node2:id=3,addr=10.0.0.3:7003@17003,role=voter," +
         third +
         ",match_index=500\r\n# Nodes\r\n"
         "node1:time_usec=9000000,applied_index=500,disk_bytes=1000,disk_free_bytes=900000000000,commands=50\r\n"
         "node2:time_usec=4000000,applied_index=500,disk_bytes=1000,disk_free_bytes=900000000000,commands=10\r\n"
         "node3:time_usec=1000000,applied_index=100,disk_bytes=1000,disk_free_bytes=900000000000,commands=0\r\n";
}

std::vector<std::string> problems(const std::string& info, std::size_t times = 1, seconds later = seconds(0)) {
  History history;
  auto now = History::Clock::now();
  for (std::size_t i = 0; i < times; ++i) history.add(answers(info), now += History::kStep);
  std::vector<std::string> found;
  for (const Problem& problem : diagnose(history, now + later)) {
    EXPECT_FALSE(problem.advice.empty());
    found.push_back(problem.what);
  }
  return found;
}

TEST(PlainText, IsValidUtf8ForAnyInput) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"a \"b\" <c> \\", "a \"b\" <c> \\"},
      {"\r\n\t\x7f", "\\x0d\\x0a\\x09\\x7f"},
      {"\xc3\xa9 \xe2\x82\xac \xf0\x9f\x98\x80", "\xc3\xa9 \xe2\x82\xac \xf0\x9f\x98\x80"},
      {"\xff\xc3", "\\xff\\xc3"},
      {"\xc0\x80", "\\xc0\\x80"},                    // an overlong NUL
      {"\xed\xa0\x80", "\\xed\\xa0\\x80"},           // half of a surrogate pair
      {"\xf4\x90\x80\x80", "\\xf4\\x90\\x80\\x80"},  // beyond Unicode
      {"\xe2\x82(", "\\xe2\\x82("},
  };
  for (const auto& [bytes, text] : cases) EXPECT_EQ(plain_text(bytes), text);
}

TEST(Json, NestsAndQuotes) {
  Json json;
  json.begin_object().name("a\"").begin_array().number(1).text("x\\\n").boolean(true).begin_object().end_object();
  json.end_array().name("b").number(0.25).end_object();
  EXPECT_EQ(json.result(), R"({"a\"":[1,"x\\\\x0a",true,{}],"b":0.25})");
}

TEST(Exposition, EscapesLabelsAndDropsDuplicateSeries) {
  Exposition page;
  page.family("nothing", "gauge", "Is left out.");
  page.family("errors_total", "counter", "Errors.");
  page.sample({{"err", "a\"\n"}}, 3);
  page.sample({{"err", "a\"\\x0a"}}, 4);
  page.family("time_seconds", "histogram", "Time.");
  page.histogram({}, {{0.001, 2}}, 3, 0.5);
  EXPECT_EQ(page.result(),
            "# HELP errors_total Errors.\n# TYPE errors_total counter\nerrors_total{err=\"a\\\"\\\\x0a\"} 3\n"
            "# HELP time_seconds Time.\n# TYPE time_seconds histogram\ntime_seconds_bucket{le=\"0.001\"} 2\n"
            "time_seconds_bucket{le=\"+Inf\"} 3\ntime_seconds_sum 0.5\ntime_seconds_count 3\n");
}

TEST(Metrics, ANodeThatDoesNotAnswerIsDown) {
  EXPECT_THAT(metrics({}, "", {}, false), HasSubstr("redis_up 0\n"));
  EXPECT_THAT(metrics({}, "", {}, false), HasSubstr("redraft_ready 0\n"));
}

TEST(Health, LivenessFailsOnlyForAStalledEventLoop) {
  EXPECT_EQ(report("livez", liveness(seconds(59)), {.path = "/livez"}).status, 200U);
  EXPECT_EQ(report("livez", liveness(seconds(61)), {.path = "/livez"}).body,
            "[-]loop failed: the event loop has not responded for 61 s\nlivez check failed\n");
}

TEST(Health, ReadinessNeedsARead) {
  const Info info(three_nodes());
  const auto probe = [](const Info& replies, const redisReply* read) {
    return report("readyz", readiness(replies, read_error_of(read)), {.path = "/readyz"});
  };
  EXPECT_EQ(probe(info, nullptr).status, 503U);
  EXPECT_THAT(probe(info, reply("-CLUSTERDOWN\r\n").get()).body, HasSubstr("[-]read failed: CLUSTERDOWN"));
  EXPECT_EQ(probe(info, reply(":0\r\n").get()).body, "ok\n");
  EXPECT_EQ(probe(Info(), reply(":0\r\n").get()).status, 503U) << "it has only just started";
}

// tests/system/http/test_states.py brings real nodes into most of these states.
TEST(Health, ProbeMetricsAndPageAgreeOnEveryState) {
  const std::string certificate = "tls_accepts_clients:1\r\ntls_server_cert_serial:01\r\n";
  struct State {
    std::string fields;
    std::string check;
    const char* problem;
  };
  const State states[] = {
      {"loading:1", "loaded", "is loading"},
      {"raft_leader_id:0", "leader", "no leader"},
      {"raft_role:joining", "member", "is joining"},
      {"raft_role:removed", "member", "was removed"},
      {"raft_shard_state:joining", "shard", "has not joined the other shards"},
      {"raft_shard_state:left", "shard", "has left its cluster"},
      {"raft_stopping:1", "running", "shutting down"},
      {"raft_drained:1\r\nnode1:drained=1", "drained", "is drained"},
      {"raft_halted:1", "apply", "is halted"},
      {"raft_writes_refused:disk-full", "writes", "disk is full"},
      {"raft_writes_refused:no-commits", "writes", "no quorum"},
      {"raft_writes_refused:diverged\r\nraft_audit_state:disputed", "writes", "data have diverged"},
      {"raft_writes_refused:min-replicas", "writes", "min-replicas-to-write"},
      {"search_rebuilding:1", "search", "rebuilding its search indexes"},
      {"raft_disk_stalled:1", "disk", "disk is stalled"},
      {"maxclients:5\r\nconnected_clients:5", "clients", "maxclients is reached"},
      {certificate + "tls_server_cert_expires_in_seconds:0", "tls", "has expired"},
      {certificate + "tls_server_cert_valid_in_seconds:9", "tls", "is not valid yet"},
      {"proxy_error:cannot reach the leader", "proxy", "The proxy port cannot reach"},
  };
  for (const State& state : states) {
    SCOPED_TRACE(state.fields);
    const std::string text = three_nodes(state.fields + "\r\n");
    const Request one_check{.path = "/readyz/" + state.check};
    EXPECT_EQ(report("readyz", readiness(Info(three_nodes()), ""), one_check).status, 200U);
    EXPECT_EQ(report("readyz", readiness(Info(text), ""), one_check).status, 503U);
    Exposition page;
    add_health_metrics(Info(text), "", page);
    EXPECT_THAT(page.result(), HasSubstr("\nredraft_ready 0\n"));
    EXPECT_THAT(page.result(), HasSubstr("redraft_ready_check{check=\"" + state.check + "\"} 0\n"));
    EXPECT_THAT(problems(text), ::testing::Contains(HasSubstr(state.problem)));
  }
}

TEST(Diagnosis, HealthyNodesHaveNoProblems) {
  // The third node lags only briefly. Lag is measured against the commit index of a few seconds ago.
  EXPECT_EQ(problems(three_nodes("raft_commit_index:100\r\n"), 5), std::vector<std::string>{});
}

TEST(Diagnosis, DescribesEachProblem) {
  const std::pair<std::vector<std::string>, const char*> cases[] = {
      {problems(three_nodes({}, "link=down")), "Node 3 (10.0.0.3:7003) is down or unreachable."},
      {problems(three_nodes(), 5), "Node 3 (10.0.0.3:7003) is catching up: 400 log entries to go."},
      {problems(three_nodes({}, "link=up,receiving_snapshot=1")), "Node 3 (10.0.0.3:7003) is receiving a snapshot."},
      {problems(three_nodes("raft_leader_id:0\r\n")), "There is no leader: an election is in progress."},
      {problems(three_nodes(), 1, seconds(20)), "This node has not answered for 20 seconds."},
      {problems(three_nodes("raft_audit_state:disputed\r\n")),
       "The nodes' data have diverged, and no quorum agrees on one copy: writes are refused."},
      {problems(three_nodes("archive_status:err\r\narchive_trouble:no space\r\n")), "The archive is failing: no space"},
      {problems(three_nodes("archive_status:ok\r\narchive_lag_seconds:600\r\n")), "The archive is 10 minutes behind."},
      {problems(three_nodes("node1:version=0.3.0\r\nnode2:version=0.2.0\r\n")), "The nodes run different releases."},
      {problems(three_nodes("tls_ca_cert_serial:01\r\ntls_ca_cert_expires_in_seconds:260000\r\n")),
       "A certificate in tls-ca-cert-file expires in 3 days."},
      {problems(three_nodes("role:master\r\nmaster_left_out:2\r\n")),
       "The migration has left out 2 keys or commands of the source Redis."},
      {problems(three_nodes("archive_status:ok\r\narchive_gaps:2\r\n")), "The archive has 2 gaps in its history."},
      {problems(three_nodes("maxmemory:100\r\nused_memory_dataset:95\r\nmaxmemory_policy:noeviction\r\n")),
       "The data use more than 90 % of maxmemory."},
      {problems(three_nodes("search_memory_max:100\r\nsearch_used_memory_indexes:95\r\n")),
       "The search indexes use more than 90 % of search-memory-max."},
      {problems(three_nodes("maxmemory:100\r\nused_memory_dataset:50\r\nsearch_used_memory_indexes:60\r\n")),
       "The data and the search indexes together use more than maxmemory."},
      {problems(three_nodes("search_memory_available:100\r\nsearch_used_memory_indexes:85\r\n")),
       "The search indexes use more than 80 % of the memory that this node has for them."},
      {problems(three_nodes("search_abandoned_indexes:1\r\n")),
       "A search index did not fit into this node's memory: its searches fail here."},
      {problems(three_nodes("maxmemory:60\r\nsearch_memory_max:60\r\nraft_usable_memory_bytes:100\r\n")),
       "maxmemory and search-memory-max together exceed this node's memory."},
      {problems(three_nodes("used_memory_rss:95\r\nraft_usable_memory_bytes:100\r\ntotal_system_memory:1000\r\n")),
       "This node uses more than 90 % of its machine's memory."},
      {problems(three_nodes("node2:applied_index=500,disk_bytes=4000000000,disk_free_bytes=1500000000\r\n")),
       "Node 2 (10.0.0.2:7002) has only 1.5 GB of free disk space."},
  };
  for (const auto& [found, expected] : cases) EXPECT_THAT(found, ::testing::Contains(expected));
}

TEST(Events, AnOutageLeavesATrace) {
  EventLog log;
  const auto observe = [&](int time_s, const std::string& changes, std::size_t down) {
    std::string text = three_nodes("server_time_usec:" + std::to_string(time_s) + "000000\r\n" + changes +
                                   "raft_term:2\r\nnode2:version=0.3.0\r\nnode3:version=0.2.0\r\n");
    for (std::size_t i = 0; i < down; ++i) text.replace(text.rfind("link=up"), 7, "link=down");
    log.observe(Info(text));
  };
  observe(1000, "", 0);
  observe(1010, "", 1);
  observe(1020, "raft_leader_id:0\r\n", 2);
  EXPECT_EQ(log.down_since_s("3"), 1010U);
  observe(1050, "raft_term:4\r\nraft_leader_id:2\r\nnode3:version=0.3.0,commit=abc\r\n", 0);
  observe(1060,
          "raft_term:4\r\nnode3:version=0.3.0,commit=abc\r\nraft_skipped_commands:1\r\nraft_last_skipped_index:7\r\n"
          "raft_node3:id=4,addr=10.0.0.4:7004@17004,role=learner,link=up\r\n",
          0);
  std::vector<std::string> texts;
  for (const EventLog::Event& event : log.events()) texts.push_back(std::to_string(event.time_s) + " " + event.text);
  EXPECT_THAT(texts,
              ::testing::ElementsAre("1000 This node started.", "1000 Node 1 is leader in term 2.",
                                     "1010 Node 3 became unreachable.", "1020 Node 2 became unreachable.",
                                     "1020 Quorum was lost: 1 of 3 voters are reachable.",
                                     "1050 Node 2 is reachable again, after 30 seconds.",
                                     "1050 Node 3 is reachable again, after 40 seconds.",
                                     "1050 Node 3 now runs 0.3.0 (abc).", "1050 Quorum is back, after 30 seconds.",
                                     "1050 Node 2 was elected leader in term 4.", "1060 Node 4 joined as a learner.",
                                     "1060 The cluster has skipped a command that crashes nodes, at log index 7."));
  EXPECT_EQ(log.down_since_s("3"), 0U);
  EXPECT_EQ(log.quorum_losses(), 1U);
  EXPECT_EQ(log.member_changes(), 1U);
}

TEST(Events, ShardsJoinMoveSlotsAndLeave) {
  EventLog log;
  for (const std::string shards :
       {"", "shard1:slots=16384\r\nshard2:slots=0", "shard1:slots=16000,moves=2:7808\r\nshard2:slots=384",
        "shard1:slots=9000,moves=2:808\r\nshard2:slots=7384",
        "shard1:slots=9000,last_move_failed=1\r\nshard2:slots=7384", "shard1:slots=16384"}) {
    log.observe(
        Info(three_nodes("server_time_usec:1000000000\r\nraft_commit_index:9\r\nraft_applied_index:9\r\n"
                         "shard_id:1\r\nshard_home:1\r\n" +
                         shards + "\r\n")));
  }
  std::vector<std::string> texts;
  for (const EventLog::Event& event : log.events()) texts.push_back(event.text);
  std::erase_if(texts, [](const std::string& text) { return text.find("hard") == std::string::npos; });
  EXPECT_THAT(texts,
              ::testing::ElementsAre("Shard 2 joined the cluster.", ::testing::StartsWith("Shard 1 began moving 7"),
                                     "A move of slots from shard 1 failed.",
                                     "Slots have moved: shard 1 has 9000, shard 2 has 7384.", "Shard 2 was removed.",
                                     "Slots have moved: shard 1 has 16384."));
}

TEST(History, KeepsAnHourAndItsWorstLatency) {
  History history;
  auto now = History::Clock::now();
  for (int step = 0; step < 2000; ++step) {
    const std::string p99 = step == 250 ? "900000" : "2000";
    const std::string report = "node1:time_usec=" + std::to_string(step + 1) + ",commit_p50_usec=1000,commit_p99_usec=";
    history.add(answers(three_nodes(report + p99 + "\r\n")), now += History::kStep);
  }
  ASSERT_EQ(history.hour_points().size() * History::kStepsPerHourPoint * History::kStep, std::chrono::hours(1));
  EXPECT_EQ(history.hour_points()[5].p99_s, 0.9);
  EXPECT_EQ(history.hour_points()[6].p99_s, 0.002);
  EXPECT_NEAR(history.hour_points()[5].p50_s, 0.001, 1e-9);
}

TEST(History, RatesUseEachNodesOwnClock) {
  History history;
  const auto now = History::Clock::now();
  history.add(answers(three_nodes()), now);
  std::string later = three_nodes();
  later.replace(later.find("time_usec=4000000"), 17, "time_usec=6000000");
  later.replace(later.find("commands=10"), 11, "commands=90");
  history.add(answers(later), now + History::kStep / 4);
  EXPECT_EQ(history.points().size(), 1U) << "news, but no point yet";
  history.add(answers(later), now + History::kStep);
  EXPECT_EQ(history.points().back().commands_per_s, 40);
  EXPECT_THAT(status_json(history, now, false), HasSubstr("\"commands_per_s\":[0,40]"));
}

}  // namespace
}  // namespace redraft::http
