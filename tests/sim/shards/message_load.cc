#include "tests/sim/shards/message_load.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "server/replica/state/state_machine.h"
#include "tests/sim/model.h"

namespace redraft::sim::shards {
namespace {

constexpr std::size_t kFirstListeners = 3;
constexpr std::size_t kListenersMax = 8;
constexpr std::size_t kPublishesInFlightMax = 30;
constexpr std::string_view kEventChannel = "__keyevent@0__:set";
constexpr std::string_view kPublishingScript =
    "redis.call('SET', KEYS[1], 1) return redis.call('PUBLISH', ARGV[1], ARGV[2])";

// Other clients set their keys more than once, so those events have no unique text.
bool is_own_key(std::string_view key) {
  return key.find('#') != std::string_view::npos;
}

struct Message {
  bool sharded = false;
  std::string channel;
  std::string text;
};

// Applies a shard's committed log to an empty store, and collects what each node must have raised.
class LogMessages final : private replica::Replies {
 public:
  explicit LogMessages(const Observer& observer) {
    machine_.start(std::make_unique<store::Store>(store::Options{}), {}, {}, {}, {});
    raft::Entry entry;
    for (const Observer::Committed& committed : observer.entries()) {
      ensure(committed.crc.has_value(), "the observer has seen every committed entry");
      entry.index = raft::LogIndex{entry.index.value + 1};
      entry.term = committed.term;
      entry.type = committed.type;
      const Result<replica::Payload> payload = replica::read_payload(committed.payload.view());
      machine_.apply(entry, entry.type == raft::EntryType::kConfiguration ? nullptr : &payload.value());
    }
  }

  std::vector<Message> messages;

 private:
  using Words = std::span<const std::string_view>;

  std::uint64_t deliver(std::string_view channel, std::string_view text, bool sharded, replica::MessageRoute) override {
    messages.push_back({sharded, std::string(channel), std::string(text)});
    return 0;
  }
  void notify(commands::Event, std::string_view name, std::string_view key, std::uint32_t) override {
    if (name == "set" && is_own_key(key)) messages.push_back({false, std::string(kEventChannel), std::string(key)});
  }
  resp::Writer& open(const replica::Applied&) override { return writer_; }
  void close(const replica::Applied&, const replica::Ran&) override { unread_.clear(); }
  void queued_ran(const commands::Context&, const commands::Command&, Words, std::string_view) override {}
  void run_on_node(const commands::Command&, Words, resp::Writer& reply) override { reply.null(); }
  void denied(std::uint32_t, const commands::Command&, Words, std::string_view) override {}
  void user_changed(std::string_view) override {}
  void users_replaced(const std::set<std::string>&) override {}
  void change_applied(const commands::Context&, std::string_view) override {}
  resp::Writer* waiting_client(const replica::Caller&) override { return nullptr; }
  commands::ScriptHost* script_host() override { return &machine_.scripts(); }

  std::string unread_;
  resp::Writer writer_{unread_, resp::Writer::Protocol::kResp2};
  store::NoBreather breather_;
  replica::StateMachine machine_{*this, breather_};
};

// A received message is written as its subscription, its channel and its text without the padding.
std::string describe_copy(std::string_view subscription, std::string_view channel, std::string_view text) {
  return std::string(subscription).append(" ").append(channel).append(" ").append(text.substr(0, text.find('.')));
}

std::string_view text_in(std::string_view copy) {
  return copy.substr(copy.rfind(' ') + 1);
}

// The subscriptions in `requests` are in the order in which a node serves them, and each pattern ends with a star.
std::vector<std::string> copies_for(const Pipeline& requests, const Message& message) {
  std::vector<std::string> copies;
  for (const Command& request : requests) {
    const std::string& name = request[1];
    const bool matches = request[0] == "PSUBSCRIBE"
                             ? !message.sharded && message.channel.starts_with(name.substr(0, name.size() - 1))
                             : request[0] == (message.sharded ? "SSUBSCRIBE" : "SUBSCRIBE") && name == message.channel;
    if (matches) copies.push_back(describe_copy(name, message.channel, message.text));
  }
  return copies;
}

bool is_published_message(const resp::Reply& reply) {
  return !reply.elements.empty() && reply.elements[0].text.ends_with("message");
}

std::vector<std::string> copies_received(const Subscriber& client) {
  std::vector<std::string> copies;
  for (const resp::Reply& reply : client.received()) {
    const std::vector<resp::Reply>& words = reply.elements;
    if (!is_published_message(reply) || (words[1].text == kEventChannel && !is_own_key(words.back().text))) continue;
    copies.push_back(describe_copy(words[1].text, words[words.size() - 2].text, words.back().text));
  }
  return copies;
}

std::size_t replies_received(const Subscriber& client) {
  return client.received().size() -
         static_cast<std::size_t>(std::ranges::count_if(client.received(), is_published_message));
}

// `got` must continue `logged` from some point on, and that point must not lie after any text in `owed`.
std::string compare_with_log(const std::vector<std::string>& got, const std::vector<std::string>& logged,
                             const std::set<std::string_view>& owed, bool is_closed) {
  const auto first = got.empty() ? logged.end() : std::ranges::find(logged, got.front());
  const auto skipped =
      std::find_if(logged.begin(), first, [&](const auto& copy) { return owed.contains(text_in(copy)); });
  if (skipped != first && !(got.empty() && is_closed)) return "misses '" + *skipped + "' at its start";
  const auto [wrong, wanted] = std::mismatch(got.begin(), got.end(), first, logged.end());
  if (wrong == got.end()) return wanted == logged.end() || is_closed ? "" : "misses '" + *wanted + "' at its end";
  return std::find(got.begin(), wrong, *wrong) != wrong ? "gets '" + *wrong + "' twice"
                                                        : "gets '" + *wrong + "', but the log has another message next";
}

}  // namespace

MessageLoad::MessageLoad(Stage& stage, ClientPort& port) : stage_(stage), port_(port), random_(stage.random.next()) {
  for (const Shard* const shard : stage.shuffled_shards()) tags_.push_back(stage.new_key(*shard));
  for (std::uint64_t id = random_.between(1, 3); id > 0; --id) {
    publishers_.emplace_back(stage.cluster, port, id);
  }
}

void MessageLoad::start() {
  while (listeners_.size() < kFirstListeners) subscribe();
  stage_.await(5 * kOneSecond_us, "a subscription is not confirmed", [this] { return !unanswered(); });
}

void MessageLoad::subscribe() {
  const std::array<Command, 6> all{
      Command{"SUBSCRIBE", "news"},  Command{"SUBSCRIBE", "rare"}, Command{"SUBSCRIBE", std::string(kEventChannel)},
      Command{"SSUBSCRIBE", "news"}, Command{"PSUBSCRIBE", "n*"},  Command{"PSUBSCRIBE", "ne*"}};
  Pipeline requests;
  // Messages can come between two subscriptions, so only the first clients have several.
  for (const Command& request : all) {
    if (listeners_.size() < kFirstListeners && random_.chance(1, 2)) requests.push_back(request);
  }
  if (requests.empty()) requests.push_back(all[random_.below(all.size())]);
  Pipeline sent = requests;
  if (random_.chance(1, 3)) sent.insert(sent.begin(), {"HELLO", "3"});
  listeners_.push_back({stage_.subscribe(port_, sent), requests, sent.size()});
}

void MessageLoad::ping(Listener& listener) {
  listener.client.send({"PING"});
  ++listener.replies;
}

void MessageLoad::step() {
  for (Listener& listener : listeners_) {
    if (!listener.first_owed && replies_received(listener.client) == listener.replies) {
      listener.first_owed = published_.size();
    }
  }
  if (listeners_.size() < kListenersMax && random_.chance(1, 30)) return subscribe();
  if (random_.chance(1, 30)) return ping(listeners_[random_.below(listeners_.size())]);
  Publisher& publisher = publishers_[random_.below(publishers_.size())];
  if (publisher.client.unanswered() > (random_.chance(1, 3) ? kPublishesInFlightMax : 0)) return;
  for (std::uint64_t left = random_.between(1, 5); left > 0; --left) publish(publisher);
  publisher.client.flush();
}

// A long message is cut into several frames.
std::string MessageLoad::next_message(Publisher& publisher) {
  published_.push_back(publisher.name + std::to_string(++publisher.messages));
  return published_.back() + std::string(random_.chance(1, 30) ? 100'000 : 0, '.');
}

std::string MessageLoad::next_key() {
  return published_.emplace_back(tags_[random_.below(tags_.size())] + "#" + std::to_string(published_.size()));
}

std::string MessageLoad::any_channel() {
  return random_.chance(1, 40) ? "rare" : random_.chance(1, 4) ? "notes" : "news";
}

void MessageLoad::publish(Publisher& publisher) {
  const auto script = [&]() -> Command {
    return {"EVAL", std::string(kPublishingScript), "1", next_key(), any_channel(), next_message(publisher)};
  };
  Pipeline requests;
  switch (random_.below(8)) {
    case 0:
      requests = {{"SPUBLISH", "news", next_message(publisher)}};
      break;
    case 1:
      requests = {script()};
      break;
    case 2:
      requests = in_transaction({{"SET", next_key(), "1"}, {"PUBLISH", any_channel(), next_message(publisher)}});
      break;
    case 3:  // with shards, the script may run on another shard than the transaction
      requests = in_transaction({{"SET", next_key(), "1"}, script()});
      break;
    case 4:
      requests = in_transaction({{"SET", next_key(), "1"},
                                 {"PUBLISH", any_channel(), next_message(publisher)},
                                 {"SET", next_key(), "1"},
                                 {"SPUBLISH", "news", next_message(publisher)}});
      break;
    default:
      requests = {{"PUBLISH", any_channel(), next_message(publisher)}};
  }
  for (const Command& request : requests) publisher.client.add(request, std::nullopt);
}

std::optional<std::string> MessageLoad::unanswered() const {
  for (const Publisher& publisher : publishers_) {
    if (publisher.client.unanswered() != 0) return publisher.client.describe_oldest();
  }
  for (const Listener& listener : listeners_) {
    if (!listener.client.closed() && replies_received(listener.client) < listener.replies) return "a subscriber";
  }
  return std::nullopt;
}

void MessageLoad::check() {
  stage_.wait(kOneSecond_us);  // a subscriber's connections to other shards may still be catching up
  std::vector<std::vector<Message>> logs;
  for (const auto& shard : stage_.cluster.shards()) logs.push_back(LogMessages(shard->observer()).messages);

  // The home shard's log has each message once, in the order of its publisher.
  std::map<std::string, std::uint64_t> counts;
  for (const Message& message : logs.front()) {
    if (message.channel == kEventChannel) continue;
    const std::string name = message.text.substr(0, message.text.find('-') + 1);
    const std::string wanted = name + std::to_string(++counts[name]);
    const std::string logged = message.text.substr(0, message.text.find('.'));
    stage_.require(logged == wanted, "the home shard's log has the message " + logged + " in place of " + wanted);
  }
  for (const Publisher& publisher : publishers_) {
    stage_.require(counts[publisher.name] == publisher.messages, "the home shard's log lacks the last messages");
  }

  for (const Listener& listener : listeners_) {
    const std::string name = "the subscriber of " + to_text(listener.requests.front());
    // A node that has loaded a snapshot lacks the messages before it.
    const bool is_closed = listener.client.closed();
    stage_.require(!is_closed || stage_.cluster.plan.snapshot_entries < 1'000'000, name + " is closed");
    const auto first_owed = static_cast<std::ptrdiff_t>(listener.first_owed.value_or(published_.size()));
    const std::set<std::string_view> owed(published_.begin() + first_owed, published_.end());
    std::vector<std::string> unexplained = copies_received(listener.client);
    for (const std::vector<Message>& log : logs) {
      std::vector<std::string> logged;
      for (const Message& message : log) {
        if (&log != &logs.front() && message.channel != kEventChannel) continue;
        std::ranges::move(copies_for(listener.requests, message), std::back_inserter(logged));
      }
      const std::set<std::string> known(logged.begin(), logged.end());
      const auto rest = std::stable_partition(unexplained.begin(), unexplained.end(),
                                              [&](const auto& one) { return known.contains(one); });
      const std::string fault = compare_with_log({unexplained.begin(), rest}, logged, owed, is_closed);
      stage_.require(fault.empty(), name + " " + fault);
      unexplained.erase(unexplained.begin(), rest);
    }
    if (!unexplained.empty()) stage_.require(false, name + " gets '" + unexplained.front() + "', which no log has");
  }
}

void MessageLoad::leave(bool closes) {
  for (Publisher& publisher : publishers_) publisher.client.leave(closes);
}

}  // namespace redraft::sim::shards
