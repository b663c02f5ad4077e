#include "server/replica/shards/link/link_window.h"

#include <gtest/gtest.h>

#include <vector>

namespace redraft::replica {
namespace {

using Entered = std::vector<SessionId>;
constexpr std::uint64_t kHalfWindow = LinkWindow::kBytes / 2;

TEST(LinkWindow, RequestsEnterInOrderAsFarAsTheyFit) {
  LinkWindow window;
  EXPECT_TRUE(window.enter(SessionId{1}, kHalfWindow, {}));
  EXPECT_FALSE(window.enter(SessionId{2}, kHalfWindow + 1, {}));
  EXPECT_FALSE(window.enter(SessionId{3}, 1, {}));
  EXPECT_FALSE(window.enter(SessionId{4}, kHalfWindow, {}));
  EXPECT_EQ(window.leave(SessionId{1}), (Entered{SessionId{2}, SessionId{3}}));
  EXPECT_EQ(window.bytes(), kHalfWindow + 2);
}

TEST(LinkWindow, ARequestLargerThanTheWindowEntersAlone) {
  LinkWindow window;
  EXPECT_TRUE(window.enter(SessionId{1}, 3 * LinkWindow::kBytes, {}));
  EXPECT_FALSE(window.enter(SessionId{2}, 1, {}));
  EXPECT_EQ(window.leave(SessionId{1}), Entered{SessionId{2}});
}

TEST(LinkWindow, RequestsWithACommonKeyAreNotInsideTogether) {
  LinkWindow window;
  EXPECT_TRUE(window.enter(SessionId{1}, 1, {7, 8}));
  EXPECT_TRUE(window.enter(SessionId{2}, 1, {9}));
  EXPECT_FALSE(window.enter(SessionId{3}, 1, {6, 8}));
  EXPECT_EQ(window.leave(SessionId{2}), Entered{});
  EXPECT_EQ(window.leave(SessionId{1}), Entered{SessionId{3}});
}

TEST(LinkWindow, AskingAgainKeepsThePlaceAndLeavingTheQueueFreesIt) {
  LinkWindow window;
  EXPECT_TRUE(window.enter(SessionId{1}, kHalfWindow, {}));
  EXPECT_FALSE(window.enter(SessionId{2}, LinkWindow::kBytes, {}));
  EXPECT_FALSE(window.enter(SessionId{3}, 1, {}));
  EXPECT_FALSE(window.enter(SessionId{2}, LinkWindow::kBytes, {}));
  EXPECT_TRUE(window.enter(SessionId{1}, kHalfWindow, {}));
  EXPECT_EQ(window.leave(SessionId{2}), Entered{SessionId{3}});
  EXPECT_EQ(window.bytes(), kHalfWindow + 1);
}

}  // namespace
}  // namespace redraft::replica
