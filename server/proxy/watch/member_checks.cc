#include "server/proxy/watch/member_checks.h"

#include <algorithm>
#include <set>
#include <utility>

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kRound_ms = 1000;
constexpr std::uint64_t kQuietInterval_s = 10;  // between two questions to a node, while all answer
// The peers of a node that has just failed still list it, and the proxy needs a moment to reach one that has started.
constexpr std::uint64_t kViewCounts_ms = 2500;
constexpr std::uint64_t kSuspectedMin_ms = 5000;

}  // namespace

void MemberChecks::tick(bool is_idle) {
  if (upstream_.host.now_ms() < next_round_ms_) return;
  next_round_ms_ = upstream_.host.now_ms() + kRound_ms;
  ask(is_idle);
  judge();
}

void MemberChecks::step() {
  for (auto& [address, query] : others_) static_cast<void>(query.step());
}

bool MemberChecks::knows_no_leader(const std::string& address) const {
  const auto found = others_.find(address);
  return found != others_.end() && found->second.view() && !found->second.view()->leader;
}

void MemberChecks::ask(bool is_idle) {
  std::set<std::string> leaders;
  std::set<std::string> wanted;
  for (const auto& [shard, leader] : upstream_.routes.others()) {
    leaders.insert(leader.address);
  }
  // The followers of a leader that does not answer are kept, because they can relay its link.
  for (const auto& [address, query] : others_) {
    const std::optional<View>& view = query.view();
    if (!view) continue;
    const auto leader = view->leader ? others_.find(view->leader->address) : others_.end();
    const bool stands_in = leader != others_.end() && leaders.contains(leader->first) && !leader->second.view();
    if (leaders.contains(address) || stands_in) wanted.merge(addresses_in(view->live_members));
  }
  wanted.insert(leaders.begin(), leaders.end());
  std::erase_if(others_, [&wanted](const auto& query) { return !wanted.contains(query.first); });
  const auto is_well = [](const auto& query) { return query.second.view() && query.second.view()->leader; };
  const bool asks_all = ++rounds_ % kQuietInterval_s == 0 || !std::ranges::all_of(others_, is_well);
  for (const std::string& address : wanted) {
    const auto [query, is_new] = others_.try_emplace(address, upstream_, address);
    if (asks_all || is_new || (!is_idle && leaders.contains(address))) query->second.ask(kQuietInterval_s);
  }
}

std::map<std::string, std::string> MemberChecks::find_suspects() const {
  std::set<std::string> live;
  std::map<std::string, std::string> failing;
  for (const NodeQueries* const queries : {&home_, &others_}) {
    for (const auto& [address, query] : *queries) {
      const bool is_recent = upstream_.host.now_ms() <= query.view_ms() + kViewCounts_ms;
      if (query.view() && is_recent) live.merge(addresses_in(query.view()->live_members));
      if (!query.view() && !query.failure().reason.empty()) failing[address] = query.failure().reason;
    }
  }
  std::erase_if(failing, [&live](const auto& node) { return !live.contains(node.first); });
  return failing;
}

void MemberChecks::judge() {
  const std::uint64_t now_ms = upstream_.host.now_ms();
  const std::map<std::string, std::string> suspects = find_suspects();
  std::erase_if(suspected_since_ms_, [&suspects](const auto& node) { return !suspects.contains(node.first); });
  std::erase_if(unusable_, [&](const auto& node) {
    if (suspects.contains(node.first)) return false;
    upstream_.host.log(LogLevel::kNotice,
                       "The node at " + node.first + " is no longer unreachable for this proxy alone");
    return true;
  });
  for (const auto& [address, reason] : suspects) {
    if (now_ms < suspected_since_ms_.try_emplace(address, now_ms).first->second + kSuspectedMin_ms) continue;
    if (!unusable_.insert_or_assign(address, reason).second) continue;
    upstream_.host.log(LogLevel::kWarning, "The proxy cannot reach the node at " + address +
                                               ", although its peers can: " + reason +
                                               ". If that node leads, clients depend on a relay through another node");
  }
}

}  // namespace redraft::proxy
