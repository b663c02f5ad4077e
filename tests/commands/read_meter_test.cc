#include "server/commands/read_meter.h"

#include <gtest/gtest.h>

#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include "server/commands/script_host.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

class ReadMeterTest : public ::testing::Test, public Surroundings, public store::Breather {
 protected:
  static constexpr int kElements = 30'000;

  void SetUp() override {
    store_.set_feature_level(kNewestLevel);
    store_.begin_entry(1, 1000);
    std::string members;
    std::string pairs;
    for (int i = 0; i < kElements; ++i) {
      const std::string number = std::to_string(i + 1);
      members += " m" + number;
      pairs += " " + number + " m" + number;
      write("SET key" + number + " v");
      write("XADD stream " + number + "-1 f v");
      if (i == 0) write("XGROUP CREATE stream group 0");
      write("XGROUP CREATECONSUMER stream group c" + number);
    }
    for (const char* const command : {"RPUSH list", "SADD set", "ARSET array 0"}) write(command + members);
    for (const char* const command : {"HSET hash", "ZADD zset"}) write(command + pairs);
    write("SETRANGE string 20000000 x");
    write("SADD giant " + std::string(5'000'000, 'a'));
    write("XREADGROUP GROUP group c1 STREAMS stream >");
    write("JSON.SET json $ [\"" + std::string(300'000, 'a') + "\"]");
  }

  void write(const std::string& line) { ASSERT_FALSE(run(line, nullptr).starts_with('-')) << line.substr(0, 40); }

  std::string run(const std::string& line, ReadMeter* meter) {
    std::istringstream stream(line);
    const std::vector<std::string> words{std::istream_iterator<std::string>(stream), {}};
    const std::vector<std::string_view> arguments(words.begin(), words.end());
    std::string output;
    resp::Writer reply(output, resp::Writer::Protocol::kResp2);
    Random random(1);
    Context context{store_, *this, meter != nullptr ? *meter : static_cast<store::Breather&>(*this), reply, random};
    context.command = find_command(arguments);
    context.arguments = arguments;
    context.clock_ms = 1000;
    context.applying = true;
    context.meter = meter;
    yields_ = 0;
    execute(context);
    return output;
  }

  resp::Writer* waiting_client(const Origin&) override { return nullptr; }
  void notify(Event, std::string_view, std::string_view, std::uint32_t) override {}
  ScriptHost* script_host() override { return &scripts_; }
  void breathe() override { ++yields_; }

  store::Store store_{{.databases = 1, .hash_seed = 1}};
  ScriptHost scripts_;
  int yields_ = 0;
};

// A yield point stands for 256 elements, a megabyte, or 10,000 steps of a script.
TEST_F(ReadMeterTest, ALongReadIsStoppedEarly) {
  for (const char* const line : {"KEYS none*",
                                 "SCAN 0 COUNT 99999 MATCH none",
                                 "GET string",
                                 "BITCOUNT string",
                                 "DIGEST string",
                                 "DUMP hash",
                                 "LRANGE list 0 -1",
                                 "LPOS list none",
                                 "HGETALL hash",
                                 "HRANDFIELD hash -999999",
                                 "HSCAN hash 0 COUNT 99999 MATCH none",
                                 "SSCAN giant 0 MATCH *a*b",
                                 "SINTERCARD 2 set set",
                                 "SDIFF set set",
                                 "SORT_RO set BY nosort LIMIT 29000 1",
                                 "SORT_RO list ALPHA LIMIT 0 1",
                                 "ZRANGE zset 0 -1",
                                 "ZDIFF 2 zset zset",
                                 "XRANGE stream - +",
                                 "XINFO CONSUMERS stream group",
                                 "XINFO STREAM stream FULL",
                                 "AROP array 0 99999 USED",
                                 "ARGREP array 0 99999 MATCH none",
                                 "JSON.GET json",
                                 "EVAL repeat(type)(1)until(false) 0",
                                 "EVAL repeat(redis.pcall)('get','key1')until(false) 0",
                                 "EVAL return(#redis.call('lrange','list',0,-1)) 0"}) {
    ReadMeter meter(*this);
    run(line, &meter);
    EXPECT_TRUE(meter.is_long()) << line;
    EXPECT_LE(yields_, 20) << line;
  }
}

TEST_F(ReadMeterTest, AShortReadOfALargeValueGetsItsUsualReply) {
  for (const char* const line :
       {"GETRANGE string 0 99999", "LRANGE list 15000 15999", "ZREVRANGE zset 0 99 WITHSCORES", "HRANDFIELD hash 9",
        "XREVRANGE stream + - COUNT 9", "LPOS list m999", "LLEN set", "EVAL return(redis.call('lindex','list',9)) 0"}) {
    ReadMeter meter(*this);
    EXPECT_EQ(run(line, &meter), run(line, nullptr)) << line;
    EXPECT_FALSE(meter.is_long()) << line;
  }
}

TEST_F(ReadMeterTest, TheCommandsOfARequestShareOneBudget) {
  ReadMeter meter(*this);
  run("LRANGE list 0 699", &meter);
  EXPECT_FALSE(meter.is_long());
  run("LRANGE list 0 699", &meter);
  EXPECT_TRUE(meter.is_long());
}

TEST_F(ReadMeterTest, AScriptIsStoppedBeforeAWriteAndBeforeAValueOfOneNode) {
  const std::uint64_t changes = store_.change_count();
  for (const std::string call : {"'del','key1'", "'publish','a','b'", "'dbsize'", "'object','idletime','key1'"}) {
    ReadMeter meter(*this);
    run("EVAL return(redis.pcall(" + call + ")) 0", &meter);
    EXPECT_TRUE(meter.is_long()) << call;
  }
  EXPECT_EQ(store_.change_count(), changes);
}

}  // namespace
}  // namespace redraft::commands
