#include "server/proxy_protocol/replies.h"

namespace redraft::protocol {
namespace {

constexpr std::size_t kViewElements = 11;
constexpr std::size_t kViewElementsMin = 10;  // of release 0.6.0
// A proxy of release 0.6.0 would give its writes CLIENT ONCE ids for "yes".
constexpr std::string_view kUnusedRouteWord = "no";

std::string routes_to_line(const Routes& routes) {
  return to_line(routes.self, routes.home, routes.orders_across_shards ? "all" : "shard", kUnusedRouteWord,
                 routes.idle_timeout_s, routes.shards.size(), routes.shards, routes.slots);
}

Routes routes_from_line(std::string_view line) {
  const std::vector<std::string_view> words = split_words(line);
  WordReader reader(words);
  Routes routes;
  reader.read(routes.self);
  reader.read(routes.home);
  routes.orders_across_shards = reader.next<std::string_view>() == "all";
  static_cast<void>(reader.next<std::string_view>());  // kUnusedRouteWord
  reader.read(routes.idle_timeout_s);
  for (auto left = reader.next<std::uint64_t>(); left > 0 && !reader.at_end(); --left) {
    reader.read(routes.shards.emplace_back());
  }
  reader.read(routes.slots);
  return routes;
}

}  // namespace

std::string text_to_sign(std::string_view signer, std::string_view challenge, std::string_view claim) {
  return std::string(signer).append(" ").append(challenge).append(" ").append(claim);
}

WatchCheck parse_watch_check(std::string_view reply) {
  if (reply == ":0\r\n") return WatchCheck::kUnchanged;
  return reply == ":2\r\n" ? WatchCheck::kLeaderAborts : WatchCheck::kChanged;
}

std::uint32_t Identity::shard_in(std::string_view text) {
  return static_cast<std::uint32_t>(resp::parse_uint64(text.substr(0, text.find(':'))).value_or(0));
}

void View::write(resp::Writer& reply) const {
  reply.array(kViewElements);
  reply.bulk(leader ? to_line(*leader) : "");
  reply.bulk(routes ? routes_to_line(*routes) : "");
  reply.bulk(to_line(identities));
  reply.integer(static_cast<std::int64_t>(election_timeout_ms));
  reply.integer(is_home ? 1 : 0);
  reply.bulk(home_nodes);
  reply.bulk(live_members);
  reply.integer(confirms_marks ? 1 : 0);
  reply.integer(static_cast<std::int64_t>(leader_round_trip_us));
  reply.integer(relays ? 1 : 0);
  reply.bulk(replaced_groups);
}

std::optional<View> View::parse(const resp::Reply& reply) {
  const std::vector<resp::Reply>& parts = reply.elements;
  if (parts.size() < kViewElementsMin) return std::nullopt;
  View view;
  if (!parts[0].text.empty()) view.leader = from_line<Leader>(parts[0].text);
  if (!parts[1].text.empty()) view.routes = routes_from_line(parts[1].text);
  const std::vector<std::string_view> identity_words = split_words(parts[2].text);
  WordReader(identity_words).read(view.identities);
  view.election_timeout_ms = static_cast<std::uint64_t>(parts[3].integer);
  view.is_home = parts[4].integer != 0;
  view.home_nodes = parts[5].text;
  view.live_members = parts[6].text;
  view.confirms_marks = parts[7].integer != 0;
  view.leader_round_trip_us = static_cast<std::uint64_t>(parts[8].integer);
  view.relays = parts[9].integer != 0;
  if (parts.size() >= kViewElements) view.replaced_groups = parts[10].text;
  return view;
}

std::string_view View::home_group() const {
  return is_home ? group() : std::string_view();
}

}  // namespace redraft::protocol
