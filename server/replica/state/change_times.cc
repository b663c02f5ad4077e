#include "server/replica/state/change_times.h"

#include <fmt/core.h>

#include <algorithm>
#include <sstream>

#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {
namespace {

// Deleted users stay in the record, so it needs a limit.
constexpr std::size_t kChangeTimesMax = 256;
constexpr std::size_t kNameHashDigits = 12;
constexpr std::string_view kAllUsers = "user ";  // also the prefix of one user's name

std::string changed_name_hash(std::string_view name) {
  // requirepass is the password of that user.
  return local::password_hash(name == "requirepass" ? "user default" : name).substr(0, kNameHashDigits);
}

}  // namespace

std::vector<std::string> ChangeTimes::names_of_users(std::span<const std::string_view> change) {
  if (change[0] == "load") return {std::string(kAllUsers)};
  const std::span<const std::string_view> users = change[0] == "deluser" ? change.subspan(1) : change.subspan(1, 1);
  if (users.size() > kChangeTimesMax) return {std::string(kAllUsers)};
  std::vector<std::string> names;
  for (const std::string_view user : users) names.push_back(std::string(kAllUsers).append(user));
  return names;
}

ChangeTimes::ChangeTimes(const store::Store& store) {
  std::istringstream words(store.setting(kChangeTimes).value_or(""));
  for (std::pair<std::string, std::int64_t> one; words >> one.first >> one.second;) times_.push_back(one);
}

void ChangeTimes::note(std::string_view name, std::int64_t wall_ms) {
  const std::string hash = changed_name_hash(name);
  std::erase_if(times_, [&hash](const auto& one) { return one.first == hash; });
  if (times_.size() >= kChangeTimesMax) times_.erase(times_.begin());
  times_.emplace_back(hash, wall_ms);
}

void ChangeTimes::save(store::Store& store) const {
  std::string record;
  for (const auto& [hash, wall_ms] : times_) record += fmt::format("{} {}\n", hash, wall_ms);
  store.set_setting(kChangeTimes, record);
}

std::int64_t ChangeTimes::of(std::string_view name) const {
  const std::string own = changed_name_hash(name);
  const bool is_user = name.starts_with(kAllUsers) || name == "requirepass";
  const std::string group = is_user ? changed_name_hash(kAllUsers) : own;
  std::int64_t last_ms = times_.size() >= kChangeTimesMax ? times_.front().second : 0;
  for (const auto& [hash, wall_ms] : times_) {
    if (hash == own || hash == group) last_ms = std::max(last_ms, wall_ms);
  }
  return last_ms;
}

}  // namespace redraft::replica
