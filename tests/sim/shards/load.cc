#include "tests/sim/shards/load.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "server/replica/state/shards/borrowed_keys.h"
#include "server/store/slot.h"

namespace redraft::sim::shards {
namespace {

constexpr std::size_t kGroupRequests = 60;
// These two limits bound the search for a serial order.
constexpr std::size_t kUnknownWritesMax = 3;
constexpr std::size_t kRiskyWritesMax = 5;  // including the unknown ones
constexpr std::size_t kPipelineMax = 4;
constexpr std::uint64_t kLoadPatience_us = 30'000'000;
constexpr std::uint64_t kColdValueBytes = 2'000;  // at most

const Command kLastIndex{"CLIENT", "LASTINDEX"};

bool blocks(const Request& request) {
  return request.commands[0][0] == "BLPOP";
}

// A proxy port answers 0 if the leader has changed since the write.
void read_token(const Answer& answer, Request& request, bool may_be_lost) {
  if (request.fate != Fate::kDone || answer.reply.type != resp::Reply::Type::kInteger) return;
  if (may_be_lost && answer.reply.integer == 0) return;
  request.token = static_cast<std::uint64_t>(answer.reply.integer);
}

// Returns by how much a request may shorten a TTL. RENAME and COPY keep the absolute expiry time between two shards
// whose clocks differ only a little.
std::uint64_t ttl_loss_us(const Cluster& cluster, const Request& request) {
  const auto copies = [](const Command& command) { return command[0] == "RENAME" || command[0] == "COPY"; };
  if (std::ranges::none_of(request.commands, copies)) return 0;
  constexpr std::int64_t kSkewMax_us = (replica::BorrowedKeys::kSkewMax_ms + 10) * 1000;
  std::int64_t loss_us = 0;
  for (const auto& from : cluster.shards()) {
    for (const auto& to : cluster.shards()) {
      for (const std::uint64_t at_us : {request.begin_us, request.end_us}) {
        const std::int64_t skew_us = std::abs(from->wall_error_us(at_us) - to->wall_error_us(at_us));
        if (skew_us <= kSkewMax_us) loss_us = std::max(loss_us, skew_us);
      }
    }
  }
  return static_cast<std::uint64_t>(loss_us * std::ranges::count_if(request.commands, copies));
}

}  // namespace

Load::Load(Cluster& cluster)
    : cluster_(cluster),
      random_(cluster.random.next()),
      generator_(cluster.random.next()),
      patient_client_(cluster, 0, kLoadPatience_us) {
  for (std::uint64_t i = 0; i < cluster.plan.slots; ++i) tags_.push_back("{" + random_.letters(3) + "}");
  for (std::uint64_t id = 1; id <= cluster.plan.clients; ++id) {
    // Impatient clients keep the load up while a shard is unreachable, and patient ones see the server's timeouts.
    const std::uint64_t patience_ms = random_.chance(1, 4) ? 8'000 : random_.between(200, 1'000);
    clients_.push_back(std::make_unique<ClusterClient>(cluster, id, patience_ms * kMillisecond_us));
    clients_.back()->follower_reads = cluster.plan.follower_reads && random_.chance(1, 2);
  }
  // The ports are on two shards, because one shard may be removed.
  std::vector<Node*> proxy_nodes;
  for (std::size_t i = 0; i < 2 && cluster.plan.proxied_clients > 0; ++i) {
    proxy_nodes.push_back(&cluster.shards()[(cluster.plan.seed / 2 + i) % cluster.shards().size()]->any_node(random_));
  }
  for (std::uint64_t i = 0; i < cluster.plan.proxied_clients; ++i) {
    clients_[i]->follower_reads = false;
    clients_[i]->proxy_nodes = proxy_nodes;
  }
  for (std::uint64_t i = 0; i < cluster.plan.groups; ++i) active_.push_back(&new_group());
}

// ---- Groups and their histories

Load::Group& Load::new_group() {
  constexpr std::array kTypes{GroupType::kStrings, GroupType::kStrings, GroupType::kExpiring, GroupType::kLists,
                              GroupType::kSets};
  Group& group = groups_.emplace_back();
  group.type = kTypes[random_.below(kTypes.size())];
  char letter = 'a';
  for (std::string& key : group.history.keys) {
    key = tags_[random_.below(tags_.size())] + std::to_string(groups_.size()) + letter++;
  }
  return group;
}

Load::Group& Load::pick_group() {
  Group*& group = active_[random_.below(active_.size())];
  if (group->history.requests.size() >= kGroupRequests || group->unknown_writes >= kUnknownWritesMax) {
    group = &new_group();
  }
  return *group;
}

std::uint32_t Load::busy_slot() {
  if (random_.chance(1, 4)) return store::slot_of(tags_[random_.below(tags_.size())]);
  const Group& group = *active_[random_.below(active_.size())];
  return store::slot_of(group.history.keys[random_.below(kGroupKeys)]);
}

// Adds a request to the history, and returns its position.
std::size_t Load::begin(ClusterClient& client, Group& group, Request request) {
  request.client = client.id();
  request.begin_us = cluster_.now_us();
  group.history.requests.push_back(std::move(request));
  return group.history.requests.size() - 1;
}

void Load::conclude(Group& group, Request& request, std::span<const Answer> answers) {
  if (const Verdict broken = read_answers(answers, request)) cluster_.fail(*broken + ": " + request.describe());
  // Ids that have moved from a shard with a wrong clock can make a leader refuse the id that a proxy has given a write.
  const std::string& text = answers.back().reply.text;
  const bool id_was_late = cluster_.plan.has_wrong_clocks() && text.ends_with("because it was delayed");
  if (calm_ && text.starts_with("TRYAGAIN") && !id_was_late) {
    cluster_.fail("-TRYAGAIN without any fault: " + request.describe());
  }
  if (request.fate != Fate::kDone) return;
  request.end_us = cluster_.now_us();
  ++cluster_.outcome.answered;
  const std::vector<std::string> keys = keys_used(request, group.history.keys);
  const auto owner = [this](const std::string& key) { return cluster_.owner_of(store::slot_of(key)); };
  if (std::ranges::any_of(keys, [&](const std::string& key) { return owner(key) != owner(keys[0]); })) {
    ++cluster_.outcome.cross_shard;
  }
}

// Sets the time before which each TTL must not end. A shard's own clock may gain on true time after a failover, and a
// crossing between shards may lose a millisecond.
void Load::bound_expiry(GroupHistory& history) const {
  constexpr std::uint64_t kRoundingAndMoves_us = 4'000;
  for (Request& request : history.requests) {
    std::uint64_t ttl_us = kNever;
    for (const Command& command : request.commands) {
      if (ttl_ms_of(command) != 0) ttl_us = std::min(ttl_us, ttl_ms_of(command) * kMillisecond_us);
    }
    if (ttl_us == kNever) continue;
    const std::uint64_t due_us = request.begin_us + ttl_us;
    std::uint64_t slack_us = kRoundingAndMoves_us + ttl_us / 500;
    for (const auto& shard : cluster_.shards()) slack_us += shard->clock_gain_us(request.begin_us, due_us);
    for (const Request& other : history.requests) {
      const bool overlaps = other.begin_us <= due_us && other.end_us >= request.begin_us;
      if (overlaps && other.fate != Fate::kRefused && other.writes()) {
        slack_us += 2 * kMillisecond_us + ttl_loss_us(cluster_, other);
      }
    }
    request.may_expire_us = due_us - std::min(slack_us, ttl_us);
  }
}

void Load::check_histories() {
  for (Group& group : groups_) {
    bound_expiry(group.history);
    cluster_.outcome.settled += group.history.requests.size();
    const Verdict broken = group.history.check();
    if (!broken) continue;
    for (const Request& request : group.history.requests) {
      if (cluster_.trace.printing) std::fprintf(stderr, "history: %s\n", request.describe().c_str());
    }
    return cluster_.fail(*broken);
  }
}

// ---- The clients' loop

void Load::start(bool calm) {
  running_ = true;
  calm_ = calm;
  busy_clients_ = clients_.size();
  for (const auto& client : clients_) continue_later(*client, false);
}

void Load::finish_requests() {
  if (!cluster_.run_until(kLoadPatience_us, [this] { return busy_clients_ == 0; })) {
    cluster_.fail("a request with a CLIENT ONCE id gets no final reply although all faults have ended");
  }
}

void Load::hang_up_one() {
  clients_[random_.below(clients_.size())]->hang_up();
}

// All clients begin their bursts together, so that few requests produce many conflicts.
void Load::continue_later(ClusterClient& client, bool failed) {
  const std::uint64_t burst_us = cluster_.plan.burst_ms * kMillisecond_us;
  std::uint64_t pause_us = random_.skewed(1, 4'000);
  if (!calm_ && random_.chance(1, failed && client.redirected() ? 20 : 5)) {
    pause_us += burst_us - cluster_.now_us() % burst_us;
  }
  cluster_.schedule.after(pause_us, [this, &client] { step(client); });
}

void Load::step(ClusterClient& client) {
  if (!running_) {
    --busy_clients_;
    return;
  }
  const std::uint64_t dice = random_.below(20);
  if (dice == 0 && !answered_ids_.empty()) return send_once(client, answered_ids_[random_.below(answered_ids_.size())]);
  Group& group = pick_group();
  const std::size_t first_key = random_.below(kGroupKeys);
  const std::size_t room = kRiskyWritesMax - std::min(kRiskyWritesMax, group.unknown_writes + group.risky_writes);
  if (room > 0 && dice >= 4) {
    if (dice < 6) return send_watch(client, group);
    return send_pipeline(client, group, first_key, dice < 10 ? std::min(room, kPipelineMax) : 1);
  }
  Request request;
  do {
    request = generator_.draw(group.type, group.history.keys, first_key, true);
  } while (blocks(request));
  const std::string id = std::to_string(kWallAtStart_ms + cluster_.now_us() / 1000) + "-" + std::to_string(++ids_);
  send_once(client, {&group, begin(client, group, std::move(request)), id});
}

void Load::send_pipeline(ClusterClient& client, Group& group, std::size_t first_key, std::size_t length) {
  struct Sent {
    std::size_t position;  // in the history
    std::size_t commands;
    bool asks_token;
  };
  std::vector<Sent> sent;
  std::vector<Command> pipeline;
  for (std::size_t i = 0; i < length; ++i) {
    const bool writes = !random_.chance(cluster_.plan.reads_in_ten, 10);
    const std::size_t key = i > 0 && random_.chance(1, 3) ? random_.below(kGroupKeys) : first_key;
    Request request = generator_.draw(group.type, group.history.keys, key, writes);
    const std::vector<Command> commands = commands_to_send(request, group.history.keys);
    const bool asks_token = writes && !blocks(request) && random_.chance(1, 2);
    pipeline.insert(pipeline.end(), commands.begin(), commands.end());
    if (asks_token) pipeline.push_back(kLastIndex);
    if (writes) ++group.risky_writes;
    sent.push_back({begin(client, group, std::move(request)), commands.size(), asks_token});
  }
  const auto done = [this, &client, &group, sent](std::span<const Answer> answers) {
    std::optional<std::size_t> previous;
    for (const Sent& one : sent) {
      Request& request = group.history.requests[one.position];
      conclude(group, request, answers.first(one.commands));
      if (one.asks_token) read_token(answers[one.commands], request, !client.proxy_nodes.empty());
      answers = answers.subspan(one.commands + (one.asks_token ? 1 : 0));
      request.after = previous;
      if (request.fate == Fate::kDone) previous = one.position;
      if (request.writes()) --group.risky_writes;
      if (request.writes() && request.fate == Fate::kUnknown) ++group.unknown_writes;
    }
    continue_later(client, !previous);
  };
  client.send(group.history.keys[first_key], std::move(pipeline), done);
}

// ---- WATCH

void Load::send_watch(ClusterClient& client, Group& group) {
  const std::size_t first_key = random_.below(kGroupKeys);
  const GroupKeys& keys = group.history.keys;
  Command watch{"WATCH", keys[first_key]};
  if (random_.chance(3, 4)) watch.push_back(keys[(first_key + random_.between(1, kGroupKeys - 1)) % kGroupKeys]);
  const std::size_t position = begin(client, group, {.form = Request::Form::kWatch, .commands = {watch}});
  ++group.risky_writes;
  client.send(watch[1], {watch}, [this, &client, &group, position, first_key](const std::vector<Answer>& answers) {
    Request& request = group.history.requests[position];
    conclude(group, request, answers);
    if (request.fate != Fate::kDone) {
      --group.risky_writes;
      client.hang_up();
      return continue_later(client, true);
    }
    cluster_.schedule.after(random_.skewed(1, 50'000),
                            [this, &client, &group, first_key] { send_watched(client, group, first_key); });
  });
}

void Load::send_watched(ClusterClient& client, Group& group, std::size_t first_key) {
  const std::size_t key = random_.chance(1, 2) ? first_key : random_.below(kGroupKeys);
  Request transaction;
  while (transaction.form != Request::Form::kTransaction) {
    transaction = generator_.draw(group.type, group.history.keys, key, random_.chance(7, 8));
  }
  transaction.watched = true;
  std::vector<Command> pipeline = commands_to_send(transaction, group.history.keys);
  const std::size_t position = begin(client, group, std::move(transaction));
  client.send_on_same_connection(std::move(pipeline), [this, &client, &group, position](const auto& answers) {
    Request& request = group.history.requests[position];
    conclude(group, request, answers);
    --group.risky_writes;
    if (request.fate == Fate::kUnknown) ++group.unknown_writes;
    continue_later(client, false);
  });
}

// ---- CLIENT ONCE

void Load::send_once(ClusterClient& client, const Once& once) {
  const GroupHistory& history = once.group->history;
  const Request& request = history.requests[once.position];
  const std::string key = request.commands[0][1];
  std::vector<Command> pipeline = commands_to_send(request, history.keys);
  pipeline.insert(pipeline.begin(), {"CLIENT", "ONCE", once.id});
  pipeline.push_back(kLastIndex);
  // A command with an id gets -INDOUBT instead of -MOVED, so this read finds out where the key is.
  pipeline.push_back({"TYPE", key});
  client.send(key, std::move(pipeline),
              [this, &client, once](const std::vector<Answer>& answers) { once_answered(client, once, answers); });
}

void Load::once_answered(ClusterClient& client, Once once, const std::vector<Answer>& answers) {
  Request& request = once.group->history.requests[once.position];
  const std::span<const Answer> own = std::span(answers).subspan(1, answers.size() - 3);
  const std::string& text = own.back().reply.text;
  const bool is_repeated = request.fate == Fate::kDone;
  if (text.starts_with("ONCELATE") || text.starts_with("ERR The time in the id is in the future")) {
    if (!cluster_.plan.has_wrong_clocks())
      cluster_.fail("a new id is refused with " + text + ": " + request.describe());
    if (!is_repeated && once.may_have_run) ++once.group->unknown_writes;
    if (!is_repeated && !once.may_have_run) request.fate = Fate::kRefused;
    return continue_later(client, false);
  }
  Request attempt = request;
  attempt.replies.clear();
  attempt.token.reset();
  if (text.starts_with("ONCEDONE")) {
    attempt.fate = Fate::kDone;
    attempt.end_us = cluster_.now_us();
  } else {
    conclude(*once.group, attempt, own);
    read_token(answers[answers.size() - 2], attempt, !client.proxy_nodes.empty());
  }
  if (is_repeated) {
    compare_retry(request, attempt);
  } else if (attempt.fate == Fate::kDone) {
    request = std::move(attempt);
    answered_ids_.push_back(once);
  } else {
    once.may_have_run = once.may_have_run || attempt.fate == Fate::kUnknown;
    const std::uint64_t pause_us = client.redirected() && random_.chance(3, 4) ? 500 : random_.between(20'000, 200'000);
    return cluster_.schedule.after(pause_us, [this, &client, once] { send_once(client, once); });
  }
  continue_later(client, false);
}

void Load::compare_retry(const Request& first, const Request& retry) {
  const bool same_replies = first.replies.empty() || retry.replies.empty() || first.replies == retry.replies;
  const bool same_token = !first.token || !retry.token || first.token == retry.token;
  if (same_replies && same_token) return;
  cluster_.fail("a retry with the same id got another reply: " + first.describe() + ", then " + retry.describe());
}

// ---- Requests that must succeed

std::vector<Answer> Load::insist(const std::string& key, const std::vector<Command>& pipeline) {
  const std::uint64_t end_us = cluster_.now_us() + kLoadPatience_us;
  std::string error;
  while (cluster_.now_us() < end_us && !cluster_.outcome.broken) {
    const auto answers = std::make_shared<std::vector<Answer>>();
    patient_client_.send(key, pipeline, [answers](const std::vector<Answer>& got) { *answers = got; });
    while (answers->empty() && !cluster_.outcome.broken) cluster_.schedule.step();
    if (cluster_.outcome.broken) return {};
    const auto failed = std::ranges::find_if(*answers, [](const Answer& one) { return one.fate != Fate::kDone; });
    if (failed == answers->end()) return *answers;
    error = failed->reply.text;
    cluster_.run_for(patient_client_.redirected() ? 1'000 : 10'000);
  }
  cluster_.fail("the key " + key + " is not served although there are no faults: " + error);
  return {};
}

std::vector<std::pair<std::string, std::string>> Load::cold_keys(const std::string& tag) const {
  std::vector<std::pair<std::string, std::string>> keys;
  for (std::uint64_t left = cluster_.plan.cold_bytes; left > 0; left -= std::min(left, kColdValueBytes)) {
    const std::string key = tag + "cold" + std::to_string(keys.size());
    keys.emplace_back(key, key + std::string(std::min(left, kColdValueBytes), '.'));
  }
  return keys;
}

void Load::write_cold_keys() {
  for (const std::string& tag : tags_) {
    Command mset{"MSET"};
    for (const auto& [key, value] : cold_keys(tag)) mset.insert(mset.end(), {key, value});
    if (mset.size() > 1) static_cast<void>(insist(tag, {mset}));
  }
}

void Load::read_everything() {
  for (Group& group : groups_) {
    Request request = RequestGenerator::read_all(group.type, group.history.keys);
    const std::vector<Command> pipeline = commands_to_send(request, group.history.keys);
    const std::size_t position = begin(patient_client_, group, std::move(request));
    const std::vector<Answer> answers = insist(group.history.keys[0], pipeline);
    if (answers.empty()) return;
    conclude(group, group.history.requests[position], answers);
  }
  for (const std::string& tag : tags_) {
    const auto keys = cold_keys(tag);
    std::vector<Command> pipeline;
    pipeline.reserve(keys.size());
    for (const auto& [key, value] : keys) pipeline.push_back({"GET", key});
    const std::vector<Answer> answers = keys.empty() ? std::vector<Answer>() : insist(tag, pipeline);
    for (std::size_t i = 0; i < answers.size(); ++i) {
      if (answers[i].reply.text != keys[i].second) cluster_.fail("the key " + keys[i].first + " has lost its value");
    }
  }
}

}  // namespace redraft::sim::shards
