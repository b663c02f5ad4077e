// The memory budget at apply: which commands are refused, and that every node refuses the same ones.

#include "server/commands/memory/memory_budget.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/memory/memory_claims.h"
#include "server/commands/memory/transient_memory.h"
#include "server/store/restorer.h"
#include "tests/commands/script_runner.h"

namespace redraft::commands {
namespace {

using BudgetWords = std::vector<std::string>;

constexpr std::uint64_t kBudgetLimit = std::uint64_t{1} << 20;

std::string error_line(std::string_view text) {
  return "-" + std::string(text) + "\r\n";
}

// A store that applies one command per entry under a limit of 1 MB.
class BudgetedStore {
 public:
  BudgetedStore() {
    store_->set_setting("maxmemory", std::to_string(kBudgetLimit));
    budget_.load(*store_);
  }

  std::string apply(const BudgetWords& words) {
    store_->begin_entry(++index_, clock_ms);
    const std::vector<std::string_view> arguments(words.begin(), words.end());
    std::string out;
    resp::Writer reply(out, protocol);
    Random random(index_);
    Context context{*store_, runner_, runner_, reply, random};
    context.command = find_command(arguments);
    context.arguments = arguments;
    context.clock_ms = clock_ms;
    context.index = index_;
    context.level = level;
    context.applying = true;
    context.may_block = false;
    context.budget = &budget_;
    if (omits_replies) reply.set_gate([](std::size_t, std::size_t) { return false; });
    const resp::Writer::Deferred start = reply.defer();
    run_within(context, request_bytes, execute);
    nominal_reply = reply.nominal_size(start);
    budget_.save(*store_);
    next_random = random.next();
    return out;
  }
  void allow(std::uint64_t bytes) {
    budget_.grant(kBudgetLimit, {.ceiling = budget_.ceiling_for(bytes)});
    budget_.save(*store_);
  }
  void restart_from_snapshot() {
    store::Restorer restorer;
    store_->begin_walk();
    for (bool more = true; more;) {
      std::string piece;
      more = store_->walk(piece);
      ASSERT_TRUE(restorer.add(piece).ok());
    }
    store_->end_walk();
    auto restored = restorer.finish();
    ASSERT_TRUE(restored.ok());
    store_ = std::move(*restored);
    runner_.use(*store_);
    budget_.load(*store_);
  }
  [[nodiscard]] std::string digest() { return store_->digest(runner_); }
  [[nodiscard]] store::Store& store() { return *store_; }
  [[nodiscard]] MemoryBudget& budget() { return budget_; }

  std::uint64_t clock_ms = 1'700'000'000'000;
  std::uint8_t level = kThirdLevel;
  std::uint64_t request_bytes = kNoTransientMax;
  bool omits_replies = false;
  std::uint64_t nominal_reply = 0;
  resp::Writer::Protocol protocol = resp::Writer::Protocol::kResp2;
  std::uint64_t next_random = 0;  // the random number that a later command of the same transaction would draw

 private:
  std::unique_ptr<store::Store> store_ = std::make_unique<store::Store>(store::Options{});
  ScriptRunner runner_{*store_};
  MemoryBudget budget_;
  std::uint64_t index_ = 0;
};

// Creates one key of each type, each larger than 10 kB.
void fill_every_type(BudgetedStore& node) {
  node.apply({"SET", "string", std::string(20'000, 's')});
  for (int i = 0; i < 100; ++i) {
    const std::string text = std::to_string(i) + std::string(100, 'x');
    node.apply({"RPUSH", "list", text});
    node.apply({"SADD", "set", text});
    node.apply({"HSET", "hash", text, "v"});
    node.apply({"GEOADD", "zset", "1", "1", text});
    node.apply({"XADD", "stream", "*", text, "v"});
    node.apply({"ARINSERT", "array", text});
  }
  node.apply({"PFADD", "hll", "a"});
  node.apply({"PFDEBUG", "TODENSE", "hll"});
}

std::string dump_of(BudgetedStore& node, const std::string& key) {
  const std::string reply = node.apply({"DUMP", key});
  const std::size_t begin = reply.find('\n') + 1;
  return reply.substr(begin, reply.size() - begin - 2);
}

BudgetWords with_repeats(BudgetWords words, const BudgetWords& repeated, int times) {
  for (int i = 0; i < times; ++i) words.insert(words.end(), repeated.begin(), repeated.end());
  return words;
}

TEST(MemoryBudget, OpenEndedWritesAreRefusedBeforeTheyChangeAnything) {
  BudgetedStore node;
  fill_every_type(node);
  std::vector<BudgetWords> writes{
      {"SETBIT", "to", "100000", "1"},
      {"SETRANGE", "to", "20000", "x"},
      {"BITFIELD", "to", "SET", "u8", "0", "1", "INCRBY", "u8", "100000", "1"},
      {"BITOP", "NOT", "to", "string"},
      {"PFMERGE", "to", "hll"},
      {"SORT", "list", "ALPHA", "STORE", "to"},
      {"SORT", "list", "ALPHA", "GET", "#", "GET", "#", "STORE", "to"},
      {"SINTERSTORE", "to", "set"},
      {"SUNIONSTORE", "to", "set"},
      {"SDIFFSTORE", "to", "set"},
      {"ZINTERSTORE", "to", "1", "zset"},
      {"ZUNIONSTORE", "to", "1", "zset"},
      {"ZDIFFSTORE", "to", "1", "zset"},
      {"ZRANGESTORE", "to", "zset", "0", "-1"},
      {"GEOSEARCHSTORE", "to", "zset", "FROMLONLAT", "1", "1", "BYRADIUS", "1", "km"},
      {"GEORADIUS", "zset", "1", "1", "1", "km", "STORE", "to"},
      {"GEORADIUSBYMEMBER", "zset", "0" + std::string(100, 'x'), "1", "km", "STOREDIST", "to"},
  };
  for (const std::string key : {"string", "list", "set", "hash", "zset", "stream", "array"}) {
    writes.push_back({"COPY", key, "to"});
    writes.push_back({"RESTORE", "to", "0", dump_of(node, key)});
    writes.push_back({"RESTORE-ASKING", "to", "0", dump_of(node, key)});
  }
  for (const BudgetWords& write : writes) {
    SCOPED_TRACE(write[0] + " " + write[1]);
    const std::vector<std::string_view> arguments(write.begin(), write.end());
    EXPECT_EQ(memory_demand(*find_command(arguments), arguments).open_ended, 1U) << "the leader grants it a budget";
    node.allow(5000);
    const std::string before = node.digest();
    EXPECT_EQ(node.apply(write), error_line(kOverBudget));
    EXPECT_EQ(node.digest(), before);
    EXPECT_EQ(node.budget().remaining(), 5000);

    node.allow(50'000);
    EXPECT_NE(node.apply(write).front(), '-');
    EXPECT_LT(node.budget().remaining(), 40'000);
    node.apply({"EVAL", "return redis.call('del', 'to')", "0"});
    EXPECT_EQ(node.budget().remaining(), 50'000) << "deleting the value refunds what it was charged";
  }
}

TEST(MemoryBudget, EntriesOfEarlierLevelsAreNotCharged) {
  BudgetedStore node;
  node.allow(0);
  node.level = kSecondLevel;
  EXPECT_EQ(node.apply({"SETRANGE", "k", "2000000", "x"}), ":2000001\r\n");
  EXPECT_EQ(node.apply({"EVAL", "return redis.call('rpush', 'l', 'x')", "0"}), ":1\r\n");
}

TEST(MemoryBudget, AScriptStopsAtTheBudgetWhateverItWrites) {
  for (const std::string call : {"'set', i, v", "'mset', i, v", "'append', 'k', v", "'rpush', 'k', v",
                                 "'sadd', 'k', v .. i", "'hset', 'k', i, v", "'zadd', 'k', i, v .. i",
                                 "'xadd', 'k', '*', 'f', v", "'setrange', 'k', i * 1000, v", "'incr', v .. i"}) {
    SCOPED_TRACE(call);
    BudgetedStore node;
    node.allow(100'000);
    const std::string script = "local v = string.rep('x', 1000) for i = 1, 1000 do redis.call(" + call + ") end";
    EXPECT_TRUE(node.apply({"EVAL", script, "0"}).starts_with("-" + std::string(kOverBudget)));
    EXPECT_GT(node.store().used_memory(), 80'000U);
    EXPECT_LT(node.store().used_memory(), 125'000U);
  }
}

TEST(MemoryBudget, AScriptIsChargedForPendingStreamEntries) {
  BudgetedStore node;
  node.apply({"EVAL", "for i = 1, 100 do redis.call('xadd', 's', i, 'f', 'v') end", "0"});
  node.apply({"EVAL", "for i = 1, 100 do redis.call('xgroup', 'create', 's', i, 0) end", "0"});
  const std::uint64_t before = node.store().used_memory();
  node.allow(100'000);
  const std::string script = "for i = 1, 100 do redis.call('xreadgroup', 'group', i, 'c', 'streams', 's', '>') end";
  EXPECT_TRUE(node.apply({"EVAL", script, "0"}).starts_with("-" + std::string(kOverBudget)));
  EXPECT_LT(node.store().used_memory() - before, 125'000U);
}

TEST(MemoryBudget, AScriptThatReusesItsMemoryIsNotRefusedAndLeavesNoGarbage) {
  for (const std::string body :
       {"redis.call('set', 'k', v)", "redis.call('rpush', 'l', v) redis.call('del', 'l', 'l')",
        "redis.call('set', 'k', v) redis.call('copy', 'k', 'c', 'replace') redis.call('getdel', 'k')"}) {
    SCOPED_TRACE(body);
    BudgetedStore node;
    node.allow(250'000);
    const std::string script = "local v = string.rep('x', 100000) for i = 1, 100 do " + body + " end return 1";
    EXPECT_EQ(node.apply({"EVAL", script, "0"}), ":1\r\n");
    EXPECT_LT(node.store().used_memory(), kBudgetLimit + 250'000);
    EXPECT_LE(node.budget().remaining(), 250'000);
  }
}

// Each body adds 1 MB and removes it again.
TEST(MemoryBudget, AScriptIsChargedItsNetGrowth) {
  for (const std::string body : {
           "r('rpush', 'k', v) r('lpop', 'k')",
           "r('lpush', 'k', v, 'keep') r('ltrim', 'k', 0, 0)",
           "r('rpush', 'k', 'keep', v) r('lrem', 'k', 0, v) r('ltrim', 'k', 0, 0)",
           "r('rpush', 'k', v) r('lset', 'k', -1, '') r('ltrim', 'k', 0, 0)",
           "r('sadd', 'k', 'keep', v) r('srem', 'k', v)",
           "r('hset', 'k', 'f', v) r('hset', 'k', 'f', '')",
           "r('hsetex', 'k', 'ex', 100, 'fields', 2, 'keep', '', 'f', v) r('hdel', 'k', 'f')",
           "r('hset', 'k', 'keep', '', 'f', v) r('hpexpire', 'k', 0, 'fields', 1, 'f')",
           "r('zadd', 'k', 1, 'keep', 2, v) r('zpopmax', 'k')",
           "r('xadd', 'k', '*', 'f', v) r('xtrim', 'k', 'maxlen', 0)",
           "r('xdel', 'k', r('xadd', 'k', '*', v, ''))",
           "r('xgroup', 'create', 'k', v, 0, 'mkstream') r('xgroup', 'destroy', 'k', v)",
           "r('xgroup', 'create', 'k', i, 0, 'mkstream') r('xgroup', 'createconsumer', 'k', i, v) r('del', 'k')",
           "r('arset', 'k', 0, 'keep', v) r('ardel', 'k', 1)",
           "r('json.set', 'k', '$', '[\"' .. v .. '\"]') r('json.arrpop', 'k')",
           "r('set', 'k', v) r('pexpire', 'k', 0)",
           "r('set', 'k', v) r('sunionstore', 'k', 'none')",
           "r('set', 'k', v) r('set', 'b', '') r('rename', 'b', 'k')",
           "r('set', 'k', v) r('move', 'k', 1) r('flushall')",
           "r('set', 'k', v) r('copy', 'k', 'c') r('flushdb')",
       }) {
    SCOPED_TRACE(body);
    BudgetedStore node;
    node.level = kFourthLevel;
    const std::string script = "local r, v = redis.call, string.rep('x', 2^20) for i = 1, 3 do " + body + " end";
    EXPECT_EQ(node.apply({"EVAL", script, "0"}), "$-1\r\n");
    EXPECT_GE(node.budget().charged(), 0);
    EXPECT_LT(node.budget().charged(), 1000);
  }
}

TEST(MemoryBudget, AScriptHasAnExtraMarginAndNoMore) {
  for (const std::string body : {
           "r('rpush', 'k', v)",
           "r('setrange', i, 2^20, 'x')",
           "r('set', i, v) r('move', i, 1)",
           "r('set', 'k', v) r('copy', 'k', i, 'db', 1)",
           "r('set', i, '') r('rename', i, v .. i)",
           "r('xreadgroup', 'group', 'g', v .. i, 'streams', 's', '>')",
       }) {
    SCOPED_TRACE(body);
    BudgetedStore node;
    node.level = kFourthLevel;
    node.apply({"XGROUP", "CREATE", "s", "g", "0", "MKSTREAM"});
    node.allow(0);
    const std::string script = "local r, v = redis.call, string.rep('x', 2^20) for i = 1, 100 do " + body + " end";
    EXPECT_TRUE(node.apply({"EVAL", script, "0"}).starts_with("-" + std::string(kOverBudget)));
    EXPECT_GT(node.budget().charged(), static_cast<std::int64_t>(MemoryLimit::kExtraMargin - 2 * kBudgetLimit));
    EXPECT_LT(node.store().used_memory(), MemoryLimit::kExtraMargin + 2 * kBudgetLimit);
    EXPECT_EQ(node.apply({"SETRANGE", "alone", "2000000", "x"}), error_line(kOverBudget));
  }
}

// If such a value counted as used memory, eviction during a snapshot would free nothing and delete every large value,
// and writes would then be refused.
TEST(MemoryBudget, ADeletedValueThatASnapshotStillNeedsIsNotCounted) {
  BudgetedStore node;
  fill_every_type(node);
  node.store().begin_walk();
  node.apply({"DEL", "string", "list", "set", "hash", "zset", "stream", "array", "hll"});
  node.store().free_some(100'000);
  EXPECT_EQ(node.store().used_memory(), 0U);
  node.store().end_walk();
  node.store().free_some(100'000);
  EXPECT_EQ(node.store().used_memory(), 0U);
}

// New writes have taken the space of these values, so the data would exceed maxmemory.
TEST(MemoryBudget, DeletedValuesAreNotCountedAgainWhenTheSnapshotHasWrittenThem) {
  BudgetedStore node;
  fill_every_type(node);
  node.store().begin_walk();
  node.apply({"DEL", "string", "list", "set", "hash", "zset", "stream", "array", "hll"});
  node.store().free_some(100'000);
  for (std::string piece; node.store().walk(piece);) ASSERT_EQ(node.store().used_memory(), 0U);
  EXPECT_EQ(node.store().used_memory(), 0U);
}

TEST(MemoryBudget, AGrantForAnotherLimitIsIgnored) {
  BudgetedStore node;
  node.allow(10);
  node.budget().grant(2 * kBudgetLimit, {.ceiling = node.budget().ceiling_for(1000)});
  EXPECT_EQ(node.budget().remaining(), 10);
  node.store().set_setting("maxmemory", std::to_string(8 * kBudgetLimit));
  node.budget().load(node.store());
  EXPECT_EQ(node.budget().remaining(), static_cast<std::int64_t>(10 * kBudgetLimit));
}

TEST(MemoryBudget, RepliesAndWorkingMemoryThatRepeatAValueAreBounded) {
  BudgetedStore node;
  const std::string large(std::size_t{8} << 20, 'x');
  node.apply({"MSET", "string", large, "short", std::string(5000, 'a')});
  node.apply({"SADD", "set", large});
  node.apply({"HSET", "hash", "f", large});
  node.apply({"ZADD", "zset", "1", large});
  node.apply({"ARSET", "array", "0", large});
  node.apply({"XADD", "stream", "1-1", "f", large});
  node.apply({"XGROUP", "CREATE", "stream", "g", "0"});
  node.apply({"XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">"});
  node.apply(with_repeats({"RPUSH", "list"}, {"string"}, 12));
  const std::vector<BudgetWords> refused{
      with_repeats({"MGET"}, {"string"}, 12),
      with_repeats({"HMGET", "hash"}, {"f"}, 12),
      with_repeats({"ARMGET", "array"}, {"0"}, 12),
      with_repeats(with_repeats({"XREAD", "STREAMS"}, {"stream"}, 12), {"0"}, 12),
      with_repeats({"ZUNION", "12"}, {"zset"}, 12),
      with_repeats({"ZUNIONSTORE", "to", "12"}, {"set"}, 12),
      {"SRANDMEMBER", "set", "-50"},
      {"HRANDFIELD", "hash", "-50", "WITHVALUES"},
      {"ZRANDMEMBER", "zset", "-50"},
      {"SORT", "list", "BY", "*", "ALPHA"},
      {"SORT", "list", "ALPHA", "GET", "*"},
      {"LCS", "short", "short"},
  };
  for (const BudgetWords& words : refused) EXPECT_EQ(node.apply(words), error_line(kOverTransientMax)) << words[0];

  const std::vector<BudgetWords> executed{
      with_repeats({"HGETEX", "hash", "EX", "100", "FIELDS", "12"}, {"f"}, 12),
      with_repeats(with_repeats({"XREADGROUP", "GROUP", "g", "c", "STREAMS"}, {"stream"}, 12), {"0"}, 12),
      with_repeats({"XCLAIM", "stream", "g", "c", "0"}, {"1-1"}, 12),
  };
  for (const BudgetWords& words : executed) EXPECT_EQ(node.apply(words), error_line(kReplyDropped)) << words[0];
  EXPECT_EQ(node.apply({"HTTL", "hash", "FIELDS", "1", "f"}), "*1\r\n:100\r\n");
  EXPECT_TRUE(node.apply({"XPENDING", "stream", "g", "-", "+", "1"}).ends_with(":25\r\n")) << "all were delivered";
}

// The oracle has no limit, and runs only the commands that the leader has accepted.
TEST(MemoryBudget, ACommandGetsItsWholeReplyOrChangesNothing) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Random random(seed);
    BudgetedStore leader;
    BudgetedStore follower;
    BudgetedStore oracle;
    follower.omits_replies = true;
    for (BudgetedStore* node : {&leader, &follower, &oracle}) {
      node->level = kNewestLevel;
      node->protocol = seed % 2 == 0 ? resp::Writer::Protocol::kResp2 : resp::Writer::Protocol::kResp3;
      node->apply({"XGROUP", "CREATE", "x", "g", "0", "MKSTREAM"});
      for (int i = 1; i <= 60; ++i) {
        const std::string name = std::to_string(i);
        const std::string text = name + std::string(5000, 'e');
        const std::vector<BudgetWords> adds{{"RPUSH", "l", text},           {"SADD", "s", text},
                                            {"ZADD", "z", name, text},      {"HSET", "h", name, text},
                                            {"XADD", "x", name, "f", text}, {"APPEND", "k", text}};
        for (const BudgetWords& words : adds) node->apply(words);
      }
    }
    int refused = 0;
    for (int step = 0; step < 60; ++step) {
      const int count = 1 + static_cast<int>(random.below(30));
      const std::string n = std::to_string(count);
      const std::vector<BudgetWords> choices{
          {"LPOP", "l", n},
          {"LMPOP", "1", "l", "RIGHT", "COUNT", n},
          {"SPOP", "s", n},
          {"ZPOPMAX", "z", n},
          {"GETDEL", "k"},
          {"SET", "k", "v", "GET"},
          {"XREADGROUP", "GROUP", "g", n, "COUNT", n, "STREAMS", "x", ">"},
          {"XREADGROUP", "GROUP", "g", "c", "COUNT", n, "CLAIM", "0", "STREAMS", "x", ">"},
          {"XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", "0"},
          {"XAUTOCLAIM", "x", "g", "c", "0", "0", "COUNT", n},
          with_repeats({"XCLAIM", "x", "g", "c", "0"}, {"1"}, count),
          with_repeats({"HGETEX", "h", "EX", n, "FIELDS", n}, {n}, count),
          {"SORT", "l", "ALPHA", "LIMIT", "0", n},
          {"ZRANGE", "z", "0", n, "WITHSCORES"},
          {"XRANGE", "x", "-", n},
          {"HSCAN", "h", "0", "COUNT", n}};
      const BudgetWords& words = choices[random.below(choices.size())];
      SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step) + ": " + words[0]);
      leader.request_bytes = follower.request_bytes = random.below(160'000);
      const std::string reply = leader.apply(words);
      const bool is_refused = reply == error_line(kOverFreeMemory);
      refused += is_refused ? 1 : 0;
      ASSERT_EQ(follower.apply(words) == error_line(kOverFreeMemory), is_refused);
      ASSERT_EQ(follower.nominal_reply, resp::Writer::nominal_size(reply, resp::Writer::kElementBytes));
      ASSERT_LE(reply.size(), leader.request_bytes + 1000);
      ASSERT_TRUE(oracle.apply(is_refused ? BudgetWords{"DBSIZE"} : words) == reply || is_refused);
      ASSERT_EQ(leader.digest(), oracle.digest());
      ASSERT_EQ(follower.digest(), oracle.digest());
    }
    EXPECT_GT(refused, 5);
    EXPECT_LT(refused, 55);
  }
}

// The leader replies in its client's protocol and followers reply in RESP2, so their replies reach the size limit after
// different numbers of random draws.
TEST(MemoryBudget, ARandomChoiceThatIsTooLargeLeavesTheSameRandomnessInBothProtocols) {
  std::vector<std::uint64_t> draws;
  for (const auto protocol : {resp::Writer::Protocol::kResp2, resp::Writer::Protocol::kResp3}) {
    BudgetedStore node;
    node.protocol = protocol;
    node.store().set_setting("proto-max-bulk-len", "100000");
    node.apply({"HSET", "hash", "field", "value"});
    for (const std::string count : {"-8000", "-10000"}) {  // RESP2 refuses -10000 before any random draw
      EXPECT_EQ(node.apply({"HRANDFIELD", "hash", count, "WITHVALUES"}).front(), '-');
      draws.push_back(node.next_random);
    }
  }
  EXPECT_EQ(draws[0], draws[2]);
  EXPECT_EQ(draws[1], draws[3]);
}

BudgetWords draw_charged_write(Random& random) {
  const std::string key = "k" + std::to_string(random.below(6));
  const std::string other = "k" + std::to_string(random.below(6));
  const std::string field = "f" + std::to_string(random.below(8));
  const std::string number = std::to_string(1 + random.below(9000));
  const std::string ttl = std::to_string(1 + random.below(40));
  const std::string value(random.below(6000U), 'v');
  std::vector<BudgetWords> writes{
      {"SET", key, value, "PX", ttl},
      {"SETRANGE", key, number, "x"},
      {"COPY", key, other, "REPLACE"},
      {"RENAME", key, other},
      {"PEXPIRE", key, ttl},
      {"DEL", key},
      {"HSET", key, field, value},
      {"HSETEX", key, "PX", ttl, "FIELDS", "1", field, value},
      {"HPEXPIRE", key, ttl, "FIELDS", "1", field},
      {"RPUSH", key, value},
      {"SADD", key, value},
      {"SUNIONSTORE", key, other},
      {"XADD", key, "MAXLEN", "3", "*", field, value},
      {"XGROUP", "CREATE", key, "g", "0"},
      {"XREADGROUP", "GROUP", "g", field, "STREAMS", key, ">"},
      {"HDEL", key, field},
      {"LPOP", key},
      {"ZADD", key, number, value},
      {"ZPOPMIN", key},
      {"ARSET", key, ttl, value},
      {"ARDELRANGE", key, "0", ttl},
  };
  BudgetWords write = std::move(writes[random.below(writes.size())]);
  if (random.below(4) != 0) write.insert(write.begin(), {"EVAL", "return redis.pcall(unpack(ARGV))", "0"});
  return write;
}

// One node never frees expired or deleted values, one frees them at once, and one also restarts from snapshots.
void expect_equal_charges(std::uint8_t level) {
  BudgetedStore idle;
  BudgetedStore tidy;
  BudgetedStore restarted;
  idle.level = tidy.level = restarted.level = level;
  Random random(1);
  int refusals = 0;
  for (int step = 0; step < 5000; ++step) {
    const BudgetWords write = draw_charged_write(random);
    const std::uint64_t elapsed_ms = random.below(3U);
    for (BudgetedStore* node : {&idle, &tidy, &restarted}) {
      node->clock_ms += elapsed_ms;
      if (step % 40 == 0) node->allow(15'000);
    }
    if (step % 310 == 0) restarted.restart_from_snapshot();
    const std::string reply = idle.apply(write);
    refusals += reply.starts_with("-OOM") ? 1 : 0;
    for (BudgetedStore* node : {&tidy, &restarted}) {
      ASSERT_EQ(node->apply(write), reply) << "step " << step;
      ASSERT_EQ(node->budget().charged(), idle.budget().charged()) << "step " << step;
      node->store().expire_due(100);
      node->store().free_some(100'000);
    }
  }
  if (level == kThirdLevel) {
    EXPECT_GT(refusals, 50);
  }
  EXPECT_EQ(tidy.digest(), idle.digest());
  EXPECT_EQ(restarted.digest(), idle.digest());
}

TEST(MemoryBudget, ChargesDoNotDependOnBackgroundWorkOrSnapshots) {
  expect_equal_charges(kThirdLevel);
  expect_equal_charges(kFourthLevel);
}

}  // namespace
}  // namespace redraft::commands
