// Examples of the BF commands.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/little_endian.h"
#include "tests/bloom/test_node.h"

namespace redraft::commands {
namespace {

using namespace std::string_literals;
using testing::HasSubstr;
using testing::StartsWith;

// The chunks that the page of BF.SCANDUMP on redis.io shows for BF.RESERVE bf 0.1 10 and BF.ADD bf item1.
const std::string kRedisHeader =
    "\1\0\0\0\0\0\0\0\1\0\0\0\5\0\0\0\2\0\0\0\b\0\0\0\0\0\0\0@\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0"
    "\x9a\x99\x99\x99\x99\x99\xa9?J\xf7\xd4\x9e\xde\xf0\x18@\5\0\0\0\n\0\0\0\0\0\0\0\0"s;
const std::string kRedisBits = "\1\b\0\x80\0\4 \0"s;

class BloomCommands : public testing::Test {
 protected:
  TestNode node_;
};

TEST_F(BloomCommands, GiveTheSameBytesAsRedis) {
  EXPECT_EQ(node_.run({"BF.RESERVE", "bf", "0.1", "10"}), "+OK\r\n");
  EXPECT_EQ(node_.run({"BF.ADD", "bf", "item1"}), ":1\r\n");
  EXPECT_EQ(node_.run({"BF.SCANDUMP", "bf", "0"}), "*2\r\n:1\r\n$73\r\n"s.append(kRedisHeader).append("\r\n"));
  EXPECT_EQ(node_.run({"BF.SCANDUMP", "bf", "1"}), "*2\r\n:9\r\n$8\r\n"s.append(kRedisBits).append("\r\n"));
  EXPECT_EQ(node_.run({"BF.SCANDUMP", "bf", "9"}), "*2\r\n:0\r\n$0\r\n\r\n");
  EXPECT_EQ(node_.run({"BF.LOADCHUNK", "copy", "1", kRedisHeader}), "+OK\r\n");
  EXPECT_EQ(node_.run({"BF.LOADCHUNK", "copy", "9", kRedisBits}), "+OK\r\n");
  EXPECT_EQ(node_.run({"BF.MEXISTS", "copy", "item1", "item2"}), "*2\r\n:1\r\n:0\r\n");
}

TEST_F(BloomCommands, ReplyInBothProtocols) {
  EXPECT_EQ(node_.run({"BF.MADD", "f", "a", "b", "a"}), "*3\r\n:1\r\n:1\r\n:0\r\n");
  EXPECT_EQ(node_.run({"TYPE", "f"}), "+MBbloom--\r\n");
  EXPECT_EQ(node_.run({"BF.CARD", "f"}), ":2\r\n");
  EXPECT_EQ(node_.run({"BF.CARD", "none"}), ":0\r\n");
  EXPECT_EQ(node_.run({"BF.EXISTS", "none", "a"}), ":0\r\n");
  EXPECT_EQ(node_.run({"BF.INFO", "f"}),
            "*10\r\n+Capacity\r\n:100\r\n+Size\r\n:240\r\n+Number of filters\r\n:1\r\n"
            "+Number of items inserted\r\n:2\r\n+Expansion rate\r\n:2\r\n");
  EXPECT_EQ(node_.run({"BF.INFO", "f", "capacity"}), "*1\r\n:100\r\n");
  node_.protocol = resp::Writer::Protocol::kResp3;
  EXPECT_EQ(node_.run({"BF.ADD", "f", "c"}), "#t\r\n");
  EXPECT_EQ(node_.run({"BF.MEXISTS", "f", "c", "d"}), "*2\r\n#t\r\n#f\r\n");
  EXPECT_EQ(node_.run({"BF.INSERT", "fixed", "NONSCALING", "ITEMS", "items"}), "*1\r\n#t\r\n");
  EXPECT_EQ(node_.run({"BF.INFO", "fixed", "EXPANSION"}), "%1\r\n+Expansion rate\r\n_\r\n");
  EXPECT_THAT(node_.run({"BF.INFO", "f"}), StartsWith("%5\r\n+Capacity\r\n"));
}

TEST_F(BloomCommands, RefuseBadArgumentsAndChangeNothing) {
  node_.run({"SET", "s", "v"});
  node_.run({"BF.RESERVE", "f", "0.1", "10"});
  const std::string before = node_.store->digest_of(0, "f");
  node_.events.clear();
  const std::vector<std::pair<TestWords, std::string>> cases{
      {{"BF.RESERVE", "f", "0.1", "10"}, "ERR item exists"},
      {{"BF.RESERVE", "k", "x", "10"}, "ERR bad error rate"},
      {{"BF.RESERVE", "k", "nan", "10"}, "ERR bad error rate"},
      {{"BF.RESERVE", "k", "1", "10"}, "ERR error rate must be in the range"},
      {{"BF.RESERVE", "k", "0", "10"}, "ERR error rate must be in the range"},
      {{"BF.RESERVE", "k", "0.1", "1.5"}, "ERR bad capacity"},
      {{"BF.RESERVE", "k", "0.1", "0"}, "ERR capacity must be in the range"},
      {{"BF.RESERVE", "k", "0.1", "1073741825"}, "ERR capacity must be in the range"},
      {{"BF.RESERVE", "k", "0.1", "10", "EXPANSION"}, "ERR no expansion"},
      {{"BF.RESERVE", "k", "0.1", "10", "EXPANSION", "-1"}, "ERR expansion must be in the range"},
      {{"BF.RESERVE", "k", "0.1", "10", "EXPANSION", "2", "NONSCALING"}, "Nonscaling filters cannot expand"},
      {{"BF.RESERVE", "k", "0.1", "10", "SCALING"}, "ERR syntax error"},
      {{"BF.RESERVE", "k", "1e-9", "1073741824"}, "ERR the filter would exceed the maximum size"},
      {{"BF.RESERVE", "k", "1e-300", "1073741824"}, "ERR the filter would exceed the maximum size"},
      {{"BF.INSERT", "k", "NOCREATE", "ITEMS", "a"}, "ERR not found"},
      {{"BF.INSERT", "k", "NOCREATE", "ITEMS"}, "ERR wrong number of arguments"},
      {{"BF.INSERT", "k", "CAPACITY", "5"}, "ERR wrong number of arguments"},
      {{"BF.INSERT", "k", "CAPACITY", "0", "ITEMS", "a"}, "Bad capacity"},
      {{"BF.INSERT", "k", "ERROR", "2", "ITEMS", "a"}, "Bad error rate"},
      {{"BF.INSERT", "k", "EXPANSION", "x", "ITEMS", "a"}, "Bad expansion"},
      {{"BF.INSERT", "k", "a", "b"}, "Unknown argument received"},
      {{"BF.INFO", "k"}, "ERR not found"},
      {{"BF.INFO", "f", "colour"}, "Invalid information value"},
      {{"BF.SCANDUMP", "k", "0"}, "ERR not found"},
      {{"BF.SCANDUMP", "f", "x"}, "Second argument must be numeric"},
      {{"BF.LOADCHUNK", "k", "9", kRedisBits}, "ERR not found"},
      {{"BF.LOADCHUNK", "k", "1", kRedisBits}, "ERR received bad data"},
      {{"BF.LOADCHUNK", "f", "1", kRedisHeader}, "ERR received bad data"},
      {{"BF.LOADCHUNK", "f", "-9223372036854775808", "x"}, "ERR received bad data"},
      {{"BF.LOADCHUNK", "f", "10", kRedisBits}, "ERR invalid chunk - Too big for current filter"},
      {{"BF.LOADCHUNK", "f", "17", kRedisBits}, "ERR invalid offset - no link found"},
      {{"BF.ADD", "s", "a"}, "WRONGTYPE"},
      {{"BF.CARD", "s"}, "WRONGTYPE"},
      {{"BF.RESERVE", "s", "0.1", "10"}, "WRONGTYPE"},
      {{"GET", "f"}, "WRONGTYPE"},
  };
  for (const auto& [words, error] : cases) {
    EXPECT_THAT(node_.run(words), StartsWith("-"s.append(error))) << testing::PrintToString(words);
  }
  EXPECT_EQ(node_.run({"EXISTS", "k"}), ":0\r\n");
  EXPECT_EQ(node_.store->digest_of(0, "f"), before);
  EXPECT_EQ(node_.events, "");
}

TEST_F(BloomCommands, GrowByTheExpansionOrStopWhenFull) {
  node_.run({"BF.INSERT", "f", "CAPACITY", "2", "ERROR", "1e-6", "EXPANSION", "3", "ITEMS", "a", "b", "c"});
  EXPECT_EQ(node_.run({"BF.INFO", "f", "CAPACITY"}), "*1\r\n:8\r\n");
  EXPECT_EQ(node_.run({"BF.INFO", "f", "FILTERS"}), "*1\r\n:2\r\n");
  node_.run({"BF.RESERVE", "fixed", "1e-6", "2", "NONSCALING"});
  EXPECT_EQ(node_.run({"BF.MADD", "fixed", "a", "b", "c", "d"}),
            "*3\r\n:1\r\n:1\r\n-ERR non scaling filter is full\r\n");
  EXPECT_EQ(node_.run({"BF.ADD", "fixed", "a"}), ":0\r\n");
  EXPECT_EQ(node_.run({"BF.ADD", "fixed", "c"}), "-ERR non scaling filter is full\r\n");
  // The error rate of the third layer would be 0.
  node_.run({"BF.RESERVE", "strict", "2e-323", "1", "EXPANSION", "1"});
  EXPECT_THAT(node_.run({"BF.MADD", "strict", "a", "b", "c"}), StartsWith("*3\r\n:1\r\n:1\r\n-ERR the filter is full"));
}

TEST_F(BloomCommands, RaiseAnEventOnlyForAChange) {
  node_.run({"BF.RESERVE", "f", "0.1", "10"});
  node_.run({"BF.MADD", "f", "a", "b"});
  node_.run({"BF.ADD", "f", "a"});
  node_.run({"BF.LOADCHUNK", "g", "1", kRedisHeader});
  EXPECT_EQ(node_.events, "new f;module:bf.reserve f;module:bf.add f;new g;module:bf.loadchunk g;");
}

TEST_F(BloomCommands, CountAHugeFilterAtOnceAndYieldWhileCreatingIt) {
  EXPECT_EQ(node_.run({"BF.RESERVE", "f", "0.01", "1000000000"}), "+OK\r\n");
  EXPECT_GT(node_.store->used_memory(), 1'378'000'000u);
  EXPECT_GT(node_.breaths, 1000u);
  EXPECT_EQ(node_.run({"BF.ADD", "f", "a"}), ":1\r\n");
  EXPECT_EQ(node_.run({"BF.MEXISTS", "f", "a", "b"}), "*2\r\n:1\r\n:0\r\n");
  EXPECT_EQ(node_.ask({"BF.SCANDUMP", "f", "1"}).elements.at(1).text.size(), 16u << 20);
  node_.run({"DEL", "f"});
  node_.store->free_some(1000);
  EXPECT_GT(node_.store->garbage(), 0u);
  EXPECT_EQ(node_.free_all(), 0u);
}

TEST_F(BloomCommands, AKeyOfAnotherTypeHasNoItems) {
  node_.run({"SET", "s", "a"});
  EXPECT_EQ(node_.run({"BF.EXISTS", "s", "a"}), ":0\r\n");
  EXPECT_EQ(node_.run({"BF.MEXISTS", "s", "a", "b"}), "*2\r\n:0\r\n:0\r\n");
}

TEST_F(BloomCommands, RespectMaxmemoryAndTellARedisReplicaWhatWasRefused) {
  node_.store->set_setting("maxmemory", "1000000");
  node_.budget.load(*node_.store);
  std::string stream;
  Effects effects([&](std::string_view commands) { stream += commands; });
  effects.begin(*node_.store);
  node_.replication = &effects;
  EXPECT_THAT(node_.run({"BF.RESERVE", "f", "0.01", "10000000"}), StartsWith("-OOM"));
  EXPECT_THAT(node_.run({"BF.INSERT", "f", "CAPACITY", "10000000", "ITEMS", "a"}), StartsWith("-OOM"));
  EXPECT_EQ(node_.run({"EXISTS", "f"}), ":0\r\n");
  EXPECT_EQ(stream, "");
  EXPECT_EQ(node_.run({"BF.RESERVE", "f", "1e-300", "1", "EXPANSION", "32768"}), "+OK\r\n");
  EXPECT_THAT(std::exchange(stream, {}), HasSubstr("bf.reserve"));
  EXPECT_THAT(node_.run({"BF.MADD", "f", "a", "b", "c"}), StartsWith("*2\r\n:1\r\n-OOM"));
  EXPECT_THAT(stream, HasSubstr("RESTORE"));
  // A filter counts with its bytes: two of these fit, and a third does not.
  EXPECT_EQ(node_.run({"BF.RESERVE", "g", "0.01", "700000"}), "+OK\r\n");
  EXPECT_EQ(node_.run({"COPY", "g", "h"}), ":1\r\n");
  EXPECT_THAT(node_.restore("i", node_.dump("g")), StartsWith("-OOM"));
  effects.end();
}

TEST_F(BloomCommands, RefuseHeadersThatDoNotDescribeAFilter) {
  struct Change {
    std::size_t offset;
    std::size_t width;
    std::uint64_t value;
  };
  constexpr std::uint64_t kAllOnes = ~std::uint64_t{0};
  const std::vector<Change> changes{
      {0, 8, 2},                                                 // the sum of the items
      {8, 4, 0},  {8, 4, 2},         {8, 4, kAllOnes},           // layers
      {12, 4, 1}, {12, 4, 0x15},                                 // options
      {20, 8, 0}, {20, 8, 7},        {20, 8, kAllOnes / 8 + 9},  // bytes
      {28, 8, 0}, {28, 8, 65},                                   // bits
      {44, 8, 0}, {44, 8, kAllOnes},                             // error rate
      {52, 8, 0}, {52, 8, kAllOnes},                             // bits per item
      {60, 4, 0}, {60, 4, kAllOnes},                             // hashes
      {64, 8, 0}, {64, 8, kAllOnes},                             // capacity
      {72, 1, 7}, {72, 1, 64},                                   // the power of two
  };
  for (const Change& change : changes) {
    std::string bytes;
    append_little(bytes, change.value);
    const std::string header = std::string(kRedisHeader).replace(change.offset, change.width, bytes, 0, change.width);
    EXPECT_EQ(node_.run({"BF.LOADCHUNK", "f", "1", header}), "-ERR received bad data\r\n") << change.offset;
  }
}

TEST_F(BloomCommands, SurviveMutatedHeaders) {
  node_.store->set_setting("proto-max-bulk-len", "1048576");
  Random random(38);
  int accepted = 0;
  for (int i = 0; i < 2000; ++i) {
    if (node_.run({"BF.LOADCHUNK", "f", "1", mutated(kRedisHeader, random)}) != "+OK\r\n") continue;
    ++accepted;
    if (node_.run({"BF.ADD", "f", "a"}) == ":1\r\n") {
      EXPECT_EQ(node_.run({"BF.EXISTS", "f", "a"}), ":1\r\n");
    }
    node_.run({"DEL", "f"});
  }
  EXPECT_GT(accepted, 100);
  EXPECT_EQ(node_.free_all(), 0u);
}

}  // namespace
}  // namespace redraft::commands
