#include "tests/sim/shards/stage.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/hex.h"
#include "server/replica/disk/directory_report.h"
#include "server/replica/lineage.h"
#include "server/store/slot.h"
#include "tests/sim/shards/scenarios.h"
#include "tests/sim/shards/settle.h"

namespace redraft::sim::shards {
namespace {

constexpr std::uint64_t kStagePatience_us = 20 * kOneSecond_us;  // longer than any timeout of the server
constexpr std::uint64_t kRetryPause_us = 100'000;
// After this time, all leaders have their links and know each other's feature levels.
constexpr std::uint64_t kWarmUp_us = 300'000;

bool has_word(const resp::Reply& reply, std::string_view word) {
  return reply.text == word ||
         std::ranges::any_of(reply.elements, [word](const resp::Reply& element) { return has_word(element, word); });
}

}  // namespace

bool succeeded(const Answer& answer) {
  return answer.fate == Fate::kDone && answer.reply.type != resp::Reply::Type::kError;
}

std::string describe(const resp::Reply& reply) {
  if (reply.type == resp::Reply::Type::kNull || reply.type == resp::Reply::Type::kNullArray) return "nil";
  if (reply.type != resp::Reply::Type::kArray) return reply.text.substr(0, 100);
  std::string text;
  for (const resp::Reply& element : reply.elements) text += (text.empty() ? "" : ", ") + describe(element);
  return "[" + text + "]";
}

std::string describe(const Answer& answer) {
  const bool has_reply = answer.fate == Fate::kDone || answer.reply.type == resp::Reply::Type::kError;
  return has_reply ? describe(answer.reply) : "no reply";
}

Pipeline in_transaction(Pipeline commands) {
  commands.insert(commands.begin(), {"MULTI"});
  commands.push_back({"EXEC"});
  return commands;
}

Subscriber::Subscriber(ClientPort& port, const Pipeline& requests)
    : port_(port), number_(port.client_connects(*this, 1)), closed_(number_ == 0) {
  for (const Command& request : requests) send(request);
}

std::size_t Subscriber::count(std::string_view word) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(received_, [word](const resp::Reply& reply) { return has_word(reply, word); }));
}

void Subscriber::on_bytes(std::uint64_t, std::string_view bytes) {
  input_ += bytes;
  for (;;) {
    resp::ReplyRead read = resp::read_reply(input_);
    ensure(read.outcome != resp::ReplyRead::Outcome::kError, "a node answers in RESP");
    if (read.outcome == resp::ReplyRead::Outcome::kIncomplete) return;
    input_.erase(0, read.consumed);
    received_.push_back(std::move(read.reply));
  }
}

Outcome Stage::play() {
  try {
    operator_.create_cluster();
    if (cluster.plan.first_shards == cluster.plan.shards) settle(cluster);
    wait(kWarmUp_us);
    cluster.plan.scenario->play(*this);
  } catch (const Failed&) {
    cluster.outcome.broken = std::string(cluster.plan.scenario->name) + ": " + *cluster.outcome.broken;
  }
  return cluster.summary();
}

// ---- Choices

std::vector<Shard*> Stage::shuffled_shards() {
  std::vector<Shard*> shards;
  for (const auto& shard : cluster.shards()) {
    if (shard->newest().served.empty()) continue;
    shards.insert(shards.begin() + static_cast<std::ptrdiff_t>(random.below(shards.size() + 1)), shard.get());
  }
  return shards;
}

std::string Stage::new_key(const Shard& shard) {
  ensure(!shard.newest().served.empty(), "only a shard with slots has keys");
  for (;;) {
    std::string key = "{" + random.letters(4) + "}";
    const std::uint32_t slot = store::slot_of(key);
    if (!shard.newest().served.contains(slot) || used_slots_.contains(slot)) continue;
    used_slots_.add({slot, slot});
    return key;
  }
}

Address Stage::main_port(const Shard& shard) {
  await(kStagePatience_us, shard.name() + " elects no leader", [&] { return shard.leader() != nullptr; });
  return {shard.leader(), false};
}

// One port for each shard is enough, and keeps a run cheap.
Address Stage::proxy_port(const Shard& shard) {
  const std::uint64_t position = (cluster.plan.seed / 2 + shard.number()) % shard.nodes().size();
  return {shard.nodes()[position].get(), true};
}

Address Stage::any_port(const Shard& shard) {
  return random.chance(1, 2) ? main_port(shard) : proxy_port(shard);
}

// ---- Requests

Client& Stage::connect(Address address) {
  Client& client = clients_.emplace_back(clients_.size() + 100, random.next(), cluster.schedule, cluster.trace,
                                         cluster.ledger, cluster.nodes());
  if (address.proxied) client.use_proxy_port(cluster.proxy_port(*address.node));
  addresses_[&client] = address;
  return client;
}

Subscriber& Stage::subscribe(Address address, const Pipeline& requests) {
  if (address.proxied) return subscribers_.emplace_back(cluster.proxy_port(*address.node), requests);
  return subscribers_.emplace_back(*address.node, requests);
}

void Stage::run(Client& client, Pipeline pipeline, Handler handler) {
  if (client.connection() == 0) client.aim_at(addresses_.at(&client).node->id());
  ++cluster.outcome.requests;
  client.run(std::move(pipeline), {.patience_us = kStagePatience_us, .follow = false, .reconnect = false},
             [this, then = std::move(handler)](const std::vector<Answer>& answers) {
               if (succeeded(answers.back())) ++cluster.outcome.answered;
               if (then) then(answers);
             });
}

std::vector<Answer> Stage::ask(Client& client, Pipeline pipeline) {
  const auto answers = std::make_shared<std::vector<Answer>>();
  run(client, std::move(pipeline), [answers](const std::vector<Answer>& got) { *answers = got; });
  while (answers->empty() && !cluster.outcome.broken) cluster.schedule.step();
  end_if_failed();
  last_answer_ = describe(answers->back());
  return *answers;
}

Answer Stage::ask(Address address, Pipeline pipeline) {
  Client& client = connect(address);
  Answer answer = ask(client, std::move(pipeline)).back();
  client.hang_up();
  return answer;
}

resp::Reply Stage::must(const Command& command) {
  const std::vector<Answer> answers = load_.insist(command.at(1), {command});
  end_if_failed();
  require(succeeded(answers[0]), to_text(command) + " gets " + describe(answers[0]));
  return answers[0].reply;
}

void Stage::send(Address address, Pipeline pipeline, Handler handler) {
  run(connect(address), std::move(pipeline), std::move(handler));
}

void Stage::repeat(Address address, const Pipeline& pipeline, std::uint64_t pause_us, const Handler& handler) {
  send_again(connect(address), pipeline, pause_us, handler);
}

void Stage::send_again(Client& client, const Pipeline& pipeline, std::uint64_t pause_us, const Handler& handler) {
  run(client, pipeline, [=, this, &client, repetition = repetition_](const std::vector<Answer>& answers) {
    if (repetition != repetition_) return;
    if (handler) handler(answers);
    cluster.schedule.after(random.between(pause_us / 2, pause_us), [=, this, &client] {
      if (repetition == repetition_) send_again(client, pipeline, pause_us, handler);
    });
  });
}

// ---- The operator and faults

void Stage::grow() {
  if (cluster.plan.first_shards == cluster.plan.shards) return;
  operator_.finish();
  settle(cluster);  // a node that has yet to apply its shard's join would find nothing to rebalance
  operator_.rebalance_evenly();
  settle(cluster);
  wait(kWarmUp_us);
}

void Stage::start_move(const std::vector<std::string>& keys, Shard& target) {
  Command command{"CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"};
  for (const std::string& key : keys) command.insert(command.end(), 2, std::to_string(store::slot_of(key)));
  command.insert(command.end(), {"NODE", operator_.name_in(target)});
  const Shard& source = *cluster.owner_of(store::slot_of(keys[0]));
  retry(5 * kOneSecond_us, "a move is refused", [&] { return succeeded(ask(main_port(source), {command})); });
}

void Stage::await_move(const std::string& key, Shard& target, std::uint64_t limit_us) {
  await(limit_us, "the slot of " + key + " does not move to " + target.name(),
        [&] { return cluster.owner_of(store::slot_of(key)) == &target; });
}

void Stage::take_down(Shard& shard) {
  const std::uint64_t dice = random.below(3);
  count_fault(dice == 0 ? FaultKind::kPowerOfMany : FaultKind::kNoQuorum);
  // A leader that is spared could still deliver a decision, so a follower is.
  const Node* spared = dice == 1 ? &shard.any_node(random) : nullptr;
  if (spared == shard.leader() || shard.nodes().size() == 1) spared = nullptr;
  for (const auto& node : shard.nodes()) {
    if (node.get() != spared) dice == 0 ? node->cut_power() : node->kill();
  }
}

void Stage::recover_alone(Node& node, bool reattaches) {
  replica::NewNames names{};
  for (std::uint8_t& byte : names) byte = static_cast<std::uint8_t>(random.below(256));
  const Result<replica::DirectoryReport> report = replica::report_directory(node.files(), "/node");
  require(report.ok() && report->identity, "a directory cannot be read");
  replica::Lineage::of(to_hex(report->identity->cluster_id))
      .name_successor(names, cluster.schedule.now_us() / 1000, std::nullopt);
  const Result<std::string> recovered =
      replica::force_new_cluster(node.files(), "/node", "simulated", names,
                                 reattaches ? replica::Takeover::kOfShard : replica::Takeover::kOfCluster);
  require(recovered.ok(), "a directory cannot be recovered");
  node.start();
  await(10 * kOneSecond_us, "a recovered node does not lead", [&] { return node.leads(); });
}

void Stage::cut_between(const Node& one, const Node& other) {
  cluster.network.cut(one.id(), other.id());
  cluster.network.cut(other.id(), one.id());
}

void Stage::heal() {
  stop_repeating();
  cluster.listener = nullptr;
  cluster.network.heal_all();
  for (const auto& shard : cluster.shards()) shard->start_nodes();
  settle(cluster);
  end_if_failed();
}

void Stage::count_fault(FaultKind kind) {
  ++cluster.outcome.faults;
  ++cluster.outcome.kinds[static_cast<std::size_t>(kind)];
  cluster.trace.note(cluster.now_us(), "fault", 0, 0, kFaultNames[static_cast<std::size_t>(kind)]);
}

// ---- Time and checks

void Stage::end_if_failed() const {
  if (cluster.outcome.broken) throw Failed();
}

void Stage::wait(std::uint64_t time_us) {
  cluster.run_for(time_us);
  end_if_failed();
}

void Stage::await(std::uint64_t limit_us, const std::string& failure, const std::function<bool()>& condition) {
  require(cluster.run_until(limit_us, condition), failure);
}

void Stage::retry(std::uint64_t limit_us, const std::string& failure, const std::function<bool()>& attempt) {
  const std::uint64_t end_us = cluster.now_us() + limit_us;
  while (!attempt()) {
    require(cluster.now_us() < end_us, failure + "; the last answer was " + last_answer_);
    wait(kRetryPause_us);
  }
}

void Stage::require(bool holds, const std::string& failure) {
  if (!holds) cluster.fail(failure);
  end_if_failed();
}

}  // namespace redraft::sim::shards
