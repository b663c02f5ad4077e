#include <gtest/gtest.h>

#include "tests/json/model.h"
#include "tests/json/test_node.h"

namespace redraft::json {
namespace {

// The third feature level builds the whole document after each assignment, and so serves as the oracle.
TEST(JsonMset, GivesTheResultOfItsAssignmentsInTurn) {
  const std::vector<std::string> endings = {"",   "",     "",    "",     ".x",          ".y",
                                            ".x", ".x.y", "[0]", "[-1]", "['q\"\\\\']", "[*]",
                                            ".y", ".x",   "..x", "",     "[?(@==$.x)]", ""};
  Random random(1);
  std::size_t longest = 0;
  for (int round = 0; round < 150; ++round) {
    const model::Tree root = model::random_tree(random, round % 20 == 0 ? 1500 : 30);
    TestNode oracle;
    oracle.level = commands::kThirdLevel;
    const auto run = [&](TestNode& node, const std::vector<std::string>& command) {
      node.run({"DEL", "k"});
      if (round % 7 != 0) node.run({"JSON.SET", "k", "$", root->text()});
      const std::string reply = node.run(command);
      return reply + node.run({"JSON.GET", "k"});
    };
    TestNode node;
    std::vector<std::string> command{"JSON.MSET"};
    std::string path = "$";
    for (int i = 0; i < 14; ++i) {
      if (i > 0 && random.below(2) == 0) path = model::random_selection(random, root).path;
      const std::string value = random.below(3) == 0 ? R"({"x":{},"y":[1,{}]})" : model::random_tree(random, 3)->text();
      const bool creates = i == 0 && round % 7 == 0;
      command.insert(command.end(), {"k", creates ? "$" : path + endings[random.below(endings.size())],
                                     creates ? root->text() : value});
      const std::string expected = run(oracle, command);
      ASSERT_EQ(run(node, command), expected) << testing::PrintToString(command) << " on " << root->text();
      if (expected.starts_with('-')) command.resize(command.size() - 3);
    }
    longest = std::max(longest, command.size() / 3);
  }
  EXPECT_GE(longest, 10U);
}

TEST(JsonMset, ChecksTheDepthBelowAssignedValues) {
  TestNode node;
  const std::string deep = std::string(127, '[').append(127, ']');
  node.run({"JSON.SET", "k", "$", R"({"a":{"b":1}})"});
  for (const char* path : {"$.a.b", "$.a.c", "$.a.*"}) {
    EXPECT_TRUE(node.run({"JSON.MSET", "k", "$.z", "1", "k", path, deep}).starts_with("-ERR")) << path;
    EXPECT_TRUE(node.run({"JSON.MSET", "k", "$.a", R"({"b":2})", "k", path, deep}).starts_with("-ERR")) << path;
  }
  EXPECT_EQ(node.run({"JSON.MSET", "k", "$.z", "1", "k", "$.*", deep}), "+OK\r\n");
}

// A command yields after a fixed number of steps, so the yields measure its work.
TEST(JsonMset, TakesLinearTime) {
  constexpr std::size_t kCount = 10'000;
  struct Shape {
    std::string before;  // the text of each child, where # stands for its number
    std::string path;
    std::string after;
  };
  const Shape shapes[] = {
      {"", "$.m#", R"("m#":7)"},
      {R"("m#":0)", "$.m#", R"("m#":7)"},
      {R"("m#":0)", R"($.["m#","none"])", R"("m#":7)"},
      {R"("m#":{})", "$.m#.a", R"("m#":{"a":7})"},
      {R"("m#":[0,0])", "$.m#[*]", R"("m#":[7,7])"},
      {"0", "$[#]", "7"},
      {"{}", "$[#].a", R"({"a":7})"},
  };
  const auto numbered = [](std::string text, std::size_t number) {
    const std::size_t at = text.find('#');
    return at == std::string::npos ? text : text.replace(at, 1, std::to_string(number));
  };
  for (const auto& [before, path, after] : shapes) {
    const auto document_of = [&, is_array = path[1] == '['](const std::string& child) {
      std::string text = is_array ? "[" : "{";
      for (std::size_t i = 0; i < kCount && !child.empty(); ++i)
        text.append(i == 0 ? "" : ",").append(numbered(child, i));
      return text.append(is_array ? "]" : "}");
    };
    for (const bool is_new : {false, true}) {
      TestNode node;
      std::vector<std::string> command{"JSON.MSET", "k", "$", document_of(before)};
      if (!is_new) {
        node.run(command);
        command.resize(1);
      }
      for (std::size_t i = 0; i < kCount; ++i) command.insert(command.end(), {"k", numbered(path, i), "7"});
      node.yields = 0;
      ASSERT_EQ(node.run(command), "+OK\r\n") << path;
      EXPECT_LT(node.yields, kCount / 100) << path;
      EXPECT_TRUE(node.run({"JSON.GET", "k"}) == bulk(document_of(after))) << path;
    }
  }
}

TEST(JsonGet, ManyPathsTakeLinearTime) {
  std::string document = R"({"list":[1,2])";
  std::vector<std::string> command{"JSON.GET", "k", "$.list[-1]", "$.list[*]", "$.none.a"};
  std::string expected = R"({"$.list[-1]":[2],"$.list[*]":[1,2],"$.none.a":[])";
  for (int i = 0; i < 20'000; ++i) {
    const std::string number = std::to_string(i);
    document.append(",\"m").append(number).append("\":").append(number);
    expected.append(",\"").append(command.emplace_back("$.m" + number)).append("\":[").append(number).append("]");
  }
  TestNode node;
  node.run({"JSON.SET", "k", "$", document + "}"});
  node.yields = 0;
  EXPECT_TRUE(node.run(command) == bulk(expected + "}"));
  EXPECT_LT(node.yields, 100U);
}

}  // namespace
}  // namespace redraft::json
