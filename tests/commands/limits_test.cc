#include <gtest/gtest.h>

#include <array>
#include <string>
#include <vector>

#include "tests/base/allocations.h"
#include "tests/commands/script_runner.h"

// What commands may not do whatever they are asked: allocate on the paths that make up most traffic, or exhaust memory.

namespace redraft::commands {
namespace {

class Silent final : public Surroundings, public store::Breather {
 public:
  resp::Writer* waiting_client(const Origin&) override { return nullptr; }
  void notify(Event, std::string_view, std::string_view, std::uint32_t) override {}
  void breathe() override {}
};

// Architecture, section 1: no allocation per command from socket to log. A key's own block is the store's affair and
// not counted here.
TEST(Allocation, GetSetAndIncrNeedNone) {
  store::Store store({.databases = 16, .hash_seed = 1});
  Silent silent;
  std::string output;
  output.reserve(4096);
  resp::Writer reply(output, resp::Writer::Protocol::kResp2);
  Random random(1);
  const std::string value(100, 'v');
  std::uint64_t index = 0;
  const auto run = [&](const std::vector<std::string_view>& arguments) {
    output.clear();
    store.begin_entry(++index, 1000);
    const std::uint64_t before = allocation_count();
    Context context{store, silent, silent, reply, random};
    context.command = find_command(arguments);
    context.arguments = arguments;
    context.clock_ms = 1000;
    context.index = index;
    context.applying = true;
    execute(context);
    return allocation_count() - before;
  };
  // The history of changes grows until it is full.
  for (std::size_t i = 0; i < store::ChangeHistory::kWordsMax; ++i) store.touch(0, "other");
  run({"SET", "key:000000000001", value});
  run({"SET", "counter", "1000000"});
  EXPECT_EQ(run({"SET", "key:000000000001", value}), 0u);
  EXPECT_EQ(run({"SET", "key:000000000002", value}), 0u);
  EXPECT_EQ(run({"GET", "key:000000000001"}), 0u);
  EXPECT_EQ(output, "$100\r\n" + value + "\r\n");
  EXPECT_EQ(run({"GET", "counter"}), 0u);
  EXPECT_EQ(run({"INCR", "counter"}), 0u);
  EXPECT_EQ(run({"GET", "nothing"}), 0u);
  EXPECT_EQ(run({"EXISTS", "counter", "nothing"}), 0u);
  EXPECT_EQ(run({"SET", "counter", "5"}), 0u);
  EXPECT_EQ(output, "+OK\r\n");
}

// proto-max-bulk-len is cluster state, so that every node refuses the same (redis-semantics, "Cluster settings").
TEST(Limits, StringsGrowToTheClustersLimitAndNoFurther) {
  store::Store store({.databases = 16, .hash_seed = 1});
  store.set_setting("proto-max-bulk-len", "1048576");
  ScriptRunner runner(store);
  const std::string error = "    => -ERR string exceeds maximum allowed size (proto-max-bulk-len)\n";
  EXPECT_EQ(runner.run("SETRANGE k 1048576 x\n"), "SETRANGE k 1048576 x\n" + error);
  EXPECT_EQ(runner.run("SETRANGE k 1048575 x\n"), "SETRANGE k 1048575 x\n    => :1048576\n");
  EXPECT_EQ(runner.run("APPEND k x\n"), "APPEND k x\n" + error);
  EXPECT_EQ(runner.run("APPEND k \"\"\n"), "APPEND k \"\"\n    => :1048576\n");
  EXPECT_EQ(runner.run("LCS k k LEN\n"),
            "LCS k k LEN\n    => -ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len\n");
}

// A reply without bound, inside a transaction, would be built on every node.
TEST(Limits, ARandomChoiceWithRepetitionIsBounded_G1) {
  store::Store store({.databases = 16, .hash_seed = 1});
  store.set_setting("proto-max-bulk-len", "1048576");
  ScriptRunner runner(store);
  static_cast<void>(runner.run("SADD s a b c\n"));
  EXPECT_EQ(runner.run("SRANDMEMBER s -9223372036854775807\n"),
            "SRANDMEMBER s -9223372036854775807\n    => -ERR value is out of range, the reply would exceed "
            "proto-max-bulk-len\n");
}

// Refused before any work: a thousand million choices would take seconds on every node.
TEST(Limits, AHopelessRandomChoiceIsRefusedAtOnce) {
  store::Store store({.databases = 16, .hash_seed = 1});
  ScriptRunner runner(store);
  static_cast<void>(runner.run("SADD s a\nHSET h f v\nZADD z 1 a\n"));
  const std::uint64_t before = runner.breaths();
  for (const char* line :
       {"SRANDMEMBER s -1000000000\n", "HRANDFIELD h -100000000 WITHVALUES\n", "ZRANDMEMBER z -1000000000\n"}) {
    EXPECT_NE(runner.run(line).find("the reply would exceed proto-max-bulk-len"), std::string::npos) << line;
  }
  EXPECT_EQ(runner.breaths(), before);
}

// Peers are served between pieces of a megabyte or less, whatever the number of elements.
TEST(Limits, LargeElementsBreatheByTheirBytes) {
  store::Store store({.databases = 16, .hash_seed = 1});
  ScriptRunner runner(store);
  static_cast<void>(runner.run("RPUSH l \"" + std::string(1 << 20, 'x') + "\"\n"));
  for (int doubled = 0; doubled < 4; ++doubled) static_cast<void>(runner.run("SORT l BY nosort GET # GET # STORE l\n"));
  for (const char* line : {"LRANGE l 0 -1\n", "SORT l BY nosort\n", "LPOP l 16\n"}) {
    const std::uint64_t before = runner.breaths();
    static_cast<void>(runner.run(line));
    EXPECT_GE(runner.breaths() - before, 16u) << line;
  }
}

// What LIMIT leaves out is not brought into order, and without an order not even looked at.
TEST(Limits, SortDoesNoMoreThanLimitAsksFor) {
  store::Store store({.databases = 16, .hash_seed = 1});
  ScriptRunner runner(store);
  std::string elements;
  for (int i = 0; i < 50'000; ++i) elements += " " + std::to_string(i * 7919 % 50'000);
  static_cast<void>(runner.run("RPUSH l" + elements + "\n"));
  const auto breaths_of = [&](const std::string& line) {
    const std::uint64_t before = runner.breaths();
    static_cast<void>(runner.run(line + "\n"));
    return runner.breaths() - before;
  };
  const std::uint64_t all = breaths_of("SORT l ALPHA");
  EXPECT_LT(breaths_of("SORT l ALPHA LIMIT 0 10"), all / 2);
  EXPECT_LT(breaths_of("SORT l ALPHA DESC LIMIT 25000 10"), all / 2);
  EXPECT_LE(breaths_of("SORT l BY nosort LIMIT 25000 10"), 1U);
}

}  // namespace
}  // namespace redraft::commands
