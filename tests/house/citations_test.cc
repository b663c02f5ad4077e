// Checks that everything that comments cite exists in the repository: pitfalls, storage faults, Redis's semantics and
// the architecture. Also checks that every pitfall is named by a test, or that docs/internals/pitfalls.md says what
// else guards against it.

#include <gtest/gtest.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "tests/base/source_path.h"

namespace redraft {
namespace {

namespace fs = std::filesystem;
using Names = std::set<std::string, std::less<>>;

const fs::path kSources = fs::canonical(source_path("."));

std::string read(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  std::stringstream text;
  text << file.rdbuf();
  return text.str();
}

bool is_text(const fs::path& path) {
  const std::string kind = path.extension().string();
  return kind == ".cc" || kind == ".h" || kind == ".txt" || kind == ".py" || kind == ".md";
}

std::vector<fs::path> files_below(const std::vector<std::string>& tops) {
  std::vector<fs::path> files;
  for (const std::string& top : tops) {
    for (auto entry = fs::recursive_directory_iterator(kSources / top); entry != fs::end(entry); ++entry) {
      if (entry->path().filename() == "node_modules") entry.disable_recursion_pending();
      if (entry->is_regular_file() && is_text(entry->path())) files.push_back(entry->path());
    }
  }
  return files;
}

bool is_word(char letter) {
  return std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '_';
}

// Returns the pitfall ids in the text: all whole words of the form A1 to I99.
Names pitfalls_in(std::string_view text) {
  Names found;
  for (std::size_t i = 0; i + 1 < text.size(); ++i) {
    if (text[i] < 'A' || text[i] > 'I' || (i > 0 && is_word(text[i - 1]))) continue;
    std::size_t end = i + 1;
    while (end < text.size() && std::isdigit(static_cast<unsigned char>(text[end])) != 0) ++end;
    if (end > i + 1 && (end == text.size() || !is_word(text[end]))) found.emplace(text.substr(i, end - i));
  }
  return found;
}

// The first column of a document's tables.
Names first_column(std::string_view document) {
  Names rows;
  std::istringstream lines{std::string(document)};
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("| ")) rows.insert(line.substr(2, line.find(" |", 2) - 2));
  }
  return rows;
}

Names headings(std::string_view document) {
  Names found;
  std::istringstream lines{std::string(document)};
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("## ")) found.insert(line.substr(3));
    if (line.starts_with("### ")) found.insert(line.substr(4));
    if (line.starts_with("**")) found.insert(line.substr(2, line.find_first_of(".*", 2) - 2));
  }
  return found;
}

// Joins the text into one line, so that a citation may span two lines of a comment.
std::string unwrapped(std::string_view text) {
  std::string line;
  std::istringstream lines{std::string(text)};
  for (std::string part; std::getline(lines, part);) {
    const std::size_t begin = part.find_first_not_of(" /#*");
    if (begin != std::string::npos) line += part.substr(begin) + " ";
  }
  return line;
}

// Returns the quoted text after each `source, "`.
std::vector<std::string> quoted_behind(std::string_view text, std::string_view source) {
  std::vector<std::string> names;
  const std::string begin = std::string(source) + ", \"";
  for (std::size_t at = text.find(begin); at != std::string_view::npos; at = text.find(begin, at + 1)) {
    const std::size_t from = at + begin.size();
    names.emplace_back(text.substr(from, text.find('"', from) - from));
  }
  return names;
}

// Returns the number after each `source `, and any further numbers in a list that follows it.
std::vector<std::string> numbers_behind(std::string_view text, std::string_view source) {
  std::vector<std::string> numbers;
  for (std::size_t at = text.find(source); at != std::string_view::npos; at = text.find(source, at + 1)) {
    std::size_t from = at + source.size();
    while (from < text.size() && std::isdigit(static_cast<unsigned char>(text[from])) != 0) {
      const std::size_t end = text.find_first_not_of("0123456789", from);
      numbers.emplace_back(text.substr(from, end - from));
      if (end == std::string_view::npos) break;
      from = text.substr(end).starts_with(", ") ? end + 2 : text.substr(end).starts_with(" and ") ? end + 5 : end;
      if (from == end) break;
    }
  }
  return numbers;
}

// Returns whether one of the `titles` begins with the cited `name`.
bool has(const Names& titles, std::string_view name) {
  return std::ranges::any_of(titles, [&](const std::string& title) { return title.starts_with(name); });
}

TEST(Citations, EachPitfallIsNamedByATestOrGuardedByDesign) {
  const std::string document = read(kSources / "docs/internals/pitfalls.md");
  const std::size_t by_design = document.find("## Guarded by design");
  ASSERT_NE(by_design, std::string::npos);
  const std::string_view text = document;
  Names guarded = first_column(text.substr(by_design));
  for (const fs::path& file : files_below({"tests", "redis-compat"})) guarded.merge(pitfalls_in(read(file)));
  std::size_t count = 0;
  for (const std::string& id : first_column(text.substr(0, by_design))) {
    if (pitfalls_in(id).empty()) continue;
    ++count;
    EXPECT_TRUE(guarded.contains(id)) << "pitfall " << id << " is named nowhere";
  }
  EXPECT_GE(count, 86U);
}

TEST(Citations, AreFoundInTheDocuments) {
  const Names pitfalls = first_column(read(kSources / "docs/internals/pitfalls.md"));
  const Names faults = first_column(read(kSources / "docs/internals/storage-faults.md"));
  const Names semantics = headings(read(kSources / "docs/develop/redis-semantics.md"));
  const Names architecture = headings(read(kSources / "ARCHITECTURE.md"));
  for (const fs::path& file :
       files_below({"base", "resp", "raft", "wal", "snapshot", "server", "tests", "redis-compat", "docs"})) {
    if (file.filename() == "citations_test.cc") continue;
    const std::string text = unwrapped(read(file));
    for (const char* word : {"pitfall ", "pitfalls "}) {
      for (std::size_t at = text.find(word); at != std::string::npos; at = text.find(word, at + 1)) {
        const std::string_view behind = std::string_view(text).substr(at + std::string_view(word).size(), 4);
        for (const std::string& id : pitfalls_in(behind.substr(0, behind.find_first_of(" ,.;:)")))) {
          EXPECT_TRUE(pitfalls.contains(id)) << file << " cites pitfall " << id;
        }
      }
    }
    for (const char* word : {"storage-faults row ", "storage-faults rows ", "storage-faults, row "}) {
      for (const std::string& row : numbers_behind(text, word)) {
        EXPECT_TRUE(faults.contains(row)) << file << " cites storage-faults row " << row;
      }
    }
    for (const std::string& title : quoted_behind(text, "redis-semantics")) {
      EXPECT_TRUE(has(semantics, title)) << file << " cites redis-semantics, " << title;
    }
    for (const std::string& number : numbers_behind(text, "architecture, section ")) {
      EXPECT_TRUE(has(architecture, number + ". ")) << file << " cites section " << number;
      for (const std::string& title : quoted_behind(text, "architecture, section " + number)) {
        EXPECT_TRUE(has(architecture, title)) << file << " cites " << title;
      }
    }
    for (const std::string& title : quoted_behind(text, "architecture")) {
      const bool numbered = std::ranges::any_of(architecture, [&](const std::string& heading) {
        return heading.size() > 3 && heading.substr(3).starts_with(title);
      });
      EXPECT_TRUE(numbered || has(architecture, title)) << file << " cites architecture, " << title;
    }
  }
}

}  // namespace
}  // namespace redraft
