#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "base/random.h"
#include "server/search/index/number_tree.h"
#include "server/search/index/text_table.h"
#include "tests/search/rig.h"

namespace redraft::search::testing {
namespace {

constexpr std::string_view kThreeFields = "SCHEMA g TAG INDEXMISSING n NUMERIC t TEXT";

std::string numbered(std::string_view start, std::size_t number) {
  return std::string(start).append(std::to_string(number));
}

TEST(Expiry, FollowsTheClockOfTheRead) {
  Rig rig(kThreeFields);
  rig.hset("key", {{"g", "x"}});
  rig.hset("field", {{"g", "x"}, {"n", "1"}});
  rig.expire_at("key", 2000);
  rig.expire_field_at("field", "g", 3000);
  const auto read_at = [&](std::uint64_t time_ms, const std::string& query) {
    rig.read_ms = time_ms;
    const std::string keys = rig.keys(query);
    return rig.needs_entry ? keys + "!" : keys;
  };
  EXPECT_EQ(read_at(1999, "@g:{x}"), "field key");
  EXPECT_EQ(read_at(2000, "@g:{x}"), "field!");
  EXPECT_EQ(read_at(3000, "ismissing(@g)"), "field!");
  EXPECT_EQ(read_at(3000, "@g:{x}"), "!");
  // Neither expiry was committed, so a new leader with a slower clock still finds both keys.
  EXPECT_EQ(read_at(1500, "@g:{x}"), "field key");
  rig.apply_clock(3000);
  EXPECT_EQ(read_at(3000, "*"), "field");
  EXPECT_FALSE(rig.index().contains("key"));
}

TEST(Slices, EndUnderAWriteLoadThatOutrunsThem) {
  for (const std::string query : {"*", "@n:[0 inf]", "@g:{t*}", "word"}) {
    Rig rig(kThreeFields);
    std::size_t writes = 0;
    const auto write = [&](std::size_t count) {
      for (; count > 0; --count, ++writes) {
        const std::string number = std::to_string(1'000'000 + writes);
        rig.hset(numbered("k", writes % 100), {{"g", "t" + number}, {"n", number}, {"t", "word"}});
      }
    };
    write(100);
    for (std::size_t i = 0; i < 300; ++i) rig.hset(numbered("other", i), {{"x", "y"}});
    rig.steps = 10;
    rig.between_slices = [&] { write(20); };
    const resp::Reply reply =
        rig.run({"FT.SEARCH", "idx", query, "SORTBY", "n", "LIMIT", "0", "40", "RETURN", "1", "n"});
    EXPECT_EQ(reply.elements.at(0).integer, query == "*" ? 400 : 100);
    EXPECT_EQ(flat(reply.elements.at(2)), numbered("[n ", 1'000'000 + writes - 100) + "]");
    EXPECT_LT(rig.slices, 1000u) << query;
    EXPECT_EQ(rig.run({"FT.TAGVALS", "idx", "g"}).elements.size(), 100u);
  }
}

TEST(Slices, ScanAgainWhenTheBestHitsAreDeleted) {
  for (const std::string query : {"*", "*=>[KNN 2 @v $q]"}) {
    Rig rig("SCHEMA n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");
    for (std::size_t i = 0; i < 1000; ++i) {
      rig.hset(numbered("k", i), {{"n", std::to_string(i)}, {"v", blob_of({static_cast<float>(i)})}});
    }
    rig.steps = 600;
    rig.between_slices = [&] {
      for (std::size_t i = 0; i < 990 && rig.slices == 2; ++i) rig.remove(numbered("k", i));
    };
    EXPECT_THAT(rig.search(query, "NOCONTENT SORTBY n LIMIT 0 2", {"PARAMS", "2", "q", blob_of({0})}),
                ::testing::EndsWith(" k990 k991]"));
  }
}

TEST(Slices, EncodeALargePageWhileItsKeysAreDeleted) {
  Rig rig(kThreeFields);
  for (std::size_t i = 0; i < 1000; ++i) rig.hset(numbered("k", i), {{"n", std::to_string(i)}});
  const std::string whole = rig.search("*", "SORTBY n DESC LIMIT 5 990");
  std::size_t deleted = 0;
  rig.steps = 100;
  rig.while_encoding = [&] { rig.remove(numbered("k", deleted++)); };
  EXPECT_EQ(rig.search("*", "SORTBY n DESC LIMIT 5 990"), whole);
  EXPECT_GT(deleted, 50u);
}

TEST(Slices, DependOnTheHitsAndNotOnTheIndex) {
  const auto slices_for = [](std::size_t documents) {
    Rig rig(kThreeFields);
    for (std::size_t i = 0; i < documents; ++i) {
      rig.hset(numbered("k", i), {{"g", i % (documents / 20) == 0 ? "rare" : "common"}, {"n", std::to_string(i)}});
    }
    rig.steps = 20;
    EXPECT_EQ(rig.search("@n:[0 inf] @g:{rare}", "LIMIT 0 0"), "[20]");
    return rig.slices;
  };
  EXPECT_EQ(slices_for(4000), slices_for(400));
}

TEST(Memory, StaysProportionalUnderUpdatesAndIsFreedInSlices) {
  Rig rig(kThreeFields);
  Random random(1);
  const std::size_t empty = rig.index().memory();
  const auto write = [&](std::size_t key) {
    const std::string number = std::to_string(random.below(1'000'000));
    rig.hset(numbered("k", key), {{"g", "all," + number}, {"n", number}, {"t", "always running w" + number + "ing"}});
  };
  for (std::size_t i = 0; i < 1000; ++i) write(i);
  const std::size_t fresh = rig.index().memory();
  for (std::size_t i = 0; i < 20'000; ++i) write(random.below(std::size_t{700}));
  EXPECT_LT(rig.index().memory(), fresh * 3 / 2);
  EXPECT_EQ(rig.search("@g:{all} run", "LIMIT 0 0"), "[1000]");
  for (std::size_t i = 0; i < 1000; ++i) rig.remove(numbered("k", i));
  EXPECT_EQ(rig.index().memory(), empty);

  for (std::size_t i = 0; i < 1000; ++i) write(i);
  std::size_t calls = 1;
  while (!rig.index().free_some(100)) ++calls;
  EXPECT_GT(calls, 20u);
  EXPECT_LE(rig.index().memory(), empty);
}

TEST(HugeValues, YieldWhileTheyAreIndexed) {
  Rig rig(kThreeFields);
  std::string text;
  for (int i = 0; i < 30'000; ++i) text += "ab ";
  rig.hset("k", {{"t", text}, {"g", std::string(1'000'000, 'a')}});
  EXPECT_GT(rig.breaths, 100u);
  EXPECT_EQ(rig.keys("\"ab ab ab\" @g:{*aa}"), "k");
}

TEST(HugeValues, LimitTheWorkOfAQueryOnOneDocument) {
  Rig rig(kThreeFields);
  std::string text;
  for (int i = 0; i < 60'000; ++i) text += "ab ";
  rig.hset("k", {{"t", text}});
  EXPECT_EQ(rig.search(text.substr(0, 12'000), "LIMIT 0 0"), "[1]");  // the posting lists suffice
  EXPECT_EQ(rig.search(text.substr(0, 300), "NOCONTENT"), "[1 k]");
  EXPECT_THAT(rig.search(text.substr(0, 12'000), "NOCONTENT"), ::testing::HasSubstr("comparisons for one document"));
}

TEST(Amplification, ASchemaCannotRepeatAValueWithoutLimit) {
  Words command = split("FT.CREATE i SCHEMA");
  for (std::size_t i = 0; i < kUsesOfValueMax; ++i) command = joined(command, {"t", "AS", numbered("f", i), "TAG"});
  const Result<Definition> full = parse_create(views_of(command));
  ASSERT_TRUE(full.ok());
  EXPECT_FALSE(parse_create(views_of(joined(command, {"t", "TAG"}))).ok());
  EXPECT_FALSE(apply_alter(*full, views_of(split("FT.ALTER i SCHEMA ADD t TAG"))).ok());
}

TEST(Amplification, PathsThatRepeatTheValuesOfAKeyFailToIndexIt) {
  const auto documents = [](std::size_t levels, const std::string& field, const std::string& value) {
    std::string schema = "ON JSON SCHEMA $";
    for (std::size_t i = 0; i < levels; ++i) schema += "[0,0]";
    Rig rig(schema.append(" AS f ").append(field));
    rig.set_json("k", std::string(levels, '[').append(value).append(levels, ']'));
    return rig.index().document_count();
  };
  const std::string text = std::string("\"").append(10'000, 'a').append("\"");
  std::string numbers = "[0";
  for (int i = 1; i < 1000; ++i) numbers += ",0";
  numbers += "]";
  const Fields cases = {{"TAG", text},
                        {"TEXT", text},
                        {"NUMERIC", numbers},
                        {"VECTOR FLAT 6 TYPE FLOAT32 DIM 1000 DISTANCE_METRIC L2", numbers}};
  for (const auto& [field, value] : cases) {
    EXPECT_EQ(documents(3, field, value), 1u) << field;
    EXPECT_EQ(documents(4, field, value), 0u) << field;
  }
  // These matches add nothing to the index, but take time.
  EXPECT_EQ(documents(3, "TAG", "null"), 1u);
  EXPECT_EQ(documents(16, "TAG", "null"), 0u);
}

TEST(Amplification, PathsCannotHaveLargeRegularExpressions) {
  const std::string large = "$[?(@=~'a{999}')]";
  EXPECT_TRUE(parse_create(views_of(split("FT.CREATE i ON JSON SCHEMA $[?(@=~'^[a-z]{1,20}$')] AS f TAG"))).ok());
  EXPECT_FALSE(parse_create(views_of(joined(split("FT.CREATE i ON JSON SCHEMA"), {large, "TAG"}))).ok());
  EXPECT_THAT(Rig("ON JSON SCHEMA $.a TAG").search("*", "RETURN 1", {large}), ::testing::HasSubstr("too large"));
}

TEST(Amplification, TheColumnsOfARowShareOneLimitForWork) {
  Rig rig("ON JSON SCHEMA $.a TAG");
  // Irregular text keeps the matcher from reusing its states.
  Random random(1);
  std::string text(135'000, 'a');
  for (char& c : text) c = random.below(8) == 0 ? 'b' : 'a';
  rig.set_json("k", std::string("[\"").append(text).append("\"]"));
  Words columns;
  for (std::size_t i = 0; i < 6; ++i) columns = joined(columns, {"$[?(@=~'a.{170}c')]", "AS", numbered("c", i)});
  EXPECT_EQ(rig.search("*", "RETURN 3", {columns[0], columns[1], columns[2]}), "[1 k []]");
  EXPECT_THAT(rig.search("*", "RETURN 18", columns), ::testing::HasSubstr("too many steps for a single row"));
}

TEST(TextTable, FindsItemsWhileItGrowsAndShrinks) {
  struct Item {
    std::string name;
    Item* next_in_table = nullptr;
    std::uint32_t hash = 0;
    [[nodiscard]] std::string_view text() const { return name; }
  };
  std::vector<Item> items(10'000);
  TextTable<Item, &Item::text> table;
  for (std::size_t i = 0; i < items.size(); ++i) {
    items[i].name = std::to_string(i);
    items[i].hash = hash_text(1, items[i].name);
    table.insert(items[i]);
  }
  for (Item& item : items) {
    ASSERT_EQ(table.find(item.hash, item.name), &item);
    table.erase(item);
    ASSERT_EQ(table.find(item.hash, item.name), nullptr);
  }
  EXPECT_TRUE(table.empty());
}

TEST(NumberTree, AgreesWithASet) {
  NumberTree tree;
  std::set<NumberTree::Entry> model;
  Random random(2);
  for (int round = 0; round < 40; ++round) {
    for (int i = 0; i < 500; ++i) {
      const NumberTree::Entry entry{random.below(std::uint64_t{200}), random.below(DocumentId{50})};
      if (round % 10 < 4) {
        tree.insert(entry);
        model.insert(entry);
      } else if (const auto found = model.lower_bound(entry); found != model.end()) {
        tree.erase(*found);
        model.erase(found);
      }
    }
    const std::uint64_t first = random.below(std::uint64_t{100});
    const KeyRange range{first, first + random.below(std::uint64_t{100})};
    std::vector<DocumentId> expected;
    for (const NumberTree::Entry& entry : model) {
      if (entry.key >= range.first && entry.key <= range.last) expected.push_back(entry.id);
    }
    std::vector<DocumentId> ids;
    for (std::optional from = NumberTree::Entry{first, 0}; from;) from = tree.read(*from, range.last, ids);
    ASSERT_EQ(ids, expected);
    ASSERT_EQ(tree.count(range, 100'000), expected.size());
  }
}

}  // namespace
}  // namespace redraft::search::testing
