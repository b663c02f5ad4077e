#include <gtest/gtest.h>

#include <string>

#include "server/net/listen_address.h"
#include "server/replica/session.h"

// Tests the building blocks of listeners and clients, without sockets.

namespace redraft::net {
namespace {

TEST(Input, KeepsBytesInOrder) {
  replica::Input input;
  EXPECT_TRUE(input.received(0));
  EXPECT_FALSE(input.received(1));
  std::string expected;
  char next = 'a';
  for (std::size_t round = 1; round < 2000; ++round) {
    input.reserve(round % 97);
    ASSERT_GE(input.space().size(), round % 97);
    for (std::size_t i = 0; i < round % 97; ++i) expected += input.space()[i] = next = next == 'z' ? 'a' : next + 1;
    ASSERT_TRUE(input.received(round % 97));
    const std::size_t gone = round % 131 % (expected.size() + 1);
    input.consume(gone);
    expected.erase(0, gone);
    ASSERT_EQ(input.unparsed(), expected);
  }
  EXPECT_LT(input.capacity(), 4 * expected.size() + 1024);
  EXPECT_FALSE(input.received(input.space().size() + 1));
  input.reset();
  EXPECT_EQ(input.capacity() + input.size(), 0U);
}

TEST(ListenAddress, UnderstandsRedisNotation) {
  const auto any = parse_listen_address("*", 1);
  ASSERT_TRUE(any.ok());
  EXPECT_EQ(format_address(any->address), "0.0.0.0:1");
  const auto any6 = parse_listen_address("-::*", 2);
  ASSERT_TRUE(any6.ok());
  EXPECT_TRUE(any6->optional);
  EXPECT_EQ(format_address(any6->address), "[::]:2");
  const auto loopback = parse_listen_address("::1", 3);
  ASSERT_TRUE(loopback.ok());
  EXPECT_TRUE(is_loopback(loopback->address));
  EXPECT_FALSE(parse_listen_address("1.2.3.4.5.6.7.8", 3).ok());
  EXPECT_FALSE(parse_listen_address("::zz", 3).ok());
}

}  // namespace
}  // namespace redraft::net
