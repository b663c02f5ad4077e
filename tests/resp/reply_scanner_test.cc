#include "resp/reply_scanner.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace redraft::resp {
namespace {

const std::vector<std::string> kReplies{
    "+OK\r\n",
    "-ERR no such key\r\n",
    ":-42\r\n",
    "$-1\r\n",
    "*-1\r\n",
    "_\r\n",
    "*0\r\n",
    "$0\r\n\r\n",
    "$11\r\n+OK\r\n*3\r\n--\r\n",
    "*2\r\n*2\r\n:1\r\n$1\r\na\r\n*0\r\n",
    "%2\r\n+a\r\n:1\r\n+b\r\n*1\r\n#t\r\n",
    "=7\r\ntxt:abc\r\n",
    "|1\r\n+ttl\r\n:3600\r\n$1\r\nv\r\n",
    ">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$5\r\nhello\r\n",
    ",-1.5e+10\r\n",
    "*1\r\n~2\r\n$-1\r\n(12345678901234567890\r\n",
};

TEST(ReplyScanner, SplitsAnArrayOfAnyDepth) {
  std::string deep;
  for (int depth = 0; depth < 100'000; ++depth) deep += "*1\r\n";
  deep += "$1\r\n*\r\n";
  const std::string array = "*3\r\n:1\r\n" + deep + "_\r\n";
  EXPECT_EQ(split_array(array), (std::vector<std::string_view>{":1\r\n", deep, "_\r\n"}));
  EXPECT_TRUE(split_array(std::string_view(array).substr(0, array.size() / 2)).empty());
}

TEST(ReplyScanner, FindsTheEndOfEachReplyAtAnySplit) {
  std::string stream;
  for (const std::string& reply : kReplies) stream += reply;
  for (std::size_t cut = 1; cut <= stream.size(); ++cut) {
    ReplyScanner scanner;
    std::vector<std::string> found(1);
    for (std::size_t begin = 0; begin < stream.size(); begin += cut) {
      std::string_view bytes = std::string_view(stream).substr(begin, cut);
      while (!bytes.empty()) {
        const std::size_t size = scanner.scan(bytes);
        found.back() += bytes.substr(0, size);
        bytes.remove_prefix(size);
        if (scanner.ended()) found.emplace_back();
      }
    }
    found.pop_back();
    ASSERT_EQ(found, kReplies) << "in pieces of " << cut;
  }
}

}  // namespace
}  // namespace redraft::resp
