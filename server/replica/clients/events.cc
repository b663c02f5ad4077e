#include "server/replica/clients/events.h"

#include <fmt/core.h>

#include <algorithm>

#include "server/commands/scripts.h"
#include "server/replica/clients/cross_shard/other_shards.h"
#include "server/replica/clients/keyspace_events.h"
#include "server/replica/slice.h"

namespace redraft::replica {
namespace {

// A peer counts as reachable if its last status message is more recent than this. Nodes send one every second.
constexpr std::uint64_t kHeardWithin_us = 3'000'000;
// A published message is not relayed to a peer while more than this many bytes are waiting to be sent to that peer. The
// peer detects the gap from the sequence numbers.
constexpr std::size_t kRelayUnsentMax = std::size_t{64} << 20;
// If more than this many bytes of messages from other nodes are waiting for delivery, this node cannot keep up. It then
// drops the messages and disconnects its subscribers.
constexpr std::size_t kRelayedMax = std::size_t{64} << 20;
constexpr std::size_t kEventChannelKept = 4096;

}  // namespace

Events::Events(const ClientServices& services, const RunningCommand& running, PubSub& pubsub, Tracking& tracking,
               Closer& closer, RedisReplicas& redis_replicas)
    : ClientComponent(services),
      running_(running),
      pubsub_(pubsub),
      tracking_(tracking),
      closer_(closer),
      redis_replicas_(redis_replicas) {}

// ---- Publishing

std::uint64_t Events::publish(std::string_view channel, std::string_view message, bool sharded) {
  missed_messages_.published(channel, now_.monotonic_us);
  relay_.send({sharded, channel, message}, [this](const std::string& header, const SharedBytes& bytes) {
    if (group_.raft() == nullptr) return;
    for (const raft::Member& member : group_.raft()->configuration().members()) {
      if (member.id.value == self_.node || peers_.unsent_bulk(member.id.value) > kRelayUnsentMax) continue;
      static_cast<void>(peers_.send_relay(member.id.value, header, bytes));
    }
  });
  other_shards_->publish({sharded, channel, message}, std::nullopt);
  return pubsub_.publish(channel, message, sharded);
}

std::uint64_t Events::publish_applied(std::string_view channel, std::string_view message, bool sharded,
                                      MessageRoute route) {
  const bool is_from_shard = route == MessageRoute::kFromOtherShard;
  if (!group_.state().replaying()) {
    missed_messages_.published(channel, now_.monotonic_us);
    if (!is_from_shard) other_shards_->publish({sharded, channel, message}, route);
  }
  const std::uint64_t receivers =
      publish_logged({.sharded = sharded, .channel = channel, .text = message}, false,
                     is_from_shard ? PubSub::Audience::kWithCursor : PubSub::Audience::kAll);
  return receivers + receivers_at_home(channel, sharded);
}

// A replayed message reaches only the subscribers whose cursors prove that they lack it (pitfall G5).
std::uint64_t Events::publish_logged(LoggedMessage message, bool is_event, PubSub::Audience audience) {
  const StateMachine& state = group_.state();
  message.position.index = state.applied().value;
  message.clock_ms = state.store()->clock_ms();
  backlog_.add(message, is_event);
  return pubsub_.publish(message, state.replaying() ? PubSub::Audience::kWithCursor : audience);
}

// An outbox holds messages that no subscriber has had the chance to get, so a small backlog does not limit it.
void Events::limit_backlog() {
  const MachineMemory& machine = group_.machine_memory();
  const std::uint64_t affordable = std::max(machine.queue_bytes(), machine.budget() / 8);
  backlog_.set_limit(std::min(settings_.values().pubsub_backlog_bytes, affordable));
  group_.state().outbox().set_limit(std::max<std::uint64_t>(backlog_.limit(), machine.buffer_bytes()));
}

std::uint64_t Events::count_receivers(std::string_view channel, bool sharded) {
  return pubsub_.receivers(channel, sharded) + receivers_at_home(channel, sharded);
}

std::uint64_t Events::receivers_at_home(std::string_view channel, bool sharded) const {
  const Session* const publisher = running_.session == kNoSession ? nullptr : sessions_.find(running_.session);
  if (publisher == nullptr || publisher->proxy.link == nullptr) return 0;
  const auto& at_home = publisher->proxy.link->home_receivers;
  const auto found = at_home.find({sharded, std::string(channel)});
  return found == at_home.end() ? 0 : found->second;
}

void Events::relay_ready(std::uint64_t node) {
  static_cast<void>(peers_.send_relay(node, relay_.greeting(), {}));
}

void Events::relay_frame(std::uint64_t from, std::uint64_t boot, SharedBytes frame) {
  if (other_shards_->receive_relayed(from, boot, frame.view())) return;
  const auto keep = [this](const Relay::Message& message) { keep_relayed(message); };
  const Relay::Loss loss = relay_.receive(from, boot, frame.view(), keep);
  if (loss == Relay::Loss::kNone) return;
  host_.log(LogLevel::kNotice, fmt::format("Missed pub/sub messages that were published on node {}: disconnecting the "
                                           "subscribers of this node so that they notice",
                                           from));
  loss == Relay::Loss::kCertain ? miss_messages() : disconnect_direct_subscribers();
}

// A proxy port hides the crash of a node from its clients, so it must also hide the restart.
void Events::disconnect_direct_subscribers() {
  sessions_.for_each([this](Session& session) {
    if (session.subscribed() && !session.closing && !session.proxy.active) closer_.close_after_replies(session);
  });
}

void Events::keep_relayed(const Relay::Message& message, PubSub::Audience audience) {
  missed_messages_.published(message.channel, now_.monotonic_us);
  if (!pubsub_.any()) return;
  if (relayed_memory_ > kRelayedMax) {
    host_.log(LogLevel::kNotice, fmt::format("More than {} MB of pub/sub messages from other nodes are waiting for "
                                             "delivery: dropping them and disconnecting the subscribers of this node",
                                             kRelayedMax >> 20));
    return miss_messages();
  }
  relayed_.push_back({audience, message.sharded, std::string(message.channel), std::string(message.text)});
  relayed_memory_ += relayed_.back().memory();
}

void Events::publish_relayed() {
  if (relayed_.empty()) return;
  const Slice slice(host_);
  do {
    const Relayed message = std::move(relayed_.front());
    relayed_.pop_front();
    relayed_memory_ -= message.memory();
    pubsub_.publish(message.channel, message.text, message.sharded, message.audience);
  } while (!relayed_.empty() && !slice.over());
}

void Events::miss_messages() {
  missed_messages_.dropped(now_.monotonic_us);
  relayed_.clear();
  relayed_memory_ = 0;
  if (!pubsub_.any()) return;
  sessions_.for_each([this](Session& session) {
    if (session.subscribed() && !session.closing && !has_guarantee(session)) closer_.close_after_replies(session);
  });
}

void Events::heard(std::uint64_t node) {
  peers_heard_us_[node] = now_.monotonic_us;
}

// Returns true if a majority of the members, counting this node, has sent a status recently. In that state no published
// message is lost unnoticed, because a gap is detected when the link to an unreachable node comes back.
bool Events::quorum_is_reachable() const {
  if (group_.raft() == nullptr) return true;
  std::size_t heard = 1;
  for (const raft::Member& member : group_.raft()->configuration().members()) {
    const auto last = peers_heard_us_.find(member.id.value);
    if (last != peers_heard_us_.end() && now_.monotonic_us < last->second + kHeardWithin_us) ++heard;
  }
  return 2 * heard > group_.raft()->configuration().members().size();
}

void Events::detect_isolation() {
  if (group_.leading() || group_.leader_known() || quorum_is_reachable()) {
    isolated_since_us_ = 0;
    isolation_handled_ = false;
    return;
  }
  if (isolated_since_us_ == 0) isolated_since_us_ = now_.monotonic_us;
  const std::uint64_t wait_us = std::uint64_t{settings_.values().leaderless_wait_ms} * 1000;
  if (isolation_handled_ || now_.monotonic_us < isolated_since_us_ + wait_us) return;
  isolation_handled_ = true;
  forget_tracked();
  miss_messages();
}

// ---- Keyspace events

// The store always reports expired keys. It reports changes and misses only while a client or setting needs them.
void Events::attach_store() {
  backlog_.reset(group_.state().applied().value, group_.state().store()->clock_ms());
  limit_backlog();
  group_.state().store()->on_expired([this](std::uint32_t db, std::string_view name) {
    ++statistics_.expired_keys;
    if (commands::Effects* const effects = redis_replicas_.effects()) effects->expired(db, name);
    if (tracking_.any()) tracking_.changed(name, 0);
    if (!group_.expires_quietly()) notify(commands::Event::kExpired, "expired", name, db, Cause::kThisNode);
  });
  group_.state().store()->on_fields_expired([this](std::uint32_t db, std::string_view name,
                                                   std::span<const std::string> fields,
                                                   const store::FieldExpiryReport& report) {
    statistics_.expired_fields += report.count;
    if (commands::Effects* const effects = redis_replicas_.effects()) effects->fields_expired(db, name, fields);
    if (tracking_.any()) tracking_.changed(name, 0);
    if (group_.expires_quietly()) return;
    if (report.raises_hexpired()) {
      notify(commands::Event::kHash, "hexpired", name, db, Cause::kThisNode);
      if (wants_fields_ && !fields.empty())
        notify_fields("hexpired", name, db, {fields.begin(), fields.end()}, Cause::kThisNode);
    }
    if (report.raises_del()) notify(commands::Event::kGeneric, "del", name, db, Cause::kThisNode);
  });
  observe_keys();
}

void Events::observe_keys() {
  event_bits_ = event_bits(settings_.values().keyspace_events);
  wants_fields_ = (event_bits_ & event_bit('h')) != 0 && (event_bits_ & event_bits("STIV")) != 0;
  if (group_.state().store() == nullptr) return;
  group_.state().store()->observe_changes(tracking_.any() ? this : nullptr);
  group_.state().store()->observe_misses((event_bits_ & event_bit(commands::Event::kMissed)) != 0 ? this : nullptr);
}

void Events::publish_event(std::string_view channel, std::string_view text, Cause cause) {
  if (cause == Cause::kLoggedWrite) {
    publish_logged({.channel = channel, .text = text}, true, PubSub::Audience::kAll);
  } else if (!group_.state().replaying()) {
    pubsub_.publish(channel, text, false);
  }
}

// Every write checks `any_enabled` first. Inlined there, this function would cost it a stack frame.
[[gnu::noinline]] void Events::notify(commands::Event event, std::string_view name, std::string_view key,
                                      std::uint32_t db, Cause cause) {
  if ((event_bits_ & event_bit(event)) == 0) return;
  if (!group_.state().replaying()) missed_messages_.keyspace_event(now_.monotonic_us);
  const auto publish_on = [&](std::string_view prefix, std::string_view suffix, std::string_view text) {
    std::string channel = std::move(event_channel_);
    publish_event(channel.assign(prefix).append(std::to_string(db)).append("__:").append(suffix), text, cause);
    if (channel.size() <= kEventChannelKept) event_channel_ = std::move(channel);
  };
  if ((event_bits_ & event_bit('K')) != 0) publish_on("__keyspace@", key, name);
  if ((event_bits_ & event_bit('E')) != 0) publish_on("__keyevent@", name, key);
}

// The channels and payloads are described at redis.io/docs/latest/develop/pubsub/subkeyspace-notifications. The store
// may not yield while it frees expired fields.
void Events::notify_fields(std::string_view name, std::string_view key, std::uint32_t db,
                           const commands::EventFields& fields, Cause cause) {
  const auto enabled = [this](std::string_view letters) { return (event_bits_ & event_bits(letters)) != 0; };
  store::Steps steps(cause == Cause::kLoggedWrite ? &group_.state().breather() : nullptr);
  std::string list;
  if (enabled("STV")) {
    for (const std::string_view field : fields) {
      list.append(list.empty() ? "" : ",").append(std::to_string(field.size())).append(":").append(field);
      steps.step(field.size());
    }
  }
  if (enabled("S")) {
    publish_event(fmt::format("__subkeyspace@{}__:{}", db, key), fmt::format("{}|{}", name, list), cause);
  }
  if (enabled("T")) {
    publish_event(fmt::format("__subkeyevent@{}__:{}", db, name), fmt::format("{}:{}|{}", key.size(), key, list),
                  cause);
  }
  // A newline separates the key from the field, so a key that contains one would be ambiguous.
  if (enabled("I") && !key.contains('\n')) {
    for (const std::string_view field : fields) {
      publish_event(fmt::format("__subkeyspaceitem@{}__:{}\n{}", db, key, field), name, cause);
      steps.step(key.size() + field.size());
    }
  }
  if (enabled("V")) publish_event(fmt::format("__subkeyspaceevent@{}__:{}|{}", db, name, key), list, cause);
}

void Events::key_missed(std::uint32_t db, std::string_view name) {
  notify(commands::Event::kMissed, "keymiss", name, db, Cause::kThisNode);
}

// ---- Tracking

void Events::key_changed(std::uint32_t, std::string_view name) {
  tracking_.changed(name, running_.session);
}

// FLUSHALL calls this once per database, but clients need only one invalidation.
void Events::database_changed(std::uint32_t) {
  if (told_to_forget_) return;
  told_to_forget_ = true;
  tracking_.forget_everything();
}

void Events::forget_tracked() {
  if (tracking_.any()) tracking_.forget_everything();
}

void Events::remember_read(Session& session, const commands::Command& command,
                           std::span<const std::string_view> arguments, bool caching) {
  const TrackingState& state = *session.tracking;
  // For a script, the keys that it actually reads are tracked, not the keys that it declares.
  if (state.broadcast || !command.is(commands::kReadonly) || commands::is_script_call(command)) return;
  if ((state.opt_in && !caching) || (state.opt_out && caching)) return;
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(command, arguments, positions);
  store::Steps steps(group_.state().breather());
  for (const std::uint32_t position : positions) {
    steps.step();
    tracking_.remember(session, arguments[position]);
    tracking_.limit_keys(settings_.values().tracking_table_max_keys, group_.machine_memory().budget() / 4);
  }
}

}  // namespace redraft::replica
