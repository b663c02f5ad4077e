#include "server/replica/group/changed_defaults.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/commands/feature_level.h"

namespace redraft::replica {
namespace {

void set(const std::vector<std::string>& words, store::Store& store) {
  for (std::size_t i = 1; i + 1 < words.size(); i += 2) store.set_setting(words[i], words[i + 1]);
}

TEST(ChangedDefaults, AreAdoptedOnceWhenTheFeatureLevelRises) {
  store::Store store(store::Options{.databases = 1});
  store.set_setting("script-steps-max", "4000000000");
  EXPECT_EQ(updated_defaults(store, commands::kFirstLevel), std::vector<std::string>{});
  const std::vector<std::string> words = updated_defaults(store, commands::kSecondLevel);
  EXPECT_EQ(words, (std::vector<std::string>{"0", "defaults-level", "2", "script-steps-max", "300000000"}));
  set(words, store);
  store.set_setting("script-steps-max", "4000000000");
  EXPECT_EQ(updated_defaults(store, commands::kSecondLevel), std::vector<std::string>{}) << "what is set later stays";
}

TEST(ChangedDefaults, SkipReleasesAndKeepAConfiguredValue) {
  store::Store store(store::Options{.databases = 1});
  store.set_setting("script-steps-max", "4000000000");
  store.set_setting("script-memory-max", "134217728");
  const auto is_configured = [](std::string_view name) { return name == "script-memory-max"; };
  set(updated_defaults(store, commands::kSixthLevel, is_configured), store);
  EXPECT_EQ(store.setting("script-steps-max"), "-1");
  EXPECT_EQ(store.setting("script-memory-max"), "134217728");
}

TEST(ChangedDefaults, DoNotOverrideAChangedSetting) {
  store::Store store(store::Options{.databases = 1});
  store.set_setting("script-steps-max", "1000000");
  set(updated_defaults(store, commands::kNewestLevel), store);
  EXPECT_EQ(store.setting("script-steps-max"), "1000000");
}

}  // namespace
}  // namespace redraft::replica
