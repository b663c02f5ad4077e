#include "server/proxy/proxy.h"

#include <algorithm>
#include <vector>

#include "server/proxy/watch/near_follower.h"

namespace redraft::proxy {
namespace {

bool is_described(const std::pair<const std::string, Detour>& detour) {
  return !detour.second.description().empty();
}

}  // namespace

std::string report_value(std::string text) {
  std::ranges::replace(text, ',', ';');
  return text;
}

ProxyClient& Proxy::add(std::unique_ptr<multiplex::Socket> socket, ClientOrigin origin) {
  watch_.client_arrived();
  auto client = std::make_unique<ProxyClient>(++last_number_, std::move(socket), std::move(origin), upstream_);
  return *clients_.emplace(last_number_, std::move(client)).first->second;
}

void Proxy::dismiss_clients(std::uint64_t grace_ms, bool is_drain) {
  upstream_.dismissal = {upstream_.host.now_ms() + grace_ms, is_drain, is_drain ? last_number_ : ~std::uint64_t{0}};
  advance_clients();
}

bool Proxy::clients_are_leaving() const {
  return std::ranges::any_of(clients_, [](const auto& client) { return client.second->is_leaving(); });
}

void Proxy::end_turn() {
  std::vector<ProxyClient*>& scheduled = upstream_.scheduled;
  follow_cluster();
  do {
    upstream_.links.step();
    // The list can grow during the loop, when a client's write fails.
    for (std::size_t i = 0; i < scheduled.size(); ++i) {
      if (i + 2 < scheduled.size()) scheduled[i + 2]->prefetch_fields();
      if (i + 1 < scheduled.size()) scheduled[i + 1]->prefetch_output();
      ProxyClient& client = *scheduled[i];
      client.process();
      if (!client.done()) continue;
      client.report_close();
      clients_.erase(client.number());
    }
    scheduled.clear();
    upstream_.memory.advance();
    upstream_.links.flush();
  } while (!scheduled.empty() || upstream_.links.has_work());
}

void Proxy::follow_cluster() {
  const LeaderWatch::News news = watch_.step();
  for (const ShardId shard : news.replaced_shards) {
    upstream_.host.log(
        LogLevel::kWarning,
        "The cluster or a shard has a new identity, as after a restore: closing the clients that used it");
    for (const auto& [number, client] : clients_) client->shard_replaced(shard);
  }
  checks_.step();
  for (auto& [leader, detour] : detours_) detour.step();
  if (!news.has_new_leader) return;
  if (upstream_.leader) log_of(kOwnShard).note_leader(upstream_.leader->term, upstream_.leader->address);
  for (const auto& [shard, leader] : upstream_.routes.others()) log_of(shard).note_leader(leader.term, leader.address);
  advance_clients();
}

void Proxy::tick() {
  upstream_.memory.tick();
  upstream_.links.advance(upstream_.election_timeout_ms, /*may_pause=*/watch_.is_idle(),
                          upstream_.memory.extra_credit_max());
  upstream_.may_reroute = std::ranges::any_of(detours_, [](const auto& one) { return one.second.wants_reroute(); });
  for (const auto& [number, client] : clients_) client->check_for_stall(kTick_ms);
  advance_clients();
  if (upstream_.is_standalone()) choose_routes(upstream_.demand == Demand::kStalled);
  if (upstream_.is_standalone()) upstream_.report = describe();
  watch_.tick(checks_.queries());
  if (upstream_.is_standalone()) checks_.tick(watch_.is_idle());
  check_leaders();
  upstream_.links.for_each([this](Link& link) { choose_follower(link); });
}

void Proxy::choose_routes(bool is_stalled) {
  std::map<std::string, std::pair<ShardId, std::uint64_t>> leaders;  // the shard and the term, by address
  if (upstream_.leader) leaders.try_emplace(upstream_.leader->address, kOwnShard, upstream_.leader->term);
  for (const auto& [shard, leader] : upstream_.routes.others()) leaders.try_emplace(leader.address, shard, leader.term);
  std::erase_if(detours_, [&leaders](const auto& detour) { return !leaders.contains(detour.first); });
  upstream_.links.for_each([&leaders](Link& link) {
    if (!leaders.contains(link.address())) link.set_routes({""});
  });
  for (const auto& [address, leader] : leaders) {
    const auto [shard, term] = leader;
    Detour& detour = detours_.try_emplace(address, upstream_, address).first->second;
    detour.tick(upstream_.links.to(shard, address), {&watch_.queries(), &checks_.queries()}, is_stalled);
    upstream_.complaints.update(shard, term, address, detour.port().delay_us(), upstream_.host.now_ms());
  }
}

// Queries are destroyed only earlier in a tick, so the choice stays valid until the next one.
void Proxy::choose_follower(Link& link) {
  NodeQuery* follower =
      upstream_.is_standalone() ? find_near_member(link, watch_.queries()) : find_own_follower(link, watch_.queries());
  if (follower == nullptr) follower = find_near_member(link, checks_.queries());
  link.confirm_with(follower == nullptr ? Link::Confirm()
                                        : [follower](std::uint64_t mark) { follower->confirm(mark); });
}

void Proxy::advance_clients() {
  for (const auto& [number, client] : clients_) client->advance(upstream_.host.now_ms());
}

ShardLog& Proxy::log_of(ShardId shard) {
  const char* const subject = upstream_.is_standalone() ? "The proxy" : "The proxy port";
  const std::string of_shard = shard == kOwnShard ? "" : " of shard " + std::to_string(shard);
  return logs_.try_emplace(shard, upstream_.host, subject, of_shard).first->second;
}

// A proxy port leaves the other shards to its node, which reports on them itself.
void Proxy::check_leaders() {
  log_of(kOwnShard).note_error(check_own_leader());
  if (!upstream_.is_standalone()) return;
  const auto& others = upstream_.routes.others();
  std::erase_if(logs_, [&others](const auto& log) { return log.first != kOwnShard && !others.contains(log.first); });
  for (const auto& [shard, leader] : others) {
    const std::string error = keep_link_up(shard, leader.address);
    log_of(shard).note_error(error.empty() && checks_.knows_no_leader(leader.address) ? "knows no leader" : error);
  }
}

// Returns what keeps the proxy from the leader of its own shard.
std::string Proxy::check_own_leader() {
  if (!upstream_.is_standalone()) upstream_.links.to(kOwnShard, "").keep_up();
  if (upstream_.is_standalone() && (!upstream_.leader || watch_.refuses_group())) {
    return upstream_.trouble.reason.empty() ? "knows no leader" : "cannot use " + upstream_.trouble.reason;
  }
  if (!upstream_.leader || upstream_.leader->is_own_node) return {};
  const std::string error = keep_link_up(kOwnShard, upstream_.leader->address);
  // An idle link is paused, and does not notice a cut.
  const auto unusable = checks_.unusable().find(upstream_.leader->address);
  const bool is_relayed = !upstream_.links.to(kOwnShard, upstream_.leader->address).route().empty();
  if (!error.empty() || unusable == checks_.unusable().end() || is_relayed) return error;
  return "cannot reach the leader at " + unusable->first + ": " + unusable->second;
}

// With an open link, the proxy can tell a busy leader from an unreachable one, and needs no free connection there.
std::string Proxy::keep_link_up(ShardId shard, const std::string& address) {
  Link& link = upstream_.links.to(shard, address);
  link.keep_up();
  const std::string& reason = link.failure().reason;
  return reason.empty() ? std::string() : "cannot reach the leader at " + address + ": " + reason;
}

std::string Proxy::outage() const {
  const auto own = logs_.find(kOwnShard);
  return own == logs_.end() ? std::string() : own->second.outage();
}

// The fields are those of INFO proxies (docs/reference/info.md#proxies).
std::string Proxy::describe() const {
  std::string text = process_ + (process_.empty() ? "" : ",") + "clients=" + std::to_string(clients_.size());
  if (upstream_.memory_closed_ms != 0) {
    text +=
        ",memory_close_seconds_ago=" + std::to_string((upstream_.host.now_ms() - upstream_.memory_closed_ms) / 1000);
  }
  const auto failing = std::ranges::find_if(logs_, [](const auto& log) { return !log.second.outage().empty(); });
  if (failing != logs_.end()) {
    const std::string shard = failing->first == kOwnShard ? "" : " (shard " + std::to_string(failing->first) + ")";
    text += ",error=" + report_value(failing->second.outage()) + shard;
  }
  const auto detour = std::ranges::find_if(detours_, is_described);
  if (detour != detours_.end()) text += ",detour=" + report_value(detour->second.description());
  if (checks_.unusable().empty()) return text;
  const auto& [address, reason] = *checks_.unusable().begin();
  return text + ",unreachable_nodes=" + std::to_string(checks_.unusable().size()) + ",unreachable_node=" + address +
         ",unreachable_reason=" + report_value(reason);
}

Proxy::Report Proxy::report() const {
  const auto is_down = [](const auto& log) { return !log.second.outage().empty(); };
  return {.error = outage(),
          .term = upstream_.leader ? upstream_.leader->term : 0,
          .answering_nodes = watch_.answering_nodes(),
          .clients = clients_.size(),
          .accepted_clients = last_number_,
          .buffered_bytes = upstream_.memory.held(),
          .unreachable_nodes = checks_.unusable().size(),
          .shards_in_outage = static_cast<std::size_t>(std::ranges::count_if(logs_, is_down)),
          .detours = static_cast<std::size_t>(std::ranges::count_if(detours_, is_described)),
          .statistics = upstream_.statistics};
}

}  // namespace redraft::proxy
