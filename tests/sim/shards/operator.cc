#include "tests/sim/shards/operator.h"

#include <algorithm>
#include <utility>

#include "server/commands/feature_level.h"
#include "server/store/store.h"

namespace redraft::sim::shards {
namespace {

constexpr std::uint64_t kCommandPatience_us = 1'500'000;
constexpr std::uint64_t kGoalLimit_us = 60'000'000;

bool is_ready(const Shard& shard) {
  Node* leader = shard.leader();
  if (leader == nullptr) return false;
  const std::uint32_t level_max = leader->settings().values().feature_level_max;
  return leader->replica().store()->feature_level() == (level_max != 0 ? level_max : commands::kNewestLevel);
}

}  // namespace

Operator::Operator(Cluster& cluster, Load& load)
    : cluster_(cluster),
      load_(load),
      random_(cluster.random.next()),
      client_(cluster, cluster.plan.clients + 1, kCommandPatience_us) {}

// The first shard counts from the start, because all others join it.
std::vector<Shard*> Operator::members() const {
  std::vector<Shard*> found;
  for (const auto& shard : cluster_.shards()) {
    const bool joined = shard->newest().member || shard->number() == 1 || shard.get() == leaving_;
    if (joined && !shard->retired()) found.push_back(shard.get());
  }
  return found;
}

Shard& Operator::any_member() {
  const std::vector<Shard*> all = members();
  return *all[random_.below(all.size())];
}

Shard* Operator::next_to_join() const {
  for (const auto& shard : cluster_.shards()) {
    if (shard->number() > 1 && !shard->newest().member && shard.get() != leaving_) return shard.get();
  }
  return nullptr;
}

void Operator::send(Shard& shard, Command command, Then then) {
  ask(shard.any_node(random_), std::move(command), std::move(then));
}

// `then` is called only for a reply that is not an error.
void Operator::ask(Node& node, Command command, Then then) {
  busy_ = true;
  command.insert(command.begin(), "CLUSTER");
  const std::string text = to_text(command);
  cluster_.trace.note(cluster_.now_us(), "operator", node.id(), 0, text);
  client_.send_to(node, {std::move(command)}, [this, text, then = std::move(then)](const std::vector<Answer>& answers) {
    busy_ = false;
    const resp::Reply& reply = answers[0].reply;
    last_reply_ = text + " -> " + reply.text;
    if (answers[0].fate == Fate::kUnknown) has_unanswered_ = true;
    if (answers[0].fate != Fate::kDone || reply.type == resp::Reply::Type::kError) return;
    if (then) then(reply);
  });
}

void Operator::pursue(const std::string& goal, const std::function<bool()>& done, const std::function<void()>& action) {
  const std::uint64_t end_us = cluster_.now_us() + kGoalLimit_us;
  std::uint64_t pause_us = 1'000;
  while (cluster_.run_until(kGoalLimit_us, [this] { return !busy_; }) && !done()) {
    if (cluster_.now_us() > end_us) return cluster_.fail("the operator cannot " + goal + ": " + last_reply_);
    action();
    cluster_.run_for(pause_us);
    pause_us = std::min<std::uint64_t>(2 * pause_us, 200'000);
  }
}

bool Operator::knows_names(Shard& shard) {
  for (const auto& node : shard.nodes()) {
    if (names_.contains(node->id())) continue;
    ask(*node, {"MYID"}, [this, id = node->id()](const resp::Reply& reply) { names_[id] = reply.text; });
    return false;
  }
  return true;
}

const std::string& Operator::any_name(Shard& shard) {
  return names_.at(shard.any_node(random_).id());
}

// ---- Goals

void Operator::create_cluster() {
  const ShardPlan& plan = cluster_.plan;
  const auto first = std::span(cluster_.shards()).first(plan.first_shards);
  for (const auto& shard : cluster_.shards()) {
    if (shard->number() <= plan.first_shards || !plan.meets_by_directive) shard->start_nodes();
  }
  const auto ready = [&] { return std::ranges::all_of(first, [](const auto& shard) { return is_ready(*shard); }); };
  if (!cluster_.run_until(kGoalLimit_us, ready)) return cluster_.fail("a shard has no leader at the start");
  for (const auto& shard : first) {
    const std::uint64_t from = (shard->number() - 1) * store::kSlotCount / plan.first_shards;
    const std::uint64_t to = shard->number() * store::kSlotCount / plan.first_shards - 1;
    if (shard->number() > 1)
      pursue("add " + shard->name(), [&] { return shard->newest().member; }, [&] { meet(*shard); });
    pursue(
        "assign slots", [&] { return !shard->newest().served.empty(); },
        [&] { send(*shard, {"ADDSLOTSRANGE", std::to_string(from), std::to_string(to)}); });
    pursue("get the names of nodes", [&] { return knows_names(*shard); }, [] {});
  }
}

void Operator::finish() {
  running_ = false;
  while (Shard* shard = cluster_.outcome.broken ? nullptr : next_to_join()) {
    pursue("add " + shard->name(), [&] { return shard->newest().member; }, [&] { meet(*shard); });
  }
  if (!cluster_.plan.removes_shard) return;
  pursue("remove a shard", [this] { return leaving_ != nullptr && leaving_->retired(); }, [this] { remove_shard(); });
}

std::string Operator::name_in(Shard& shard) {
  pursue("get the names of nodes", [&] { return knows_names(shard); }, [] {});
  return cluster_.outcome.broken ? std::string() : any_name(shard);
}

void Operator::rebalance_evenly() {
  const auto accepted = std::make_shared<bool>(members().size() == 1);
  pursue(
      "rebalance", [&] { return *accepted; },
      [&] { send(any_member(), {"REBALANCE"}, [accepted](const resp::Reply&) { *accepted = true; }); });
}

Verdict Operator::wrong_slots(const resp::Reply& reply) const {
  std::int64_t slots = 0;
  for (const resp::Reply& range : reply.elements) {
    const std::int64_t first = range.elements.at(0).integer;
    const std::int64_t last = range.elements.at(1).integer;
    slots += last - first + 1;
    const Shard* owner = cluster_.owner_of(static_cast<std::uint32_t>(first));
    const Node* leader = owner == nullptr ? nullptr : owner->leader();
    if (leader == nullptr || owner != cluster_.owner_of(static_cast<std::uint32_t>(last)) ||
        range.elements.at(2).elements.at(1).integer != port_of(*leader)) {
      return "a wrong node for the slots " + std::to_string(first) + "-" + std::to_string(last);
    }
  }
  return slots == store::kSlotCount ? Verdict() : std::to_string(slots) + " slots";
}

void Operator::check_slots_replies() {
  for (Shard* shard : members()) {
    const auto right = std::make_shared<bool>(false);
    const Then check = [this, right](const resp::Reply& reply) {
      const Verdict wrong = wrong_slots(reply);
      *right = !wrong;
      last_reply_ += wrong.value_or("");
    };
    Node& node = shard->any_node(random_);
    pursue(
        "get the right map from node " + std::to_string(node.id()), [&] { return *right; },
        [&] { ask(node, {"SLOTS"}, check); });
  }
}

// ---- Random commands

void Operator::start() {
  running_ = true;
  act();
}

void Operator::act() {
  if (!running_) return;
  // Half of the commands come just before a burst of the clients.
  const std::uint64_t burst_us = cluster_.plan.burst_ms * kMillisecond_us;
  std::uint64_t next_us = cluster_.now_us() + random_.between(1, 2 * cluster_.plan.operator_ms * kMillisecond_us);
  if (random_.chance(1, 2)) next_us += burst_us - next_us % burst_us - random_.below(10'000);
  if (next_to_join() != nullptr) next_us = std::min(next_us, cluster_.now_us() + 150'000);
  cluster_.schedule.at(next_us, [this] { act(); });
  if (busy_) return;
  if (Shard* shard = next_to_join(); shard != nullptr && random_.chance(1, 2)) return meet(*shard);
  if (members().size() == 1) return;
  const std::uint64_t dice = random_.below(12);
  if (dice == 0) return send(any_member(), {"CANCELSLOTMIGRATIONS"});
  if (dice < 3 || (dice < 6 && members().size() > ShardPlan::kSmallMax)) return rebalance();
  const bool may_remove = cluster_.plan.removes_shard && next_to_join() == nullptr;
  if (may_remove && (leaving_ == nullptr ? dice < 5 : dice < 9 && !leaving_->retired())) return remove_shard();
  move_slots();
}

void Operator::meet(Shard& shard) {
  if (cluster_.plan.meets_by_directive) {
    if (shard.newest().index == 0) shard.start_nodes();
    return;
  }
  // Either side may be asked, once the rules leave no doubt about which one joins.
  Shard* asked = &shard;
  Shard* other = &any_member();
  if (random_.chance(1, 2)) std::swap(asked, other);
  const Node& node = other->any_node(random_);
  send(*asked, {"MEET", host_of(node), std::to_string(port_of(node)), std::to_string(peer_port_of(node))});
}

void Operator::move_slots() {
  const std::uint32_t slot = load_.busy_slot();
  Shard* source = cluster_.owner_of(slot);
  Shard* target = &any_member();
  while (target == source) target = &any_member();
  if (source == nullptr || !knows_names(*target)) return;
  if (random_.chance(1, 6)) return send(*source, {"SETSLOT", std::to_string(slot), "NODE", any_name(*target)});
  store::SlotSet::Range range{slot, slot};
  for (const store::SlotSet::Range& served : source->newest().served.ranges()) {
    if (served.first > slot || served.last < slot || random_.chance(1, 2)) continue;
    range = {static_cast<std::uint32_t>(random_.between(served.first, slot)),
             static_cast<std::uint32_t>(random_.between(slot, served.last))};
  }
  send(*source, {"MIGRATESLOTS", "SLOTSRANGE", std::to_string(range.first), std::to_string(range.last), "NODE",
                 any_name(*target)});
}

void Operator::rebalance() {
  Command command{"REBALANCE"};
  if (random_.chance(1, 2)) {
    Shard& shard = any_member();
    if (!knows_names(shard)) return;
    command.insert(command.end(), {"WEIGHT", any_name(shard), std::to_string(random_.below(4))});
  }
  send(any_member(), std::move(command));
}

// Sends the next command of a shard's removal.
void Operator::remove_shard() {
  if (leaving_ == nullptr) leaving_ = &any_member();
  if (!knows_names(*leaving_)) return;
  if (!leaving_->newest().served.empty() && random_.chance(7, 8)) {
    return send(any_member(), {"REBALANCE", "WEIGHT", any_name(*leaving_), "0"});
  }
  Command forget{"FORGET"};
  for (const auto& node : leaving_->nodes()) forget.push_back(names_.at(node->id()));
  send(any_member(), std::move(forget), [this](const resp::Reply&) {
    if (!leaving_->newest().served.empty()) cluster_.fail(leaving_->name() + " was removed with its slots");
    ++cluster_.outcome.changes;
    leaving_->retire();
  });
}

}  // namespace redraft::sim::shards
