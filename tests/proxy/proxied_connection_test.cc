// Tests a ProxiedConnection against fake nodes, of which one is the leader at a time. The nodes keep counters, and
// implement enough of Redis for a client to notice a command that is lost, duplicated or reordered.

#include "server/proxy/client/proxied_connection.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/random.h"
#include "resp/reply_reader.h"
#include "resp/request.h"
#include "server/commands/watch.h"

namespace redraft::proxy {
namespace {

using resp::Reply;

struct Data {
  std::map<std::string, std::int64_t, std::less<>> counters;
  std::map<std::string, std::string, std::less<>> answers;  // replies by CLIENT ONCE id
  std::string leader = "a:1";
};

// A connection to one node.
class Node {
 public:
  Node(Data& data, std::string name) : data_(data), name_(std::move(name)) {}

  // Runs all complete requests in the input.
  void take(std::string_view bytes) {
    input_.append(bytes);
    std::string_view left = input_;
    while (parser_.parse(left) == resp::RequestParser::Outcome::kRequest) {
      run(parser_.arguments());
      left.remove_prefix(parser_.consumed());
    }
    parser_ = resp::RequestParser();
    parser_.set_authenticated(true);
    input_ = std::string(left);
  }
  std::string replies;
  [[nodiscard]] const std::string& name() const { return name_; }

 private:
  void run(std::span<const std::string_view> words) {
    refuses_ = refuses_ || data_.leader != name_;
    if (refuses_) {
      replies += "-MOVED 0 " + data_.leader + "\r\n";
    } else if (words[0] == "CLIENT" && words[1] == "ONCE") {
      id_ = words[2];
      replies += "+OK\r\n";
    } else if (!id_.empty() && words[0] != "MULTI" && !queue_) {
      run_once(std::exchange(id_, {}), words);
    } else if (words[0] == "CLIENT") {
      replies += ":1\r\n";
    } else if (words[0] == "MULTI") {
      queue_.emplace();
      replies += "+OK\r\n";
    } else if (words[0] == "EXEC") {
      replies += "*" + std::to_string(queue_->size()) + "\r\n";
      for (const std::string& key : *queue_) increment(key);
      queue_.reset();
    } else if (words[0] == "DISCARD") {
      queue_.reset();
      replies += "+OK\r\n";
    } else if (queue_) {
      queue_->emplace_back(words[1]);
      replies += "+QUEUED\r\n";
    } else if (words[0] == "INCR") {
      increment(words[1]);
    } else if (words[0] == "GET") {
      replies += ":" + std::to_string(data_.counters[std::string(words[1])]) + "\r\n";
    } else {
      replies += "+OK\r\n";
    }
  }
  void run_once(const std::string& id, std::span<const std::string_view> words) {
    const std::size_t begin = replies.size();
    if (const auto known = data_.answers.find(id); known != data_.answers.end()) {
      replies += known->second;
    } else {
      run(words);
      data_.answers[id] = replies.substr(begin);
    }
  }
  void increment(std::string_view key) { replies += ":" + std::to_string(++data_.counters[std::string(key)]) + "\r\n"; }

  Data& data_;
  std::string name_;
  std::string input_;
  resp::RequestParser parser_;
  std::optional<std::vector<std::string>> queue_;
  std::string id_;
  bool refuses_ = false;  // a real node also keeps refusing a proxied client that it has refused once
};

class ProxiedConnectionTest : public ::testing::Test {
 protected:
  void ask(std::vector<std::string_view> words) {
    asked_.emplace_back(words[0]);
    proxied_.from_client(resp::encode_request(words));
  }
  void restart() {
    std::destroy_at(&proxied_);
    std::construct_at(&proxied_, ClientOrigin{.local = true});
  }
  static std::string some_of(std::string& bytes, Random& random) {
    const std::string piece = bytes.substr(0, 1 + random.below(bytes.size()));
    bytes.erase(0, piece.size());
    return piece;
  }
  // Transfers some bytes in one direction or the other.
  void step(Random& random) {
    if (proxied_.wants_another() || node_ == nullptr) {
      node_ = std::make_unique<Node>(data_, proxied_.leader().empty() ? "b:1" : proxied_.leader());
      proxied_.connected();
    } else if (!proxied_.to_leader().empty() && random.below(2) == 0) {
      node_->take(some_of(proxied_.to_leader(), random));
    } else if (!node_->replies.empty()) {
      proxied_.from_leader(some_of(node_->replies, random));
    }
  }
  void settle() {
    Random random(1);
    for (int i = 0; i < 1000; ++i) step(random);
  }
  void kill_leader() {
    data_.leader = data_.leader == "a:1" ? "b:1" : "a:1";
    node_.reset();
    proxied_.lost();
  }
  std::vector<Reply> replies() {
    std::vector<Reply> all;
    std::string_view left = proxied_.client().output();
    for (auto read = resp::read_reply(left); read.outcome == resp::ReplyRead::Outcome::kReply;
         read = resp::read_reply(left)) {
      all.push_back(read.reply);
      left.remove_prefix(read.consumed);
    }
    EXPECT_EQ(left, "");
    return all;
  }

  Data data_;
  ProxiedConnection proxied_{{.local = true}};
  std::unique_ptr<Node> node_;
  std::vector<std::string> asked_;
};

TEST_F(ProxiedConnectionTest, FindsTheLeader) {
  ask({"INCR", "x"});
  settle();
  EXPECT_EQ(proxied_.client().output(), ":1\r\n");
  EXPECT_EQ(node_->name(), "a:1");
}

TEST_F(ProxiedConnectionTest, AWriteThatMayHaveRunIsInDoubtAndAReadIsRepeated) {
  settle();
  ask({"GET", "x"});
  kill_leader();
  settle();
  ask({"INCR", "x"});
  kill_leader();
  settle();
  ask({"GET", "x"});
  settle();
  EXPECT_TRUE(proxied_.client().output().starts_with(":0\r\n-INDOUBT ")) << proxied_.client().output();
  EXPECT_TRUE(proxied_.client().output().ends_with("\r\n:0\r\n"));
}

TEST_F(ProxiedConnectionTest, AWriteThatItsClientGaveUpOnDoesNotRunLater) {
  for (const bool early : {true, false}) {
    restart();
    proxied_.connected();  // the leader is paused
    ask({"INCR", "x"});
    if (early) proxied_.hang_up();
    kill_leader();
    if (!early) proxied_.hang_up();
    EXPECT_TRUE(proxied_.client().closing());
    EXPECT_TRUE(proxied_.client().output().starts_with("-CLUSTERDOWN ")) << proxied_.client().output();
  }
}

TEST_F(ProxiedConnectionTest, AfterASlowHandshakeAnAbandonedWriteIsSentOnlyToTheExpectedLeader) {
  for (const std::uint64_t term : {4, 5}) {
    restart();
    proxied_.expect_term(4);
    proxied_.connected();
    ask({"INCR", "x"});
    proxied_.set_time(300);
    proxied_.hang_up();
    proxied_.from_leader(std::string(":").append(std::to_string(term)).append("\r\n"));
    EXPECT_EQ(proxied_.to_leader().find("INCR") != std::string::npos, term == 4);
    EXPECT_EQ(proxied_.client().output().starts_with("-CLUSTERDOWN "), term == 5);
  }
}

TEST_F(ProxiedConnectionTest, AWriteWithAnIdIsSentAgainAndRunsOnce) {
  ask({"CLIENT", "ONCE", "1-a"});
  ask({"INCR", "x"});
  settle();
  ask({"CLIENT", "ONCE", "1-b"});
  settle();
  ask({"INCR", "x"});
  node_->take(std::exchange(proxied_.to_leader(), {}));  // the command runs, and its reply is lost
  kill_leader();
  settle();
  ask({"INCR", "x"});
  settle();
  EXPECT_EQ(proxied_.client().output(), "+OK\r\n:1\r\n+OK\r\n:2\r\n:3\r\n");
  kill_leader();
  settle();
  ask({"INCR", "x"});
  settle();
  EXPECT_TRUE(proxied_.client().output().ends_with("\r\n:4\r\n")) << "no id is left";
}

// A script that has only read leaves its id unused. Sent again, it would see the effect of the write after it.
TEST_F(ProxiedConnectionTest, AScriptWithAnIdIsNotSentAgainBeforeAWriteThatMayHaveRun) {
  settle();
  ask({"CLIENT", "ONCE", "1-a"});
  ask({"EVAL", "return redis.call('GET', 'x')", "0"});
  ask({"CLIENT", "ONCE", "1-b"});
  ask({"INCR", "x"});
  kill_leader();
  settle();
  const std::vector<Reply> all = replies();
  ASSERT_EQ(all.size(), 4U);
  EXPECT_TRUE(all[1].text.starts_with("INDOUBT ")) << all[1].text;
  EXPECT_TRUE(all[3].text.starts_with("INDOUBT ")) << all[3].text;
}

TEST_F(ProxiedConnectionTest, AWriteWithAnIdThatFindsNoLeaderAgainIsInDoubt) {
  settle();
  ask({"CLIENT", "ONCE", "1-a"});
  ask({"INCR", "x"});
  kill_leader();
  proxied_.refuse_waiting("nobody");
  EXPECT_TRUE(proxied_.client().output().starts_with("+OK\r\n-INDOUBT ")) << proxied_.client().output();
}

TEST_F(ProxiedConnectionTest, NothingRunsAfterAFailedSelect) {
  settle();
  ask({"SELECT", "3"});
  ask({"INCR", "x"});
  kill_leader();
  EXPECT_EQ(replies().size(), 2U);
  EXPECT_TRUE(proxied_.client().closing());
}

TEST_F(ProxiedConnectionTest, AMessageIsNotTheReplyToUnsubscribe) {
  ask({"SUBSCRIBE", "news"});
  settle();
  ask({"UNSUBSCRIBE"});
  ask({"INCR", "x"});
  proxied_.from_leader(resp::encode_request({"message", "news", "late"}) +
                       resp::encode_request({"unsubscribe", "news", "0"}));
  kill_leader();
  EXPECT_TRUE(replies().back().text.starts_with("INDOUBT "));
}

TEST_F(ProxiedConnectionTest, AnOpenTransactionContinuesAtTheNextLeader) {
  ask({"MULTI"});
  ask({"INCR", "x"});
  settle();
  kill_leader();
  ask({"INCR", "x"});
  ask({"EXEC"});
  settle();
  EXPECT_EQ(proxied_.client().output(), "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:2\r\n");
}

TEST_F(ProxiedConnectionTest, ExecFailsIfNoLeaderCanCheckTheWatchedKeys) {
  ask({"WATCH", "x"});
  settle();
  kill_leader();
  for (const std::string_view word : {"MULTI", "EXEC", "MULTI", "EXEC"}) ask({word});
  settle();
  EXPECT_EQ(proxied_.client().output(), "+OK\r\n+OK\r\n-EXECABORT Transaction discarded because of: " +
                                            std::string(commands::kWatchLost) + "\r\n+OK\r\n*0\r\n");
}

TEST_F(ProxiedConnectionTest, TheNextConnectionHasTheSameState) {
  ask({"AUTH", "ada", "secret"});
  ask({"SELECT", "3"});
  ask({"CLIENT", "SETNAME", "worker"});
  settle();
  kill_leader();
  proxied_.connected();
  proxied_.to_leader().clear();
  proxied_.from_leader(":1\r\n");
  EXPECT_EQ(proxied_.to_leader(),
            resp::encode_request(std::vector<std::string_view>{"AUTH", "ada", "secret"}) +
                resp::encode_request(std::vector<std::string_view>{"CLIENT", "SETNAME", "worker"}) +
                resp::encode_request(std::vector<std::string_view>{"SELECT", "3"}));
}

TEST_F(ProxiedConnectionTest, CapabilitiesAndTheImportSourceFlagMoveToTheNextLeader) {
  ask({"CLIENT", "CAPA", "future", "redirect"});
  ask({"CLIENT", "IMPORT-SOURCE", "ON"});
  settle();
  kill_leader();
  proxied_.connected();
  proxied_.to_leader().clear();
  proxied_.from_leader(":1\r\n");
  EXPECT_EQ(proxied_.to_leader(), resp::encode_request({"CLIENT", "CAPA", "REDIRECT"}) +
                                      resp::encode_request({"CLIENT", "IMPORT-SOURCE", "ON"}));
}

TEST_F(ProxiedConnectionTest, ALeaderChangeFlushesTheClientCache) {
  ask({"HELLO", "3"});
  ask({"CLIENT", "TRACKING", "ON"});
  settle();
  proxied_.client().output().clear();
  kill_leader();
  settle();
  EXPECT_EQ(proxied_.client().output(), ">2\r\n$10\r\ninvalidate\r\n_\r\n");
}

TEST_F(ProxiedConnectionTest, ALeaderOfAnEarlierReleaseGetsTheBasicHandshake) {
  ask({"PING"});
  proxied_.connected();
  proxied_.to_leader().clear();
  proxied_.from_leader("-ERR wrong number of arguments for 'client|proxied' command\r\n");
  proxied_.from_leader(":7\r\n");
  EXPECT_EQ(proxied_.to_leader(),
            resp::encode_request({"CLIENT", "PROXIED", "LOCAL"}) + resp::encode_request({"PING"}));
  EXPECT_EQ(proxied_.term(), 7U);
}

TEST_F(ProxiedConnectionTest, AClientIsClosedIfItsIdCannotBeKept) {
  ask({"CLIENT", "ID"});
  settle();
  kill_leader();
  settle();
  EXPECT_TRUE(proxied_.client().closing());
}

TEST_F(ProxiedConnectionTest, TheLeaderAnswersUnderClientReplyOffHoweverTheRequestIsCut) {
  settle();
  for (const char byte : resp::encode_request({"CLIENT", "REPLY", "OFF"})) proxied_.from_client({&byte, 1});
  EXPECT_EQ(proxied_.to_leader(), resp::encode_request({"CLIENT", "REPLY", "ON"}));
  ask({"INCR", "x"});
  data_.leader = "b:1";
  settle();
  EXPECT_EQ(data_.counters["x"], 1);
  EXPECT_EQ(proxied_.client().output(), "");
}

TEST_F(ProxiedConnectionTest, ALongReplyIsSuppressedToo) {
  ask({"CLIENT", "REPLY", "SKIP"});
  settle();
  ask({"GET", "x"});
  ask({"PING"});
  proxied_.from_leader("$200000\r\n" + std::string(100'000, 'x'));
  proxied_.from_leader(std::string(100'000, 'x') + "\r\n+PONG\r\n");
  EXPECT_EQ(proxied_.client().output(), "+PONG\r\n");
}

TEST_F(ProxiedConnectionTest, ALongReplyAsksForItsAnnouncedSizeUpToTheLimit) {
  settle();
  ask({"GET", "x"});
  proxied_.set_limits({.whole_reply_max = 0});
  const auto count = [this] {
    MemoryUse use;
    proxied_.trim_and_count(0, use);
    return use;
  };
  proxied_.from_leader("$50000\r\n" + std::string(40'000, 'x'));
  EXPECT_EQ(count().partial_replies, 40'008U);
  EXPECT_EQ(count().expected_replies, 50'010U);
  proxied_.from_leader(std::string(10'000, 'x') + "\r\n");
  EXPECT_EQ(count().expected_replies, 0U);
  ask({"GET", "x"});
  proxied_.from_leader("$500000000\r\n" + std::string(40'000, 'x'));
  EXPECT_EQ(count().expected_replies, ProxiedConnection::kWholeMax);
}

TEST_F(ProxiedConnectionTest, AReplyWithoutEffectDoesNotKeepARefusedWriteFromTheNextLeader) {
  settle();
  ask({"INCR", "x"});
  ask({"MULTI"});
  proxied_.to_leader().clear();
  data_.leader = "b:1";
  proxied_.from_leader("-MOVED 0 b:1\r\n+OK\r\n");
  settle();
  EXPECT_EQ(proxied_.client().output(), ":1\r\n+OK\r\n");
}

TEST_F(ProxiedConnectionTest, AClientThatUsedARenamedCommandIsClosed) {
  ask({"RENAMED-SELECT", "1"});
  settle();
  kill_leader();
  settle();
  EXPECT_TRUE(proxied_.client().closing());
}

TEST_F(ProxiedConnectionTest, ARedirectOfSyncIsNoPartOfTheStream) {
  settle();
  ask({"PSYNC", "?", "-1"});
  proxied_.from_leader("-MOVED 0 b:1\r\n");
  proxied_.connected();
  proxied_.from_leader(":2\r\n");
  proxied_.from_leader("\n+FULLRESYNC");
  EXPECT_TRUE(proxied_.replicates());
  EXPECT_EQ(proxied_.client().output(), "\n+FULLRESYNC");
}

TEST_F(ProxiedConnectionTest, AMisroutedClientIsHandedOverOnlyWhenItsLeaderKnowsItAgain) {
  ask({"SELECT", "1"});
  settle();
  ask({"INCR", "x"});
  proxied_.from_leader("|0\r\n-MISROUTED 5 2\r\n");
  ASSERT_TRUE(proxied_.wants_another());
  EXPECT_FALSE(proxied_.can_hand_over());
  proxied_.connected();
  proxied_.to_leader().clear();
  proxied_.from_leader(":1\r\n");
  EXPECT_FALSE(proxied_.can_hand_over());
  proxied_.from_leader("+OK\r\n");
  EXPECT_TRUE(proxied_.can_hand_over());
  EXPECT_EQ(proxied_.to_leader(), resp::encode_request({"SELECT", "1"}));
  // The request is sent again if the proxy's node reports no shards.
  proxied_.set_time(1000);
  proxied_.send_requests();
  EXPECT_TRUE(proxied_.to_leader().ends_with(resp::encode_request({"INCR", "x"})));
}

class SessionTest : public ProxiedConnectionTest {
 protected:
  static constexpr std::string_view kHandshake = "+7 281474976710656 1 0 1\r\n";

  void SetUp() override {
    proxied_.connected();
    proxied_.from_leader(kHandshake);
    proxied_.from_leader("+SESSION 7 1 1 0\r\n");
    ask({"INCR", "x"});
    ask({"INCR", "y"});
  }
  // Returns the first requests for the next leader.
  std::string reconnect() {
    EXPECT_TRUE(proxied_.wants_another());
    proxied_.connected();
    proxied_.to_leader().clear();
    proxied_.from_leader(kHandshake);
    return std::exchange(proxied_.to_leader(), {});
  }
};

TEST_F(SessionTest, ARedirectMovesThePipelineWithoutWaitingForItsOtherReplies) {
  proxied_.from_leader("-MOVED 0 b:1\r\n");
  EXPECT_EQ(proxied_.leader(), "b:1");
  EXPECT_EQ(reconnect(), resp::encode_request({"CLIENT", "PROXIED", "SESSION", "2", "7", "1", "0"}));
  proxied_.from_leader("+SESSION 8 1 1 0\r\n");
  EXPECT_TRUE(
      proxied_.to_leader().ends_with(resp::encode_request({"INCR", "x"}) + resp::encode_request({"INCR", "y"})));
  EXPECT_EQ(proxied_.client().output(), "");
}

TEST_F(SessionTest, ARedirectedPipelineIsNotInDoubtWithoutALeader) {
  proxied_.from_leader("-CLUSTERDOWN The cluster is down\r\n");
  proxied_.refuse_waiting("nobody");
  EXPECT_EQ(proxied_.client().output(), "-CLUSTERDOWN nobody\r\n-CLUSTERDOWN nobody\r\n");
}

TEST_F(SessionTest, AfterAnyOtherRefusalTheNextLeaderTellsWhatHasRun) {
  for (const std::string_view refusal : {"-INDOUBT outcome unknown\r\n", "|0\r\n-MISROUTED 5 2\r\n"}) {
    restart();
    SetUp();
    proxied_.from_leader(refusal);
    EXPECT_EQ(reconnect(), resp::encode_request({"CLIENT", "PROXIED", "OUTCOME", "7", "1", "1"}));
    proxied_.from_leader(resp::encode_request({"-ERR a\r\n", ":2\r\n"}));
    EXPECT_EQ(proxied_.client().output(), "-ERR a\r\n:2\r\n");
  }
}

TEST_F(SessionTest, TheProxyStaysForAReplyThatOnlyThisLeaderHas) {
  for (const std::string_view name : {"GET", "PING", "SELECT", "INFO", "SUNSUBSCRIBE", "FT.INFO"}) {
    restart();
    SetUp();
    ask({"MULTI"});
    ask({"INCR", "x"});
    ask({name, "0"});
    EXPECT_TRUE(proxied_.can_move()) << name;
    ask({"EXEC"});
    EXPECT_EQ(proxied_.can_move(), name == "GET" || name == "PING" || name == "SELECT") << name;
  }
}

// A script can return any error.
TEST_F(SessionTest, ASecondInDoubtInOneTermIsTheCommandsOwnReply) {
  proxied_.from_leader("-INDOUBT by the script\r\n");
  static_cast<void>(reconnect());
  proxied_.from_leader("*0\r\n");
  proxied_.from_leader("+SESSION 7 2 1 0\r\n");
  proxied_.from_leader("-INDOUBT by the script\r\n:1\r\n");
  EXPECT_EQ(proxied_.client().output(), "-INDOUBT by the script\r\n:1\r\n");
}

// Leaders refuse requests, fail and come back at arbitrary moments.
TEST_F(ProxiedConnectionTest, NoCommandIsLostDuplicatedOrReordered) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    data_ = Data();
    restart();
    node_.reset();
    asked_.clear();
    for (int i = 0; i < 400; ++i) {
      const std::uint64_t dice = random.below(40u);
      if (dice == 0) kill_leader();
      if (dice == 1) data_.leader = data_.leader == "a:1" ? "b:1" : "a:1";
      if (dice < 8) ask({"INCR", "x"});
      if (dice >= 8 && dice < 10) ask({"GET", "x"});
      if (dice == 10) {
        for (const std::string_view word : {"MULTI", "INCR", "EXEC"}) {
          word == "INCR" ? ask({word, "x"}) : ask({word});
        }
      }
      if (dice == 11 || dice == 12) {
        ask({"CLIENT", "ONCE", std::to_string(i)});
        ask({"INCR", "x"});
      }
      // With half of the seeds, the client mostly reads and usually gets its replies before it continues.
      const bool reader = seed % 2 == 0;
      if (reader && dice > 12) ask({"GET", "x"});
      for (std::uint64_t steps = reader ? random.below(24) : 1; steps > 0; --steps) step(random);
    }
    for (int i = 0; i < 20000; ++i) step(random);
    const std::vector<Reply> all = replies();
    ASSERT_EQ(all.size(), asked_.size());
    std::int64_t least = 0;
    std::int64_t doubtful = 0;
    for (std::size_t i = 0; i < all.size(); ++i) {
      const Reply& reply = all[i].type == Reply::Type::kArray ? all[i].elements.at(0) : all[i];
      if (reply.text.starts_with("INDOUBT")) ++doubtful;
      if (reply.type != Reply::Type::kInteger) continue;
      const std::int64_t value = std::stoll(reply.text);
      const std::int64_t changed = asked_[i] == "GET" ? 0 : 1;
      ASSERT_GE(value, least + changed) << "request " << i;
      ASSERT_LE(value, least + changed + doubtful) << "request " << i;
      doubtful -= value - least - changed;
      least = value;
    }
    ASSERT_GE(data_.counters["x"], least);
    ASSERT_LE(data_.counters["x"], least + doubtful);
  }
}

}  // namespace
}  // namespace redraft::proxy
