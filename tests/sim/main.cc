// redraft-sim: many seeds of the whole-cluster simulation, each in a process of its own, so that a broken invariant
// ends one seed and not the run. See docs/internals/testing.md.

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/planted_table.h"
#include "tests/sim/runner.h"
#include "tests/sim/shards/scenarios.h"

namespace redraft::sim {
namespace {

constexpr std::string_view kUsage =
    "redraft-sim [--seeds N] [--first S] [--jobs J] [--aim AIM | --shards N [--searches | --scenario NAME]]\n"
    "            [--bug NAME] [--trace] [--twice]\n"
    "redraft-sim --table [--bug NAME] [--seeds N]\n"
    "  --seeds N   how many seeds (200)\n"
    "  --first S   the first one (1)\n"
    "  --jobs J    so many at once (the number of cores)\n"
    "  --aim AIM   all (every fault), crashes, elections, reads, rot, members, audits, copies, proxies, threads\n"
    "              or poison: what the seeds' faults are aimed at\n"
    "  --crashes   the same as --aim crashes\n"
    "  --shards N  simulate sharded clusters of N shards; with a range such as 1-5, each seed draws a number\n"
    "  --searches  with --shards: further clients search documents, and create and drop indexes\n"
    "  --scenario NAME  with --shards: run only this one of tests/sim/shards/scenarios.cc, or with `mixed` none\n"
    "  --bug NAME  plant a bug (--table prints the names); the run succeeds when it is found\n"
    "  --twice     run each seed twice and compare the traces\n"
    "  --trace     print everything that happens, with one seed\n"
    "  --table     the seeds needed for each planted bug, or for one\n";

std::optional<Aim> aim_by_name(std::string_view name) {
  const auto found = std::ranges::find(kAimNames, name);
  if (found == kAimNames.end()) return std::nullopt;
  return static_cast<Aim>(found - kAimNames.begin());
}

std::optional<shards::ShardCount> parse_shard_count(const std::string& text) {
  constexpr std::uint64_t kShardsMax = 200;
  char* end = nullptr;
  const std::uint64_t low = std::strtoull(text.c_str(), &end, 10);
  const std::uint64_t high = *end == '-' ? std::strtoull(end + 1, &end, 10) : low;
  if (*end != '\0' || low == 0 || low > high || high > kShardsMax) return std::nullopt;
  return shards::ShardCount{low, high};
}

int usage() {
  std::fputs(kUsage.data(), stderr);
  return 2;
}

struct Wish {
  RunOptions options;
  bool table = false;
};

// False: not understood.
bool take(Wish& wish, std::string_view name, const std::string& value) {
  RunOptions& options = wish.options;
  if (name == "--seeds") {
    options.seeds = std::strtoull(value.c_str(), nullptr, 10);
  } else if (name == "--first") {
    options.first = std::strtoull(value.c_str(), nullptr, 10);
  } else if (name == "--jobs") {
    options.jobs = std::strtoull(value.c_str(), nullptr, 10);
  } else if (name == "--aim" && aim_by_name(value)) {
    options.aim = *aim_by_name(value);
  } else if (name == "--shards" && parse_shard_count(value)) {
    options.shards = *parse_shard_count(value);
  } else if (name == "--scenario" &&
             (value == shards::ShardPlan::kMixedRun || shards::find_scenario(value) != nullptr)) {
    options.scenario = value;
  } else if (name == "--crashes") {
    options.aim = Aim::kCrashes;
  } else if (name == "--searches") {
    options.searches = true;
  } else if (name == "--twice") {
    options.twice = true;
  } else if (name == "--trace") {
    options.print_trace = true;
  } else if (name == "--table") {
    wish.table = true;
  } else if (name == "--bug" && bug_by_name(value)) {
    options.bug = *bug_by_name(value);
  } else if (name == "--bug" && planted::by_name(value)) {
    options.planted = *planted::by_name(value);
  } else {
    return false;
  }
  return true;
}

int run(const std::vector<std::string>& arguments) {
  Wish wish;
  wish.options.progress = true;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& name = arguments[i];
    const bool flag =
        name == "--crashes" || name == "--searches" || name == "--trace" || name == "--twice" || name == "--table";
    if (!flag && i + 1 == arguments.size()) return usage();
    if (!take(wish, name, flag ? "" : arguments[++i])) return usage();
  }
  if (wish.options.shards.high != 0 && (wish.options.aim != Aim::kAll || wish.options.bug != Bug::kNone))
    return usage();
  if (wish.options.searches && wish.options.shards.high == 0) return usage();
  if (!wish.options.scenario.empty() && (wish.options.shards.high == 0 || wish.options.searches)) return usage();
  if (wish.table) return print_planted_table(wish.options) ? 0 : 1;
  const RunSummary summary = run_seeds(wish.options);
  std::fputs(summary.describe().c_str(), stdout);
  const bool bug = wish.options.bug != Bug::kNone || wish.options.planted != planted::Bug::kNone;
  return summary.failures.empty() == bug ? 1 : 0;
}

}  // namespace
}  // namespace redraft::sim

int main(int argc, char** argv) {
  return redraft::sim::run({argv + 1, argv + argc});
}
