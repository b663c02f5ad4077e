#include "server/replica/state/revocations.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/former_credentials.h"
#include "server/store/codec.h"

namespace redraft::replica {
namespace {

// The oracle is the list of all kills. The record may say that it has forgotten some, but never spares a victim.
TEST(Revocations, JudgeLikeAListThatForgetsNothing) {
  std::mt19937_64 random(103);
  store::Store store({.databases = 1});
  std::vector<std::pair<std::uint64_t, KillScope>> all;
  for (int step = 0; step < 600; ++step) {
    const KillScope scope{.user = "user" + std::to_string(random() % 150), .is_exact = random() % 2 == 0};
    Revocations::add(store, store::encode(scope), random() % 1000);
    const Revocations record = Revocations::of(store);
    ASSERT_TRUE(all.empty() || record.newest() > all.back().first);
    all.emplace_back(record.newest(), scope);

    const std::string user = "user" + std::to_string(random() % 150);
    const ClientLogin login{user, 1, "127.0.0.1:1"};
    const std::uint64_t since = all[random() % all.size()].first;
    KillVerdict wanted = KillVerdict::kSpared;
    for (const auto& [number, kill] : all) {
      if (number > since) wanted = std::max(wanted, kill.judge(login));
    }
    const KillVerdict found = record.judge(login, since);
    EXPECT_TRUE(found == wanted || (found == KillVerdict::kForgotten && record.is_long_past(since))) << step;
  }
  EXPECT_LT(store.setting(kRevocations)->size(), 4096);
}

TEST(Revocations, AnUnreadableKillMayMatchEverybody) {
  store::Store store({.databases = 1});
  Revocations::add(store, "\xff", 5);
  EXPECT_EQ(Revocations::of(store).judge({"app", 1, "127.0.0.1:1"}, 0), KillVerdict::kPossible);
}

TEST(FormerCredentials, KeepTheNewestPasswordsOfEachUser) {
  store::Store store({.databases = 1});
  for (int number = 0; number < 600; ++number) {
    FormerCredentials former(store);
    former.note_passwords("app", "on #kept #" + std::to_string(number) + " ~*", "on #kept ~*");
    former.save(store);
  }
  const FormerCredentials former(store);
  EXPECT_TRUE(former.had_password("app", "88"));
  EXPECT_FALSE(former.had_password("app", "87"));
  EXPECT_FALSE(former.had_password("app", "kept"));
  EXPECT_FALSE(former.had_password("other", "599"));
}

}  // namespace
}  // namespace redraft::replica
