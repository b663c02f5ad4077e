// Regular expressions in JSONPath and ARGREP, and the limits on their work.
#include <gtest/gtest.h>

#include <array>
#include <bitset>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "server/json/path.h"
#include "server/json/pattern.h"
#include "server/regex/legacy.h"
#include "server/regex/matcher.h"
#include "tests/json/test_node.h"

namespace redraft::json {
namespace {

using regex::Dialect;
using regex::Program;

template <class Choices>
const auto& any_choice(Random& random, const Choices& choices) {
  return choices[random.below(choices.size())];
}

regex::Matcher unlimited_matcher(const Program& program, std::size_t cache_bytes = 1 << 20) {
  return {program, cache_bytes, [](std::uint64_t /*steps*/) { return true; }};
}

std::string utf8_of(std::uint32_t code) {
  const auto byte = [](std::uint32_t bits) { return static_cast<char>(bits); };
  if (code < 0x80) return {byte(code)};
  if (code < 0x800) return {byte(0xc0 | code >> 6), byte(0x80 | (code & 63))};
  return {byte(0xe0 | code >> 12), byte(0x80 | (code >> 6 & 63)), byte(0x80 | (code & 63))};
}

// ---- The model: an expression maps the positions at which it may start to those at which it can end.

using ModelText = std::vector<std::string>;  // one string for each character
using Positions = std::bitset<16>;

struct ModelExpression {
  std::string pattern;
  std::function<Positions(const ModelText&, Positions)> ends;
};

// The generated syntax is common to ARGREP and JSONPath. Texts have no newline, on which their dots differ.
ModelExpression generate_atom(Random& random) {
  const std::vector<std::pair<std::string, std::string>> sets{
      {"y", "y"},      {"Y", "Y"},       {"[yY]", "yY"}, {"t", "t"},      {"(é)", "é"},
      {"(è)", "è"},    {"-", "-"},       {"\\d", "7"},   {"\\w", "yYt7"}, {"[[:lower:]]", "yt"},
      {"[t-y]", "yt"}, {"[-7Y]", "-7Y"}, {"\\x79", "y"}};
  const std::size_t choice = random.below(sets.size() + 2);
  if (choice == sets.size()) return {"(^)", [](const ModelText&, Positions from) { return from & Positions(1); }};
  if (choice > sets.size()) {
    return {"($)", [](const ModelText& text, Positions from) { return from & Positions().set(text.size()); }};
  }
  return {sets[choice].first, [members = sets[choice].second](const ModelText& text, Positions from) {
            Positions to;
            for (std::size_t i = 0; i < text.size(); ++i) to[i + 1] = from[i] && members.find(text[i]) != members.npos;
            return to;
          }};
}

ModelExpression generate_expression(Random& random, int depth) {
  const int kind = depth == 0 ? 0 : random.below(6);
  if (kind == 0) return generate_atom(random);
  const ModelExpression a = generate_expression(random, depth - 1);
  if (kind == 1) {
    struct Counts {
      std::string text;
      int low;
      int high;
    };
    const std::vector<Counts> all{{"*", 0, 9},   {"+", 1, 9},    {"?", 0, 1},     {"*?", 0, 9},   {"{0}", 0, 0},
                                  {"{2}", 2, 2}, {"{2,}", 2, 9}, {"{0,2}", 0, 2}, {"{1,3}", 1, 3}};
    const Counts counts = any_choice(random, all);
    return {"(" + a.pattern + ")" + counts.text, [a, counts](const ModelText& text, Positions from) {
              Positions to;
              for (int count = 0; count <= counts.high && from.any(); ++count, from = a.ends(text, from)) {
                if (count >= counts.low) to |= from;
              }
              return to;
            }};
  }
  const ModelExpression b = generate_expression(random, depth - 1);
  if (kind == 2) {
    return {"(" + a.pattern + "|" + b.pattern + ")",
            [a, b](const ModelText& text, Positions from) { return a.ends(text, from) | b.ends(text, from); }};
  }
  return {a.pattern + b.pattern,
          [a, b](const ModelText& text, Positions from) { return b.ends(text, a.ends(text, from)); }};
}

std::string json_filter(std::string_view pattern) {
  std::string path = "$[?(@ =~ \"";
  for (const char c : pattern) path.append(c == '\\' ? 2 : 1, c);
  return path + "\")]";
}

TEST(Regex, BothCommandsAgreeWithAModel) {
  const ModelText alphabet{"y", "Y", "t", "é", "è", "-", "7"};
  Random random(1);
  for (int round = 0; round < 600; ++round) {
    const ModelExpression expression = generate_expression(random, 1 + round % 4);
    std::vector<std::string> set{"ARSET", "a", "0"};
    std::string document;
    std::string indexes;
    std::size_t count = 0;
    for (std::size_t i = 0; i < 16; ++i) {
      ModelText text(random.below(std::size_t{8}));
      set.emplace_back();
      for (std::string& character : text) set.back() += character = any_choice(random, alphabet);
      document.append(i == 0 ? "[\"" : ",\"").append(set.back()).append("\"");
      if (expression.ends(text, Positions((2u << text.size()) - 1)).none()) continue;
      indexes += integer(i);
      ++count;
    }
    TestNode node;
    node.run(set);
    node.run({"JSON.SET", "j", "$", document + "]"});
    ASSERT_EQ(node.run({"ARGREP", "a", "-", "+", "RE", expression.pattern}),
              std::string("*").append(std::to_string(count)).append("\r\n").append(indexes))
        << expression.pattern << " in " << document;
    ASSERT_EQ(node.run({"JSON.DEL", "j", json_filter(expression.pattern)}), integer(count))
        << expression.pattern << " in " << document;
  }
}

// Search indexes keep patterns that release 0.3.0 accepted, so the syntax must be exactly RE2's. RE2's results count
// only without alternatives, which some versions merge wrongly, and its \B can match inside a character.
TEST(Regex, AcceptsAndMatchesWhatRe2Does) {
  const std::vector<std::string> tokens{"a",
                                        "b",
                                        "K",
                                        "é",
                                        "я",
                                        "1",
                                        "0",
                                        "_",
                                        " ",
                                        "-",
                                        ",",
                                        ":",
                                        ".",
                                        "^",
                                        "$",
                                        "*",
                                        "+",
                                        "?",
                                        "|",
                                        "(",
                                        ")",
                                        "(?:",
                                        "(?",
                                        "(?i)",
                                        "(?m)",
                                        "(?s)",
                                        "(?-i:",
                                        "i",
                                        "U",
                                        "[",
                                        "[^",
                                        "]",
                                        "{",
                                        "}",
                                        "{2}",
                                        "{0,1}",
                                        "{2,}",
                                        "{40}",
                                        "{01}",
                                        "[:word:]",
                                        "[[:^upper:]]",
                                        "[a-k]",
                                        "\\",
                                        "\\b",
                                        "\\B",
                                        "\\A",
                                        "\\z",
                                        "\\d",
                                        "\\W",
                                        "\\s",
                                        "\\n",
                                        "\\x",
                                        "\\x4b",
                                        "\\141",
                                        "\\x{e9}"};
  const std::vector<std::string> characters{"a", "b", "k", "K", "\u212a", "é", "É", "Я", "1", " ", "\n", "-", "{"};
  Random random(2);
  int accepted = 0;
  for (int round = 0; round < 12'000; ++round) {
    std::string text;
    for (int i = random.below(7); i >= 0; --i) text += any_choice(random, tokens);
    Budget our_budget;
    Budget their_budget;
    const Result<Pattern> ours = Pattern::compile(text, our_budget);
    const Result<Pattern> theirs = Pattern::compile(text, their_budget, regex::Engine::kLegacy);
    ASSERT_EQ(ours.ok(), theirs.ok()) << text;
    ASSERT_EQ(our_budget.spent(), their_budget.spent()) << text;
    if (!ours || text.find('|') != std::string::npos) continue;
    ++accepted;
    PatternSearch our_search(*ours, our_budget);
    PatternSearch their_search(*theirs, their_budget);
    for (int i = 0; i < 10; ++i) {
      std::string subject;
      for (int length = random.below(5); length > 0; --length) {
        const std::string& character = any_choice(random, characters);
        if (character.size() == 1 || text.find("\\B") == std::string::npos) subject += character;
      }
      ASSERT_EQ(our_search.occurs_in(subject), their_search.occurs_in(subject)) << text << " in " << subject;
    }
  }
  EXPECT_GT(accepted, 3000);
}

TEST(Regex, IgnoresCaseAsUnicodeDoes) {
  std::vector<std::uint32_t> codes{0x345, 0x1e9e, 0x1fbe, 0x2126, 0x212a, 0x212b};
  for (const auto& [first, last] : {std::pair(0x41u, 0x2afu), {0x391u, 0x45fu}, {0x1c80u, 0x1c88u}}) {
    for (std::uint32_t code = first; code <= last; ++code) codes.push_back(code);
  }
  for (const auto& [first, last] : {std::pair(0x41u, 0x1ffu), {0x391u, 0x3a9u}, {0x3b1u, 0x3c9u}, {0x400u, 0x45fu}}) {
    for (std::uint32_t code = first; code <= last; ++code) {
      if (code == 0x19b || code == '\\' || code == '^') continue;  // U+019B got a capital in Unicode 16
      const regex::CodeSet cases = regex::CodeSet({{code, code}}).with_other_cases();
      std::array<std::string, 2> texts;  // the characters outside the set and in it
      for (const std::uint32_t other : codes) texts[cases.contains(other) ? 1 : 0] += utf8_of(other);
      const std::string letter = "(?i)[" + utf8_of(code) + "]";
      EXPECT_FALSE(regex::LegacyRegex::compile(letter, Dialect::kUtf8, 1 << 20)->occurs_in(texts[0])) << code;
      EXPECT_TRUE(regex::LegacyRegex::compile("^" + letter + "+$", Dialect::kUtf8, 1 << 20)->occurs_in(texts[1]))
          << code;
    }
  }
}

TEST(Regex, TheSizeOfTheCacheChangesNoResult) {
  const Program program = *Program::compile("a[ab]{6}c\\b", Dialect::kBytes);
  regex::Matcher large = unlimited_matcher(program);
  regex::Matcher small = unlimited_matcher(program, 500);
  Random random(3);
  for (int round = 0; round < 500; ++round) {
    std::string text(round == 0 ? 40'000 : 30, 'a');
    for (char& c : text) c = "ab"[random.below(2)];
    text += "c";
    EXPECT_EQ(large.occurs_in(text), text[text.size() - 8] == 'a') << text;
    EXPECT_EQ(small.occurs_in(text), text[text.size() - 8] == 'a') << text;
  }
}

// These figures decide whether entries of feature level 4 fail.
TEST(Regex, StepsAreTheSameOnEverySystem) {
  const Program program = *Program::compile("(a|b)*a[ab]{8}é$", Dialect::kUtf8);
  std::uint64_t spent = 0;
  regex::Matcher matcher(program, 20'000, [&](std::uint64_t steps) { return spent += steps, true; });
  Random random(4);
  std::string text(3000, 'a');
  for (char& c : text) c = "ab"[random.below(2)];
  EXPECT_FALSE(matcher.occurs_in(text + "é."));
  EXPECT_EQ(spent, 94'798u);
}

TEST(Regex, DeepAndLargePatternsAreBounded) {
  const Program deep = *Program::compile(std::string(100'000, '(').append("a").append(100'000, ')'), Dialect::kUtf8);
  EXPECT_TRUE(unlimited_matcher(deep).occurs_in("a"));
  EXPECT_FALSE(Program::compile(std::string("(").append(500, 'a').append("){1000}"), Dialect::kUtf8));
}

TEST(Regex, AlternativesWithACommonStartAreFound) {
  TestNode node;
  node.run({"ARSET", "a", "0", "été", "étage", "Y", "y"});
  EXPECT_EQ(node.run({"ARGREP", "a", "-", "+", "RE", "été|étage"}), "*2\r\n:0\r\n:1\r\n");
  EXPECT_EQ(node.run({"ARGREP", "a", "-", "+", "RE", "y|[yY]"}), "*2\r\n:2\r\n:3\r\n");
  node.run({"JSON.SET", "j", "$", R"(["y","Y","n"])"});
  EXPECT_EQ(node.run({"JSON.DEL", "j", json_filter("^(y|[yY])$")}), integer(2));
}

TEST(Regex, OnlyOldEntriesUseRe2) {
  TestNode node;
  node.run({"ARSET", "a", "0", "ab cd"});
  node.run({"JSON.SET", "j", "$", R"(["aéb"])"});
  const auto replies = [&] {
    return node.run({"ARGREP", "a", "-", "+", "RE", "b\\<"}) + node.run({"JSON.GET", "j", json_filter("\\B")});
  };
  const std::string right = "*0\r\n" + bulk("[]");
  EXPECT_EQ(replies(), right);
  node.level = commands::kThirdLevel;
  EXPECT_EQ(replies(), "*1\r\n:0\r\n" + bulk(R"(["aéb"])"));
  node.applying = false;
  EXPECT_EQ(replies(), right);
}

TEST(Regex, AnOldDropOfAnIndexUsesRe2) {
  for (const std::uint8_t level : {commands::kThirdLevel, commands::kFourthLevel}) {
    TestNode node;
    node.level = level;
    node.run({"JSON.SET", "j", "$", R"(["aéb"])"});
    ASSERT_EQ(node.run({"FT.CREATE", "i", "ON", "JSON", "FILTER", "exists(@f)", "SCHEMA", json_filter("\\B"), "AS", "f",
                        "TAG"}),
              "+OK\r\n");
    ASSERT_EQ(node.run({"FT.DROPINDEX", "i", "DD"}), "+OK\r\n");
    EXPECT_EQ(node.run({"EXISTS", "j"}), integer(level == commands::kThirdLevel ? 0 : 1));
  }
}

TEST(Regex, AnUnsupportedPatternInTheDocumentFailsTheCommand) {
  TestNode node;
  const std::string document = R"([{"s":"a","p":"("},{"s":"a","p":"\\pL"}])";
  node.run({"JSON.SET", "j", "$", document});
  EXPECT_EQ(node.run({"JSON.DEL", "j", "$[?(!(@.s =~ @.p))]"}),
            "-ERR invalid regular expression: \\p is not supported\r\n");
  EXPECT_EQ(node.run({"JSON.GET", "j"}), bulk(document));
  node.level = commands::kThirdLevel;
  EXPECT_EQ(node.run({"JSON.DEL", "j", "$[?(!(@.s =~ @.p))]"}), integer(2));
}

TEST(Regex, APathStopsAndYieldsInsideOneString) {
  const std::string document = std::string("[\"").append(50'000, 'a').append("\"]");
  std::uint64_t yields = 0;
  Budget budget(1'000'000, [&] { ++yields; });
  std::vector<Value> matches;
  EXPECT_FALSE(Path::parse(json_filter("a[ab]{1000}[ab]{1000}c"))->select(Value(document), matches, budget).ok());
  EXPECT_LT(budget.spent(), 1'010'000u);
  EXPECT_GT(yields, 10u);
}

TEST(Argrep, ExpensivePredicatesAreRefusedAndYield) {
  const std::string glob = std::string("*").append(30'000, 'a').append("c");
  for (const auto& [kind, pattern] :
       {std::pair<std::string, std::string>("RE", "a([ab]{250}){100}c"), {"GLOB", glob}}) {
    TestNode node;
    node.run({"ARSET", "a", "0", "found", std::string(50'000, 'a')});
    EXPECT_EQ(node.run({"ARGREP", "a", "-", "+", "EXACT", "found", kind, pattern}),
              "-ERR the predicates need too many steps on this array\r\n");
    EXPECT_GT(node.yields, 500u);
  }
}

TEST(Argrep, OnlyOldEntriesHaveNoLimit) {
  TestNode node;
  node.level = commands::kThirdLevel;
  node.run({"ARSET", "a", "0", std::string(1'000'000, 'b')});
  EXPECT_EQ(node.run({"ARGREP", "a", "-", "+", "RE", "^b(a{250}){100}|^b"}), "*1\r\n:0\r\n");
}

TEST(Argrep, SubstringsTakeLinearTimeAndAreFoundAcrossWindows) {
  TestNode node;
  node.run({"ARSET", "a", "0", std::string(1'000'000, 'a').append("B")});
  const std::string wanted = std::string(300'000, 'A').append("b");
  EXPECT_EQ(node.run({"ARGREP", "a", "-", "+", "MATCH", wanted, "NOCASE"}), "*1\r\n:0\r\n");
  for (std::size_t before = 65'530; before < 65'540; ++before) {
    node.run({"ARSET", "a", "0", std::string(before, '-').append("word")});
    EXPECT_EQ(node.run({"ARGREP", "a", "-", "+", "MATCH", "word"}), "*1\r\n:0\r\n") << before;
  }
}

}  // namespace
}  // namespace redraft::json
