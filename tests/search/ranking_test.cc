// Scores and the page of best hits. The recordings of the generator compare scores with those of Redis.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <set>

#include "base/random.h"
#include "server/search/index/postings.h"
#include "server/search/phonetic.h"
#include "server/search/scan/term_walk.h"
#include "tests/search/model.h"

namespace redraft::search::testing {
namespace {

std::string key_number(std::size_t number) {
  return std::string("k").append(std::to_string(number));
}

// Returns the total, and then each key with its score.
Words ranked(Rig& rig, const std::string& query, const std::string& scorer, std::size_t limit) {
  const Words command = {"FT.SEARCH", "idx",  query,   "NOCONTENT", "WITHSCORES",
                         "SCORER",    scorer, "LIMIT", "0",         std::to_string(limit)};
  const resp::Reply reply = rig.run(joined(command, Model::query_options()));
  EXPECT_EQ(reply.text, "") << query;
  Words words;
  for (const resp::Reply& element : reply.elements) words.push_back(flat(element));
  return words;
}

// A short page skips the documents that cannot reach it, and a page for all documents cannot skip any.
TEST(Ranking, DependsOnNeitherThePageNorTheShards) {
  const char* const seeds = std::getenv("REDRAFT_SEEDS");
  const Words scorers = split("BM25STD BM25STD.TANH BM25 TFIDF TFIDF.DOCNORM DISMAX DOCSCORE");
  for (std::uint64_t seed = 1; seed <= (seeds == nullptr ? 4 : std::stoull(seeds)); ++seed) {
    Random random(seed);
    Model model(random);
    Rig one(model.create_text());
    Rig three(model.create_text(), 3);
    constexpr std::size_t kKeys = 200;
    for (std::size_t i = 0; i < 2 * kKeys; ++i) {
      const std::string key = key_number(random.below(kKeys));
      ModelValues values;
      Fields fields;
      for (const std::string& field : split("t u g n p v")) {
        if (random.below(8) == 0) continue;
        fields.emplace_back(field, Model::hash_value(field, values[field] = model.random_values(field)));
      }
      for (Rig* rig : {&one, &three})
        model.is_json() ? rig->set_json(key, Model::json_text(values)) : rig->hset(key, fields);
      // Ids without documents spread the others over several windows.
      for (std::size_t count = random.below(std::size_t{40}); count > 0; --count) {
        model.is_json() ? one.set_json("k", "{}") : one.hset("k", {{"x", ""}});
      }
      one.remove("k");
    }
    for (int i = 0; i < 50; ++i) {
      std::string query = model.random_query(random.below(4)).text;
      if (random.below(2) == 0) {
        query = "((" + query + ")=>{$weight: 2.5} ~(" + model.random_query(1).text + ")=>{$weight: 0.5})";
      }
      const std::string& scorer = scorers[random.below(scorers.size())];
      SCOPED_TRACE(::testing::Message() << "seed " << seed << ", " << scorer << ": " << query);
      one.steps = std::size_t{1} << random.below(14);
      Words all = ranked(one, query, scorer, kKeys);
      all.resize(std::min<std::size_t>(all.size(), 7));
      ASSERT_EQ(ranked(one, query, scorer, 3), all);
      ASSERT_EQ(ranked(three, query, scorer, 3), all);
    }
  }
}

TEST(Ranking, PrefersTheWordToItsOtherForms) {
  Rig rig("SCHEMA t TEXT g TAG");
  rig.hset("a", {{"t", "runs"}, {"g", "LA"}});
  rig.hset("b", {{"t", "running"}, {"g", "NYC"}});
  rig.hset("c", {{"t", "walking"}, {"g", "Rome"}});
  for (const std::string& scorer : split("BM25STD BM25STD.TANH BM25 TFIDF TFIDF.DOCNORM")) {
    EXPECT_EQ(ranked(rig, "running", scorer, 1).at(1), "b") << scorer;
  }
  EXPECT_EQ(rig.search("@g:{LA|NYC} ~@g:{NYC}", "NOCONTENT DIALECT 2"), "[2 b a]");
}

TEST(Ranking, ReadsOnlyTheDocumentsThatCanReachThePage) {
  Rig rig("SCHEMA t TEXT");
  Random random(1);
  std::string text = "common";
  for (std::size_t i = 0; i < 300; ++i) text += " padding";
  for (std::size_t i = 0; i < 1000; ++i) rig.hset(key_number(i), {{"t", text.substr(0, 1000 + random.below(1400))}});
  rig.steps = 100;
  EXPECT_THAT(rig.search("common", "NOCONTENT LIMIT 0 1000"), ::testing::StartsWith("[1000 "));
  const std::size_t slices_for_all = rig.slices;
  EXPECT_THAT(rig.search("common", "NOCONTENT LIMIT 0 1"), ::testing::StartsWith("[1000 "));
  EXPECT_LT(rig.slices * 4, slices_for_all);
}

TEST(Ranking, ReadsFewOfTheDocumentsWithEqualScores) {
  Rig rig("SCHEMA t TEXT");
  std::string text = "walking one two three two";
  for (std::size_t i = 0; i < 300; ++i) text += " padding";
  for (std::size_t i = 0; i < 1000; ++i) rig.hset(key_number(i), {{"t", text}});
  rig.hset("other", {{"t", "one three"}});
  rig.steps = 100;
  for (const char* query : {"walking", "one two three walking", "one|two|three", "(one two)=>{$weight:0.3} walk*"}) {
    const std::string all = rig.search(query, "NOCONTENT LIMIT 0 1001 DIALECT 2");
    const std::size_t slices_for_all = std::exchange(rig.slices, 0);
    const std::string first = rig.search(query, "NOCONTENT LIMIT 0 3 DIALECT 2");
    EXPECT_THAT(all, ::testing::StartsWith(first.substr(0, first.size() - 1)));
    EXPECT_LT(rig.slices * 4, slices_for_all) << query;
  }
}

TEST(Postings, AgreeWithAMap) {
  Random random(3);
  DocumentTable documents;
  Postings postings;
  std::size_t memory = 0;
  std::map<DocumentId, std::pair<Document, Posting>> model;
  const auto remove = [&](auto entry) {
    documents.erase(entry->first);
    model.erase(entry);
    postings.count_removal(documents, memory);
  };
  const auto any_size = [&] { return static_cast<std::uint32_t>(1 + (random.next() >> (33 + random.below(31)))); };
  DocumentId id = 0;
  for (int round = 0; round < 30; ++round) {
    for (int i = 0; i < 300; ++i) {
      if (round % 10 < 4) {
        id += any_size();
        auto& [document, posting] = model[id] = {{.id = id}, {id, any_size(), random.below(4) == 0 ? any_size() : 1}};
        documents.insert(&document);
        postings.add(posting, memory);
      } else if (const auto found = model.lower_bound(random.below(id)); found != model.end()) {
        remove(found);
      }
    }
    const DocumentId from = random.below(id);
    auto expected = model.lower_bound(from);
    postings.read(from, [&](const Posting& posting) {
      if (!model.contains(posting.id)) return true;
      const Posting& added = expected++->second.second;
      EXPECT_EQ(std::tie(posting.id, posting.frequency, posting.fields),
                std::tie(added.id, added.frequency, added.fields));
      return true;
    });
    EXPECT_TRUE(expected == model.end());
    EXPECT_EQ(postings.size(), model.size());
  }
  while (!model.empty()) remove(model.begin());
  while (!postings.free_some(memory)) {
  }
  EXPECT_EQ(memory, 0u);
}

TEST(Patterns, SkipOnlyTermsThatCannotMatch) {
  Random random(4);
  const Words letters = {"a", "b", "c", "z", "é", "ü", "中", "\xc3", "\xa9", "\xff"};
  const auto word = [&] {
    std::string text;
    for (int size = 1 + random.below(6); size > 0; --size) text += letters[random.below(letters.size())];
    return text;
  };
  Rig rig("STOPWORDS 0 SCHEMA t TEXT NOSTEM");
  for (std::size_t i = 0; i < 1500; ++i) rig.hset(key_number(i % 1200), {{"t", word()}});
  const SortedTerms& terms = rig.index().data().fields().words().dictionary().sorted();
  for (std::size_t i = 0; i < 60; ++i) {
    Clause clause(Clause::Kind::kText);
    const Pattern& pattern = clause.patterns.emplace_back(Pattern{Pattern::Kind::kFuzzy, word(), 1 + i % 3});
    Words expected;
    for (const Term* term : terms) {
      std::size_t work = 0;
      if (pattern.matches(term->text(), work, SIZE_MAX)) expected.emplace_back(term->text());
    }
    ASSERT_TRUE(std::ranges::is_sorted(expected));
    std::vector<TermWalk::Found> found;
    std::size_t steps = 0;
    for (TermWalk walk(clause, rig.index().data()); walk.read(found, steps);) {
    }
    Words texts;
    for (const TermWalk::Found& each : found) texts.emplace_back(each.term->text());
    ASSERT_EQ(texts, expected) << pattern.text;
  }
}

TEST(Patterns, MatchAnyNumberOfTerms) {
  Rig rig("SCHEMA t TEXT g TAG");
  for (std::size_t i = 0; i < 170; ++i) {
    std::string words;
    for (std::size_t word = 0; word < 100; ++word)
      words.append("ww").append(std::to_string(i * 100 + word)).append(",");
    rig.hset(key_number(i), {{"t", words}, {"g", words}});
  }
  for (std::size_t i = 0; i < 400; ++i) rig.hset(key_number(1000 + i), {{"t", "other"}});
  for (const std::string& query : split("ww* @g:{ww*}")) {
    EXPECT_EQ(rig.search(query, "NOCONTENT LIMIT 0 1"), "[170 k0]");
    EXPECT_EQ(rig.search("-" + query, "LIMIT 0 0"), "[400]");
  }
}

TEST(TextFields, StayApartBeyondTheBitsOfAPosting) {
  std::string schema = "SCHEMA";
  for (std::size_t i = 0; i < 40; ++i) schema.append(" ").append(key_number(i)).append(" TEXT");
  Rig rig(schema);
  for (const std::string& field : split("k30 k31 k32 k39")) rig.hset(field, {{field, "word"}});
  EXPECT_EQ(rig.keys("@k31:word"), "k31");
  EXPECT_EQ(rig.keys("@k30|k39:wo*"), "k30 k39");
  EXPECT_EQ(rig.keys("-@k32:word"), "k30 k31 k39");
}

TEST(Phonetic, CodesFollowDoubleMetaphone) {
  for (const std::string& pair : split("smith:SM0 schmidt:XMT knight:NT laugh:LF caesar:SSR michael:MKL accident:AKST "
                                       "thomas:TMS xavier:SF jose:HS edge:AJ island:ALNT nation:NXN 42: 中:")) {
    EXPECT_EQ(double_metaphone(pair.substr(0, pair.find(':'))), pair.substr(pair.find(':') + 1)) << pair;
  }
}

TEST(Phonetic, MatchesWordsThatSoundAlike) {
  Rig rig("SCHEMA name TEXT PHONETIC dm:en note TEXT");
  rig.hset("a", {{"name", "John Smith"}});
  rig.hset("b", {{"name", "Jon Smyth"}});
  rig.hset("c", {{"note", "Jon"}});
  EXPECT_EQ(rig.search("@name:jon", "NOCONTENT"), "[2 b a]");
  EXPECT_EQ(rig.keys("john"), "a b");
  EXPECT_EQ(rig.keys("jon=>{$phonetic: false}"), "b c");
  EXPECT_EQ(rig.keys("john", "VERBATIM"), "a");
  EXPECT_EQ(rig.keys("@note:(jon=>{$phonetic: true})"), "field does not support phonetics");
}

TEST(LanguageField, ChoosesTheStemsOfEachDocument) {
  Rig rig("LANGUAGE_FIELD language SCHEMA t TEXT");
  const std::size_t empty = rig.index().memory();
  rig.hset("a", {{"t", "Häuser houses"}, {"language", "German"}});
  rig.hset("b", {{"t", "Häuser houses"}});
  rig.hset("c", {{"t", "Häuser houses"}, {"language", "klingon"}});
  EXPECT_EQ(rig.keys("haus", "LANGUAGE german"), "a");
  rig.hset("a", {{"language", "english"}});
  EXPECT_EQ(rig.keys("haus", "LANGUAGE german"), "");
  EXPECT_EQ(rig.keys("house"), "a b c");
  for (const std::string& key : split("a b c")) rig.remove(key);
  EXPECT_EQ(rig.index().memory(), empty);
}

}  // namespace
}  // namespace redraft::search::testing
