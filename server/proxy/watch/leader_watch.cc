#include "server/proxy/watch/leader_watch.h"

#include <algorithm>
#include <tuple>

#include "base/planted.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kQuestionEvery_ms = 1000;  // and at every tick while a client is stalled
// Unless a node reports that the present group was replaced, another is accepted only if no member of the present one
// has answered for this long. So a restored copy that runs beside its original attracts no client.
constexpr std::uint64_t kGroupGoneAfter_ms = 2000;

}  // namespace

void LeaderWatch::tick(const NodeQueries& other_shards) {
  if (!upstream_.is_standalone()) {
    NodeQuery& own = queries_.try_emplace("", upstream_, "").first->second;
    upstream_.node_is_busy = own.is_overdue();
    return own.ask();
  }
  const std::uint64_t now_ms = upstream_.host.now_ms();
  hear_of_successors(queries_);
  hear_of_successors(other_shards);
  ticked_ms_ = now_ms;
  if (group_answers()) heard_ms_ = now_ms;
  if (group_.empty() || now_ms >= heard_ms_ + kGroupGoneAfter_ms) choose_group();
  upstream_.trouble =
      group_answers() ? Link::Failure() : Link::Failure{explain_refusal(), Link::Failure::Kind::kRefused};
  refuses_group_ = !upstream_.trouble.reason.empty();
  if (!group_answers() && !refuses_group_) upstream_.trouble = explain_silence();
  const Demand demand = std::exchange(upstream_.demand, Demand::kIdle);
  const auto leader = upstream_.leader ? queries_.find(upstream_.leader->address) : queries_.end();
  const bool leader_answers = leader != queries_.end() && leader->second.view() && group_answers();
  is_idle_ = demand == Demand::kIdle && leader_answers;
  if (demand != Demand::kStalled && leader_answers && now_ms < asked_ms_ + kQuestionEvery_ms) return;
  asked_ms_ = now_ms;
  ask_members();
}

// The view takes one round trip, and the client's handshake two. Many new clients cause only a few questions.
void LeaderWatch::client_arrived() {
  constexpr std::uint64_t kExtraQuestionEvery_ms = 10;
  if (upstream_.is_standalone() || upstream_.host.now_ms() < next_extra_question_ms_) return;
  next_extra_question_ms_ = upstream_.host.now_ms() + kExtraQuestionEvery_ms;
  queries_.try_emplace("", upstream_, "").first->second.ask();
}

// An idle proxy asks one member at a time, so that many proxies cost the nodes little.
void LeaderWatch::ask_members() {
  const std::set<std::string> wanted = wanted_nodes();
  std::erase_if(queries_, [&wanted](const auto& query) { return !wanted.contains(query.first); });
  std::size_t position = ++turn_;
  for (const std::string& address : wanted) {
    NodeQuery& query = queries_.try_emplace(address, upstream_, address).first->second;
    if (position++ % wanted.size() == 0 || !is_idle_ || !query.view()) query.ask(wanted.size());
  }
}

// The seeds and the other shards can tell where the home shard is, if its known members do not.
std::set<std::string> LeaderWatch::wanted_nodes() const {
  std::set<std::string> wanted = members_;
  bool member_answers = false;
  for (const auto& [address, query] : queries_) {
    const std::optional<View>& view = query.view();
    if (!view) continue;
    const bool is_listed = members_.contains(address);
    member_answers = member_answers || (is_listed && view->home_group() == group_);
    if (is_listed || !upstream_.leader || !group_answers()) wanted.merge(addresses_in(view->home_nodes));
  }
  if (upstream_.leader && member_answers) return wanted;
  wanted.insert(seeds_.begin(), seeds_.end());
  if (group_answers()) return wanted;
  for (const auto& [shard, leader] : upstream_.routes.others()) wanted.insert(leader.address);
  return wanted;
}

bool LeaderWatch::group_answers() const {
  return !group_.empty() && std::ranges::any_of(queries_, [this](const auto& query) {
    return query.second.view() && query.second.view()->home_group() == group_;
  });
}

// A replaced group that is cut off from those who know it keeps serving, so the proxy must not wait for its silence.
// The proxy believes the same witnesses as a node does (docs/internals/shard-map.md#replaced-groups).
void LeaderWatch::hear_of_successors(const NodeQueries& queries) {
  using enum GroupHistory::Standing;
  for (const auto& [address, query] : queries) {
    const std::optional<View>& view = query.view();
    if (group_.empty() || !view || view->group().empty() || query.view_ms() < ticked_ms_) continue;
    if (view->group() == group_) {
      // A group that has joined a cluster names that cluster's home shard.
      if (!view->is_home) history_.adopt(view->identities, /*is_home=*/false);
      continue;
    }
    const GroupHistory::Standing standing = history_.standing_of(view->group());
    const bool is_new_shard = standing == kUnrelated && history_.has_joined_since(view->identities.front());
    if (standing == kCurrent || is_new_shard) hear_from_other_shard(*view);
    if (standing == kSuccessor && view->is_home && members_.contains(address) &&
        view->replaced_groups.contains(group_)) {
      history_.learn_successors(view->identities);
      follow_group(std::string(view->group()));
    }
  }
}

void LeaderWatch::hear_from_other_shard(const View& view) {
  history_.learn_successors(view.identities);
  has_news_ = true;
  if (const std::optional<std::string> successor = history_.successor_of(group_)) return follow_group(*successor);
  // After the removal of the home shard, another one has its role and no longer lists it.
  const bool has_taken_over = view.is_home && view.leader && view.leader->is_this_node &&
                              !std::ranges::contains(view.identities, group_, &protocol::Identity::group);
  if (has_taken_over) follow_group(std::string(view.group()));
}

// If the nodes belong to different clusters, the proxy follows the one that most of them belong to.
void LeaderWatch::choose_group() {
  std::map<std::string, std::size_t> votes;
  for (const auto& [address, query] : queries_) {
    const std::optional<View>& view = query.view();
    if (!view || !view->leader || view->home_group().empty() || !why_not_followed(*view).empty()) continue;
    ++votes[std::string(view->home_group())];
  }
  if (votes.empty()) return;
  const std::string& group = std::ranges::max_element(votes, {}, [](const auto& vote) { return vote.second; })->first;
  if (history_.standing_of(group) == GroupHistory::Standing::kUnrelated) {
    history_ = {};  // no client has seen the data of the groups so far
    group_.clear();
  }
  follow_group(group);
}

void LeaderWatch::follow_group(const std::string& group) {
  if (!group_.empty() && group_ != group) history_.leave_home(group_);
  group_ = group;
  term_ = 0;
  upstream_.leader.reset();
  has_news_ = true;
}

// Returns an empty string if the proxy may follow the node's group, and otherwise a phrase that begins with "it".
std::string_view LeaderWatch::why_not_followed(const View& view) const {
  const GroupHistory::Standing standing = history_.standing_of(view.group());
  if (standing == GroupHistory::Standing::kReplaced) {
    return "it belongs to a group that was replaced or removed. Start the nodes that have replaced it, or restart the "
           "proxy to go back to the old data";
  }
  if (standing == GroupHistory::Standing::kUnrelated && upstream_.has_served) {
    return "it belongs to another cluster than the one that this proxy has served. Bring back or restore that "
           "cluster's data, or restart the proxy to use the new one";
  }
  return {};
}

std::string LeaderWatch::explain_refusal() const {
  for (const auto& [address, query] : queries_) {
    const std::optional<View>& view = query.view();
    if (!view || view->group().empty()) continue;
    if (const std::string_view why = why_not_followed(*view); !why.empty()) {
      return "the node at " + address + ": " + std::string(why);
    }
  }
  return {};
}

// A node that has refused the proxy says more than one that cannot be reached.
Link::Failure LeaderWatch::explain_silence() const {
  Link::Failure why;
  for (const auto& [address, query] : queries_) {
    const Opening::Failure& failure = query.failure();
    const bool has_refused = failure.kind == Link::Failure::Kind::kRefused;
    if (has_refused || (why.reason.empty() && !failure.reason.empty())) {
      why = {"the node at " + address + ": " + failure.reason, failure.kind};
    }
    if (has_refused) break;
  }
  return why;
}

std::size_t LeaderWatch::answering_nodes() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(queries_, [](const auto& query) { return query.second.view().has_value(); }));
}

LeaderWatch::News LeaderWatch::step() {
  for (auto& [address, query] : queries_) has_news_ = query.step() || has_news_;
  if (!std::exchange(has_news_, false)) return {};
  return upstream_.is_standalone() ? follow_members() : follow_own_node();
}

LeaderWatch::News LeaderWatch::follow_own_node() {
  const std::optional<View>& view = queries_.at("").view();
  upstream_.leader.reset();
  if (!view) return {};
  if (view->leader) upstream_.leader = {view->leader->term, view->leader->is_this_node, view->leader->address};
  upstream_.election_timeout_ms = view->election_timeout_ms;
  upstream_.routes.update(view->routes);
  std::vector<ShardId> replaced = upstream_.links.credentials().update(view->identities);
  std::erase(replaced, kOwnShard);  // the node has moved to another shard, whose data is not new to its clients
  return {.replaced_shards = std::move(replaced)};
}

// While no member answers, the last leader stays: all of them may be busy with one long command.
LeaderWatch::News LeaderWatch::follow_members() {
  const View* const view = best_view();
  if (view == nullptr && group_answers()) upstream_.leader.reset();
  if (view == nullptr)
    return {.replaced_shards = upstream_.links.credentials().update(history_.up_to_date(identities_))};
  const std::uint64_t terms_before = sum_of_terms();
  term_ = view->leader->term;
  members_ = addresses_in(view->home_nodes);
  upstream_.leader = {.term = term_, .address = view->leader->address};
  upstream_.election_timeout_ms = view->election_timeout_ms;
  upstream_.routes.update(view->routes);
  identities_ = view->identities;
  history_.adopt(identities_, /*is_home=*/true);
  return {sum_of_terms() != terms_before, upstream_.links.credentials().update(history_.up_to_date(identities_))};
}

// A deposed leader may not know it yet, so the term decides. Within a term, the leader has the newest routes.
const View* LeaderWatch::best_view() const {
  const bool ignores_terms = planted::is(planted::Bug::kOldTermBelieved);
  const auto rank = [=](const View& view) {
    return std::tuple(ignores_terms ? 0 : view.leader->term, view.leader->is_this_node);
  };
  const View* best = nullptr;
  for (const auto& [address, query] : queries_) {
    const std::optional<View>& view = query.view();
    if (!view || !view->leader || group_.empty() || view->home_group() != group_) continue;
    if (view->leader->term < term_ && !ignores_terms) continue;
    if (best == nullptr || rank(*view) > rank(*best)) best = &*view;
  }
  return best;
}

std::uint64_t LeaderWatch::sum_of_terms() const {
  std::uint64_t sum = upstream_.leader ? upstream_.leader->term : 0;
  for (const auto& [shard, leader] : upstream_.routes.others()) sum += leader.term;
  return sum;
}

}  // namespace redraft::proxy
