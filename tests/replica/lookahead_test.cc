#include "server/replica/state/lookahead.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace redraft::replica {
namespace {

using commands::CommandId;

CommandId id_of(std::string_view name) {
  return commands::find_command(std::span(&name, 1))->id;
}

// As many as apply will step through, whatever they are: without keys, with more keys than a group holds, with keys
// that the range does not tell, unknown to this version, cut off behind the last.
TEST(Lookahead, StepsThroughEveryCommandOfAnEntry) {
  store::Store store({.databases = 1, .hash_seed = 3});
  store.begin_entry(1, 1);
  store.set_string(0, "key", "value", 0);
  const std::vector<std::vector<std::string_view>> kinds = {{"set", "key", "v"},
                                                            {"mset", "key", "1", "other", "2"},
                                                            {"eval", "return 1", "1", "key"},
                                                            {"flushall"},
                                                            {"get"},
                                                            {"del", "a", "b", "c", "d", "e", "f", "g"},
                                                            {"bitop", "not", "to", "from"}};
  Lookahead lookahead;
  for (std::size_t length = 1; length < 3 * store::Store::kPrefetchMax; ++length) {
    std::string entry;
    for (std::size_t i = 0; i < length; ++i) {
      const auto& arguments = kinds[i * 5 % kinds.size()];
      const CommandId id = i % 11 == 10 ? CommandId::kTransaction : id_of(arguments[0]);
      append_command(entry, {.id = id, .db = static_cast<std::uint32_t>(i % 2)}, arguments);
    }
    lookahead.begin(entry);
    for (std::size_t i = 0; i < length; ++i) {
      const Lookahead::Decoded* const decoded = lookahead.next();
      ASSERT_NE(decoded, nullptr);
      lookahead.prefetch(store);
      EXPECT_EQ(decoded->arguments, kinds[i * 5 % kinds.size()]);
      EXPECT_EQ(decoded->header.db, i % 2);
    }
    EXPECT_EQ(lookahead.next(), nullptr);
    EXPECT_FALSE(lookahead.malformed());
  }
  EXPECT_EQ(store.counts(0).keys, 1u);
  EXPECT_EQ(store.take_read_hits() + store.take_read_misses(), 0u);
}

TEST(CommandReader, DecodesNumbersOfEveryLength) {
  const std::vector<std::string_view> arguments = {"get", "k"};
  for (int bits = 0; bits < 64; ++bits) {
    for (const std::uint64_t value : {(std::uint64_t{1} << bits) - 1, std::uint64_t{1} << bits, ~0UL >> bits}) {
      const CommandHeader written{
          .id = id_of("get"), .connection = value, .number = value / 3, .details = {bits % 2 == 0 ? 0 : value, 0}};
      std::string entry;
      append_command(entry, written, arguments);
      EXPECT_EQ(entry.size(), encoded_size(written, arguments));
      CommandReader reader(entry);
      CommandHeader read{.db = 9, .user = 9, .details = {9, 9}};
      std::vector<std::string_view> read_arguments(5);
      ASSERT_TRUE(reader.next(read, read_arguments)) << value;
      EXPECT_EQ(read.connection, written.connection);
      EXPECT_EQ(read.number, written.number);
      EXPECT_EQ(read.db + read.user, 0u);
      EXPECT_EQ(read.details, written.details);
      EXPECT_EQ(read_arguments, arguments);
      for (std::size_t size = 1; size < entry.size(); ++size) {
        const std::string prefix = entry.substr(0, size);
        CommandReader truncated(prefix);
        EXPECT_FALSE(truncated.next(read, read_arguments));
        EXPECT_TRUE(truncated.malformed());
      }
    }
  }
}

// A snapshot can replace the store between the prefetch of a read and its execution.
TEST(KnownKey, HashesFromAnotherStoreAreIgnored) {
  const std::string_view name = "key";
  store::KeyHashes hashes;
  const store::Store::KeyName names[] = {{.name = name, .hashes = &hashes}};
  store::Store({.databases = 1, .hash_seed = 3}).prefetch(names);
  ASSERT_EQ(hashes.seed, 3u);
  for (const std::uint64_t seed : {3u, 4u}) {
    store::Store store({.databases = 1, .hash_seed = seed});
    store.begin_entry(1, 1);
    store.set_string(0, std::string(name), "value", 0);
    const store::Store::KnownKey known(store, name, hashes);
    EXPECT_TRUE(store.exists(0, name));
    EXPECT_FALSE(store.exists(0, name.substr(0, 2)));
  }
}

TEST(KeyGroup, TakesNoMoreThanThereIsRoomFor) {
  const std::vector<std::string> texts(100, "key");
  std::vector<std::string_view> arguments(texts.begin(), texts.end());
  arguments[0] = "del";
  KeyGroup group;
  EXPECT_FALSE(group.full());
  group.add(*commands::find_command(id_of("del")), 0, arguments);
  EXPECT_TRUE(group.full());
  group.prefetch(store::Store({.databases = 1}));
}

}  // namespace
}  // namespace redraft::replica
