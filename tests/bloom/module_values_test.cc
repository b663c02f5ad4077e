// The RDB forms of Bloom filters and JSON documents.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/rdb/skip.h"
#include "server/commands/shards/key_transfer.h"
#include "tests/bloom/pieces.h"
#include "tests/bloom/test_node.h"

namespace redraft::commands {
namespace {

constexpr std::string_view kBadFormat = "-ERR Bad data format\r\n";
constexpr const char* kJsonTree = "32 3 128 'a 64 3 8 -7 4 2.5 1 128 'b 2 'text 128 'c 32 1 128 'd 16 '1";

std::string module_value(const std::string& name, std::uint64_t version, const std::string& pieces) {
  return rdb::module_bytes(name, version, pieces).insert(0, 1, rdb::kModule2);
}

std::string bytes_of(std::string_view hex) {
  std::string bytes;
  for (; !hex.empty(); hex.remove_prefix(2)) {
    bytes.push_back(static_cast<char>(std::stoi(std::string(hex.substr(0, 2)), nullptr, 16)));
  }
  return bytes;
}

std::string cbor_value(std::string_view hex) {
  std::string value = module_value("ReJSON-RL", 4, "");
  value.back() = static_cast<char>(rdb::Piece::kString);
  rdb::put_string(value, bytes_of(hex));
  return value.append(1, '\0');
}

std::string repeated(std::string_view text, int count) {
  std::string all;
  for (; count > 0; --count) all += text;
  return all;
}

class ModuleValues : public testing::Test {
 protected:
  // Returns the document that a value holds, or the error.
  std::string json_of(const std::string& value) {
    const std::string reply = node_.restore("k", value);
    return reply == "+OK\r\n" ? node_.ask({"JSON.GET", "k"}).text : reply;
  }

  TestNode node_;
};

TEST_F(ModuleValues, AFilterIsWrittenInEncoding4) {
  const std::string value =
      module_value("MBbloom--", 4, "3 2 5 2 2 0.05 5 6.25 64 0 'abcdefgh 2 4 0.025 6 7.5 64 6 'ijklmnop 1");
  EXPECT_EQ(node_.restore("f", value), "+OK\r\n");
  EXPECT_EQ(node_.run({"BF.CARD", "f"}), ":3\r\n");
  EXPECT_EQ(node_.run({"BF.INFO", "f", "CAPACITY"}), "*1\r\n:6\r\n");
  EXPECT_EQ(node_.run({"BF.SCANDUMP", "f", "9"}), "*2\r\n:17\r\n$8\r\nijklmnop\r\n");
  EXPECT_EQ(node_.dump("f"), value);
  node_.level = kSecondLevel;
  EXPECT_EQ(node_.restore("f", value), kBadFormat);
}

// The payload is what DUMP returned in Redis 8.10 after the same BF.INSERT, as recorded in the tests of KiviDB.
TEST_F(ModuleValues, AFilterFromRedisEqualsOurOwn) {
  const std::string payload = bytes_of(
      "07813016e5a289bef80402030201020502030232049a9999999999993f0206040bd81f7830b61e40024180020005301000000000000120"
      "0040200000c2000000000008001000000000008400000000000400020000000020000080100000000203000f000ec4213c2476ee3a");
  ASSERT_EQ(node_.run({"RESTORE", "theirs", "0", payload}), "+OK\r\n");
  node_.run({"BF.INSERT", "ours", "CAPACITY", "50", "ERROR", "0.05", "EXPANSION", "3", "ITEMS", "a", "b", "c"});
  EXPECT_EQ(node_.dump("theirs"), node_.dump("ours"));
}

TEST_F(ModuleValues, InconsistentFiltersAndOtherModulesAreRefused) {
  for (const char* pieces : {"0 0 5 2", "1 1 5 2 2 0.05 5 6.25 64 0 'abcdefgh 2",
                             "0 1 1 2 2 0.05 5 6.25 64 0 'abcdefgh 0", "0 1 5 2 2 0.05 5 6.25 65 0 'abcdefgh 0",
                             "0 1 5 2 2 0.05 5 6.25 64 7 'abcdefgh 0", "0 1 5 2 2 0.05 -1 6.25 64 0 'abcdefgh 0",
                             "0 1 5 2 2 0.05 5 6.25 0 0 ' 0", "0 -1 5 2", "0 1 5 2 2 0.05 5 6.25 64 0 'abcdefgh 0 0"}) {
    EXPECT_EQ(node_.restore("f", module_value("MBbloom--", 4, pieces)), kBadFormat) << pieces;
  }
  EXPECT_TRUE(node_.restore("f", module_value("bloomfltr", 1, "1")).starts_with("-ERR Bad data format: Valkey's"));
  EXPECT_TRUE(node_.restore("f", module_value("ReJSON-RL", 5, "'{}")).starts_with("-ERR Bad data format: encoding 5"));
  EXPECT_EQ(node_.run({"EXISTS", "f"}), ":0\r\n");
}

TEST_F(ModuleValues, JsonIsReadFromTextAndTreesAndWrittenAsText) {
  EXPECT_EQ(json_of(module_value("ReJSON-RL", 0, kJsonTree)), R"({"a":[-7,2.5,null],"b":"text","c":{"d":true}})");
  EXPECT_EQ(json_of(module_value("ReJSON-RL", 2, "'[1] 0")), "[1]");
  EXPECT_EQ(json_of(module_value("ReJSON-RL", 2, "'[2] 1 'index 'field")), "[2]");
  EXPECT_EQ(json_of(module_value("ReJSON-RL", 3, "'12")), "12");
  EXPECT_EQ(json_of(module_value("ReJSON-RL", 3, "'{}")), "{}");
  EXPECT_EQ(node_.dump("k"), std::string("\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05\x02{}\0", 15));
  EXPECT_EQ(json_of(module_value("ReJSON-RL", 3, "'{")), kBadFormat);
  EXPECT_EQ(json_of(module_value("ReJSON-RL", 0, "64 2 1")), kBadFormat);
  EXPECT_EQ(json_of(module_value("ReJSON-RL", 0, repeated("64 1 ", 128).append("1"))).size(), 260u);
  EXPECT_EQ(json_of(module_value("ReJSON-RL", 0, repeated("64 1 ", 100'000).append("1"))), kBadFormat);
}

TEST_F(ModuleValues, ReadingJsonStopsWhenItsTextExceedsMaxmemory) {
  node_.store->set_setting("maxmemory", "100000");
  node_.budget.load(*node_.store);
  node_.budget.grant(100'000, {.ceiling = 100'000});
  // Each of these 40,000 half-precision numbers takes 2 bytes as CBOR and 21 as text.
  EXPECT_TRUE(json_of(cbor_value(repeated("0100", 40'000).insert(0, "d8545a00013880"))).starts_with("-OOM"));
  EXPECT_LT(node_.breaths, 10'000u / 256);
  EXPECT_EQ(json_of(cbor_value("d85442003e")), "[1.5]");
  // Neither document is read as far as its flaw at the end. Each control character takes 6 bytes as text.
  EXPECT_TRUE(json_of(cbor_value(repeated("01", 40'000).insert(0, "799c41").append("ff"))).starts_with("-OOM"));
  EXPECT_TRUE(json_of(module_value("ReJSON-RL", 3, repeated("1e15,", 10'000).insert(0, "'["))).starts_with("-OOM"));
}

TEST_F(ModuleValues, SubFiltersCountTowardMaxmemory) {
  node_.store->set_setting("maxmemory", "100000");
  node_.budget.load(*node_.store);
  node_.budget.grant(100'000, {.ceiling = 150'000});
  const std::string layers = repeated(" 1 0.5 1 1.5 8 0 'x 0", 1000).insert(0, "0 1000 5 2");
  EXPECT_EQ(node_.restore("a", module_value("MBbloom--", 4, layers)), "+OK\r\n");
  EXPECT_TRUE(node_.restore("b", module_value("MBbloom--", 4, layers)).starts_with("-OOM"));
  const std::string header = node_.ask({"BF.SCANDUMP", "a", "0"}).elements.at(1).text;
  EXPECT_TRUE(node_.run({"BF.LOADCHUNK", "b", "1", header}).starts_with("-OOM"));
}

// The items without tags are mostly from appendix A of RFC 8949.
TEST_F(ModuleValues, JsonIsReadFromCbor) {
  const std::vector<std::pair<std::string_view, std::string_view>> cases{
      {"1b000000e8d4a51000", "1000000000000"},
      {"3903e7", "-1000"},
      {"3b7fffffffffffffff", "-9223372036854775808"},
      {"83f93e00f9c400fa47c35000", "[1.5,-4.0,100000.0]"},
      {"fb3ff199999999999a", "1.1"},
      {"83f4f5f6", "[false,true,null]"},
      {"62225c", R"("\"\\")"},
      {"7f657374726561646d696e67ff", R"("streaming")"},
      {"a26161016162820203", R"({"a":1,"b":[2,3]})"},
      {"bf61610161629f0203ffff", R"({"a":1,"b":[2,3]})"},
      {"d8404201ff", "[1,255]"},
      {"d8484201ff", "[1,-1]"},
      {"d841420102", "[258]"},
      {"d84d440102feff", "[513,-2]"},
      {"d84f48feffffffffffffff", "[-2]"},
      {"d85442003e", "[1.5]"},
      {"d855480000c03f000080c0", "[1.5,-4.0]"},
      {"d852483ff199999999999a", "[1.1]"},
      {"d85540", "[]"},
  };
  for (const auto& [hex, text] : cases) EXPECT_EQ(json_of(cbor_value(hex)), text) << hex;
  for (const char* hex : {"",
                          "0101",
                          "18",
                          "1c",
                          "ff",
                          "f7",
                          "f97c00",
                          "f97e00",
                          "4101",
                          "a10102",
                          "8201",
                          "9f01",
                          "c101",
                          "3bffffffffffffffff",
                          "9bffffffffffffffff",
                          "7f01ff",
                          "61ff",
                          "d84c40",
                          "d85340",
                          "d8554100"}) {
    EXPECT_EQ(json_of(cbor_value(hex)), kBadFormat) << hex;
  }
  EXPECT_EQ(json_of(cbor_value(repeated("81", 100'000).append("01"))), kBadFormat);
}

TEST_F(ModuleValues, DocumentsOfAnySizeSurviveDumpAndTransferBetweenShards) {
  for (const int count : {1, 5000}) {
    const std::string text = repeated(R"({"a":1.0,"b":"é"},)", count).insert(0, 1, '[').append("null]");
    node_.run({"JSON.SET", "source", "$", text});
    EXPECT_EQ(json_of(node_.dump("source")), text);
    store::Encoder to;
    encode_key(*node_.store, 0, "moved", node_.store->find(0, "source"), to, node_);
    KeyLoading loading;
    loading.accept = [](std::uint32_t, std::string_view) { return true; };
    ASSERT_TRUE(load_keys(*node_.store, to.take(), loading, node_).ok());
    EXPECT_EQ(node_.ask({"JSON.GET", "moved"}).text, text);
  }
}

TEST_F(ModuleValues, AMutatedPayloadIsRefusedOrSurvivesARoundTrip) {
  node_.run({"BF.INSERT", "f", "CAPACITY", "2", "ITEMS", "a", "b", "c"});
  const std::vector<std::string> values{node_.dump("f"), module_value("ReJSON-RL", 0, kJsonTree),
                                        module_value("ReJSON-RL", 3, R"('{"a":[1,2.5,"b"]})"),
                                        cbor_value("a361619f0203ff6162d855480000c03f000080c061637f6178ff")};
  Random random(7);
  int accepted = 0;
  for (std::size_t i = 0; i < 8000; ++i) {
    const std::string value = mutated(values[i % values.size()], random);
    if (node_.restore("k", value) != "+OK\r\n") continue;
    ++accepted;
    node_.run({"BF.MADD", "k", "x", "y"});
    const std::string saved = node_.dump("k");
    ASSERT_EQ(node_.restore("again", saved), "+OK\r\n") << i;
    ASSERT_EQ(node_.dump("again"), saved) << i;
  }
  EXPECT_GT(accepted, 200);
  EXPECT_EQ(node_.free_all(), 0u);
}

}  // namespace
}  // namespace redraft::commands
