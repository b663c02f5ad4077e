#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "server/json/edits.h"
#include "server/json/pages.h"
#include "server/json/parse.h"
#include "server/json/path.h"
#include "server/json/print.h"

// What the fuzzers check for one input. Each function returns whether the parser accepted it.

namespace redraft::json {

inline bool is_canonical(std::string_view text) {
  std::string scratch;
  const Result<Parsed> parsed = parse(text, scratch);
  return parsed && parsed->text == text && is_intact(text);
}

inline bool fuzz_text(std::string_view input) {
  std::string scratch;
  const Result<Parsed> parsed = parse(input, scratch);
  std::string again;
  const Result<Parsed> slowly = parse(std::string(input).append(" "), again);  // the space defeats `quick_check`
  ensure(parsed.ok() == slowly.ok(), "the quick check accepts only valid text");
  if (!parsed) return false;
  ensure(parsed->text == slowly->text && parsed->depth == slowly->depth, "the quick check accepts only canonical text");
  ensure(is_canonical(parsed->text), "canonical text parses to itself");
  const Value root(parsed->text);
  std::string pretty;
  ensure(print(root, {.indent = "\t", .newline = "\n", .space = " "}, 0, kTextMax, pretty), "a small text is printed");
  ensure(parse(pretty, again)->text == parsed->text, "white space changes nothing");
  Budget budget;
  ensure(equal(root, root, budget), "a value equals itself");
  return true;
}

// Selects in one document both in one piece and in pages, and deletes the matches.
inline bool fuzz_path(std::string_view input) {
  static const std::string kText = [] {
    std::string text = "{\"a\":[";
    for (int i = 0; i < 12; ++i) {
      text.append(R"({"a":)").append(std::to_string(i)).append(R"(,"b":[1.5,"x\n",null,{"a":true}],"p":"^x","s":")");
      text.append(500, 'x').append("\"},");
    }
    return text.append(R"([]],"b":{"c d":"é"}})");
  }();
  const Result<Path> path = Path::parse(input);
  if (!path) return false;
  Budget unlimited;
  static const Pages kPages(Pages::cut(kText, 0, Page::kSizeMax, unlimited));
  std::vector<std::string> results;
  for (const Value& root : {Value(kText), Value(kPages)}) {
    Budget budget(200'000);
    std::vector<Value> matches;
    if (!path->select(root, matches, budget) || path->is_root()) return true;
    Edits edits(root, unlimited);
    for (const Value& match : matches) edits.remove(match, match);
    ensure(edits.finish().ok(), "a deletion fits");
    ensure(is_canonical(results.emplace_back(edits.result())), "a deletion leaves a document");
  }
  ensure(results[0] == results[1], "pages change no result");
  return true;
}

}  // namespace redraft::json
