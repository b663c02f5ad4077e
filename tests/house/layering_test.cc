#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <regex>
#include <set>
#include <string>
#include <vector>

#include "tests/base/source_path.h"

// The arrows of ARCHITECTURE.md, read off the #include lines, and other house habits.

namespace redraft {
namespace {

namespace fs = std::filesystem;

const fs::path kRoot = fs::canonical(source_path("."));

// A module may include itself and these.
const std::map<std::string, std::set<std::string>> kArrows = {
    {"base", {}},
    {"resp", {"base"}},
    {"raft", {"base"}},
    {"wal", {"base"}},
    {"snapshot", {"base"}},
    {"server/regex", {"base"}},
    {"server/json", {"base", "resp", "server/regex"}},
    {"server/store", {"base", "resp", "server/json"}},
    {"server/search", {"base", "resp", "server/regex", "server/json", "server/store"}},
    {"server/scripting", {"base", "resp"}},
    {"server/commands",
     {"base", "resp", "server/regex", "server/json", "server/store", "server/search", "server/scripting"}},
    {"server/proxy_protocol", {"base", "resp", "server/commands"}},
    {"server/replica", {"base", "resp", "server/proxy_protocol", "server/store", "server/search", "server/commands"}},
    {"server/replica/metrics", {"base", "server/commands", "server/replica", "server/store"}},
    {"server/replica/state",
     {"base", "resp", "server/proxy_protocol", "raft", "server/store", "server/search", "server/commands",
      "server/replica"}},
    {"server/replica/disk",
     {"base", "raft", "wal", "snapshot", "server/store", "server/search", "server/commands", "server/replica",
      "server/replica/state"}},
    {"server/replica/peers", {"base", "raft", "wal", "server/commands", "server/replica"}},
    {"server/replica/group",
     {"base", "resp", "raft", "server/store", "server/search", "server/commands", "server/replica",
      "server/replica/state", "server/replica/disk", "server/replica/peers", "server/replica/metrics"}},
    {"server/replica/subscribers",
     {"base", "resp", "server/store", "server/commands", "server/replica", "server/replica/metrics"}},
    {"server/replica/local",
     {"base", "resp", "server/proxy_protocol", "server/store", "server/commands", "server/replica",
      "server/replica/state", "server/replica/subscribers", "server/replica/metrics"}},
    {"server/replica/shards",
     {"base", "resp", "raft", "server/store", "server/search", "server/commands", "server/replica",
      "server/replica/state", "server/replica/peers", "server/replica/group"}},
    {"server/replica/clients",
     {"base", "resp", "server/proxy_protocol", "server/store", "server/search", "server/commands", "server/replica",
      "server/replica/state", "server/replica/group", "server/replica/subscribers", "server/replica/local",
      "server/replica/metrics", "server/replica/shards"}},
    {"server/replica/node",
     {"base", "resp", "raft", "server/store", "server/commands", "server/replica", "server/replica/state",
      "server/replica/disk", "server/replica/peers", "server/replica/group", "server/replica/local",
      "server/replica/clients", "server/replica/subscribers", "server/replica/metrics", "server/replica/shards"}},
    {"server/multiplex", {"base"}},
    {"server/node_link", {"base"}},
    {"server/http", {"base", "server/node_link"}},
    {"server/net",
     {"base", "resp", "server/proxy_protocol", "raft", "wal", "snapshot", "server/store", "server/commands",
      "server/replica", "server/replica/state", "server/replica/disk", "server/replica/group", "server/replica/local",
      "server/replica/clients", "server/multiplex"}},
    {"server/proxy",
     {"base", "resp", "server/proxy_protocol", "server/store", "server/scripting", "server/commands",
      "server/multiplex", "server/net", "server/node_link", "server/replica"}},
    {"server/proxy/standalone",
     {"base", "resp", "server/http", "server/net", "server/proxy", "server/replica", "server/replica/state"}},
    {"server/client", {"base", "resp", "server/store", "server/http", "server/net"}},
    {"server/redis_link",
     {"base", "resp", "server/json", "server/store", "server/search", "server/commands", "server/replica",
      "server/http", "server/net", "server/client"}},
    {"server/tools",
     {"base", "resp", "raft", "wal", "snapshot", "server/store", "server/scripting", "server/commands",
      "server/replica", "server/replica/state", "server/replica/disk", "server/replica/peers", "server/http",
      "server/net", "server/client", "server/redis_link"}},
    {"server/admin",
     {"base", "resp", "server/commands", "server/replica", "server/replica/state", "server/replica/disk",
      "server/replica/clients", "server/replica/peers", "server/http", "server/net", "server/client",
      "server/redis_link", "server/scripting", "server/store", "server/tools"}},
    {"server",
     {"base", "server/replica", "server/replica/state", "server/replica/disk", "server/replica/group",
      "server/replica/clients", "server/http", "server/net", "server/proxy", "server/proxy/standalone",
      "server/redis_link", "server/tools"}},
};

// The folders of server/replica/shards, and the others of them that each may include. A slot move is an attempt of the
// commit protocol, which in turn runs the mover.
const std::map<std::string, std::set<std::string>> kShardArrows = {
    {"link", {}},
    {"map", {"link"}},
    {"commit", {"link", "moves"}},
    {"moves", {"link", "commit"}},
    {"services", {"link", "commit"}},
};

// What only some modules may know of the world.
const std::map<std::string, std::set<std::string>> kExternal = {
    {"uv.h", {"server/net", "server/proxy", "server/proxy/standalone"}},
    {"re2/", {"server/regex"}},
    {"microhttpd.h", {"server/http"}},
    {"thread",
     {"server/net", "server/http", "server/proxy", "server/client", "server/redis_link", "server/tools",
      "server/admin"}},
    {"mutex", {"server/net", "server/proxy", "server/redis_link"}},
    {"chrono",
     {"server/net", "server/proxy/standalone", "server/node_link", "server/http", "server/client", "server/redis_link",
      "server/tools", "server/admin"}},
    {"ctime", {"server/net"}},
    {"time.h", {"server/net", "server/redis_link"}},
    {"random", {"server/net"}},
    {"spdlog/", {"server/net"}},
    {"sys/socket.h",
     {"server/net", "server/node_link", "server/http", "server/proxy", "server/client", "server/redis_link",
      "server/tools", "server/admin"}},
    {"unistd.h",
     {"base", "server", "server/net", "server/http", "server/proxy", "server/proxy/standalone", "server/redis_link",
      "server/tools", "server/admin"}},
    {"google/protobuf", {"raft"}},
};

std::string module_of(const fs::path& file) {
  const std::string relative = fs::relative(file, kRoot).generic_string();
  std::string best;
  for (const auto& [module, allowed] : kArrows) {
    if (relative.starts_with(module + "/") && module.size() > best.size()) best = module;
  }
  return best;
}

std::vector<fs::path> sources(const std::vector<std::string>& tops = {"base", "resp", "raft", "wal", "snapshot",
                                                                      "server"}) {
  std::vector<fs::path> files;
  for (const std::string& top : tops) {
    for (const auto& entry : fs::recursive_directory_iterator(kRoot / top)) {
      const std::string extension = entry.path().extension().string();
      if (extension == ".h" || extension == ".cc") files.push_back(entry.path());
    }
  }
  std::ranges::sort(files);
  return files;
}

std::vector<std::string> lines_of(const fs::path& file) {
  std::ifstream in(file);
  std::vector<std::string> lines;
  for (std::string line; std::getline(in, line);) lines.push_back(line);
  return lines;
}

TEST(Layering, IncludesFollowTheArrows) {
  for (const fs::path& file : sources()) {
    const std::string module = module_of(file);
    for (const std::string& line : lines_of(file)) {
      if (!line.starts_with("#include \"")) continue;
      const std::string included = line.substr(10, line.find('"', 10) - 10);
      if (!fs::exists(kRoot / included)) continue;  // generated
      const std::string target = module_of(kRoot / included);
      EXPECT_TRUE(target == module || kArrows.at(module).contains(target))
          << file << " includes " << included << ": an arrow from " << module << " to " << target
          << " is a design change";
    }
  }
}

TEST(Layering, TheFoldersOfShardsFollowTheirArrows) {
  for (const auto& [folder, allowed] : kShardArrows) {
    for (const fs::path& file : sources({"server/replica/shards/" + folder})) {
      for (const std::string& line : lines_of(file)) {
        for (const auto& [other, unused] : kShardArrows) {
          if (!line.starts_with("#include \"server/replica/shards/" + other + "/")) continue;
          EXPECT_TRUE(other == folder || allowed.contains(other)) << file << ": " << line;
        }
      }
    }
  }
}

TEST(Layering, TheWorldIsReachedWhereItIsAllowed) {
  for (const fs::path& file : sources()) {
    const std::string module = module_of(file);
    for (const std::string& line : lines_of(file)) {
      if (!line.starts_with("#include <")) continue;
      const std::string included = line.substr(10, line.find('>', 10) - 10);
      for (const auto& [name, modules] : kExternal) {
        const bool matches =
            name.back() == '/' || name.find('/') != std::string::npos ? included.starts_with(name) : included == name;
        // The operator's own file is read before there is a node.
        if (!matches || file.filename() == "settings_file.cc") continue;
        // These convert between times and dates, and read no clock.
        if (name == "ctime" && (file.filename() == "format_utc.cc" || file.filename() == "utc_time.cc")) continue;
        EXPECT_TRUE(modules.contains(module)) << file << " includes <" << included << ">";
      }
    }
  }
}

TEST(House, LibuvHandlesAreClosedInOneFile) {
  std::vector<std::string> closers;
  for (const fs::path& file : sources()) {
    const std::vector<std::string> lines = lines_of(file);
    const bool closes = std::ranges::any_of(lines, [](const std::string& line) {
      const std::size_t code = line.find("uv_close(");
      const std::size_t comment = line.find("//");
      return code != std::string::npos && (comment == std::string::npos || code < comment);
    });
    if (closes) closers.push_back(fs::relative(file, kRoot).generic_string());
  }
  EXPECT_EQ(closers, std::vector<std::string>{"server/net/handle.h"});
}

// A container that is asked for membership only may hash as it likes, and says so in its line.
TEST(House, NothingObservableHashesByTheStandardLibrary) {
  for (const fs::path& file : sources()) {
    if (kExternal.at("uv.h").contains(module_of(file))) continue;  // nothing that replicas share is decided there
    bool exempt_next = false;  // a comment on a line of its own covers the next line
    for (const std::string& line : lines_of(file)) {
      const std::string code = line.substr(0, line.find("//"));
      const bool marked = line.find("never walked") != std::string::npos || line.ends_with("never iterated.");
      const bool exempt = marked || exempt_next;
      exempt_next = marked && code.find_first_not_of(' ') == std::string::npos;
      if (code.starts_with("#include") || exempt) continue;
      for (const char* word : {"std::hash<", "unordered_map", "unordered_set", "std::uniform_int_distribution"}) {
        EXPECT_EQ(code.find(word), std::string::npos) << file << ": " << line << " (pitfall G1)";
      }
    }
  }
}

const fs::path kFeatureTable = kRoot / "server/commands/feature_level.h";

// Levels 0 and 1 bring no change, so code may compare with them. A command's record has its level as data.
bool names_a_level(const std::string& line) {
  static const std::regex kRecordField(R"(^ *\.level = k\w+Level\},$)");
  static const std::regex kLevel(
      R"re(k(Second|Third|Fourth|Fifth|Sixth|Seventh|Eighth|Ninth)Level)re"
      R"re(|(level_?|level_of\(.*\)|features|features\.highest)[()"]* ([<>]=?|[=!]=) [2-9]\b)re"
      R"re(|\b[2-9] ([<>]=?|[=!]=) \S*(level|features))re");
  const std::string code = line.substr(0, line.find("//"));
  // Searching every line with std::regex would be slow.
  if (code.find("evel") == std::string::npos && code.find("features") == std::string::npos) return false;
  return std::regex_search(code, kLevel) && !std::regex_match(code, kRecordField);
}

TEST(House, CodeAsksForAFeatureAndNotForALevel) {
  for (const char* line : {"context.level >= kThirdLevel", "applied_level() < 4", "3 == peer.features"}) {
    ASSERT_TRUE(names_a_level(line)) << line;
  }
  for (const fs::path& file : sources()) {
    if (file == kFeatureTable) continue;
    for (const std::string& line : lines_of(file)) {
      EXPECT_FALSE(names_a_level(line)) << file << ": " << line << "\nName the change in " << kFeatureTable;
    }
  }
}

TEST(House, EveryFeatureIsUsed) {
  const std::regex row(R"(^  (k\w+) = \d+,)");
  const std::regex use(R"(\bFeature::(k\w+))");
  std::set<std::string> unused;
  std::smatch match;
  for (const std::string& line : lines_of(kFeatureTable)) {
    if (line.starts_with("enum FeatureLevel")) break;
    if (std::regex_search(line, match, row)) unused.insert(match[1]);
  }
  ASSERT_FALSE(unused.empty());
  for (const fs::path& file : sources()) {
    for (const std::string& line : lines_of(file)) {
      if (line.find("Feature::") == std::string::npos) continue;
      std::string code = line.substr(0, line.find("//"));
      for (; std::regex_search(code, match, use); code = match.suffix()) unused.erase(match[1]);
    }
  }
  EXPECT_EQ(unused, std::set<std::string>());
}

TEST(House, LinesAndFilesAreOfReadableSize) {
  for (const fs::path& file : sources({"base", "resp", "raft", "wal", "snapshot", "server", "tests", "redis-compat"})) {
    const std::vector<std::string> lines = lines_of(file);
    EXPECT_LE(lines.size(), 580u) << file << ": a second noun?";
    for (const std::string& line : lines) EXPECT_LE(line.size(), 120u) << file << ": " << line;
  }
}

}  // namespace
}  // namespace redraft
