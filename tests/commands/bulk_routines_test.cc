// The routines that handle many bytes or elements at once, against models that handle one at a time.

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "server/commands/bit_scan.h"
#include "server/commands/hyperloglog.h"
#include "tests/commands/script_runner.h"

namespace redraft::commands {
namespace {

std::string random_bytes(Random& random, std::size_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random.next());
  return bytes;
}

std::string string_at(const store::Store& store, std::string_view name) {
  const store::Key* const key = store.find(0, name);
  std::string scratch;
  return key == nullptr ? std::string() : std::string(key->string(scratch));
}

std::string combine_bit_by_bit(std::string_view operation, const std::vector<std::string>& sources) {
  std::string result(std::ranges::max(sources, {}, &std::string::size).size(), '\0');
  for (std::size_t at = 0; at < result.size(); ++at) {
    unsigned all = 0xff;
    unsigned odd = 0;
    unsigned others = 0;
    unsigned once = 0;
    const auto byte = [at](const std::string& text) { return at < text.size() ? text[at] & 0xffU : 0; };
    for (const std::string& source : sources) {
      all &= byte(source);
      odd ^= byte(source);
      if (&source != &sources.front()) others |= byte(source);
    }
    for (unsigned bit = 1; operation == "ONE" && bit < 0x100; bit *= 2) {
      if (std::ranges::count_if(sources, [&](const std::string& text) { return (byte(text) & bit) != 0; }) == 1) {
        once |= bit;
      }
    }
    const unsigned first = byte(sources.front());
    const std::array<std::pair<std::string_view, unsigned>, 8> results = {{{"AND", all},
                                                                           {"OR", first | others},
                                                                           {"XOR", odd},
                                                                           {"NOT", ~first},
                                                                           {"DIFF", first & ~others},
                                                                           {"DIFF1", ~first & others},
                                                                           {"ANDOR", first & others},
                                                                           {"ONE", once}}};
    for (const auto& [name, value] : results) {
      if (name == operation) result[at] = static_cast<char>(value);
    }
  }
  return result;
}

TEST(Bitop, AgreesWithAModelAtTheBordersOfVectorsAndPages) {
  Random random(1);
  constexpr std::array<std::size_t, 6> kBorders = {2, 32, 4080, 4096, 16320, 32640};
  for (const std::string operation : {"AND", "OR", "XOR", "NOT", "DIFF", "DIFF1", "ANDOR", "ONE"}) {
    for (std::uint64_t round = 0; round < 12; ++round) {
      store::Store store({.databases = 1, .hash_seed = 1});
      std::vector<std::string> sources(operation == "NOT" ? 1 : 2 + random.below(3));
      const std::string to = "k" + std::to_string(random.below(2 * sources.size()));  // often a source
      std::string request = "BITOP ";
      request.append(operation).append(" ").append(to);
      for (std::size_t i = 0; i < sources.size(); ++i) {
        sources[i] = random_bytes(random, kBorders[random.below(kBorders.size())] + random.below(5) - 2);
        if (!sources[i].empty()) store.set_string(0, "k" + std::to_string(i), sources[i], 0);
        request += " k" + std::to_string(i);
      }
      // A script writes in pieces of another size.
      if (round % 2 == 1) request = "EVAL \"return redis.call(unpack(ARGV))\" 0 " + request;
      const std::string expected = combine_bit_by_bit(operation, sources);
      ASSERT_EQ(ScriptRunner(store).run(request + "\n"),
                request + "\n    => :" + std::to_string(expected.size()) + "\n");
      ASSERT_TRUE(string_at(store, to) == expected) << request;
    }
  }
}

TEST(BitScan, CountsTheOnesOfEachLength) {
  Random random(2);
  const std::string bytes = random_bytes(random, 300);
  std::uint64_t ones = 0;
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    ASSERT_EQ(count_ones(std::string_view(bytes).substr(0, size)), ones);
    ones += static_cast<std::uint64_t>(std::popcount(static_cast<unsigned char>(bytes[size])));
  }
}

HyperLogLog::Registers random_registers(Random& random) {
  HyperLogLog::Registers registers{};
  const std::uint64_t highest = random.below(2) == 0 ? 32 : 63;  // the sparse form ends at 32
  for (std::uint64_t left = std::uint64_t{1} << random.below(16); left > 0; --left) {
    registers[random.below(50) == 0 ? registers.size() - 1 : random.below(registers.size())] =
        static_cast<std::uint8_t>(1 + random.below(highest));
  }
  return registers;
}

void raise_one_by_one(HyperLogLog& hll, const HyperLogLog::Registers& registers, std::size_t sparse_bytes_max) {
  for (std::size_t i = 0; i < registers.size(); ++i) {
    if (registers[i] != 0) hll.raise(i, registers[i], sparse_bytes_max);
  }
}

TEST(HyperLogLog, MergesAsIfItRaisedOneRegisterAtATime) {
  Random random(3);
  for (std::uint64_t round = 0; round < 60; ++round) {
    const std::size_t sparse_bytes_max = random.below(3) == 0 ? 0 : 1000;
    const HyperLogLog::Registers first = random_registers(random);
    const HyperLogLog::Registers second = random_registers(random);
    HyperLogLog::Registers expected{};
    std::ranges::transform(first, second, expected.begin(), [](auto a, auto b) { return std::max(a, b); });
    HyperLogLog model;
    raise_one_by_one(model, first, sparse_bytes_max);
    HyperLogLog merged = model;
    HyperLogLog::Registers read = second;
    ASSERT_TRUE(model.merge_into(read));
    ASSERT_TRUE(read == expected) << round;

    raise_one_by_one(model, expected, sparse_bytes_max);
    merged.raise_all(expected, sparse_bytes_max);
    ASSERT_TRUE(merged.bytes() == model.bytes()) << round;

    ASSERT_TRUE(merged.make_dense());
    ASSERT_EQ(merged.bytes().size(), HyperLogLog::kDenseSize);
    for (std::size_t bit = 0; bit < 6 * expected.size(); ++bit) {
      const int stored = merged.bytes()[HyperLogLog::kHeaderSize + bit / 8] >> bit % 8 & 1;
      if (stored != (expected[bit / 6] >> bit % 6 & 1)) FAIL() << "round " << round << ", bit " << bit;
    }
  }
}

// Sorting moves the zeros into whole words, which the histogram counts at once.
TEST(HyperLogLog, TheEstimateDoesNotDependOnTheOrderOfTheRegisters) {
  Random random(4);
  for (std::uint64_t round = 0; round < 20; ++round) {
    HyperLogLog::Registers registers = random_registers(random);
    for (std::uint8_t& value : registers) value %= 20;
    const std::uint64_t estimate = estimate_count(registers);
    std::ranges::sort(registers);
    ASSERT_EQ(estimate_count(registers), estimate) << round;
  }
}

TEST(Arrays, InfoAndAggregatesAgreeWithAMap) {
  Random random(5);
  for (std::uint64_t round = 0; round < 12; ++round) {
    store::Store store({.databases = 1, .hash_seed = 1});
    ScriptRunner runner(store);
    const std::uint64_t span = std::uint64_t{1} << (10 + random.below(11));
    const std::uint64_t base = random.below(2) == 0 ? 0 : ~std::uint64_t{0} - span;
    std::map<std::uint64_t, std::int64_t> model;
    std::string request = "ARMSET a";
    for (int i = 0; i < 1500; ++i) {
      const std::uint64_t index = base + random.below(span);
      model[index] = static_cast<std::int64_t>(random.below(2000)) - 1000;
      request += " " + std::to_string(index) + " " + std::to_string(model[index]);
    }
    const auto reply = [&](const std::string& line) { return runner.run(line + "\n").substr(line.size() + 8); };
    ASSERT_EQ(reply(request), ":" + std::to_string(model.size()) + "\n");

    std::map<std::uint64_t, int> slices;
    for (const auto& [index, value] : model) ++slices[index / 4096];
    const auto dense = std::ranges::count_if(slices, [](const auto& slice) { return slice.second > 10; });
    EXPECT_NE(reply("ARINFO a FULL")
                  .find("dense-slices :" + std::to_string(dense) +
                        " $13 sparse-slices :" + std::to_string(std::ssize(slices) - dense) + " "),
              std::string::npos);

    const std::uint64_t from = base + random.below(span / 2);
    const std::uint64_t to = from + random.below(span / 2);
    std::int64_t used = 0;
    std::int64_t bits = 0;
    for (auto at = model.lower_bound(from); at != model.upper_bound(to); ++at, ++used) bits ^= at->second;
    const std::string range = "AROP a " + std::to_string(from) + " " + std::to_string(to);
    EXPECT_EQ(reply(range + " USED"), ":" + std::to_string(used) + "\n");
    if (used == 0) continue;
    EXPECT_EQ(reply(range + " XOR"), ":" + std::to_string(bits) + "\n");
  }
}

// A loop yields once in 256 steps, so the breaths count the waiters that a push looks at.
TEST(Waiters, APushDoesNotVisitTheQueueBecauseOfAGroupReaderOnAnotherKey) {
  store::Store store({.databases = 1, .hash_seed = 1});
  ScriptRunner runner(store);
  std::string waits = "XGROUP CREATE s g $ MKSTREAM\nreader> XREADGROUP GROUP g c BLOCK 0 STREAMS s s > >\n";
  for (int i = 0; i < 1000; ++i) waits += "c" + std::to_string(i) + "> BRPOP q 0\n";
  std::ignore = runner.run(waits);
  ASSERT_EQ(store.waiters().size(), 1001U);
  const std::uint64_t before = runner.breaths();
  EXPECT_EQ(runner.run("LPUSH q x\n"), "LPUSH q x\n    => :1\n    c0 => *2 $1 q $1 x\n");
  EXPECT_EQ(runner.breaths(), before);
  EXPECT_EQ(store.waiters().keys_on_every_change(), 1U);
  EXPECT_NE(runner.run("DEL s\n").find("reader => -NOGROUP"), std::string::npos);
  EXPECT_EQ(store.waiters().keys_on_every_change(), 0U);
}

}  // namespace
}  // namespace redraft::commands
