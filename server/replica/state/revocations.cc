#include "server/replica/state/revocations.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "server/proxy_protocol/ids.h"
#include "server/replica/settings/shared_setting.h"
#include "server/store/codec.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kKillsKept = 128;

}  // namespace

// The address of a proxied client depends on its proxy's route. The id of any other client is unique only on its node.
std::string ClientLogin::name() const {
  const std::string id = std::to_string(client_id);
  return protocol::is_proxied_id(client_id) ? id : id + '@' + std::string(address);
}

KillVerdict KillScope::judge(const ClientLogin& login) const {
  const bool matches = (user.empty() || user == login.user) && (client_id == 0 || client_id == login.client_id) &&
                       (address.empty() || address == login.address);
  if (!matches || caller == login.name()) return KillVerdict::kSpared;
  return is_exact ? KillVerdict::kCertain : KillVerdict::kPossible;
}

Revocations Revocations::of(const store::Store& store) {
  return store::decode<Revocations>(store.setting(kRevocations).value_or("")).value_or(Revocations());
}

// The numbers follow the clock, so that they still grow after a recovery has lost the newest kills.
void Revocations::add(store::Store& store, std::string_view scope, std::uint64_t clock_ms) {
  std::optional<KillScope> added =
      scope.size() <= 4 * KillScope::kTextMax ? store::decode<KillScope>(scope) : std::nullopt;
  Revocations all = of(store);
  Kill kill{std::max(all.newest() + 1, clock_ms), std::move(added).value_or(KillScope{.is_exact = false})};
  std::erase_if(all.kills_, [&kill](const Kill& earlier) { return earlier.scope == kill.scope; });
  all.kills_.push_back(std::move(kill));
  if (all.kills_.size() > kKillsKept) {
    all.forgotten_ = all.kills_.front().number;
    all.kills_.erase(all.kills_.begin());
  }
  ensure(all.forgotten_ < all.kills_.front().number, "a forgotten kill is older than all that are kept");
  store.set_setting(kRevocations, store::encode(all));
}

KillVerdict Revocations::judge(const ClientLogin& login, std::uint64_t number) const {
  KillVerdict verdict = number < forgotten_ ? KillVerdict::kForgotten : KillVerdict::kSpared;
  for (auto kill = kills_.rbegin(); kill != kills_.rend() && kill->number > number; ++kill) {
    verdict = std::max(verdict, kill->scope.judge(login));
  }
  return verdict;
}

bool Revocations::is_long_past(std::uint64_t number) const {
  return kills_.size() > kKillsKept / 2 && number < kills_[kills_.size() - kKillsKept / 2].number;
}

}  // namespace redraft::replica
