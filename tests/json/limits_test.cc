#include <gtest/gtest.h>

#include "server/commands/memory/transient_memory.h"
#include "server/json/edits.h"
#include "server/json/long_text.h"
#include "server/json/parse.h"
#include "server/json/path.h"
#include "server/json/pattern.h"
#include "server/store/json.h"
#include "tests/json/test_node.h"

// The costs of operations in steps and bytes, and what happens at the limits.

namespace redraft::json {
namespace {

// Returns an object with an array and an object of `count` children each.
std::string wide_document(std::size_t count) {
  std::string list;
  std::string map;
  for (std::size_t i = 0; i < count; ++i) {
    const std::string item = std::string(R"({"id":)").append(std::to_string(i)).append(R"(,"tags":["a","b"]})");
    list.append(i == 0 ? "" : ",").append(item);
    map.append(i == 0 ? "\"m" : ",\"m").append(std::to_string(i)).append("\":").append(item);
  }
  return std::string(R"({"list":[)").append(list).append(R"(],"map":{)").append(map).append(R"(},"last":1})");
}

TEST(JsonLimits, ASmallChangeTouchesFewPagesOfALargeDocument) {
  const std::string text = wide_document(40'000);
  Budget unlimited;
  const Pages pages(Pages::cut(text, 0, Page::kSizeMax, unlimited));
  EXPECT_LT(pages.memory(), text.size() * 105 / 100);
  for (const char* path : {"$.last", "$.list[31234].id", "$.list[-2].id", "$.map.m39000.id"}) {
    Budget budget;
    std::vector<Value> matches;
    ASSERT_TRUE(Path::parse(path)->select(Value(pages), matches, budget).ok());
    ASSERT_EQ(matches.size(), 1u);
    Edits edits(Value(pages), budget);
    edits.replace(matches[0], "123456");
    ASSERT_TRUE(edits.finish().ok());
    EXPECT_LE(edits.replacements().at(0).count, 2u);
    EXPECT_LT(budget.spent(), text.size() / 16 / 20) << path;  // a twentieth of one pass over the text
  }
}

TEST(JsonLimits, AFilterEvaluatesAnOperandAtTheRootOnce) {
  Budget unlimited;
  const Pages pages(Pages::cut(wide_document(5'000), 0, Page::kSizeMax, unlimited));
  const auto steps_of = [&pages](const char* path) {
    Budget budget;
    std::vector<Value> matches;
    EXPECT_TRUE(Path::parse(path)->select(Value(pages), matches, budget).ok());
    EXPECT_EQ(matches.size(), 1u);
    return budget.spent();
  };
  EXPECT_LT(steps_of("$.list[?(@.id < $.last)]"), steps_of("$.list[?(@.id < 1)]") * 11 / 10);
}

TEST(JsonLimits, ALargeDocumentYieldsAndIsFreedInSlices) {
  TestNode node;
  ASSERT_EQ(node.run({"JSON.SET", "k", "$", wide_document(10'000)}), "+OK\r\n");
  EXPECT_GT(std::exchange(node.yields, 0), 1u);
  EXPECT_EQ(node.run({"JSON.GET", "k", "$..nothing"}), bulk("[]"));
  EXPECT_GT(node.yields, 1u);
  node.run({"DEL", "k"});
  node.store->free_some(10);
  EXPECT_EQ(node.store->garbage(), 1u);
}

TEST(JsonLimits, EveryPassOverALongTokenYields) {
  constexpr std::size_t kSlices = 6;
  std::string quotes;
  while (quotes.size() < kSlices * kSliceBytes) quotes += "\\\"";
  const std::string text = std::string("{\"a\":[\"").append(quotes).append("\"],\"z\":1}");
  TestNode node;
  node.store->set_breather(node);
  const auto expect_passes = [&](std::size_t passes, const std::vector<std::string>& command) {
    node.yields = 0;
    node.run(command);
    EXPECT_GE(node.yields, passes * (kSlices - 1)) << command[0] << " " << command[2];
  };
  expect_passes(4, {"JSON.SET", "k", "$", text});  // parses, cuts, copies and summarizes
  expect_passes(1, {"JSON.TYPE", "k", "$.z"});
  expect_passes(1, {"JSON.GET", "k", "."});
  expect_passes(3, {"JSON.GET", "k", "$.a"});
  expect_passes(3, {"JSON.GET", "k", "INDENT", " "});
  expect_passes(1, {"JSON.STRLEN", "k", "$.a[0]"});
  expect_passes(2, {"COPY", "k", "c"});
  expect_passes(6, {"JSON.STRAPPEND", "k", "$.a[0]", "\"x\""});
  expect_passes(4, {"JSON.ARRPOP", "k", "$.a"});
  expect_passes(1, {"JSON.SET", "k", "$", std::string(kSlices * kSliceBytes, ' ').append("1")});
  expect_passes(2, {"JSON.SET", "k", "$", std::string("[\"").append(kSlices * kSliceBytes, 'x').append("\"")});
}

TEST(JsonLimits, AScanOfTextWithoutPagesYields) {
  std::string text = "[[0";
  while (text.size() < 4 << 20) text += ",1234567890123";
  text += "],1]";
  std::size_t yields = 0;
  Budget budget(Budget::kUnlimited, [&] { ++yields; });
  EXPECT_EQ(Value(text).size(&budget), 2u);
  EXPECT_GE(yields, 3u);
}

TEST(JsonLimits, AnEscapeMayCrossTheEndOfASlice) {
  for (std::size_t size = kSliceBytes - 4; size <= kSliceBytes; ++size) {
    for (const std::string_view escapes : {R"(\")", R"(\\)", R"(\\\"x)", R"(\\\\)"}) {
      const std::string token = std::string("\"").append(size, 'x').append(escapes).append("\"");
      const std::string text = std::string("[").append(token).append(",\"b\"]");
      EXPECT_EQ(Value(text).first()->token().size(), token.size()) << size << escapes;
    }
  }
}

TEST(JsonLimits, ANumberHasALimitedLength) {
  std::string scratch;
  EXPECT_EQ(parse(std::string("1.").append(kNumberLengthMax - 2, '0'), scratch)->text, "1.0");
  for (const char* start : {"1", "1.", "1e"}) {
    EXPECT_EQ(parse(std::string(start).append(2 * kNumberLengthMax, '0'), scratch).error().message,
              "number longer than 64 KiB at line 1 column 1");
  }
}

TEST(JsonLimits, ADocumentTakesLittleMoreThanAString) {
  for (const std::size_t count : {2u, 16u, 100u, 1000u}) {
    TestNode strings;
    TestNode documents;
    strings.run({"SET", "user:1000", wide_document(count)});
    documents.run({"JSON.SET", "user:1000", "$", wide_document(count)});
    EXPECT_LE(documents.store->used_memory(), strings.store->used_memory() * 6 / 5) << count;
  }
}

TEST(JsonLimits, AShortDocumentTakesNoMoreThanAString) {
  for (const std::size_t size : {0u, 93u, 4094u}) {
    const std::string text = std::string("\"").append(size, 'x').append("\"");
    TestNode node;
    node.run({"SET", "string", text});
    node.run({"JSON.SET", "direct", "$", text});
    node.run({"JSON.SET", "edited", "$", wide_document(200)});
    node.run({"JSON.MERGE", "edited", "$", "1"});
    node.run({"JSON.MERGE", "edited", "$", text});
    const std::string dump = node.run({"DUMP", "direct"});
    const std::size_t payload = dump.find('\n') + 1;
    node.run({"RESTORE", "loaded", "0", dump.substr(payload, dump.size() - payload - 2)});
    for (const char* key : {"direct", "edited", "loaded"}) {
      EXPECT_EQ(node.run({"JSON.GET", key}), bulk(text)) << key;
      EXPECT_EQ(node.run({"MEMORY", "USAGE", key}), node.run({"MEMORY", "USAGE", "string"})) << key;
      EXPECT_EQ(node.store->find(0, key)->memory(), node.store->find(0, "string")->memory()) << key;
      EXPECT_EQ(node.store->find(0, key)->object(), nullptr) << key;
    }
  }
}

TEST(JsonKeys, AShortDocumentIsNoString) {
  TestNode node;
  node.run({"JSON.SET", "a", "$", "true"});
  node.run({"EXPIRE", "a", "100"});
  node.run({"RENAME", "a", "b"});
  node.run({"COPY", "b", "k"});
  node.run({"PERSIST", "k"});
  EXPECT_EQ(node.run({"TYPE", "k"}), "+ReJSON-RL\r\n");
  EXPECT_TRUE(node.run({"APPEND", "k", "x"}).starts_with("-WRONGTYPE"));
  EXPECT_EQ(node.run({"MGET", "k"}), "*1\r\n$-1\r\n");
  EXPECT_EQ(node.run({"SET", "k", "text"}), "+OK\r\n");  // of the same size, which a string overwrites in place
  EXPECT_EQ(node.run({"TYPE", "k"}), "+string\r\n");
}

TEST(JsonLimits, APathStopsAtItsBudget) {
  const std::string text = std::string(100, '[').append(100, ']');
  Budget budget(100'000);
  std::vector<Value> matches;
  EXPECT_EQ(Path::parse("$..*..*..*..*..*..*")->select(Value(text), matches, budget).error().message,
            too_many_steps().message);
  EXPECT_LT(budget.spent(), 101'000u);
  const std::string long_name = std::string("{\"").append(1 << 20, 'n').append("\":1}");
  Budget for_names(100'000);
  EXPECT_FALSE(Path::parse("$[*,*,*]")->select(Value(long_name), matches, for_names).ok());
  EXPECT_FALSE(Path::parse(std::string("$[?").append(1000, '(')).ok());
  EXPECT_FALSE(Path::parse(std::string(Path::kLengthMax + 1, 'a')).ok());
}

TEST(JsonLimits, PatternsDoNotDependOnTheLibrarysVersion) {
  const auto compiles = [](std::string_view text) {
    Budget budget;
    return Pattern::compile(text, budget).ok();
  };
  for (const char* text : {"", "(?i)é[а-я]", R"(^\d{3}-[[:alpha:]]+\\p$)", "[^a]{1000}", ".{1000}", "ꭰ"}) {
    EXPECT_TRUE(compiles(text)) << text;
  }
  for (const char* text : {R"(\pL)", "(?i)ꭰ", "(?i)[a-я]", "(?<n>a)", "(abcdefghijkl){1000}", "(", "a\\"}) {
    EXPECT_FALSE(compiles(text)) << text;
  }
}

TEST(JsonLimits, AWriteThatWouldBeTooDeepOrTooLargeChangesNothing) {
  TestNode node;
  const std::string deep = std::string(127, '[').append(127, ']');
  node.run({"JSON.SET", "k", "$", R"({"a":[],"b":{"a":[]}})"});
  const std::string before = node.run({"JSON.GET", "k"});
  const std::string too_deep = std::string("-ERR ").append(kTooDeep).append("\r\n");
  for (const char* command : {"JSON.SET", "JSON.MSET", "JSON.MERGE", "JSON.ARRAPPEND"}) {
    EXPECT_EQ(node.run({command, "k", "$..a", deep}), too_deep) << command;
  }
  EXPECT_EQ(node.run({"JSON.SET", "k", "$.b.c", deep}), too_deep);
  EXPECT_EQ(node.run({"JSON.GET", "k"}), before);
  EXPECT_EQ(node.run({"JSON.SET", "k", "$.a", deep}), "+OK\r\n");

  node.run({"JSON.SET", "k", "$", wide_document(1000)});
  const std::string megabyte = std::string("\"").append(1 << 20, 'x').append("\"");
  EXPECT_EQ(node.run({"JSON.SET", "k", "$..id", megabyte}), std::string("-ERR ").append(kTooLarge).append("\r\n"));
  EXPECT_EQ(node.run({"JSON.GET", "k"}), bulk(wide_document(1000)));
}

TEST(JsonLimits, AWriteToManyMatchesRespectsMaxmemory) {
  TestNode node;
  node.run({"JSON.SET", "k", "$", wide_document(100)});
  node.store->set_setting("maxmemory", "1000000");
  commands::MemoryBudget budget;
  budget.load(*node.store);
  budget.grant(1'000'000, {.ceiling = 10'000});
  node.budget = &budget;
  const std::string value = std::string("\"").append(100, 'x').append("\"");
  for (const char* command : {"JSON.SET", "JSON.MSET", "JSON.MERGE", "JSON.ARRAPPEND"}) {
    EXPECT_TRUE(node.run({command, "k", "$..tags", value}).starts_with("-OOM")) << command;
  }
  EXPECT_EQ(node.run({"JSON.GET", "k"}), bulk(wide_document(100)));
  EXPECT_EQ(node.run({"JSON.SET", "k", "$.last", value}), "+OK\r\n");
  EXPECT_EQ(budget.charged(), 101);
}

TEST(JsonLimits, NumbersCountWithTheirStoredText) {
  TestNode node;
  node.run({"JSON.SET", "k", "$", "[1,1,1,1,1,1]"});
  node.store->set_setting("maxmemory", "1000000");
  commands::MemoryBudget budget;
  budget.load(*node.store);
  budget.grant(1'000'000, {.ceiling = 90});
  node.budget = &budget;
  const std::string numbers = "[1e15,1e15,1e15,1e15,1e15,1e15]";  // 115 bytes when it is stored
  for (const char* command : {"JSON.SET", "JSON.MSET", "JSON.MERGE"}) {
    for (const char* key : {"k", "new"})
      EXPECT_TRUE(node.run({command, key, "$", numbers}).starts_with("-OOM")) << command;
  }
  for (const char* command : {"JSON.NUMINCRBY", "JSON.NUMMULTBY"}) {
    EXPECT_TRUE(node.run({command, "k", "$[*]", "1e15"}).starts_with("-OOM")) << command;
  }
  EXPECT_EQ(node.run({"JSON.GET", "k"}), bulk("[1,1,1,1,1,1]"));
  EXPECT_EQ(node.run({"JSON.SET", "k", "$", "1e15"}), "+OK\r\n");
  EXPECT_EQ(budget.charged(), 18 - 13);
}

TEST(JsonLimits, ParsingStopsWhenTheTextGrowsTooMuch) {
  std::string scratch;
  EXPECT_TRUE(parse("[1e15,1e15,1e15]", scratch, nullptr, 42).ok());
  EXPECT_EQ(parse("[1e15,1e15,1e15]", scratch, nullptr, 27).error().code, ErrorCode::kNoSpace);
  EXPECT_EQ(scratch.size(), 38u);
}

// A node with maxmemory, whose commands may use 64 MiB of working memory.
class JsonWorkingMemory : public testing::Test {
 protected:
  JsonWorkingMemory() {
    node_.store->set_setting("maxmemory", "1000000");
    budget_.load(*node_.store);
    budget_.grant(1'000'000, {.ceiling = 2'000'000});
    node_.budget = &budget_;
  }

  // Returns an array or a union with `count` copies of `item`.
  static std::string list_of(std::size_t count, std::string_view item) {
    std::string text;
    for (std::size_t i = 0; i < count; ++i) text.append(i == 0 ? "[" : ",").append(item);
    return text.append("]");
  }
  void expect_refusal(const std::string& document, const std::vector<std::string>& command) {
    ASSERT_EQ(node_.run({"JSON.SET", "k", "$", document}), "+OK\r\n");
    EXPECT_EQ(node_.run(command).substr(0, 200), std::string("-").append(commands::kOverTransientMax).append("\r\n"))
        << command[0];
    EXPECT_TRUE(node_.run({"JSON.GET", "k"}) == bulk(document)) << command[0];
  }

  const std::string megabyte_ = std::string("\"").append(1 << 20, 'x').append("\"");
  commands::MemoryBudget budget_;
  TestNode node_;
};

TEST_F(JsonWorkingMemory, BoundsMatchesAndEdits) {
  const auto path = [](std::size_t count) { return std::string("$").append(list_of(count, "0") + list_of(1000, "0")); };
  expect_refusal("[[1]]", {"JSON.GET", "k", path(1100)});
  expect_refusal("[[1]]", {"JSON.DEL", "k", path(550)});
  EXPECT_EQ(node_.run({"JSON.DEL", "k", path(10)}), integer(1));
}

TEST_F(JsonWorkingMemory, BoundsCopiesOfValues) {
  const std::string patch = std::string("{\"a\":").append(megabyte_).append("}");
  expect_refusal(list_of(100, "0"), {"JSON.MERGE", "k", "$[*]", patch});
  expect_refusal(list_of(1, list_of(1, megabyte_)), {"JSON.ARRPOP", "k", std::string("$").append(list_of(100, "0"))});
}

TEST_F(JsonWorkingMemory, BoundsIntermediateDocumentsBeforeTheyAreBuilt) {
  const std::string patch = std::string("{\"a\":").append(megabyte_).append("}");
  const std::string document = list_of(1, list_of(400, R"({"a":0})"));
  expect_refusal(document, {"JSON.MSET", "k", "$..a", megabyte_, "k", "$[0]", "1"});
  EXPECT_LT(node_.yields, 50u);  // building a document yields once for each megabyte
  expect_refusal(document, {"JSON.MERGE", "k", "$..[0:]", patch});
}

TEST(JsonKeys, CommandsWithSeveralKeysNameThemAll) {
  const auto keys = [](const std::vector<std::string_view>& words) {
    std::vector<std::uint32_t> positions;
    commands::find_key_positions(*commands::find_command(words), words, positions);
    return positions;
  };
  EXPECT_EQ(keys({"JSON.MGET", "a", "b", "$"}), (std::vector<std::uint32_t>{1, 2}));
  EXPECT_EQ(keys({"JSON.MSET", "a", "$", "1", "b", "$", "2"}), (std::vector<std::uint32_t>{1, 4}));
  EXPECT_EQ(keys({"JSON.DEBUG", "MEMORY", "a"}), (std::vector<std::uint32_t>{2}));
}

TEST(JsonKeys, OnlyAChangeFailsAWatch) {
  TestNode node;
  node.run({"JSON.SET", "k", "$", R"({"a":1})"});
  const std::uint64_t watched_at = node.store->index();
  node.run({"JSON.SET", "k", "$.a", "2", "NX"});
  node.run({"JSON.DEL", "k", "$.b"});
  EXPECT_FALSE(node.store->changed_since(0, "k", watched_at));
  node.run({"JSON.NUMINCRBY", "k", "$.a", "1"});
  EXPECT_TRUE(node.store->changed_since(0, "k", watched_at));
}

TEST(JsonLimits, CorruptPagesAreRefused) {
  const auto restores = [](const std::vector<std::string>& texts, std::size_t count) {
    store::Shared shared;
    const std::unique_ptr<store::Json> document = std::make_unique<store::Json>(shared);
    bool ok = document->restore_header(std::string(1, static_cast<char>(count))).ok();
    for (std::size_t i = 0; i < texts.size(); ++i)
      ok = ok && document->restore_part(static_cast<char>(i) + texts[i]).ok();
    return ok && document->restore_end().ok();
  };
  EXPECT_TRUE(restores({"[[1,", "2],", "3]"}, 3));
  EXPECT_FALSE(restores({"[[1,", "2],"}, 3));
  EXPECT_FALSE(restores({"[[1,", "2],"}, 2));
  EXPECT_FALSE(restores({"[1", "2]"}, 2));
  EXPECT_FALSE(restores({"[\"a,", "b\"]"}, 2));
  EXPECT_FALSE(restores({"[1,", " 2]"}, 2));
}

}  // namespace
}  // namespace redraft::json
